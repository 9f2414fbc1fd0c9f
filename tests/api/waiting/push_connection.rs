//! Waiting on a server that refuses the push connection.

use leasehold::Outcome;
use leasehold_testkit::{Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{acquire_free, client, client_without_push, redis_only};

use crate::support::within;
use crate::waiting::support::TIMEOUT;

/// The server accepts no more connections, so the waiter queues without a push connection and polls.
#[tokio::test]
async fn waiter_polls_when_the_push_connection_is_refused() {
    redis_only!("inspects connections");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let one = client_without_push(&server).await;
    let two = client(&server).await;
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let lock = two.lock("a").unwrap();
    // A cluster client connects to a node at its first use.
    lock.inspect().await.unwrap();
    // The limit applies to each node, and leaves open connections alone.
    assert_eq!(inspector.admin.call(&["CONFIG", "SET", "maxclients", "1"]).await.error(), None);
    let waiter = tokio::spawn(async move { lock.acquire().await.unwrap() });
    inspector.wait_for_queue_len("a", 1).await;
    eventually("the server refuses a connection", TIMEOUT, async || {
        let info = inspector.admin.call(&["INFO", "stats"]).await.text();
        info.lines().filter_map(|line| line.strip_prefix("rejected_connections:")).any(|count| count != "0")
    })
    .await;
    assert!(!waiter.is_finished());
    assert_eq!(inspector.channels().await, [""; 0]);
    let _ = guard.release().await.unwrap();
    let guard = within("the waiter acquires", TIMEOUT, waiter).await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}
