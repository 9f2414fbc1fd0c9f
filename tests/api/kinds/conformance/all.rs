//! Of several locks as one.

use std::time::Duration;

use leasehold::{ErrorKind, Outcome};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::child::{Child, Part};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{client, take};
use tokio::task::JoinSet;

use crate::kinds::SOON;

#[tokio::test]
async fn conf_8_wait_and_lease_timeouts_one_of_ten_wins() {
    let server = Server::start().await;
    let client = client(&server).await;
    let all = client.all(["a", "b", "c"]).unwrap().fixed(Duration::from_secs(60)).unwrap();
    let mut tries = JoinSet::new();
    for _ in 0..10 {
        let all = all.clone();
        tries.spawn(async move { all.try_acquire().await.unwrap().acquired() });
    }
    let won: Vec<_> = tries.join_all().await.into_iter().flatten().collect();
    assert_eq!(won.len(), 1);
    for _ in 0..2 {
        assert!(all.try_acquire().await.unwrap().is_busy());
    }
}

/// The first try is refused, and the lease is none the longer for it.
#[tokio::test]
async fn case_e4_case_e5_the_lease_is_the_one_that_was_asked_for() {
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let lease = Duration::from_secs(40);
    let all = client.all(["a", "b", "c"]).unwrap().fixed(lease).unwrap();
    for taken in [None, Some("a"), Some("c")] {
        let other = match taken {
            Some(name) => Some(take(&client.lock(name).unwrap()).await),
            None => None,
        };
        let waits = tokio::spawn({
            let all = all.clone();
            async move { all.acquire().await.unwrap() }
        });
        if let Some(name) = taken {
            inspector.queue_is(name, 1).await;
        }
        drop(other);
        let guard = tokio::time::timeout(SOON, waits).await.expect("it wins").unwrap();
        for name in ["a", "b", "c"] {
            let left = inspector.pttl(&inspector.key(name)).await;
            assert!((1_000..=40_000).contains(&left), "{name}: {left}");
        }
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn case_m5_one_that_is_lost_while_it_waits_for_another_fails_them_all() {
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let other = take(&client.lock("c").unwrap()).await;
    let all = client.all(["a", "b", "c"]).unwrap();
    let waits = tokio::spawn(async move { all.acquire().await });
    inspector.queue_is("c", 1).await;
    let key = inspector.key("a");
    assert_eq!(inspector.admin.call(&["DEL", &key]).await.int(), 1);
    assert_eq!(other.release().await.unwrap(), Outcome::Released);
    let error = tokio::time::timeout(SOON, waits).await.expect("it is told").unwrap().unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Lost, "{error}");
    for name in ["a", "b", "c"] {
        eventually("none is held", SOON, async || inspector.holder(name).await.is_none()).await;
    }
}

/// Whoever died in a queue is in nobody's way.
#[tokio::test]
async fn a_try_goes_past_dead_waiters() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let guard = take(&client.lock("a").unwrap()).await;
    let mut dead = Child::start(Part::Waiters(3), &server, "a", Duration::from_secs(10));
    inspector.queue_is("a", 3).await;
    dead.kill();
    eventually("their connections are closed", SOON, async || inspector.channels().await.is_empty()).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let both = client.all(["a", "b"]).unwrap().try_acquire().await.unwrap().acquired();
    assert!(both.expect("nobody else can have them").is_held());
}
