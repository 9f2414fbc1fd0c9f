//! Grants that cross the end of a wait.

use super::*;
use crate::Lock;
use crate::backend::api::Share;
use crate::simulation::world::PushFault;

/// The grace period at the simulation's round trip.
const GRACE: Duration = ms(500 + 5 * 2);

#[test]
fn limited_wait_leaves_with_one_request() {
    Rig::run(async |rig| {
        let _holder = rig.holder(LEASE).await;
        assert_eq!(rig.lock.max_wait(SHORT).acquire().await.unwrap_err().kind(), ErrorKind::Busy);
        assert!(!rig.exists(&rig.queue_key()));
        assert_eq!(rig.sent_within(SHORT).await, ["wait 1", "wait 1", "withdraw 1"]);
    });
}

#[test]
fn withdrawal_reports_a_grant_whose_message_was_lost() {
    for kind in [Lock::clone, |lock: &Lock| shared(lock, Share::WRITER)] {
        Rig::run(async |rig| {
            let holder = hold(&kind(&rig.other().await.1.lock("a").unwrap())).await;
            let waiter = rig.queue(&kind(&rig.lock).max_wait(SHORT)).await;
            rig.world.network().on_push(rig.process.host, || Some(PushFault::Lost));
            release(holder).await;
            release(ends_within(SHORT, waiter).await.unwrap()).await;
        });
    }
}

#[test]
fn recheck_that_follows_the_withdrawal_does_not_stay_queued() {
    Rig::run(async |rig| {
        let _holder = rig.holder(SECOND).await;
        let waiter = rig.queue(&rig.lock.max_wait(SECOND + SHORT)).await;
        rig.plan("wait", [DelayRequest(SHORT + ms(100))]);
        rig.plan("withdraw", [DelayReply(SHORT)]);
        assert_eq!(ends_within(SECOND * 2, waiter).await.unwrap_err().kind(), ErrorKind::Busy);
        assert_eq!(rig.sent_within(SHORT).await, ["wait 1", "withdraw 1", "release 1 tombstone"]);
        assert!(!rig.exists(&rig.queue_key()));
    });
}

#[test]
fn silent_server_extends_a_call_only_by_the_grace_period() {
    // The client repeats its first request when it has subscribed.
    for (request, faults) in
        [("wait", vec![Ignore]), ("wait", vec![Fault::Pass, Ignore]), ("withdraw", vec![Ignore])]
    {
        Rig::run(async |rig| {
            let _holder = rig.holder(LEASE).await;
            let started = Instant::now();
            rig.plan(request, faults.clone());
            let error = rig.lock.max_wait(SHORT).acquire().await.unwrap_err();
            assert_eq!((error.kind(), started.elapsed()), (ErrorKind::TimedOut, SHORT + GRACE), "{request}");
            sleep(SHORT).await;
            assert!(!rig.exists(&rig.queue_key()));
        });
    }
}

#[test]
fn dropped_call_does_not_fill_the_queue_for_the_next_call() {
    Rig::run(async |rig| {
        let lock = rig.lock.clone().max_waiters(2).unwrap();
        let _holder = rig.holder(LEASE).await;
        let dropped = rig.queue(&lock).await;
        let _second = rig.queue(&lock).await;
        rig.plan("release 1", [DelayRequest(SECOND)]);
        drop(dropped);
        assert_eq!(rig.sent_within(ms(10)).await, ["release 1"]);
        let next = rig.spawn(&lock);
        sleep(SECOND * 2).await;
        assert!(next.is_empty());
        assert_eq!(lock.inspect().await.unwrap().held().unwrap().waiters(), 2);
    });
}
