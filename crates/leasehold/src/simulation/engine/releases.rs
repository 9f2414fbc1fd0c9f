//! Releases, in the caller's task and in the background.

use super::*;
use crate::simulation::world::Trace;

/// A release may reach the server after the same client has acquired the lock again.
#[test]
fn late_release_cannot_match_a_later_hold() {
    Rig::run(async |rig| {
        let first = rig.hold("a", LEASE).await;
        rig.plan("release", [DelayRequest(SHORT)]);
        rig.admin(&["DEL", "a"]);
        let (_, second) = join!(first.release(), rig.hold("a", LEASE));
        assert!(rig.exists("a") && second.is_held());
    });
}

#[test]
fn hand_over_continues_after_the_grant_limit() {
    Rig::run(async |rig| {
        rig.plan("release", [Fault::Reply("released|1|1||".to_owned())]);
        drop(rig.client.rw_lock("a").unwrap().write().await.unwrap());
        assert_eq!(rig.sent_within(SHORT).await, ["wait 1", "release 1", "release 2"]);
    });
}

#[test]
fn background_release_is_retried_with_a_tombstone_until_a_permanent_error() {
    Rig::run(async |rig| {
        rig.plan("release", [RESET, REFUSED, DENIED]);
        drop(rig.hold("a", LEASE).await);
        assert_eq!(rig.sent_within(LEASE).await, ["release 1", "release 1 tombstone", "release 1 tombstone"]);
        assert_eq!(Trace::current().count("given up a background release"), 1);
    });
}

#[test]
fn lost_hold_is_released_at_once() {
    Rig::run(async |rig| {
        let guard = rig.hold("a", LEASE).await;
        rig.admin(&["DEL", "a"]);
        guard.confirm().await.unwrap_err();
        assert_eq!(rig.sent_within(ms(10)).await, ["release 1"]);
    });
}

#[test]
fn lost_quorum_hold_is_released_at_once_unless_it_lost_its_majority() {
    Rig::run_with(Layout::Quorum(3), identity, async |rig| {
        let lock = rig.quorum_lock().await;
        assert_eq!(hold(&lock.clone().max_hold(SHORT).unwrap()).await.lost().await, LostReason::MaxHold);
        sleep(ms(10)).await;
        assert!(!rig.exists("a"));

        let guard = hold(&lock).await;
        rig.sent_within(ms(10)).await;
        let deadline = Instant::now() + guard.remaining();
        (1..3).for_each(|server| rig.world.network().admin(server, &["DEL", "a"]));
        guard.confirm().await.unwrap_err();
        assert_eq!(guard.state(), HoldState::Lost(LostReason::Gone));
        rig.until("release").await;
        assert!(Instant::now() >= deadline);
    });
}
