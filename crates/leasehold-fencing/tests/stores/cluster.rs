//! Tests `RedisFence` and `Issuer` on a real cluster.

use std::time::Duration;

use fred::clients::Client;
use fred::interfaces::ClientLike;
use fred::types::config::{Config, ReconnectPolicy};
use fred::types::{Builder, CustomCommand};
use leasehold_fencing::{FenceError, FencedCommand, IssueError, Issuer, RedisClaim, RedisFence};
use leasehold_testdb::tokens::token;
use leasehold_testkit::{Cluster, Failover, eventually};

/// fred's default for `max_redirections`, and the recommended value.
const REDIRECTIONS: [u32; 2] = [5, 0];

const TIMEOUT: Duration = Duration::from_secs(30);

fn config(cluster: &Cluster) -> Config {
    Config::from_url(&cluster.nodes()[0].admin_url().replacen("redis", "redis-cluster", 1)).unwrap()
}

async fn clustered(cluster: &Cluster, max_redirections: u32) -> Client {
    let mut builder = Builder::from_config(config(cluster));
    builder.set_policy(ReconnectPolicy::new_constant(0, 20));
    builder.with_connection_config(|connection| connection.max_redirections = max_redirections);
    let client = builder.build().unwrap();
    client.init().await.unwrap();
    client
}

fn fence(client: &Client) -> RedisFence {
    RedisFence::new(client.clone(), "stock").timeout(TIMEOUT)
}

async fn claim(client: &Client, tag: &str) -> RedisClaim {
    fence(client).claim(&token("stock:1", 7, 1), format!("mark:{{{tag}}}")).await.unwrap()
}

fn increment(tag: &str) -> FencedCommand {
    FencedCommand::new("INCR").key(format!("count:{{{tag}}}"))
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
    let redis = clustered(&cluster, 5).await;
    let issuer = Issuer::new(redis.clone()).plain().timeout(TIMEOUT);
    for number in 0..60 {
        let name = format!("stock:{number}");
        let mark = format!("mark:{{{number}}}");
        let old = issuer.issue(&*name, [1; 16]).await.unwrap();
        assert_eq!(issuer.raise(&name, 10).await.unwrap(), 10);
        let new = issuer.issue(&*name, [2; 16]).await.unwrap();
        assert_eq!(issuer.current(&name).await.unwrap(), Some(11));

        let fence = fence(&redis);
        let command = increment(&number.to_string());
        let stale = fence.claim(&old, &mark).await.unwrap();
        let (claim, count) = fence.claim_and_call(&new, &mark, command.clone()).await.unwrap();
        assert_eq!(count.as_u64(), Some(1));
        assert!(matches!(stale.call(command.clone()).await, Err(FenceError::Stale { .. })));
        assert_eq!(claim.call(command).await.unwrap().as_u64(), Some(2));
    }
    for node in cluster.nodes() {
        let mut admin = node.admin().await;
        assert!(admin.call(&["DBSIZE"]).await.int() > 0);
        assert!(!admin.call(&["INFO", "errorstats"]).await.text().contains("MOVED"));
    }

    let other_slot = claim(&redis, "a").await.call(increment("b")).await.unwrap_err();
    assert!(other_slot.to_string().contains("the same hash tag"), "{other_slot}");
    let owner = cluster.primary_of("a").await;
    let wrong_node = cluster.nodes().iter().find(|node| *node != owner).unwrap();
    let misconfigured = Issuer::connect_url(&wrong_node.admin_url()).await.unwrap().timeout(TIMEOUT);
    let not_clustered = misconfigured.issue("a", [1; 16]).await.unwrap_err();
    assert!(not_clustered.to_string().contains("redis-cluster://"), "{not_clustered}");
}

#[tokio::test]
async fn the_first_call_after_a_slot_move_runs_once() {
    let Some(cluster) = Cluster::start(3, 0).await else { return };
    for max_redirections in REDIRECTIONS {
        let redis = clustered(&cluster, max_redirections).await;
        let tag = &format!("tag{max_redirections}");
        let claim = claim(&redis, tag).await;
        let issuer = Issuer::new(redis.clone()).plain().timeout(TIMEOUT);
        move_slot(&cluster, tag).await;
        assert_eq!(claim.call(increment(tag)).await.unwrap().as_u64(), Some(1));
        move_slot(&cluster, tag).await;
        assert_eq!(issuer.issue(&**tag, [1; 16]).await.unwrap().sequence(), 1);
        move_slot(&cluster, tag).await;
        assert_eq!(issuer.raise(tag, 9).await.unwrap(), 9);
        move_slot(&cluster, tag).await;
        assert_eq!(issuer.current(tag).await.unwrap(), Some(9));
    }
}

#[tokio::test]
async fn the_recommended_client_survives_a_migration_and_a_failover() {
    let Some(cluster) = Cluster::start(2, 1).await else { return };
    let source = cluster.primary_of("a").await;
    let target = cluster.primaries().await.into_iter().find(|node| *node != source).unwrap();
    let fence = RedisFence::connect(config(&cluster), "stock").await.unwrap().timeout(TIMEOUT);
    let claim = fence.claim(&token("stock:1", 7, 1), "mark:{a}").await.unwrap();
    let issuer = Issuer::connect(config(&cluster)).await.unwrap().timeout(TIMEOUT);

    // The source lacks the counter, so it replies with `ASK`.
    let migration = cluster.begin_migration("a", target).await;
    let refused = issuer.issue("a", [1; 16]).await.unwrap_err();
    assert!(
        matches!(&refused, IssueError::Server(error) if error.details().contains("migrated")),
        "{refused}"
    );
    assert!(matches!(claim.call(increment("a")).await, Err(FenceError::Store(_))));
    migration.finish().await;
    assert_eq!(claim.call(increment("a")).await.unwrap().as_u64(), Some(1));

    cluster.fail_over(cluster.replicas_of(target).await[0], Failover::Coordinated).await;
    cluster.wait_until_settled().await;
    assert_eq!(claim.call(increment("a")).await.unwrap().as_u64(), Some(2));

    cluster.primary_of("a").await.admin().await.call(&["CLIENT", "KILL", "TYPE", "normal"]).await;
    eventually("a write succeeds", TIMEOUT, async || claim.call(increment("a")).await.is_ok()).await;
    eventually("a token is issued", TIMEOUT, async || issuer.issue("a", [1; 16]).await.is_ok()).await;
}

/// fred reports a command that it dropped with a demoted primary in the same way as a redirection.
#[tokio::test]
async fn a_command_in_flight_during_a_failover_is_not_resent() {
    let Some(cluster) = Cluster::start(2, 1).await else { return };
    let redis = clustered(&cluster, 5).await;
    let replica = cluster.replicas_of(cluster.primary_of("a").await).await[0];
    let mut admin = replica.admin().await;
    admin.call(&["READONLY"]).await;
    let claim = claim(&redis, "a").await;
    // The server then runs commands without replying.
    let mute = CustomCommand::new_static("CLIENT", "a", false);
    let muted = redis.clone();
    tokio::spawn(async move { muted.custom::<(), _>(mute, vec!["REPLY", "OFF"]).await });
    let in_flight = tokio::spawn(async move { claim.call(increment("a")).await });
    eventually("the command is replicated", TIMEOUT, async || {
        admin.call(&["EXISTS", "count:{a}"]).await.int() == 1
    })
    .await;
    cluster.fail_over(replica, Failover::Coordinated).await;
    cluster.wait_until_settled().await;
    redis.force_reconnection().await.unwrap();
    let unknown = in_flight.await.unwrap().unwrap_err();
    assert!(unknown.to_string().contains("may or may not have run"), "{unknown}");
    assert_eq!(admin.call(&["GET", "count:{a}"]).await.text(), "1");
}
