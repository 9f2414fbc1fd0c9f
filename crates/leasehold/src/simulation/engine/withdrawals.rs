//! Grants that cross the end of a wait.

use super::*;
use crate::Lock;
use crate::backend::api::Share;
use crate::simulation::world::PushFault;

/// The grace period at the simulation's round trip.
const GRACE: Duration = ms(500 + 5 * 2);

/// Queues owner 1 for the rig's lock and further owners for `locks`, and then drops the first call. Its withdrawal is
/// delayed, so the holder's release can still grant it the lock.
async fn drop_first<const N: usize>(rig: &Rig, locks: [&Lock; N]) -> (Guard, [Waiter; N]) {
    let holder = rig.holder(LEASE).await;
    let dropped = rig.queue(&rig.lock).await;
    let mut waiters = Vec::new();
    for lock in locks {
        waiters.push(rig.queue(lock).await);
    }
    rig.plan("withdraw 1", [DelayRequest(SECOND)]);
    drop(dropped);
    assert_eq!(rig.sent_within(ms(10)).await, ["withdraw 1"]);
    (holder, waiters.try_into().unwrap())
}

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
fn grant_of_a_dropped_call_passes_to_the_newest_waiter_with_the_same_terms() {
    Rig::run(async |rig| {
        let fixed = rig.lock.clone().fixed(LEASE).unwrap();
        let (holder, [oldest, newest, other_terms]) = drop_first(&rig, [&rig.lock, &rig.lock, &fixed]).await;
        release(holder).await;
        let guard = ends_within(ms(5), newest).await.unwrap();
        assert_eq!(guard.owner_id(), rig.owner(1));
        // The late withdrawal does not end the hold.
        assert_eq!(rig.sent_within(SECOND).await, ["withdraw 3", "claim 1"]);
        release(guard).await;
        for waiter in [oldest, other_terms] {
            release(ends_within(ms(5), waiter).await.unwrap()).await;
        }
    });
}

#[test]
fn grant_that_no_waiter_can_use_is_returned_at_once() {
    Rig::run(async |rig| {
        let (holder, [waiter]) = drop_first(&rig, [&rig.lock.clone().label("other").unwrap()]).await;
        release(holder).await;
        assert_eq!(ends_within(ms(5), waiter).await.unwrap().owner_id(), rig.owner(2));
    });
}

/// Otherwise a client whose calls are all dropped during the claim would keep the lock for ever.
#[test]
fn grant_is_passed_on_only_once() {
    Rig::run(async |rig| {
        let lock = rig.lock.clone().confirm_first();
        let (holder, [oldest, newest]) = drop_first(&rig, [&lock, &lock]).await;
        rig.plan("claim 1", [Ignore]);
        release(holder).await;
        rig.until("claim 1").await;
        drop(newest);
        assert_eq!(ends_within(ms(10), oldest).await.unwrap().owner_id(), rig.owner(2));
    });
}

#[test]
fn waiter_keeps_its_place_if_an_offered_grant_has_ended() {
    Rig::run(async |rig| {
        let lock = rig.lock.clone().confirm_first();
        let (holder, [waiter]) = drop_first(&rig, [&lock]).await;
        let _behind = rig.spawn(&rig.other().await.1.lock("a").unwrap());
        sleep(SHORT).await;
        rig.push("g", "a", 1, SECOND);
        sleep(SECOND).await;
        release(holder).await;
        assert_eq!(ends_within(ms(10), waiter).await.unwrap().owner_id(), rig.owner(3));
    });
}

#[test]
fn closing_does_not_leave_a_dropped_call_queued() {
    Rig::run(async |rig| {
        let _queue = drop_first(&rig, [&rig.lock]).await;
        assert!(timeout(ms(10), rig.client.close_within(LEASE)).await.is_err());
        assert!(!rig.exists(&rig.queue_key()));
    });
}

#[test]
fn failed_withdrawal_is_followed_by_a_release() {
    Rig::run(async |rig| {
        let _holder = rig.holder(LEASE).await;
        let first = rig.queue(&rig.lock).await;
        let _second = rig.queue(&rig.lock).await;
        rig.plan("withdraw", [RESET]);
        drop(first);
        assert_eq!(rig.sent_within(SHORT).await, ["withdraw 1", "release 1"]);
    });
}

#[test]
fn dropped_call_does_not_fill_the_queue_for_the_next_call() {
    Rig::run(async |rig| {
        let lock = rig.lock.clone().max_waiters(2).unwrap();
        let _queue = drop_first(&rig, [&lock]).await;
        let next = rig.spawn(&lock);
        sleep(SECOND * 2).await;
        assert!(next.is_empty());
        assert_eq!(lock.inspect().await.unwrap().held().unwrap().waiters(), 2);
    });
}
