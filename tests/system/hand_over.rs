//! Hand-overs between threads on a real server. The simulation checks their cost and their delay.

use std::time::Duration;

use leasehold::Outcome;
use leasehold_testkit::{Server, scale_timeout};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{client_builder, own_process, until_push_works};

/// A missed notification delays a waiter by at least the claim time, which is longer than this.
const MISSED_WAKE_UP: Duration = Duration::from_secs(4);
const TIMEOUT: Duration = Duration::from_secs(20);

/// Each client acquires again while the other holds, so releases arrive before, during and after the enqueue.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn alternating_clients_miss_no_wake_up() {
    own_process!();
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let mut locks = Vec::new();
    for _ in 0..2 {
        let client = client_builder(&server).command_timeout(TIMEOUT).connect().await.unwrap();
        until_push_works(&client).await;
        locks.push(client.lock("a").unwrap());
    }
    let mut tasks = tokio::task::JoinSet::new();
    for lock in locks {
        tasks.spawn(async move {
            for _ in 0..500 {
                let guard =
                    tokio::time::timeout(scale_timeout(MISSED_WAKE_UP), lock.acquire()).await.unwrap();
                assert_eq!(guard.unwrap().release().await.unwrap(), Outcome::Released);
            }
        });
    }
    tasks.join_all().await;
    let calls = inspector.stats().await;
    assert!(calls.of("publish") > 0, "the clients never contended");
    inspector.wait_until_clean(TIMEOUT).await;
}
