//! Primaries that an operator changes by hand, and Sentinels that disagree.

use std::time::Instant;

use leasehold::{Client, Guard, Outcome};
use leasehold_testkit::{Relay, Sentinel, Server, eventually};
use leasehold_tests::log::Log;

use crate::cluster::support::{LONG, TIMEOUT, builder, wait_for_primary};

/// Returns a client with a hold that the replica has. No renewal is due during the test.
async fn holder(group: &Sentinel) -> (Client, Guard) {
    let client = builder(&group.url(), group.prefix()).lease(LONG).connect().await.unwrap();
    let guard = client.lock("job").unwrap().acquire().await.unwrap();
    group.wait_until_settled().await;
    (client, guard)
}

/// Raises the epoch with a failover. Returns the old and the new primary.
async fn fail_over<'a>(group: &'a Sentinel, client: &Client) -> (&'a Server, &'a Server) {
    let (old, new) = (group.primary().await, group.fail_over().await);
    // The Sentinels would demote the old primary only after ten seconds.
    group.promote_by_hand(new).await;
    wait_for_primary(client, new).await;
    group.wait_until_settled().await;
    (old, new)
}

async fn assert_follows_with_its_hold(client: &Client, guard: &Guard, primary: &Server) {
    let started = Instant::now();
    wait_for_primary(client, primary).await;
    guard.confirm().await.unwrap();
    println!("followed in {:?}", started.elapsed());
}

/// Waits for the warning that the report of `sentinel` is not followed, and checks that the client uses `primary`.
async fn assert_ignores(log: &Log, sentinel: &Server, reason: &str, client: &Client, primary: &Server) {
    eventually("the client says why it stays", TIMEOUT, async || {
        let sentinel = format!("sentinel={} ", sentinel.address());
        log.containing(reason).iter().any(|line| line.contains("not following") && line.contains(&sentinel))
    })
    .await;
    assert_eq!(client.primaries().await.unwrap()[0].address(), primary.address());
}

#[tokio::test]
async fn a_primary_that_was_changed_by_hand_is_followed() {
    let Some(group) = Sentinel::start(1).await else { return };
    let (client, guard) = holder(&group).await;
    let new = &group.nodes()[1];
    group.promote_by_hand(new).await;
    group.monitor(new.port()).await;
    assert_follows_with_its_hold(&client, &guard, new).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn a_lower_epoch_is_followed_once_the_primary_refuses_writes() {
    let Some(group) = Sentinel::start(1).await else { return };
    let log = Log::capture();
    let (client, guard) = holder(&group).await;
    let (first, second) = fail_over(&group, &client).await;
    group.monitor(first.port()).await;
    assert_ignores(&log, &group.sentinels()[0], "still accepts writes", &client, second).await;
    group.promote_by_hand(first).await;
    assert_follows_with_its_hold(&client, &guard, first).await;
}

#[tokio::test]
async fn a_sentinel_that_missed_a_reset_cannot_lead_the_client_back() {
    let Some(group) = Sentinel::start(1).await else { return };
    let log = Log::capture();
    let (client, guard) = holder(&group).await;
    let (first, second) = fail_over(&group, &client).await;
    let stale = &group.sentinels()[2];
    group.isolate(stale).await;
    stale.pause().await;
    second.kill().await;
    group.promote_by_hand(first).await;
    group.monitor(first.port()).await;
    assert_follows_with_its_hold(&client, &guard, first).await;

    // It has the highest epoch, and its primary accepts writes again.
    second.restart().await;
    second.promote().await;
    stale.resume().await;
    assert_ignores(&log, stale, "too few Sentinels", &client, first).await;
}

/// The other Sentinels adopt its configuration, because that has the highest epoch.
#[tokio::test]
async fn a_configuration_from_before_a_reset_does_not_lead_the_client_to_a_replica() {
    let Some(group) = Sentinel::start(1).await else { return };
    let log = Log::capture();
    let (client, guard) = holder(&group).await;
    let (first, _) = fail_over(&group, &client).await;
    group.sentinels()[2].pause().await;
    group.promote_by_hand(first).await;
    group.monitor(first.port()).await;
    assert_follows_with_its_hold(&client, &guard, first).await;
    group.sentinels()[2].resume().await;
    assert_ignores(&log, &group.sentinels()[0], "only the current primary accepts writes", &client, first)
        .await;
    guard.confirm().await.unwrap();
}

#[tokio::test]
async fn a_sentinel_that_missed_a_failover_cannot_lead_the_client_back() {
    let Some(group) = Sentinel::start(1).await else { return };
    let log = Log::capture();
    let (client, _guard) = holder(&group).await;
    let [first, second, stale] = group.sentinels() else { unreachable!() };
    group.isolate(stale).await;
    let new = group.fail_over().await;
    wait_for_primary(&client, new).await;
    // What remains is one side of a partition: the old primary, and a Sentinel that still names it.
    for server in [first, second, new] {
        server.kill().await;
    }
    assert_ignores(&log, stale, "too few Sentinels", &client, new).await;
    stale.kill().await;
    log.wait_for_count("no Sentinel reports a primary", 1).await;
}

#[tokio::test]
async fn a_sentinel_without_the_primary_is_asked_again_on_the_same_connection() {
    let Some(group) = Sentinel::start(1).await else { return };
    let sentinel = &group.sentinels()[0];
    sentinel.admin().await.call(&["SENTINEL", "REMOVE", Sentinel::SERVICE]).await;
    let relay = Relay::to(sentinel);
    let _client = builder(&group.url_through(&relay.address()), group.prefix()).connect_lazy().unwrap();
    // The handshake takes at most six round trips.
    eventually("the Sentinel is asked repeatedly", TIMEOUT, async || {
        relay.accepted() > 2 || relay.conns().iter().any(|connection| connection.round_trips() > 8)
    })
    .await;
    assert!(relay.accepted() <= 2, "{} connections", relay.accepted());
}

#[tokio::test]
async fn a_sentinel_that_refuses_the_subscription_causes_one_warning() {
    let Some(group) = Sentinel::start(1).await else { return };
    let log = Log::capture();
    let sentinel = &group.sentinels()[0];
    let denied = sentinel.admin().await.call(&["ACL", "SETUSER", sentinel.user(), "resetchannels"]).await;
    assert_eq!(denied.error(), None);
    let relay = Relay::to(sentinel);
    let _client = builder(&group.url_through(&relay.address()), group.prefix()).connect().await.unwrap();
    // One connection asks for the primary, and each of the others is an attempt to subscribe.
    eventually("the client has tried several times", TIMEOUT, async || relay.accepted() > 4).await;
    let warnings = log.containing("cannot subscribe to the Sentinel's events");
    assert!(
        matches!(&warnings[..], [line] if line.contains("NOPERM") && line.contains("&*")),
        "{warnings:?}"
    );
}
