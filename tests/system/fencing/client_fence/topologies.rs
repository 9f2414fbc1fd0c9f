//! Planned failovers and crashes, with the URL and the restricted login of the locks.

use leasehold::Client;
use leasehold_testkit::{Cluster, Failover, eventually};

use super::{claim, fence_of, increment, write_eventually};
use crate::support::{TIMEOUT, connect, patient_sentinels, wait_for_primary};

/// The old primary accepts writes for another ten seconds. The URL has a `sentinelPassword`.
#[tokio::test]
async fn writes_switch_with_the_locks_in_a_planned_sentinel_failover() {
    let Some(group) = patient_sentinels().await else { return };
    let client = connect(&group.url(), group.prefix()).await;
    let stem = format!("{}{{a}}", group.prefix());
    let claim = claim(&fence_of(&client), &stem).await;
    group.wait_until_settled().await;
    let old = group.primary().await;
    let new = group.fail_over().await;
    wait_for_primary(&client, new).await;

    claim.call(increment(&stem)).await.unwrap();
    let counter = format!("{stem}:count");
    assert_eq!(new.admin().await.call(&["GET", &counter]).await.text(), "1");
    let role = old.admin().await.call(&["INFO", "replication"]).await.text();
    assert!(role.contains("role:slave") || !crate::support::exists(old, &counter).await);
}

/// The URL starts with `redis://`, so the client has to detect the cluster.
#[tokio::test]
async fn all_shards_take_writes_after_the_only_node_in_the_url_has_crashed() {
    let Some(cluster) = Cluster::builder().primaries(2).replicas(1).node_timeout(TIMEOUT).start().await
    else {
        return;
    };
    let [seed, other, replica, _] = cluster.nodes() else { unreachable!() };
    let client = Client::builder(&seed.url()).prefix(cluster.prefix()).connect().await.unwrap();
    // These hash tags are in the first and the second half of the slots.
    let [on_seed, on_other] = ["b", "a"].map(|tag| format!("{}{{{tag}}}", cluster.prefix()));
    assert!(cluster.primary_of(&on_seed).await == seed && cluster.primary_of(&on_other).await == other);
    let fence = fence_of(&client);
    let claims = [claim(&fence, &on_seed).await, claim(&fence, &on_other).await];
    let crossed = claims[0].call(increment(&on_other)).await.unwrap_err();
    assert!(crossed.to_string().contains("the same hash tag"), "{crossed}");
    eventually("the mark is replicated", TIMEOUT, async || {
        replica.admin().await.call(&["DBSIZE"]).await.int() == 1
    })
    .await;

    seed.kill().await;
    claims[1].call(increment(&on_other)).await.unwrap();
    cluster.fail_over(replica, Failover::Takeover).await;
    write_eventually(&claims[0], &on_seed).await;
}
