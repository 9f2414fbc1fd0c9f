//! The ACL rules that errors print are accepted and sufficient in each topology. A unit test compares them with the
//! documentation, and `connection::permissions` covers standalone servers.

use std::time::Duration;

use leasehold::{Ack, Client, ClientBuilder, Error, ErrorKind, Outcome};
use leasehold_testkit::{Cluster, Proxy, Restriction, Server, eventually};
use leasehold_tests::{acquire_free, wait_for_waiters};

use crate::support::patient_sentinels;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Replaces the permissions of the restricted user on every node, and clears the log of denials.
async fn set_rule(nodes: &[Server], rule: &str) {
    for node in nodes {
        let mut args = vec!["ACL", "SETUSER", node.user(), "resetkeys", "-@all"];
        args.extend((node.version_number() >= (6, 2)).then_some("resetchannels"));
        args.extend(rule.split_whitespace());
        let mut admin = node.admin().await;
        assert_eq!(admin.call(&args).await.error(), None, "{rule}");
        assert_eq!(admin.call(&["ACL", "LOG", "RESET"]).await.error(), None);
    }
}

/// Leaves the user only `INFO`, and then gives it exactly the rule that the resulting error prints.
async fn apply_printed_rule(nodes: &[Server], builder: impl Fn() -> ClientBuilder) {
    set_rule(nodes, "+info").await;
    let attempt = async { builder().connect().await?.lock("a")?.no_wait().acquire().await };
    let error: Error = attempt.await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Denied, "{error}");
    let message = error.to_string();
    let (_, rule) = message.split_once("the user needs: ").unwrap_or_else(|| panic!("no rule in: {message}"));
    set_rule(nodes, rule.split_once("; ").map_or(rule, |(rule, _)| rule)).await;
}

/// Hands the lock `a` from one client to another, and renews, inspects and releases it.
async fn hand_over(builder: impl Fn() -> ClientBuilder) {
    let lock = builder().connect().await.unwrap().lock("a").unwrap();
    let rival = builder().connect().await.unwrap().lock("a").unwrap();
    let guard = acquire_free(&lock).await;
    let waiter = tokio::spawn(async move { rival.acquire().await.unwrap() });
    wait_for_waiters(&lock, 1, TIMEOUT).await;
    guard.confirm().await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let next = tokio::time::timeout(TIMEOUT, waiter).await.expect("the waiter was not served").unwrap();
    next.confirm().await.unwrap();
    assert_eq!(next.release().await.unwrap(), Outcome::Released);
}

async fn assert_nothing_denied(nodes: &[Server]) {
    for node in nodes {
        let log = node.admin().await.call(&["ACL", "LOG"]).await.array();
        assert!(log.is_empty(), "{}: {log:?}", node.address());
    }
}

#[tokio::test]
async fn printed_rule_works_on_a_cluster_with_and_without_a_prefix() {
    let Some(cluster) = Cluster::start(3, 0).await else { return };
    for prefix in ["app:", ""] {
        let builder = || Client::builder(&cluster.url()).prefix(prefix);
        apply_printed_rule(cluster.nodes(), builder).await;
        hand_over(builder).await;

        // Renewing a hold whose key has moved needs ASKING.
        let guard = acquire_free(&builder().connect().await.unwrap().lock("a").unwrap()).await;
        let source = cluster.primary_of(guard.lock()).await;
        let target = cluster.nodes().iter().find(|node| *node != source).unwrap();
        let migration = cluster.begin_migration(guard.lock(), target).await;
        migration.move_keys(&[guard.lock()]).await;
        guard.confirm().await.unwrap();
        migration.finish().await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        assert_nothing_denied(cluster.nodes()).await;
    }
}

#[tokio::test]
async fn printed_rules_work_on_sentinels_and_with_acknowledgement() {
    let Some(group) = patient_sentinels().await else { return };
    let builder = || Client::builder(&group.url()).prefix(group.prefix());
    apply_printed_rule(group.sentinels(), builder).await;
    apply_printed_rule(group.nodes(), builder).await;
    hand_over(|| builder().acknowledge(Ack::replicas(1).timeout(Duration::from_secs(5)))).await;

    let _client = builder().connect().await.unwrap();
    for sentinel in group.sentinels() {
        let mut admin = sentinel.admin().await;
        eventually("the client subscribes to failover events", TIMEOUT, async || {
            let clients = admin.call(&["CLIENT", "LIST"]).await.text();
            clients.lines().any(|line| line.contains(" name=leasehold-") && !line.contains(" sub=0 "))
        })
        .await;
    }
    assert_nothing_denied(group.sentinels()).await;
    assert_nothing_denied(group.nodes()).await;
}

#[tokio::test]
async fn printed_rule_works_behind_a_proxy() {
    let nodes = [Server::dedicated().await];
    let proxy = Proxy::restricted(&nodes[0], &[Restriction::OneSlot]);
    let builder = || Client::builder(&proxy.url()).prefix(nodes[0].prefix());
    apply_printed_rule(&nodes, builder).await;
    hand_over(builder).await;
    assert_nothing_denied(&nodes).await;
}
