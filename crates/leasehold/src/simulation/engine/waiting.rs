//! Subscribing, joining the queue, and the ways in which a wait ends.

use super::*;

/// Brings a waiter in a cluster to the point where its client is resubscribing while its request is in flight. The lock
/// is then free, and the request arrives within [`SHORT`].
async fn recheck_during_resubscription(rig: &Rig, subscription: Fault) -> Waiter {
    rig.dead_holder(LEASE).await;
    let waiter = rig.queue(&rig.lock).await;
    rig.plan("claim", [DelayRequest(ms(10))]);
    rig.plan("wait", [DelayRequest(SHORT)]);
    rig.plan("ssubscribe", [subscription, Ignore]);
    // An expired grant makes the waiter rejoin the queue, and makes the lock's recheck due.
    rig.push("g", "a", 1, Duration::ZERO);
    rig.until("claim").await;
    rig.reset_push_connection();
    rig.until("wait").await;
    assert_eq!(rig.sent(), ["claim 1", "wait 1"]);
    rig.admin(&["DEL", "a", &rig.queue_key()]);
    waiter
}

/// The later of two replies would find an owner that already holds the lock.
#[test]
fn owner_has_one_request_in_flight() {
    Rig::run_with(Layout::Cluster, rig::unacknowledged, async |rig| {
        let waiter = recheck_during_resubscription(&rig, DelayRequest(SHORT / 2)).await;
        let guard = ends_within(SHORT + ms(10), waiter).await.unwrap();
        assert_eq!(rig.sent_within(SHORT).await, NOTHING);
        assert!(guard.is_held());
    });
}

#[test]
fn recheck_acquires_although_the_subscription_fails() {
    Rig::run_with(Layout::Cluster, rig::unacknowledged, async |rig| {
        let waiter = recheck_during_resubscription(&rig, Ignore).await;
        assert!(ends_within(SHORT + ms(10), waiter).await.unwrap().is_held());
    });
}

/// A release that happens during the subscription is not pushed to the waiter.
#[test]
fn requests_the_lock_again_after_subscribing() {
    Rig::run(async |rig| {
        rig.plan("subscribe", [DelayRequest(ms(100))]);
        let holder = rig.holder(LEASE).await;
        let waiter = rig.spawn(&rig.lock);
        rig.until("subscribe").await;
        release(holder).await;
        assert!(ends_within(SHORT, waiter).await.unwrap().is_held());
        assert_eq!(rig.sent(), ["wait 1", "wait 1"]);
    });
}

/// A client that may not subscribe polls instead, so only closing it makes a subscription fail permanently.
#[test]
fn permanent_failure_of_the_subscription_ends_the_wait() {
    Rig::run(async |rig| {
        rig.plan("subscribe", [Ignore]);
        let _holder = rig.holder(LEASE).await;
        let waiter = rig.spawn(&rig.lock);
        rig.until("subscribe").await;
        rig.client.close_within(LEASE).await;
        let error = ends_within(ms(1), waiter).await.unwrap_err();
        assert_eq!((error.kind(), error.phase()), (ErrorKind::Closed, Some(Phase::Subscribe)));
        assert_eq!(rig.sent(), ["wait 1", "release 1"]);
    });
}

#[test]
fn denied_recheck_ends_the_wait() {
    Rig::run(async |rig| {
        let _holder = rig.holder(SECOND).await;
        let waiter = rig.queue(&rig.lock).await;
        rig.plan("wait", [DENIED]);
        let error = ends_within(SECOND, waiter).await.unwrap_err();
        assert_eq!((error.kind(), error.phase()), (ErrorKind::Denied, Some(Phase::Wait)));
    });
}

#[test]
fn cancelled_waiter_leaves_the_queue() {
    Rig::run(async |rig| {
        let _holder = rig.holder(LEASE).await;
        let waiter = rig.queue(&rig.lock).await;
        let queue = rig.queue_key();
        assert!(rig.exists(&queue));
        drop(waiter);
        sleep(SHORT).await;
        assert!(!rig.exists(&queue));
    });
}

#[test]
fn timeout_without_a_reply_is_an_error() {
    Rig::run(async |rig| {
        rig.plan("acquire", [Ignore]);
        assert_eq!(rig.lock.max_wait(SHORT).wait_until_free().await.unwrap_err().kind(), ErrorKind::TimedOut);
    });
}

#[test]
fn timeout_while_subscribing_reports_the_lock_as_held() {
    Rig::run(async |rig| {
        let _holder = rig.holder(LEASE).await;
        rig.plan("subscribe", [Ignore]);
        assert_eq!(rig.lock.max_wait(ms(100)).acquire().await.unwrap_err().kind(), ErrorKind::Busy);
        assert_eq!(rig.sent(), ["wait 1", "withdraw 1"]);
    });
}
