//! Of latches and barriers.

use std::time::Duration;

use leasehold_testkit::{Server, eventually};
use leasehold_tests::client;
use leasehold_tests::inspector::Inspector;
use tokio::task::JoinSet;

use crate::kinds::SOON;

#[tokio::test]
async fn case_c4_conf_7_count_and_try_set_count() {
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    for name in ["a", "{a}b", "b{a}"] {
        let latch = client.latch(name).unwrap();
        assert_eq!(latch.count().await.unwrap(), 0);
        latch.wait().await.unwrap();
        assert!(latch.close(0).await.unwrap(), "open it stays");
        assert!(latch.close(3).await.unwrap());
        assert!(!latch.close(5).await.unwrap());
        assert_eq!(latch.count().await.unwrap(), 3);
        assert!(!latch.wait_within(Duration::from_secs(1)).await.unwrap());
        let queue = format!(
            "{}:queue",
            if name == "a" { format!("{{{}}}", latch.name()) } else { latch.name().into() }
        );
        eventually("who gave up has left", SOON, async || {
            inspector.admin.call(&["EXISTS", &queue]).await.int() == 0
        })
        .await;
        assert_eq!(latch.count().await.unwrap(), 3, "and counted nothing");
        assert_eq!(latch.count_down_by(2).await.unwrap(), 1);
        assert_eq!(latch.count_down_by(9).await.unwrap(), 0, "never below");
        assert_eq!(latch.count_down().await.unwrap(), 0);
        assert!(latch.wait_within(SOON).await.unwrap());
        assert!(latch.close(1).await.unwrap(), "it can be closed again");
        assert_eq!(latch.count_down_by(u32::MAX).await.unwrap(), 0);
    }
}

/// A client's first wait opens its push channel; what is counted meanwhile is not missed.
#[tokio::test]
async fn case_c2_conf_7_count_down_while_subscribing() {
    let server = Server::start().await;
    let other = client(&server).await.latch("a").unwrap();
    for n in 0..20 {
        assert!(other.close(1).await.unwrap());
        let client = client(&server).await;
        let latch = client.latch("a").unwrap();
        let counts = async {
            for _ in 0..n * 2 {
                tokio::task::yield_now().await;
            }
            other.count_down().await.unwrap()
        };
        let waits = tokio::time::timeout(SOON, latch.wait());
        let (left, waited) = tokio::join!(counts, waits);
        assert_eq!(left, 0);
        waited.expect("it is let go").unwrap();
    }
}

/// Whoever comes by finds none, and lets everybody go.
#[tokio::test]
async fn case_c3_conf_7_a_latch_that_is_deleted_is_open() {
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let latch = client.latch("a").unwrap();
    assert!(latch.close(2).await.unwrap());
    let mut waits = JoinSet::new();
    for _ in 0..5 {
        let latch = latch.clone();
        waits.spawn(async move { latch.wait().await.unwrap() });
    }
    inspector.queue_is("a", 5).await;
    let key = inspector.key("a");
    inspector.admin.call(&["DEL", &key]).await;
    assert_eq!(latch.count().await.unwrap(), 0);
    latch.wait().await.unwrap();
    tokio::time::timeout(SOON, waits.join_all()).await.expect("they are let go");
}

/// Nobody counts: it opens at its time, and those who wait know when that is.
#[tokio::test]
async fn a_latch_with_a_life_lets_everybody_go_at_its_end() {
    let server = Server::start().await;
    let client = client(&server).await;
    let latch = client.latch("a").unwrap().opens_after(Duration::from_millis(1_500)).unwrap();
    let began = std::time::Instant::now();
    assert!(latch.close(1).await.unwrap());
    latch.wait().await.unwrap();
    let waited = began.elapsed();
    // A waiter looks by itself after 30 s at the latest.
    assert!(waited >= Duration::from_millis(1_500) && waited < Duration::from_secs(20), "{waited:?}");
}

/// More than one script lets go; and it is closed again before the next one runs.
#[tokio::test]
async fn who_waited_before_it_was_closed_again_is_let_go() {
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let clients = [client(&server).await, client(&server).await];
    let latch = clients[0].latch("a").unwrap();
    assert!(latch.close(1).await.unwrap());
    let mut waits = JoinSet::new();
    for n in 0..150 {
        let latch = clients[n % 2].latch("a").unwrap();
        waits.spawn(async move { latch.wait().await.unwrap() });
    }
    inspector.queue_is("a", 150).await;
    // One behind the other on one connection.
    let (left, closed) = tokio::join!(latch.count_down(), latch.close(1));
    assert!(left.unwrap() == 0 && closed.unwrap());
    tokio::time::timeout(Duration::from_secs(20), waits.join_all()).await.expect("they are let go");
    assert!(!latch.wait_within(Duration::from_secs(1)).await.unwrap(), "the new one is closed");
}

#[tokio::test]
async fn conf_7_many_count_and_many_wait() {
    let server = Server::start().await;
    let clients = [client(&server).await, client(&server).await];
    let latch = clients[0].latch("a").unwrap();
    assert!(latch.close(100).await.unwrap());
    let (mut waits, mut counts) = (JoinSet::new(), JoinSet::new());
    for n in 0..100 {
        let latch = clients[n % 2].latch("a").unwrap();
        waits.spawn({
            let latch = latch.clone();
            async move { latch.wait_within(SOON * 2).await.unwrap() }
        });
        counts.spawn(async move { latch.count_down().await.unwrap() });
    }
    let mut left = counts.join_all().await;
    left.sort_unstable();
    assert_eq!(left, (0..100).collect::<Vec<_>>(), "each counts once");
    assert!(waits.join_all().await.iter().all(|open| *open));
}

/// More than one script lets go.
#[tokio::test]
async fn a_barrier_for_150_lets_them_go_together() {
    let server = Server::start().await;
    let clients = [client(&server).await, client(&server).await, client(&server).await];
    let mut parties = JoinSet::new();
    let come = |n: usize| {
        let barrier = clients[n % 3].barrier("a", 150).unwrap();
        async move { barrier.wait().await.unwrap() }
    };
    for n in 0..149 {
        parties.spawn(come(n));
    }
    let mut inspector = Inspector::on(&server).await;
    inspector.queue_is("a", 149).await;
    assert!(parties.try_join_next().is_none(), "one is missing");
    tokio::time::timeout(SOON, come(149)).await.expect("all are there");
    tokio::time::timeout(SOON, parties.join_all()).await.expect("all leave");
    eventually("it begins anew", SOON, async || inspector.queued("a").await == 0).await;
}
