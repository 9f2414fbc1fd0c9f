//! Releases, in the caller's task and in the background.

use super::*;
use crate::engine::ops::release::outcome;

#[test]
fn retried_release_cannot_prove_a_loss() {
    let not_held = |before, found| ReleaseReply::NotHeld { queued: false, already_released: before, found };
    let (gone, taken) = (Outcome::Lost(LostReason::Gone), Outcome::Lost(LostReason::Taken));
    for (reply, first, retried) in [
        (released().body, Outcome::Released, Outcome::Released),
        (not_held(true, Found::Other), taken, Outcome::Released),
        (not_held(false, Found::Other), taken, Outcome::Unknown),
        (not_held(false, Found::Absent), gone, Outcome::Unknown),
    ] {
        assert_eq!((outcome(&reply, false), outcome(&reply, true)), (first, retried), "{reply:?}");
    }
}

/// A release may reach the server after the same client has acquired the lock again.
#[tokio::test]
async fn late_release_cannot_match_a_later_hold() {
    let harness = Harness::new();
    let first = harness.hold("a", LEASE).await;
    let owner = first.owner;
    let _releasing = harness.spawn(|context| async move { release(&context, &first).await });
    let _unanswered = harness.expect_release_of(owner).await;
    assert_ne!(harness.hold("a", LEASE).await.owner, owner);
}

#[tokio::test]
async fn hand_over_continues_after_the_grant_limit() {
    let harness = Harness::new();
    let record = harness.hold("a", LEASE).await;
    release_in_background(harness.context(), &record);
    harness.expect_release_of(record.owner).await.send(Reply { more_to_grant: true, ..released() });
    let Request::Release(owner, responder) = harness.next_request().await else {
        panic!("expected a release")
    };
    assert_ne!(owner, record.owner);
    responder.send(released());
    harness.expect_no_request().await;
}

#[tokio::test]
async fn background_release_is_retried_until_a_permanent_error() {
    let harness = Harness::new();
    let record = harness.hold("a", LEASE).await;
    release_in_background(harness.context(), &record);
    for kind in [BackendErrorKind::Unavailable, BackendErrorKind::Refusing, BackendErrorKind::Denied] {
        harness.expect_release_of(record.owner).await.fail(failure(kind));
    }
    harness.expect_no_request().await;
    assert_eq!(harness.state().tombstones, 2, "every retry leaves a tombstone");
}
