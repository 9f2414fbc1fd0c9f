//! With the default options, a failover takes no lock from its holder.

use std::time::Duration;

use futures_util::future::join;
use leasehold::{Client, Guard, Once, Slot};
use leasehold_testkit::{Direction, Relay, Server, eventually};
use leasehold_tests::{acquire_free, ms};
use tokio::time::sleep;

use super::deployment::{Deployment, name};
use crate::support::{TIMEOUT, connect, exists, finish, patient_sentinels, wait_for_primary};

/// Long enough for the client to give up on a replica twice, if it did so without a confirmation.
const PARTITION: Duration = Duration::from_secs(7);

/// Tries a new lock every 50 ms until `end` completes, and returns the locks that it acquired.
async fn acquire_until(client: &Client, end: impl Future<Output = ()>) -> Vec<Guard> {
    let mut guards = Vec::new();
    let acquisitions = async {
        for number in 0..=u32::MAX {
            let lock = client.lock(&name(&number.to_string())).unwrap();
            guards.extend(lock.no_wait().acquire().await);
            sleep(ms(50)).await;
        }
    };
    tokio::select! {
        () = acquisitions => {}
        () = end => {}
    }
    guards
}

async fn assert_none_is_lost(guards: &[Guard], new_primary: &Server) {
    let mut lost = 0;
    for guard in guards {
        lost += usize::from(!exists(new_primary, guard.lock()).await);
    }
    assert_eq!(lost, 0, "the new primary lacks {lost} of {} locks", guards.len());
}

async fn a_lagging_replica_is_promoted(deployment: Option<Deployment>) {
    let Some(deployment) = deployment else { return };
    let slot = Slot::named("monday", leasehold_tests::WEEK).unwrap();
    let run_job = async |client: &Client| {
        let job = client.lock(&name("job")).unwrap();
        finish("the job", job.once(&slot, async |_| Ok::<_, ()>(()))).await.unwrap()
    };
    let (holder, rival) = join(deployment.client(), deployment.client()).await;
    deployment.link().delay(Direction::ToClient, ms(300));
    let first_run = run_job(&holder).await;
    assert!(matches!(&first_run, Once::Ran(ran) if ran.record.is_ok()), "{first_run:?}");
    let guard = acquire_free(&holder.lock(&name("held")).unwrap()).await;

    // The replica never receives the writes that are still in transit.
    deployment.link().pause(Direction::Both);
    deployment.replace_primary().await;
    let second_run = run_job(&rival).await;
    // Behind one address, the young replica looks like a restarted server. The pause for that is as long as the attempts of a try.
    eventually("the rival is ready", TIMEOUT, async || rival.health().await.is_ready()).await;
    let attempt = rival.lock(&name("held")).unwrap().no_wait().acquire().await;
    let is_busy = attempt.as_ref().is_err_and(|error| error.busy().is_some());
    assert!(is_busy && matches!(second_run, Once::AlreadyDone(_)), "{attempt:?}, {second_run:?}");
    assert!(guard.is_held());
}

#[tokio::test]
async fn a_lagging_replica_has_every_lock_and_finished_job_with_sentinels() {
    a_lagging_replica_is_promoted(Deployment::sentinel().await).await;
}

#[tokio::test]
async fn a_lagging_replica_has_every_lock_and_finished_job_in_a_cluster() {
    a_lagging_replica_is_promoted(Deployment::cluster().await).await;
}

#[tokio::test]
async fn a_lagging_replica_has_every_lock_and_finished_job_behind_one_address() {
    a_lagging_replica_is_promoted(Deployment::one_address().await).await;
}

/// The old primary still accepts writes after its replica has been promoted.
#[tokio::test]
async fn sentinel_failover_loses_no_lock() {
    let Some(group) = patient_sentinels().await else { return };
    let [old, new] = group.nodes() else { unreachable!() };
    let relays: Vec<_> = group.sentinels().iter().map(Relay::to).collect();
    let sentinels: Vec<_> = relays.iter().map(Relay::address).collect();
    let client = connect(&group.url_through(&sentinels.join(",")), group.prefix()).await;
    // On loopback, the news of the promotion can arrive before the next acquisition.
    for relay in &relays {
        relay.delay(Direction::ToClient, ms(100));
    }
    let holds_another_lock = async || {
        let before = client.health().await.holds();
        eventually("the client acquires locks", TIMEOUT, async || client.health().await.holds() > before + 1)
            .await;
    };
    let failover = async {
        holds_another_lock().await;
        assert_ne!(group.fail_over().await, old);
        wait_for_primary(&client, new).await;
        holds_another_lock().await;
    };
    assert_none_is_lost(&acquire_until(&client, failover).await, new).await;
}

async fn the_primary_and_a_client_are_cut_off(deployment: Option<Deployment>) {
    let Some(deployment) = deployment else { return };
    let client = deployment.client().await;
    let mut guards = vec![acquire_free(&client.lock(&name("before")).unwrap()).await];
    deployment.partition();
    guards.extend(acquire_until(&client, sleep(PARTITION)).await);
    let health = client.health().await;
    deployment.replace_primary().await;
    assert_none_is_lost(&guards, deployment.replica()).await;
    assert!(!health.is_ready(), "{health}");
}

#[tokio::test]
async fn a_primary_that_is_cut_off_from_its_sentinels_grants_no_lock() {
    the_primary_and_a_client_are_cut_off(Deployment::sentinel().await).await;
}

#[tokio::test]
async fn a_primary_that_is_cut_off_from_its_cluster_grants_no_lock() {
    the_primary_and_a_client_are_cut_off(Deployment::cluster().await).await;
}
