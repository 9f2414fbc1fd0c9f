//! Cluster primaries that are replaced.

use leasehold::{Ack, LostReason, Outcome};
use leasehold_testkit::{Cluster, Failover, Server, eventually, stats};
use leasehold_tests::acquire_free;
use leasehold_tests::inspector::Inspector;

use crate::support::{
    LONG, TIMEOUT, builder, connect, finish, spawn_waiter, wait_for_primary, wait_for_queue,
};

async fn shard_channels(node: &Server) -> usize {
    node.admin().await.call(&["PUBSUB", "SHARDCHANNELS"]).await.array().len()
}

#[tokio::test]
async fn waiters_keep_their_order_and_their_push_after_a_move_and_a_failover() {
    let Some(cluster) = Cluster::start(2, 1).await else { return };
    if cluster.nodes()[0].version_number() < (7, 0) {
        return leasehold_testkit::skip_optional("this server has no shard channels");
    }
    let url = cluster.url();
    let prefix = cluster.prefix();
    let holder = builder(&url, prefix).lease(LONG).connect().await.unwrap();
    let mut guard = acquire_free(&holder.lock("job").unwrap()).await;
    let key = guard.lock().to_owned();
    let source = cluster.primary_of(&key).await;
    let mut waiters = Vec::new();
    for position in 1..=3 {
        waiters.push(spawn_waiter(connect(&url, prefix).await.lock("job").unwrap().renewed(LONG).unwrap()));
        wait_for_queue(source, &key, position).await;
    }

    let target = cluster.primaries().await.into_iter().find(|node| *node != source).unwrap();
    cluster.migrate(&key, target).await;
    eventually("the waiters follow the slot", TIMEOUT, async || shard_channels(target).await == 3).await;
    let promoted = cluster.replicas_of(target).await[0];
    cluster.fail_over(promoted, Failover::Coordinated).await;
    eventually("the waiters follow the failover", TIMEOUT, async || shard_channels(promoted).await == 3)
        .await;
    Inspector::on(promoted).await.wait_until_subscribed("job").await;

    for waiter in waiters {
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        guard = finish("the next waiter", waiter).await.unwrap();
    }
    assert_eq!(stats(&mut promoted.admin().await).await.of("spublish"), 3, "one message per hand-over");
    for node in cluster.nodes() {
        assert_eq!(stats(&mut node.admin().await).await.of("publish"), 0);
    }
}

/// The seed is the only primary, so the client must have learnt the replica's address from the slot map.
#[tokio::test]
async fn a_hold_that_a_failover_dropped_is_reported_without_waiting_for_its_renewal() {
    let Some(cluster) = Cluster::start(1, 1).await else { return };
    let [primary, replica] = cluster.nodes() else { unreachable!() };
    let client = builder(&cluster.url(), cluster.prefix())
        .lease(LONG)
        .acknowledge(Ack::none())
        .connect()
        .await
        .unwrap();
    let pool = client.semaphore("replicated", 1).unwrap();
    let kept = pool.acquire().await.unwrap();
    cluster.wait_until_settled().await;
    replica.cut_replication().await;
    // Shared holds are not tracked, so they have no early renewal.
    let dropped = client.semaphore("dropped", 1).unwrap().acquire().await.unwrap();

    primary.kill().await;
    cluster.fail_over(replica, Failover::Takeover).await;
    assert_eq!(finish("the loss", dropped.lost()).await, LostReason::Gone);
    wait_for_primary(&client, replica).await;
    assert_eq!(kept.release().await.unwrap(), Outcome::Released);
}
