//! When waiters are rechecked, and how they rejoin a queue that the server has lost.

use super::*;
use crate::ClientBuilder;
use crate::backend::api::Share;
use crate::simulation::world::PushFault;

/// A holder with this lease causes exactly one recheck within [`ONE_RECHECK`].
const HOLDER_LEASE: Duration = ms(3_000);
const ONE_RECHECK: Duration = ms(4_000);

#[test]
fn polling_uses_the_shortest_claim_time() {
    // Returns the number of rechecks in a second, and the longest recheck interval that the client announces.
    let observe = async |rig: Rig| {
        let _holder = rig.holder(LEASE).await;
        let mut waiters = Vec::new();
        for factor in [2, 1, 3] {
            // A lease this short is its own claim time.
            waiters.push(rig.queue(&rig.lock.clone().renewed(SHORT * factor).unwrap()).await);
        }
        rig.sent_within(SHORT).await;
        (rig.sent_within(SECOND).await.len(), rig.tap.lock().acquire_options[3].clone())
    };
    Rig::run(async |rig| assert_eq!(observe(rig).await, (0, "30000".to_owned())));
    Rig::run_with(Layout::Standalone, ClientBuilder::without_push, async |rig| {
        let (rechecks, interval) = observe(rig).await;
        assert!((10..=13).contains(&rechecks) && interval == "300", "{rechecks}, {interval}");
    });
}

/// A dead holder sends no release, and the server reports an expiry late or never.
#[test]
fn rechecks_when_the_holders_lease_ends() {
    Rig::run(async |rig| {
        rig.dead_holder(SECOND).await;
        assert!(ends_within(SECOND, rig.queue(&rig.lock).await).await.unwrap().is_held());
    });
}

#[test]
fn rechecks_when_the_counter_is_broken() {
    Rig::run(async |rig| {
        let _queue = (rig.holder(LEASE).await, rig.queue(&rig.lock).await);
        rig.push("c", "b", 1, LEASE);
        assert_eq!(rig.sent_within(SHORT).await, NOTHING);
        rig.push("c", "a", 1, LEASE);
        assert_eq!(rig.sent_within(ms(10)).await, ["wait 1"]);
    });
}

/// The reply still shows the holder's whole lease.
#[test]
fn a_late_reply_does_not_postpone_the_recheck_after_a_min_hold() {
    Rig::run(async |rig| {
        let holder = hold(&rig.other().await.1.lock("a").unwrap().min_hold(SECOND).unwrap()).await;
        // This call makes the client subscribe.
        assert_eq!(rig.lock.max_wait(ms(30)).acquire().await.unwrap_err().kind(), ErrorKind::Busy);
        rig.plan("wait", [DelayReply(ms(200))]);
        let waiter = rig.spawn(&rig.lock);
        sleep(ms(20)).await;
        release(holder).await;
        release(ends_within(SECOND * 2, waiter).await.unwrap()).await;
    });
}

#[test]
fn rechecks_after_the_min_hold_of_an_own_release() {
    Rig::run(async |rig| {
        let first = rig.hold("a", LEASE).await;
        let second = rig.queue(&rig.lock.clone().min_hold(SECOND).unwrap()).await;
        let third = rig.queue(&rig.lock).await;
        drop(first);
        assert_eq!(rig.sent_within(SHORT).await, ["release 1", "claim 2"]);
        drop(second);
        assert!(ends_within(SECOND, third).await.unwrap().is_held());
        assert_eq!(rig.sent(), ["release 2", "wait 3"]);
    });
}

/// The liveness deadline covers all waiters of the client.
#[test]
fn grant_does_not_postpone_the_next_waiters_recheck() {
    Rig::run(async |rig| {
        let holder = rig.holder(SECOND).await;
        let _waiters = (rig.queue(&rig.lock.clone().confirm_first()).await, rig.queue(&rig.lock).await);
        rig.plan("claim", [Ignore]);
        release(holder).await;
        assert_eq!(rig.sent_within(SECOND).await, ["claim 1", "wait 2"]);
    });
}

#[test]
fn waiter_keeps_its_place_while_the_server_is_full() {
    Rig::run(async |rig| {
        let _holder = rig.holder(HOLDER_LEASE).await;
        let waiter = rig.queue(&rig.lock).await;
        rig.plan("wait", [Fail("OOM"), Fail("OOM")]);
        assert_eq!(rig.sent_within(ONE_RECHECK).await, ["wait 1"; 3]);
        assert!(waiter.is_empty());
    });
}

/// A recheck goes unanswered for more than half of the lease, so the first successful reply is stale.
#[test]
fn stale_reply_is_confirmed_instead_of_released() {
    Rig::run(async |rig| {
        rig.dead_holder(SECOND).await;
        let waiter = rig.queue(&rig.lock.clone().renewed(SECOND).unwrap().confirm_first()).await;
        // The server loses the queue, so the waiter acquires the lock without a grant.
        rig.admin(&["DEL", &rig.queue_key()]);
        rig.plan("wait", [Ignore]);
        let guard = ends_within(SECOND * 4, waiter).await.unwrap();
        release(guard).await;
        assert_eq!(rig.sent(), ["wait 1", "wait 1", "wait 1", "release 1 tombstone"]);
    });
}

/// The unanswered recheck may have put the first waiter back into a lost queue, which hides the loss.
#[test]
fn all_waiters_requeue_after_a_lost_reply() {
    Rig::run(async |rig| {
        let _queue = (rig.holder(HOLDER_LEASE).await, rig.queue(&rig.lock).await, rig.queue(&rig.lock).await);
        rig.plan("wait", [LoseReply]);
        assert_eq!(rig.sent_within(ONE_RECHECK).await, ["wait 1", "wait 1", "wait 2"]);
    });
}

#[test]
fn interrupted_requeue_restarts() {
    Rig::run(async |rig| {
        let _holder = rig.holder(HOLDER_LEASE).await;
        let _waiters = [rig.queue(&rig.lock).await, rig.queue(&rig.lock).await, rig.queue(&rig.lock).await];
        rig.admin(&["DEL", &rig.queue_key()]);
        rig.plan("wait", [Pass, REFUSED, REFUSED]);
        let sent = rig.sent_within(ONE_RECHECK).await;
        assert_eq!(sent[..6], ["wait 1", "wait 2", "wait 3"].repeat(2));
        assert_eq!(rig.sent_within(SHORT).await, NOTHING);
        assert!(matches!(rig.lock.inspect().await.unwrap(), crate::Seen::Held(hold) if hold.waiters == 3));
    });
}

#[test]
fn normal_hand_over_needs_no_requeue() {
    Rig::run(async |rig| {
        let holder = rig.holder(HOLDER_LEASE).await;
        let _waiters = (rig.queue(&rig.lock).await, rig.queue(&rig.lock).await);
        rig.world.network().on_push(rig.process.host, || Some(PushFault::Lost));
        release(holder).await;
        rig.until("wait").await;
        assert_eq!(rig.sent_within(SHORT).await, ["wait 1", "claim 1"]);
    });
}

/// Only the first waiter is rechecked, and a free lock has no queue that could report the others as missing.
#[test]
fn others_without_a_grant_requeue_when_a_waiter_finds_the_lock_free() {
    Rig::run(async |rig| {
        let _writer =
            rig.other().await.1.rw_lock("a").unwrap().renewed(HOLDER_LEASE).unwrap().write().await.unwrap();
        let reader = shared(&rig.lock, Share::READER);
        let _waiters = [rig.queue(&reader).await, rig.queue(&reader).await, rig.queue(&reader).await];
        rig.plan("wait", [Fault::Reply(format!("held|1|0|{} 9 5000|7|30000|0", rig.owner(2)))]);
        rig.plan("claim", [Ignore]);
        rig.until("wait").await;
        let mut sent = rig.sent_within(SHORT).await;
        sent.sort();
        assert_eq!(sent, ["claim 2", "wait 1", "wait 3"]);
    });
}
