//! Cluster primaries that are replaced.

use leasehold::{LostReason, Outcome};
use leasehold_testkit::{Cluster, Failover, Server, eventually, slot_of, stats};
use leasehold_tests::{acquire_free, ms};

use crate::cluster::support::{
    LONG, TIMEOUT, builder, connect, exists, finish, spawn_waiter, wait_for_primary, wait_for_queue,
};

async fn shard_channels(node: &Server) -> usize {
    node.admin().await.call(&["PUBSUB", "SHARDCHANNELS"]).await.array().len()
}

#[tokio::test]
async fn waiters_keep_their_order_and_their_push_after_a_move_and_a_failover() {
    let Some(cluster) = Cluster::start(2, 1).await else { return };
    if cluster.nodes()[0].version_number() < (7, 0) {
        return leasehold_testkit::print_notice("skipped: this server has no shard channels");
    }
    let (url, prefix) = (cluster.url(), cluster.prefix());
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

    for waiter in waiters {
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        guard = finish("the next waiter", waiter).await.unwrap();
    }
    assert_eq!(stats(&mut promoted.admin().await).await.of("spublish"), 3, "one message per hand-over");
    for node in cluster.nodes() {
        assert_eq!(stats(&mut node.admin().await).await.of("publish"), 0);
    }
}

#[tokio::test]
async fn a_frozen_primary_blocks_no_other_shard_and_its_holds_survive() {
    let Some(cluster) = Cluster::start(3, 1).await else { return };
    // If the other shard's calls waited behind one to the frozen node, they could not finish.
    let client = builder(&cluster.url(), cluster.prefix()).command_timeout(TIMEOUT).connect().await.unwrap();
    let holder = builder(&cluster.url(), cluster.prefix()).lease(ms(15_000)).connect().await.unwrap();
    let [frozen, healthy, ..] = cluster.nodes() else { unreachable!() };
    let guard = acquire_free(&holder.lock(&cluster.name_on(frozen, "job").await).unwrap()).await;
    let stuck = client.lock(&cluster.name_on(frozen, "stuck").await).unwrap();
    let elsewhere = client.lock(&cluster.name_on(healthy, "job").await).unwrap();
    cluster.wait_until_settled().await;

    frozen.pause().await;
    let stuck = spawn_waiter(stuck);
    for _ in 0..20 {
        assert_eq!(acquire_free(&elsewhere).await.release().await.unwrap(), Outcome::Released);
    }
    assert!(!stuck.is_finished());

    let promoted = cluster.wait_until_replaced(frozen, guard.lock()).await;
    eventually("the hold is renewed on the new primary", TIMEOUT, async || guard.confirm().await.is_ok())
        .await;
    assert!(stats(&mut promoted.admin().await).await.scripts() > 0);
    assert!(finish("the call to the frozen node", stuck).await.unwrap().is_held());
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn releases_for_a_failed_shard_do_not_hold_up_the_others() {
    let Some(cluster) = Cluster::start(2, 0).await else { return };
    let [failed, healthy] = cluster.nodes() else { unreachable!() };
    // A lone survivor would refuse all commands once it has declared the other primary dead.
    healthy.admin().await.call(&["CONFIG", "SET", "cluster-node-timeout", "600000"]).await;
    let tag = format!("{}{}", cluster.prefix(), cluster.name_on(failed, "tag").await);
    let name = cluster.name_on(healthy, "job").await;
    for fault in ["migrating", "killed"] {
        let client = builder(&cluster.url(), cluster.prefix()).lease(LONG).connect().await.unwrap();
        let mut guards = Vec::new();
        for n in 0..1_100 {
            guards.push(acquire_free(&client.lock(&format!("{{{tag}}}:{fault}:{n}")).unwrap()).await);
        }
        let guard = acquire_free(&client.lock(&name).unwrap()).await;
        let (key, slot) = (guard.lock().to_owned(), slot_of(&tag).to_string());
        if fault == "migrating" {
            failed.admin().await.call(&["CLUSTER", "SETSLOT", &slot, "MIGRATING", cluster.id(healthy)]).await;
        } else {
            failed.kill().await;
        }
        drop(guards);
        drop(guard);
        eventually("the other lock is released", TIMEOUT, async || !exists(healthy, &key).await).await;
        client.close_within(ms(100)).await;
        if fault == "migrating" {
            failed.admin().await.call(&["CLUSTER", "SETSLOT", &slot, "STABLE"]).await;
        }
    }
}

/// The seed is the only primary, so the client must have learnt the replica's address from the slot map.
#[tokio::test]
async fn a_hold_that_a_failover_dropped_is_reported_without_waiting_for_its_renewal() {
    let Some(cluster) = Cluster::start(1, 1).await else { return };
    let [primary, replica] = cluster.nodes() else { unreachable!() };
    let client = builder(&cluster.url(), cluster.prefix()).lease(LONG).connect().await.unwrap();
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
