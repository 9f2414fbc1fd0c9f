//! Grants, and claims that are sent before the hold starts.

use super::*;

/// Queues a waiter that claims its grant before it starts. Returns the holder too.
async fn queue_behind(rig: &Rig, lease: Duration) -> (Guard, Waiter) {
    (rig.holder(lease).await, rig.queue(&rig.lock.clone().confirm_first()).await)
}

#[test]
fn grant_for_another_lock_is_ignored() {
    Rig::run(async |rig| {
        let _queue = queue_behind(&rig, LEASE).await;
        rig.push("g", "b", 1, LEASE);
        assert_eq!(rig.sent_within(SHORT).await, NOTHING);
        rig.push("g", "a", 1, LEASE);
        assert_eq!(rig.sent_within(SHORT).await, ["claim 1", "wait 1"]);
    });
}

/// The message about an earlier grant arrives when the same waiter is granted the lock again.
#[test]
fn token_comes_from_the_claim_reply() {
    Rig::run(async |rig| {
        let (holder, waiter) = queue_behind(&rig, LEASE).await;
        let previous = holder.token().sequence();
        rig.plan("claim", [DelayRequest(ms(10))]);
        rig.push("g", "a", 1, LEASE);
        release(holder).await;
        let guard = ends_within(SHORT, waiter).await.unwrap();
        let token = guard.token();
        assert!(token.sequence() > previous);
        rig.push("g", "a", 1, LEASE);
        assert_eq!(rig.sent_within(SHORT).await, ["claim 1"]);
        assert_eq!(guard.token(), token);
    });
}

#[test]
fn claim_waits_for_the_request_in_flight() {
    Rig::run(async |rig| {
        let (holder, _waiter) = queue_behind(&rig, SECOND).await;
        rig.plan("wait", [DelayReply(SECOND)]);
        rig.until("wait").await;
        release(holder).await;
        assert_eq!(rig.sent_within(SHORT).await, ["wait 1"]);
        assert_eq!(rig.sent_within(SECOND).await, ["claim 1"]);
    });
}

#[test]
fn claim_is_retried_while_the_grant_lasts() {
    Rig::run(async |rig| {
        let (holder, waiter) = queue_behind(&rig, LEASE).await;
        rig.plan("claim", [RESET, Ignore]);
        release(holder).await;
        assert!(ends_within(COMMAND_TIMEOUT + SHORT, waiter).await.unwrap().is_held());
        assert_eq!(rig.sent(), ["claim 1"; 3]);
    });
}

/// `Busy` would name a holder that has left, and hide that the server is not replying.
#[test]
fn timeout_during_the_claim_fails_and_releases_the_grant() {
    Rig::run(async |rig| {
        let holder = rig.holder(LEASE).await;
        let lock = rig.lock.clone().confirm_first();
        rig.plan("claim", [Ignore]);
        let limited = lock.max_wait(SECOND);
        let (result, _) = join!(limited.acquire(), async {
            sleep(SHORT).await;
            holder.release().await
        });
        let error = result.unwrap_err();
        assert_eq!((error.kind(), error.phase()), (ErrorKind::TimedOut, Some(Phase::Claim)));
        sleep(SHORT).await;
        assert!(!rig.exists("a"));
    });
}

/// Every reply reports the grant until the release has run.
#[test]
fn grant_for_a_finished_owner_is_released_once() {
    Rig::run(async |rig| {
        let (_holder, waiter) = queue_behind(&rig, LEASE).await;
        drop(waiter);
        assert_eq!(rig.sent_within(SHORT).await, ["release 1"]);
        // A grant that arrives after a release needs another one.
        for copies in [5, 1] {
            (0..copies).for_each(|_| rig.push("g", "a", 1, LEASE));
            assert_eq!(rig.sent_within(SHORT).await, ["release 1"]);
        }
    });
}

#[test]
fn an_unclaimed_grant_is_not_reported_as_renewed_before_it_began() {
    Rig::run(async |rig| {
        let holder = rig.holder(LEASE).await;
        let mut unpolled = Box::pin(rig.lock.acquire());
        timeout(SHORT, &mut unpolled).await.unwrap_err();
        release(holder).await;
        sleep(SECOND).await;
        let seen = rig.lock.inspect().await.unwrap();
        assert_eq!(seen.held().unwrap().renewed_ago().unwrap().as_secs(), 1);
    });
}
