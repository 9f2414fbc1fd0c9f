//! Push messages that are invalid, or that are published on another server.

use std::time::Duration;

use leasehold::{Client, Outcome};
use leasehold_testkit::{Relay, Server, TestTopology, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::topology::{is_cluster, skip_on, until_quiet};
use leasehold_tests::{acquire_free, builder_via, client, client_without_push, push_connection, redis_only};

use crate::support::within;
use crate::waiting::support::{TIMEOUT, spawn_waiter};

/// Shorter than the waiter's 30 s recheck interval.
const BEFORE_RECHECK: Duration = Duration::from_secs(15);

/// Connects a client through a relay and opens its push connection.
async fn subscribed_client(server: &Server, inspector: &mut Inspector) -> (Relay, Client) {
    let relay = Relay::to(server);
    let options = builder_via(&relay, server);
    let waiting = options.command_timeout(TIMEOUT).connect().await.unwrap();
    let guard = acquire_free(&client(server).await.lock("a").unwrap()).await;
    let waiter = spawn_waiter(inspector, "a", &waiting.lock("a").unwrap(), 1).await;
    inspector.wait_until_subscribed("a").await;
    until_quiet(&mut inspector.admin).await;
    let _ = guard.release().await.unwrap();
    drop(within("the first wait completes", TIMEOUT, waiter).await.unwrap());
    inspector.wait_until_clean(TIMEOUT).await;
    (relay, waiting)
}

/// The push connection reconnects while the address points to a replica, and looks healthy there. The reply
/// to the next enqueue shows that the primary sees no subscriber.
#[tokio::test]
async fn push_connection_to_the_wrong_server_is_replaced() {
    redis_only!("injects network faults");
    if skip_on(&[TestTopology::Cluster], "a cluster node cannot have a standalone replica") {
        return;
    }
    let server = Server::dedicated().await;
    if server.skip_in_container() {
        return;
    }
    let mut inspector = Inspector::on(&server).await;
    let (relay, waiting) = subscribed_client(&server, &mut inspector).await;
    let replica = server.replica().await;
    let mut on_replica = Inspector::on(&replica).await;
    relay.redirect_to(&replica);
    push_connection(&relay).cut();
    eventually("the client subscribes on the replica", TIMEOUT, async || {
        on_replica.channels().await.len() == 1
    })
    .await;
    relay.redirect_to(&server);
    let guard = acquire_free(&client_without_push(&server).await.lock("a").unwrap()).await;
    let lock = waiting.lock("a").unwrap();
    let waiter = tokio::spawn(async move { lock.acquire().await.unwrap() });
    eventually("the client subscribes on the primary", TIMEOUT, async || {
        inspector.channels().await.len() == 1
    })
    .await;
    inspector.wait_for_queue_len("a", 1).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let guard = within("the waiter acquires", BEFORE_RECHECK, waiter).await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

/// The waiter gets a thousand invalid messages, then the server is flushed and all connections are killed. It
/// sends few commands and still acquires, and a waiter that is cancelled afterwards leaves the queue.
#[tokio::test]
async fn waiter_tolerates_invalid_messages_and_data_loss() {
    redis_only!("inspects connections");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let one = client_without_push(&server).await;
    let two = client(&server).await;
    let lease = Duration::from_secs(9);
    let guard = acquire_free(&one.lock("a").unwrap().renewed(lease).unwrap()).await;
    let waiter = spawn_waiter(&mut inspector, "a", &two.lock("a").unwrap(), 1).await;
    inspector.wait_until_subscribed("a").await;
    let publish = if is_cluster() { "SPUBLISH" } else { "PUBLISH" };
    let channel = inspector.grant_channels("a").await.remove(0);
    let before = inspector.stats().await.scripts();
    for n in 0..1_000 {
        let noise = ["", "g", "g x", "\0\u{1f512}", "e 1 2 3 4 5 6 7 8 9"][n % 5];
        assert_eq!(inspector.admin.call(&[publish, &channel, noise]).await.int(), 1);
    }
    let calls = inspector.stats().await.scripts() - before;
    assert!(calls < 100, "{calls} script calls for noise");
    assert!(guard.is_held() && !waiter.is_finished());

    inspector.admin.call(&["FLUSHALL"]).await;
    let user = server.user();
    assert!(inspector.admin.call(&["CLIENT", "KILL", "USER", user]).await.int() >= 3);
    let next = within("the waiter acquires by its recheck", TIMEOUT, waiter).await.unwrap();
    assert!(!guard.is_held() || guard.confirm().await.is_err(), "two holders");
    let cancelled = spawn_waiter(&mut inspector, "a", &one.lock("a").unwrap(), 1).await;
    cancelled.abort();
    inspector.wait_for_queue_len("a", 0).await;
    assert_eq!(next.release().await.unwrap(), Outcome::Released);
}
