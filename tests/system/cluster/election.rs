//! Elections across failovers, and with acknowledgement by replicas.

use leasehold::Ack;
use leasehold_testkit::{Cluster, Failover, stats};
use leasehold_tests::ms;

use crate::support::{builder, finish};

#[tokio::test]
async fn an_acknowledged_value_survives_the_loss_of_its_primary() {
    let Some(cluster) = Cluster::start(1, 1).await else { return };
    let [primary, replica] = cluster.nodes() else { unreachable!() };
    let client =
        builder(&cluster.url(), cluster.prefix()).acknowledge(Ack::replicas(1)).connect().await.unwrap();
    let election = client.election("a").unwrap();
    let mut leaders = election.observe();
    assert!(leaders.next().await.unwrap().unwrap().is_none());
    let before = stats(&mut primary.admin().await).await;
    let leadership = election.campaign("me").await.unwrap();
    let waits = (stats(&mut primary.admin().await).await - before).of("wait");
    assert!(waits >= 2, "the hold and the value each need an acknowledgement, but there were {waits}");
    assert!(finish("the observer", leaders.next()).await.unwrap().unwrap().is_some());
    primary.kill().await;
    cluster.fail_over(replica, Failover::Takeover).await;

    let leader = finish("the leader", async {
        loop {
            if let Ok(leader) = election.leader().await {
                break leader.unwrap();
            }
        }
    })
    .await;
    assert_eq!((leader.term(), leader.value()), (leadership.term(), "me"));
    replica.admin().await.call(&["DEL", election.name()]).await;
    let vacant = async { while !matches!(leaders.next().await.unwrap(), Ok(None)) {} };
    // Sooner than the periodic read, so the observer must be tracking the key on the new primary.
    tokio::time::timeout(ms(15_000), vacant).await.unwrap();
}
