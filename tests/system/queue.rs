//! Where waiters queue, and what a caller of `wait_until_free` does with a grant.

use std::time::Duration;

use leasehold::{Outcome, QuorumClient};
use leasehold_testkit::{Relay, Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{COMMAND_TIMEOUT, acquire_free, builder_via, client_without_push};

use crate::support::{TIMEOUT, finish, spawn_waiter};

#[tokio::test]
async fn a_quorum_queues_on_the_lowest_address_whatever_the_order_of_its_urls() {
    let mut servers = [Server::dedicated().await, Server::dedicated().await, Server::dedicated().await];
    servers.sort_by(|a, b| a.address().cmp(b.address()));
    let builder = QuorumClient::builder(servers.iter().rev().map(Server::url)).prefix(servers[0].prefix());
    let quorum = builder.settle(Duration::ZERO).command_timeout(COMMAND_TIMEOUT).connect().await.unwrap();
    let lock = quorum.lock("a").unwrap();
    let holder = acquire_free(&lock).await;
    let waiter = spawn_waiter(lock);
    Inspector::on(&servers[0]).await.wait_for_queue_len("a", 1).await;

    assert_eq!(holder.release().await.unwrap(), Outcome::Released);
    drop(finish("the waiter", waiter).await.unwrap());
    quorum.close_within(TIMEOUT).await;
}

/// A hand-over cannot tell a polling caller behind a skipped waiter that it has passed, so it grants it the lock.
#[tokio::test]
async fn wait_until_free_releases_a_grant_before_it_returns() {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let lock = client_without_push(&server).await.lock("a").unwrap();
    let holder = acquire_free(&lock).await;

    let relay = Relay::to(&server);
    let unreachable = builder_via(&relay, &server).connect().await.unwrap();
    let _skipped = spawn_waiter(unreachable.lock("a").unwrap());
    inspector.wait_for_queue_len("a", 1).await;
    inspector.wait_until_subscribed("a").await;
    relay.refuse();
    relay.cut();
    eventually("the subscription has ended", TIMEOUT, async || inspector.channels().await.is_empty()).await;

    let polling = client_without_push(&server).await.lock("a").unwrap();
    let mut caller = Box::pin(polling.wait_until_free());
    tokio::select! {
        result = &mut caller => panic!("the lock is still held: {result:?}"),
        () = inspector.wait_for_queue_len("a", 2) => {}
    }
    assert_eq!(holder.release().await.unwrap(), Outcome::Released);
    assert!(inspector.holder("a").await.is_some(), "the caller has no grant");
    finish("the caller", caller).await.unwrap();
    assert_eq!(inspector.holder("a").await, None);
    // Otherwise the runtime's shutdown would wait for the skipped waiter's release.
    relay.accept();
}
