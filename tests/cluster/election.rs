//! Elections across failovers, and with acknowledgement by replicas.

use leasehold::{Ack, ErrorKind};
use leasehold_testkit::checkers::Rule;
use leasehold_testkit::{Cluster, Failover, Server, stats};
use leasehold_tests::elections::Elections;
use leasehold_tests::ms;
use leasehold_tests::store::Store;

use crate::cluster::support::{TIMEOUT, builder, connect, finish};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn elections_keep_one_leader_and_rising_terms_across_a_cluster_failover() {
    let Some(cluster) = Cluster::start(1, 1).await else { return };
    let [primary, replica] = cluster.nodes() else { unreachable!() };
    let store_server = Server::dedicated().await;
    let mut clients = Vec::new();
    for _ in 0..3 {
        clients.push(connect(&cluster.url(), cluster.prefix()).await);
    }
    let mut elections = Elections::start(&clients, ms(2_000), &Store::on(&store_server).await);
    elections.wait_for_progress(TIMEOUT).await;
    cluster.fail_over(replica, Failover::Coordinated).await;
    elections.wait_for_progress(TIMEOUT).await;
    assert!(cluster.primary_of(elections.name()).await != primary);
    for error in elections.finish(&[Rule::Exclusion, Rule::Tokens, Rule::Fence, Rule::Replay]).await {
        assert!(matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::TimedOut), "{error}");
    }
}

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
