//! What watches cost, and how they report an outage.

use super::*;
use crate::{Seen, Watch};

async fn next(watch: &mut Watch<Seen>) -> Seen {
    timeout(SECOND * 5, watch.next()).await.unwrap().unwrap().unwrap()
}

#[test]
fn watch_reports_an_outage_once_and_then_recovers() {
    Rig::run(async |rig| {
        let mut watch = rig.lock.watch();
        assert!(next(&mut watch).await.is_free());
        cut_link(&rig);
        assert!(timeout(SECOND * 8, watch.next()).await.unwrap().unwrap().unwrap_err().is_temporary());
        let guard = rig.holder(LEASE).await;
        timeout(LEASE, watch.next()).await.unwrap_err();
        restore_link(&rig);
        assert_eq!(next(&mut watch).await.held().unwrap().holder().owner(), guard.owner_id());
        drop(guard);
        assert!(next(&mut watch).await.is_free());
    });
}

#[test]
fn watch_does_not_report_renewals() {
    on_each_backend(async |one, two| {
        let guard = hold(&one.lock("a").unwrap()).await;
        let mut watch = two.lock("a").unwrap().watch();
        assert!(next(&mut watch).await.held().is_some());
        timeout(LEASE * 2, watch.next()).await.unwrap_err();
        release(guard).await;
        assert!(next(&mut watch).await.is_free());
    });
}

#[test]
fn watches_share_their_reads_and_stop_when_dropped() {
    Rig::run(async |rig| {
        let mut watches: Vec<_> = (0..100).map(|_| rig.lock.watch()).collect();
        join_all(watches.iter_mut().map(next)).await;
        sleep(SECOND).await;
        rig.admin(&["SET", "a", "other"]);
        assert_eq!(calls_within(&rig, SECOND).await, 1);
        assert!(
            join_all(watches.iter_mut().map(next)).await.iter().all(|seen| matches!(seen, Seen::Foreign(_)))
        );
        drop(watches);
        sleep(ms(100)).await;
        rig.admin(&["DEL", "a"]);
        assert_eq!(calls_within(&rig, LEASE * 2).await, 0);
    });
}

#[test]
fn idle_watchers_send_no_more_than_idle_waiters() {
    Rig::run(async |rig| {
        let guards = hold_many(&rig.other().await.1, 100, SECOND * 3).await;
        let locks: Vec<_> = guards.iter().map(|guard| rig.client.lock(guard.lock()).unwrap()).collect();
        let mut watches: Vec<_> = locks.iter().cycle().take(500).map(Lock::watch).collect();
        join_all(watches.iter_mut().map(next)).await;
        let reads = calls_within(&rig, SECOND * 3).await;
        drop(watches);
        let _waiters: Vec<_> = locks.iter().map(|lock| rig.spawn(lock)).collect();
        sleep(SHORT).await;
        let rechecks = calls_within(&rig, SECOND * 3).await;
        // Each read is preceded by three commands that start the tracking.
        assert!((1..=rechecks / 4).contains(&reads), "{reads} reads and {rechecks} rechecks");
    });
}
