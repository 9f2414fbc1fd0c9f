//! Requests that are sent again: because they were lost, or because only their answers were.

use std::time::Duration;

use leasehold::{Client, Outcome};
use leasehold_testkit::{Direction, Fault, Proxy, Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{client, options, take};

use crate::cancel::{SOON, relayed};

/// A client behind a proxy, and the scripts known to the server: each call is one request.
async fn proxied(server: &Server) -> (Proxy, Client) {
    let proxy = Proxy::to(server);
    let client = Client::builder(&proxy.url()).prefix(server.prefix()).connect().await.unwrap();
    assert_eq!(take(&client.lock("warm").unwrap()).await.release().await.unwrap(), Outcome::Released);
    (proxy, client)
}

/// This library sends again, and nothing below it does: as often as it says, with an owner that is known.
#[tokio::test]
async fn case_i1_trap_f30_an_acquisition_that_is_sent_again_counts_once() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let (proxy, client) = proxied(&server).await;
    let lock = client.lock("a").unwrap();
    for (fault, requests) in [(Fault::Unanswered, 2), (Fault::Lost, 2), (Fault::Twice, 1)] {
        let before = proxy.seen().scripts;
        proxy.strike(before, fault.clone());
        let guard = lock.acquire().await.unwrap();
        assert_eq!(proxy.seen().scripts - before, requests, "{fault:?}");
        let (key, owner) = (inspector.key("a"), guard.owner_id());
        assert_eq!(inspector.admin.call(&["HGET", &key, &owner]).await.text(), "1", "{fault:?}");
        assert_eq!(guard.release().await.unwrap(), Outcome::Released, "{fault:?}");
        assert_eq!(inspector.holder("a").await, None, "{fault:?}: one release frees it");
    }
}

/// The server pauses for longer than the client waits for an answer, and serves all of it afterwards.
#[tokio::test]
async fn case_i3_an_acquisition_during_a_pause_counts_once() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let client = options(&server).command_timeout(Duration::from_millis(300)).connect().await.unwrap();
    let lock = client.lock("a").unwrap();
    drop(take(&lock).await);
    inspector.nothing_left(SOON).await;
    assert_eq!(inspector.admin.call(&["CLIENT", "PAUSE", "1500", "ALL"]).await.error(), None);
    let guard = lock.acquire().await.unwrap();
    assert_eq!(inspector.holder("a").await, Some(guard.owner_id()));
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    inspector.nothing_left(SOON).await;
}

/// The next holder is of the same client, and is named in the reply to the release: which is lost.
#[tokio::test]
async fn trap_f18_a_grant_that_is_lost_with_the_releases_reply_is_found() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let (proxy, client) = proxied(&server).await;
    let lock = client.lock("a").unwrap();
    let guard = take(&lock).await;
    let waiter = tokio::spawn(async move { lock.acquire().await.unwrap() });
    inspector.queue_is("a", 1).await;
    proxy.strike(proxy.seen().scripts, Fault::Unanswered);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let next = tokio::time::timeout(SOON, waiter).await.expect("long before a check is due").unwrap();
    assert_eq!(proxy.seen().struck, 1);
    assert_eq!(next.release().await.unwrap(), Outcome::Released);
    inspector.nothing_left(SOON).await;
}

/// No mutex of the client's own lets the next task in before the server has.
#[tokio::test]
async fn case_x10_a_release_on_its_way_lets_nobody_in_yet() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let other = client(&server).await;
    let (relay, client) = relayed(&server, Duration::from_secs(20)).await;
    let lock = client.lock("a").unwrap();
    let guard = take(&lock).await;
    let waiter = tokio::spawn(async move { lock.acquire().await.unwrap() });
    inspector.queue_is("a", 1).await;
    relay.hold(Direction::ToServer);
    let releasing = tokio::spawn(guard.release());
    tokio::time::sleep(Duration::from_millis(300)).await;
    assert!(!waiter.is_finished() && !releasing.is_finished());
    assert!(other.lock("a").unwrap().try_acquire().await.unwrap().is_busy());
    relay.let_go();
    assert_eq!(releasing.await.unwrap().unwrap(), Outcome::Released);
    let next = tokio::time::timeout(SOON, waiter).await.expect("served").unwrap();
    eventually("it is the holder", SOON, async || inspector.holder("a").await == Some(next.owner_id())).await;
}
