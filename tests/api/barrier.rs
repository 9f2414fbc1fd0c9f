//! The cyclic barrier.

use std::time::Duration;

use leasehold_testkit::{Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{client, own_process, retry_if_late};
use tokio::task::JoinSet;

use crate::support::TIMEOUT;

#[tokio::test]
async fn barrier_releases_when_all_parties_arrive() {
    let server = Server::start().await;
    let a = client(&server).await;
    let b = client(&server).await;
    let a = a.barrier("start", 3).unwrap();
    let b = b.barrier("start", 3).unwrap();
    for _ in 0..3 {
        assert!(
            retry_if_late(async || a.wait_timeout(Duration::from_millis(300)).await).await.unwrap().is_err(),
            "a party that timed out is not counted"
        );
        // It leaves the queue in the background, and counts until then.
        Inspector::on(&server).await.wait_for_queue_len("start", 0).await;
        let mut parties = JoinSet::new();
        for barrier in [a.clone(), b.clone()] {
            parties.spawn(async move { barrier.wait().await.unwrap() });
        }
        Inspector::on(&server).await.wait_for_queue_len("start", 2).await;
        assert!(parties.try_join_next().is_none(), "one party is missing");
        tokio::time::timeout(TIMEOUT, b.wait()).await.expect("the last party passes").unwrap();
        tokio::time::timeout(TIMEOUT, parties.join_all()).await.expect("all parties pass");
    }
}

/// There are more parties than one script releases.
#[tokio::test]
async fn barrier_releases_150_parties_together() {
    own_process!();
    let server = Server::start().await;
    let clients = [client(&server).await, client(&server).await, client(&server).await];
    let mut parties = JoinSet::new();
    let arrive = |n: usize| {
        let barrier = clients[n % 3].barrier("a", 150).unwrap();
        async move { barrier.wait().await.unwrap() }
    };
    for n in 0..149 {
        parties.spawn(arrive(n));
    }
    let mut inspector = Inspector::on(&server).await;
    inspector.wait_for_queue_len("a", 149).await;
    assert!(parties.try_join_next().is_none(), "one party is missing");
    tokio::time::timeout(TIMEOUT, arrive(149)).await.expect("the last party passes");
    tokio::time::timeout(TIMEOUT, parties.join_all()).await.expect("all parties pass");
    eventually("the barrier resets", TIMEOUT, async || inspector.queued("a").await == 0).await;
}
