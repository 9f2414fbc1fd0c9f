//! Requests that are sent again because the request or its reply was lost.

use std::time::Duration;

use leasehold::{Client, Outcome};
use leasehold_testkit::{Direction, Fault, Proxy, Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{Limited, acquire_free, builder_through, client, client_builder, redis_only};

use crate::cancel::support::{TIMEOUT, client_with_relay};
use crate::support::load_scripts;

/// Connects a client through a proxy and loads the scripts, so that each later call is one request.
async fn client_with_proxy(server: &Server) -> (Proxy, Client) {
    let proxy = Proxy::to(server);
    let client = builder_through(proxy.detour(), server).connect().await.unwrap();
    load_scripts(&client).await;
    (proxy, client)
}

/// leasehold resends a request with the same owner ID, and the underlying Redis client adds no resends of its own.
#[tokio::test]
async fn resent_acquire_creates_one_hold() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (proxy, client) = client_with_proxy(&server).await;
    let lock = client.lock("a").unwrap();
    for (fault, requests) in [(Fault::ReplyLost, 2), (Fault::Lost, 2), (Fault::Duplicated, 1)] {
        let before = proxy.counts().scripts;
        proxy.inject(before, fault.clone());
        let guard = lock.acquire().await.unwrap();
        assert_eq!(proxy.counts().scripts - before, requests, "{fault:?}");
        let (key, owner) = (inspector.key("a"), guard.owner_id());
        assert_eq!(inspector.admin.call(&["HGET", &key, &owner]).await.text(), "1", "{fault:?}");
        assert_eq!(guard.release().await.unwrap(), Outcome::Released, "{fault:?}");
        assert_eq!(inspector.holder("a").await, None, "{fault:?}: one release frees the lock");
    }
}

/// The server pauses for longer than the command timeout, then executes every request that was sent.
#[tokio::test]
async fn acquire_during_a_server_pause_creates_one_hold() {
    redis_only!("pauses or kills connections");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client_builder(&server).command_timeout(Duration::from_millis(300)).connect().await.unwrap();
    let lock = client.lock("a").unwrap();
    drop(acquire_free(&lock).await);
    inspector.wait_until_clean(TIMEOUT).await;
    assert_eq!(inspector.admin.call(&["CLIENT", "PAUSE", "1500", "ALL"]).await.error(), None);
    let guard = lock.acquire().await.unwrap();
    assert_eq!(inspector.holder("a").await, Some(guard.owner_id()));
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    inspector.wait_until_clean(TIMEOUT).await;
}

/// When the holder and the next waiter share a client, the waiter normally learns of its grant from the reply to
/// the release. Here that reply is lost.
#[tokio::test]
async fn grant_in_a_lost_release_reply_is_recovered() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (proxy, client) = client_with_proxy(&server).await;
    let lock = client.lock("a").unwrap();
    let guard = acquire_free(&lock).await;
    let waiter = tokio::spawn(async move { lock.acquire().await.unwrap() });
    inspector.wait_for_queue_len("a", 1).await;
    proxy.inject(proxy.counts().scripts, Fault::ReplyLost);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let next =
        tokio::time::timeout(TIMEOUT, waiter).await.expect("the waiter acquires before its recheck").unwrap();
    assert_eq!(proxy.counts().faults, 1);
    assert_eq!(next.release().await.unwrap(), Outcome::Released);
    inspector.wait_until_clean(TIMEOUT).await;
}

/// Even a waiter on the holder's own client acquires the lock only after the server has run the release.
#[tokio::test]
async fn release_in_flight_admits_no_waiter() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let other = client(&server).await;
    let (relay, client) = client_with_relay(&server, Duration::from_secs(20)).await;
    let lock = client.lock("a").unwrap();
    let guard = acquire_free(&lock).await;
    let waiter = tokio::spawn(async move { lock.acquire().await.unwrap() });
    inspector.wait_for_queue_len("a", 1).await;
    relay.pause(Direction::ToServer);
    let releasing = tokio::spawn(guard.release());
    tokio::time::sleep(Duration::from_millis(300)).await;
    assert!(!waiter.is_finished() && !releasing.is_finished());
    assert!(other.lock("a").unwrap().no_wait().acquire().await.is_busy());
    relay.resume();
    assert_eq!(releasing.await.unwrap().unwrap(), Outcome::Released);
    let next = tokio::time::timeout(TIMEOUT, waiter).await.expect("the waiter acquires").unwrap();
    eventually("the waiter holds the lock", TIMEOUT, async || {
        inspector.holder("a").await == Some(next.owner_id())
    })
    .await;
}
