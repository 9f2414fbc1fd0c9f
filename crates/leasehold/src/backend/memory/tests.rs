use std::time::Duration;

use uuid::Uuid;

use super::{Connection, Memory};
use crate::backend::api::{AcquireAll, Backend, ExtendedOps, PushHandler, Release, Target};
use crate::base::{Clock, Keys, OwnerId};

const SECOND: Duration = Duration::from_secs(1);

/// Acquires 5,000 new names. Returns the most names and tombstones that the store had at any time.
async fn peak_size(release: bool, tombstone: Option<Duration>, pause: Duration) -> usize {
    let store = Memory::default();
    let client = Uuid::new_v4();
    let clock = Clock::of_runtime(&tokio::runtime::Handle::current());
    let connection = Connection::new(store.clone(), client, PushHandler::default(), &clock, false);
    let mut peak = 0;
    for count in 0..5_000 {
        let keys = &Keys::new("", &count.to_string()).unwrap();
        let owner = OwnerId { client, count };
        let request = AcquireAll { locks: vec![(keys, owner)], lease: SECOND, holder_info: "" };
        connection.acquire_all(request, SECOND).await.unwrap();
        if release {
            let request = Release { keys, target: Target::Own(owner), tombstone, min_hold: Duration::ZERO };
            connection.release(request, SECOND).await.unwrap();
        }
        peak = peak.max(store.step(|state| state.size()));
        tokio::time::advance(pause).await;
    }
    peak
}

#[tokio::test(start_paused = true)]
async fn released_names_use_no_memory_even_if_time_stands_still() {
    assert_eq!(peak_size(true, None, Duration::ZERO).await, 0);
}

#[tokio::test(start_paused = true)]
async fn expired_holds_and_tombstones_are_swept() {
    assert!((1..100).contains(&peak_size(false, None, SECOND).await));
    assert!((1..100).contains(&peak_size(true, Some(SECOND), SECOND).await));
}
