//! Concurrent holders never exceed the capacity of a name.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use leasehold::Outcome;
use leasehold_testkit::Server;
use leasehold_tests::kinds::{Kind, PERMITS};
use leasehold_tests::rng::Rng;
use leasehold_tests::{Limited, client, own_process};
use tokio::task::JoinSet;

/// The share of the name that is in use, and a counter that only exclusive holders update.
#[derive(Default)]
struct Shared {
    used: AtomicUsize,
    counted: AtomicUsize,
}

/// Runs 25 rounds in each of 16 tasks on 4 clients. Each round picks one of `kinds` and either tries or
/// waits. It then either releases its hold or drops it.
async fn assert_no_lost_update(kinds: &'static [Kind]) {
    let server = Server::start().await;
    let shared = Arc::<Shared>::default();
    let mut tasks = JoinSet::new();
    for n in 0..4 {
        let client = client(&server).await;
        for task in 0..4 {
            let shared = shared.clone();
            let client = client.clone();
            tasks.spawn(async move {
                let mut rng = Rng::new(n * 4 + task);
                let mut rounds = 0;
                for _ in 0..25 {
                    let kind = *rng.one_of(kinds);
                    let handle = kind.handle(&client, "a");
                    let hold = if rng.once_in(2) {
                        handle.no_wait().acquire().await.unless_busy()
                    } else {
                        Some(handle.acquire().await.unwrap())
                    };
                    let Some(hold) = hold else { continue };
                    let (share, capacity) = kind.share();
                    let share = usize::try_from(share).unwrap();
                    let capacity = usize::try_from(capacity).unwrap();
                    let used = shared.used.fetch_add(share, Ordering::SeqCst) + share;
                    assert!(used <= capacity, "{kind:?}: {used} of {capacity}");
                    if share == capacity {
                        // A non-atomic increment, which only the lock protects.
                        let counted = shared.counted.load(Ordering::SeqCst);
                        tokio::time::sleep(Duration::from_micros(rng.below(500))).await;
                        shared.counted.store(counted + 1, Ordering::SeqCst);
                        rounds += 1;
                    }
                    shared.used.fetch_sub(share, Ordering::SeqCst);
                    if rng.once_in(2) {
                        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
                    }
                }
                rounds
            });
        }
    }
    let rounds: usize = tasks.join_all().await.iter().sum();
    assert_eq!(shared.counted.load(Ordering::SeqCst), rounds, "an update was lost");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_readers_and_writers_lose_no_update() {
    own_process!();
    assert_no_lost_update(&[Kind::Reader, Kind::Reader, Kind::Writer]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_permits_never_exceed_the_size() {
    own_process!();
    assert_eq!(PERMITS, 3);
    assert_no_lost_update(&[Kind::Permit, Kind::Permit, Kind::Permits]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_single_and_multi_locks_lose_no_update() {
    own_process!();
    assert_no_lost_update(&[Kind::Lock, Kind::All]).await;
}
