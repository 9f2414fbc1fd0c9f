//! With the default options, restarting every node in turn ends no hold.

use std::time::Duration;

use futures_util::future::join_all;
use leasehold::Client;
use leasehold_testkit::{Cluster, Failover, Server};
use leasehold_tests::test_size;

use super::holds::Holds;
use crate::support::{connect, finish, patient_sentinels, wait_for_primary};

/// Keeps `node` down until the client has acquired the lock `name` without it.
async fn restart(node: &Server, client: &Client, name: &str) {
    node.kill().await;
    drop(finish("the acquisition", client.lock(name).unwrap().acquire()).await.unwrap());
    node.restart().await;
}

#[tokio::test]
async fn a_rolling_restart_of_a_sentinel_group_ends_no_hold() {
    let Some(group) = patient_sentinels().await else { return };
    let [primary, replica] = group.nodes() else { unreachable!() };
    let client = connect(&group.url(), group.prefix()).await;
    let holds = Holds::acquire(&client, "").await;
    let sentinels = test_size(&group.sentinels()[..1], group.sentinels());
    for node in sentinels.iter().chain([replica]) {
        restart(node, &client, "free").await;
        group.wait_until_settled().await;
    }
    group.fail_over().await;
    wait_for_primary(&client, replica).await;
    restart(primary, &client, "free").await;
    group.wait_until_settled().await;
    holds.assert_renewed().await;
}

#[tokio::test]
async fn a_rolling_restart_of_a_cluster_ends_no_hold() {
    let builder = Cluster::builder().replicas(1).node_timeout(Duration::from_secs(5));
    let Some(cluster) = builder.start().await else { return };
    let (primaries, replicas) = cluster.nodes().split_at(3);
    let client = connect(&cluster.url(), cluster.prefix()).await;
    // A hash tag of each shard.
    let tags = ["{b}", "{c}", "{a}"];
    let holds = join_all(tags.map(|tag| Holds::acquire(&client, tag))).await;
    let shards = primaries.iter().zip(replicas).zip(tags);
    for ((primary, replica), tag) in shards.take(test_size(1, tags.len())) {
        assert_eq!(cluster.primary_of(tag).await, primary);
        restart(replica, &client, tag).await;
        cluster.wait_until_settled().await;
        cluster.fail_over(replica, Failover::Coordinated).await;
        cluster.wait_until_settled().await;
        restart(primary, &client, tag).await;
        cluster.wait_until_settled().await;
    }
    join_all(holds.into_iter().map(Holds::assert_renewed)).await;
}
