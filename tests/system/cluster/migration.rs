//! Slots that move between primaries.

use std::collections::BTreeSet;

use leasehold::{ErrorKind, HoldState, Lock, Outcome};
use leasehold_testkit::{Cluster, Server, eventually};
use leasehold_tests::kinds::Kind;
use leasehold_tests::{acquire_free, is_full_run, ms};
use tokio::time::{Instant, sleep, sleep_until};

use crate::support::workload::{NAMES, Workload};
use crate::support::{
    LONG, SEVERAL_RENEWALS, SHORT, TIMEOUT, builder, connect, exists, finish, queue_length, spawn_waiter,
    wait_for_queue,
};

/// Returns the primary of a two-node cluster that does not own `key`.
async fn other_node<'a>(cluster: &'a Cluster, key: &str) -> &'a Server {
    let owner = cluster.primary_of(key).await;
    cluster.nodes().iter().find(|node| *node != owner).unwrap()
}

async fn reshard_under_contention(atomically: bool) {
    let nodes = Cluster::builder().primaries(2);
    let nodes = if atomically { nodes.with_atomic_migration() } else { nodes };
    let Some(cluster) = nodes.start().await else { return };
    let url = cluster.url();
    let prefix = cluster.prefix();
    let clients = [connect(&url, prefix).await, connect(&url, prefix).await];
    let mut long_holds = Vec::new();
    for (name, kind) in NAMES.into_iter().zip([Kind::Lock, Kind::Reader, Kind::Permit]) {
        // The hash tag puts it into the slot of a contended lock.
        let handle = kind.handle(&clients[0], &format!("{{{prefix}{name}}}:long")).renewed(SHORT);
        long_holds.push(handle.acquire().await.unwrap());
    }
    let renewed = Instant::now() + SEVERAL_RENEWALS;
    // A hold that starts on a grant is lost unless it is claimed within a sixth of this lease.
    let mut workload = Workload::start(&clients, ms(18_000)).await;
    for name in NAMES.iter().cycle().take(if is_full_run() { 30 } else { 6 }) {
        workload.wait_for_progress().await;
        let key = format!("{prefix}{name}");
        let target = other_node(&cluster, &key).await;
        if atomically {
            cluster.migrate_atomically(&key, target).await;
        } else {
            let migration = cluster.begin_migration(&key, target).await;
            for key in migration.remaining_keys().await {
                migration.move_keys(&[&key]).await;
                sleep(ms(30)).await;
            }
            migration.finish().await;
        }
    }
    workload.wait_for_progress().await;
    assert_eq!(workload.finish().await, 0, "holds were lost");
    sleep_until(renewed).await;
    for hold in long_holds {
        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn resharding_key_by_key_keeps_exclusion_and_every_hold() {
    reshard_under_contention(false).await;
}

#[tokio::test]
async fn atomic_resharding_keeps_exclusion_and_every_hold() {
    reshard_under_contention(true).await;
}

/// Tries `lock` until the error names the migration. On a busy machine, a try can time out instead.
async fn try_until_blocked(lock: Lock) {
    loop {
        let error = lock.no_wait().acquire().await.unwrap_err();
        assert!(matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::TimedOut), "{error}");
        if error.to_string().contains("still moving slot") {
            return assert_eq!(error.kind(), ErrorKind::Unavailable, "{error}");
        }
    }
}

/// Each of the 16 placements of the four keys has its own slot, and all are stalled at once.
#[tokio::test]
async fn a_stalled_migration_keeps_the_hold_and_blocks_acquisitions() {
    let Some(cluster) = Cluster::start(2, 0).await else { return };
    let url = cluster.url();
    let prefix = cluster.prefix();
    let holder = builder(&url, prefix).lease(SHORT).connect().await.unwrap();
    let other = builder(&url, prefix).command_timeout(ms(300)).connect().await.unwrap();
    let mut cases = Vec::new();
    for placement in 0..16 {
        let name = format!("job-{placement}");
        let guard = acquire_free(&holder.lock(&name).unwrap()).await;
        let key = guard.lock().to_owned();
        let waiter = spawn_waiter(other.lock(&name).unwrap());
        wait_for_queue(cluster.primary_of(&key).await, &key, 1).await;
        let migration = cluster.begin_migration(&key, other_node(&cluster, &key).await).await;
        let keys = BTreeSet::from_iter(migration.remaining_keys().await);
        assert_eq!(keys.len(), 4, "{keys:?}");
        for (_, key) in keys.iter().enumerate().filter(|(bit, _)| placement & (1 << bit) != 0) {
            migration.move_keys(&[key]).await;
        }
        cases.push((name, guard, waiter, migration));
    }
    let tries = cases.iter().map(|(name, ..)| other.lock(name).unwrap());
    let tries: Vec<_> = tries.map(|lock| tokio::spawn(try_until_blocked(lock))).collect();
    for (_, guard, ..) in &cases {
        guard.confirm().await.unwrap();
    }
    for (attempt, (name, guard, ..)) in tries.into_iter().zip(&cases) {
        finish(&format!("the try of {name}"), attempt).await.unwrap();
        eventually("the hold is safe", TIMEOUT, async || guard.state() == HoldState::Safe).await;
    }
    for (name, guard, waiter, migration) in cases {
        migration.finish().await;
        let token = guard.token().sequence();
        assert_eq!(guard.release().await.unwrap(), Outcome::Released, "{name}");
        assert!(finish(&name, waiter).await.unwrap().token().sequence() > token);
    }
}

/// With all four keys on the source, the script could delete the lock and then fail to hand it over.
#[tokio::test]
async fn a_release_waits_for_the_migration_and_then_hands_over() {
    let Some(cluster) = Cluster::start(2, 0).await else { return };
    let url = cluster.url();
    let prefix = cluster.prefix();
    let holder = builder(&url, prefix).lease(LONG).command_timeout(ms(200)).connect().await.unwrap();
    let guard = finish("the acquisition", holder.lock("job").unwrap().acquire()).await.unwrap();
    let key = guard.lock().to_owned();
    let waiter = spawn_waiter(connect(&url, prefix).await.lock("job").unwrap());
    let source = cluster.primary_of(&key).await;
    wait_for_queue(source, &key, 1).await;
    let migration = cluster.begin_migration(&key, other_node(&cluster, &key).await).await;

    assert_eq!(guard.release().await.unwrap(), Outcome::Unknown);
    assert!(exists(source, &key).await, "the release must not have run");
    assert_eq!(queue_length(source, &key).await, 1);
    migration.finish().await;
    assert!(finish("the waiter", waiter).await.unwrap().is_held());
}
