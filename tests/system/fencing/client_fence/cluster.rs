//! Tests `RedisFence` and `Issuer` on a real cluster.

use std::time::Duration;

use fred::interfaces::ClientLike;
use fred::types::Builder;
use fred::types::config::{Config, ReconnectPolicy};
use leasehold::{Ack, Client};
use leasehold_fencing::{FenceError, FencedCommand, Issuer};
use leasehold_testkit::{Cluster, eventually};

use super::{claim, fence_of, increment};
use crate::support::TIMEOUT;

/// Returns a client, its issuer, and the issuers of fred clients with the default and the recommended `max_redirections`.
async fn connect(cluster: &Cluster) -> (Client, Vec<Issuer>) {
    let url = cluster.nodes()[0].admin_url().replacen("redis", "redis-cluster", 1);
    let client = Client::connect(&url).await.unwrap();
    let mut issuers = vec![client.issuer()];
    for max_redirections in [5, 0] {
        let mut builder = Builder::from_config(Config::from_url(&url).unwrap());
        builder.set_policy(ReconnectPolicy::new_constant(0, 20));
        builder.with_connection_config(|connection| connection.max_redirections = max_redirections);
        let fred = builder.build().unwrap();
        fred.init().await.unwrap();
        issuers.push(Issuer::new(fred));
    }
    (client, issuers.into_iter().map(|issuer| issuer.plain().timeout(TIMEOUT)).collect())
}

/// Moves the slot of `key` to another primary, which has no scripts cached.
async fn move_slot(cluster: &Cluster, key: &str) {
    let source = cluster.primary_of(key).await;
    let target = cluster.primaries().await.into_iter().find(|node| *node != source).unwrap();
    cluster.migrate(key, target).await;
    target.admin().await.call(&["SCRIPT", "FLUSH"]).await;
    cluster.wait_until_settled().await;
}

#[tokio::test]
async fn every_call_goes_straight_to_the_shard_of_its_key() {
    let Some(cluster) = Cluster::start(3, 0).await else { return };
    let (client, issuers) = connect(&cluster).await;
    let fence = fence_of(&client);
    for (number, issuer) in (0..60).zip(issuers.iter().cycle()) {
        let name = format!("job:{number}");
        let stem = format!("{{{number}}}");
        let mark = format!("{stem}:mark");
        let old = issuer.issue(&*name, [1; 16]).await.unwrap();
        assert_eq!(issuer.raise(&name, 10).await.unwrap(), 10);
        let new = issuer.issue(&*name, [2; 16]).await.unwrap();
        assert_eq!(issuer.current(&name).await.unwrap(), Some(11));

        let stale = fence.claim(&old, &mark).await.unwrap();
        let (claim, count) = fence.claim_and_call(&new, &mark, increment(&stem)).await.unwrap();
        assert_eq!(count.as_u64(), Some(1));
        assert!(matches!(stale.call(increment(&stem)).await, Err(FenceError::Stale { .. })));
        assert_eq!(claim.call(increment(&stem)).await.unwrap().as_u64(), Some(2));
    }
    for node in cluster.nodes() {
        let mut admin = node.admin().await;
        assert!(admin.call(&["DBSIZE"]).await.int() > 0);
        assert!(!admin.call(&["INFO", "errorstats"]).await.text().contains("MOVED"));
    }

    let other_slot = claim(&fence, "{a}").await.call(increment("{b}")).await.unwrap_err();
    assert!(other_slot.to_string().contains("the same hash tag"), "{other_slot}");
}

#[tokio::test]
async fn an_undeclared_key_of_another_slot_gets_the_advice_for_valkey() {
    let Some(cluster) = Cluster::start(3, 0).await else { return };
    let (client, _) = connect(&cluster).await;
    let delete = leasehold_fencing::FencedCommand::new("DEL").key("{a}:data").arg("{b}:data");
    let error = claim(&fence_of(&client), "{a}").await.call(delete).await.unwrap_err();
    assert!(error.to_string().contains("if every script fails, restart that node"), "{error}");
}

#[tokio::test]
async fn the_first_call_after_a_slot_move_runs_once() {
    let Some(cluster) = Cluster::start(3, 0).await else { return };
    let (client, issuers) = connect(&cluster).await;
    let claim = claim(&fence_of(&client), "{a}").await;
    move_slot(&cluster, "a").await;
    assert_eq!(claim.call(increment("{a}")).await.unwrap().as_u64(), Some(1));
    move_slot(&cluster, "b").await;
    for (sequence, issuer) in (1..).zip(issuers) {
        assert_eq!(issuer.issue("b", [1; 16]).await.unwrap().sequence(), sequence);
    }
}

#[tokio::test]
async fn a_slot_move_fails_no_write_that_has_been_applied() {
    let Some(cluster) = Cluster::start(3, 1).await else { return };
    let source = cluster.primary_of("a").await;
    let target = cluster.primaries().await.into_iter().find(|node| *node != source).unwrap();
    let replica = cluster.replicas_of(source).await[0];
    let url = source.admin_url().replacen("redis", "redis-cluster", 1);
    let ack = Ack::replicas(1).timeout(Duration::from_secs(5));
    let builder = Client::builder(&url).lease(Duration::from_secs(120)).acknowledge(ack);
    let client = builder.connect().await.unwrap();
    let claim = claim(&client.redis_fence("job").unwrap().timeout(TIMEOUT), "{a}").await;
    let write = async || claim.call(increment("{a}")).await.unwrap().as_u64();
    claim.call(FencedCommand::new("SET").key("{a}:count").arg("0")).await.unwrap();
    // Valkey begins a migration only once the replica knows of it.
    let migration = cluster.begin_migration("a", target).await;

    // The `WAIT` of the first write holds back the touch of the second until the keys have moved.
    replica.pause().await;
    let second = async {
        eventually("the first write waits", TIMEOUT, async || {
            source.admin().await.call(&["INFO", "clients"]).await.text().contains("blocked_clients:1")
        })
        .await;
        write().await
    };
    let move_keys = async {
        eventually("the second write has run", TIMEOUT, async || {
            source.admin().await.call(&["GET", "{a}:count"]).await.text() == "2"
        })
        .await;
        migration.move_keys(&migration.remaining_keys().await).await;
        replica.resume().await;
    };
    let (first, second, ()) = tokio::join!(write(), second, move_keys);
    migration.finish().await;
    assert_eq!([first, second, write().await], [1, 2, 3].map(Some));
}
