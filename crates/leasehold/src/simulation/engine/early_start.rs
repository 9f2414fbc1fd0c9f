//! Holds that start before their grant is claimed.

use super::*;
use crate::backend::api::Share;
use crate::{Lock, Topology};

const SHORT_LEASE: Duration = ms(3_000);
/// The claim time for [`SHORT_LEASE`].
const CLAIM_TIME: Duration = SECOND;

async fn start_early(rig: &Rig) -> Guard {
    let holder = rig.holder(LEASE).await;
    let previous = holder.token();
    let waiter = rig.queue(&rig.lock.clone().renewed(SHORT_LEASE).unwrap()).await;
    release(holder).await;
    let guard = ends_within(ms(1), waiter).await.unwrap();
    assert!(guard.token().sequence() > previous.sequence());
    assert_eq!(rig.sent(), NOTHING);
    guard
}

/// Releases `holder`, and returns whether the waiter starts although its claim gets no reply.
async fn starts_early(rig: &Rig, holder: Guard, waiter: Waiter) -> bool {
    rig.plan("claim", [Ignore]);
    release(holder).await;
    rig.until("claim").await;
    timeout(SHORT, waiter).await.is_ok()
}

#[test]
fn starts_on_the_push_and_claims_afterwards() {
    Rig::run(async |rig| {
        let guard = start_early(&rig).await;
        assert!(guard.remaining() < CLAIM_TIME, "the deadline is within the grant");
        assert_eq!(rig.sent_within(SHORT).await, ["claim 1"]);
        assert!(guard.remaining() > CLAIM_TIME * 2);
        sleep(CLAIM_TIME).await;
        assert!(guard.is_held() && rig.count("renew") > 0, "ordinary renewals follow the claim");
    });
}

/// The delay exceeds a tenth of the claim time, which would be the timeout for a renewal.
#[test]
fn claim_tolerates_a_distant_server() {
    Rig::run(async |rig| {
        rig.plan("claim", [DelayReply(CLAIM_TIME / 5)]);
        let guard = start_early(&rig).await;
        assert_eq!(rig.sent_within(CLAIM_TIME * 2).await, ["claim 1"]);
        assert!(guard.is_held());
    });
}

#[test]
fn quick_release_skips_the_claim() {
    Rig::run(async |rig| {
        release(start_early(&rig).await).await;
        assert_eq!(rig.sent_within(CLAIM_TIME).await, ["release 1"]);
    });
}

#[test]
fn rejected_claim_loses_the_hold() {
    Rig::run(async |rig| {
        let guard = start_early(&rig).await;
        rig.admin(&["DEL", "a"]);
        let _holder = rig.holder(LEASE).await;
        assert_eq!(timeout(SHORT, guard.lost()).await.unwrap(), LostReason::Taken);
    });
}

#[test]
fn failed_claim_is_retried_until_the_deadline() {
    Rig::run(async |rig| {
        rig.plan("claim", [RESET, RESET].into_iter().chain(repeat(Ignore)));
        let guard = start_early(&rig).await;
        assert_eq!(rig.sent_within(SHORT).await, ["claim 1"; 3]);
        assert!(guard.state().is_at_risk());
        assert_eq!(timeout(guard.remaining() + ms(1), guard.lost()).await.unwrap(), LostReason::Unreachable);
    });
}

#[test]
fn reconnect_discards_the_anchors() {
    Rig::run(async |rig| {
        let holder = rig.holder(LEASE).await;
        let waiter = rig.queue(&rig.lock).await;
        // A reply that names no holder is not an anchor.
        rig.plan("wait", repeat(Fault::Reply("queued|1|30000|||||5|0|0|1".to_owned())));
        rig.reset_push_connection();
        assert_eq!(rig.sent_within(SHORT).await[0], "wait 1");
        assert!(!starts_early(&rig, holder, waiter).await);
    });
}

/// The grant arrives in the reply to the client's own release, so it needs no anchor.
#[test]
fn needs_a_renewed_exclusive_lock_on_a_known_server_without_confirm_first() {
    let check = |configure, change: fn(Lock) -> Lock, expected| {
        Rig::run_with(Layout::Standalone, configure, async |rig| {
            let lock = change(rig.lock.clone());
            let holder = hold(&lock).await;
            let waiter = rig.queue(&lock).await;
            assert_eq!(starts_early(&rig, holder, waiter).await, expected, "{lock:?}");
        });
    };
    check(identity, identity, true);
    check(|builder| builder.topology(Topology::Proxy), identity, false);
    check(identity, Lock::confirm_first, false);
    check(identity, |lock| lock.fixed(LEASE).unwrap(), false);
    check(identity, |lock| shared(&lock, Share::WRITER), false);
}
