//! The slots of `Lock::once` across migrations and failovers.

use leasehold::__command::SlotState;
use leasehold::{Ack, ErrorKind, Slot};
use leasehold_testkit::{Cluster, Failover, Replicated};
use leasehold_tests::ms;
use leasehold_tests::rng::Rng;
use leasehold_tests::slots::{Confirmation, LOCK, SlotWorkload};

use crate::support::{builder, connect, finish};

#[tokio::test]
async fn no_slot_runs_after_its_success_across_a_migration_and_a_failover() {
    let Some(cluster) = Cluster::start(2, 1).await else { return };
    let url = cluster.url();
    let prefix = cluster.prefix();
    let client = async || builder(&url, prefix).lease(ms(2_000)).connect().await.unwrap();
    let mut workload = SlotWorkload::start(&[client().await, client().await], &mut Rng::new(1)).await;
    workload.wait_for_slots(8).await;

    let key = format!("{prefix}{LOCK}");
    let source = cluster.primary_of(&key).await;
    let target = cluster.primaries().await.into_iter().find(|node| *node != source).unwrap();
    let migration = cluster.begin_migration(&key, target).await;
    for key in migration.remaining_keys().await {
        migration.move_keys(&[&key]).await;
        tokio::time::sleep(ms(10)).await;
    }
    migration.finish().await;
    workload.wait_for_slots(8).await;

    cluster.fail_over(cluster.replicas_of(target).await[0], Failover::Coordinated).await;
    workload.wait_for_slots(8).await;
    workload.finish(Confirmation::AnyReport).await;
}

#[tokio::test]
async fn an_acknowledged_success_survives_the_crash_of_the_primary() {
    let Some(cluster) = Cluster::start(1, 2).await else { return };
    let [primary, promoted, behind] = cluster.nodes() else { unreachable!() };
    // Every acknowledgement then comes from the replica that is promoted.
    behind.cut_replication().await;
    let url = cluster.seeds_url();
    let prefix = cluster.prefix();
    let client = async || {
        builder(&url, prefix).acknowledge(Ack::replicas(1)).lease(ms(2_000)).connect().await.unwrap()
    };
    let mut workload = SlotWorkload::start(&[client().await, client().await], &mut Rng::new(1)).await;
    workload.wait_for_slots(8).await;

    primary.kill().await;
    cluster.fail_over(promoted, Failover::Takeover).await;
    behind.restore_replication().await;
    workload.wait_for_slots(8).await;
    workload.finish(Confirmation::RecordOnly).await;
}

#[tokio::test]
async fn a_replica_does_not_answer_the_check_under_the_lock() {
    let Some(servers) = Replicated::start(1).await else { return };
    let primary = servers.primary();
    let replica = &servers.replicas()[0];
    let client = connect(&servers.url(), servers.prefix()).await;
    let lock = client.lock("a").unwrap().fixed(ms(1_500)).unwrap();
    let SlotState::Open(open) =
        lock.check_slot(&Slot::named("x", leasehold_tests::WEEK).unwrap()).await.unwrap()
    else {
        panic!("closed")
    };
    let guard = lock.acquire().await.unwrap();

    // The demoted server keeps the hold and has no record, because it never reaches its new primary.
    replica.pause().await;
    let demoted = primary.admin().await.call(&["REPLICAOF", "127.0.0.1", &replica.port().to_string()]).await;
    assert_eq!(demoted.error(), None);
    assert_eq!(finish("the check", open.start(&guard)).await.unwrap_err().kind(), ErrorKind::Lost);
}
