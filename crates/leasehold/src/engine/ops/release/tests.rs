use super::*;
use crate::backend::api::Found;

#[test]
fn retried_release_cannot_prove_a_loss() {
    let not_held = |before, found| ReleaseReply::NotHeld { queued: false, already_released: before, found };
    let gone = Outcome::Lost(LostReason::Gone);
    let taken = Outcome::Lost(LostReason::Taken);
    for (reply, first, retried) in [
        (ReleaseReply::RELEASED, Outcome::Released, Outcome::Released),
        (not_held(true, Found::Other), taken, Outcome::Released),
        (not_held(false, Found::Other), taken, Outcome::Unknown),
        (not_held(false, Found::Absent), gone, Outcome::Unknown),
    ] {
        assert_eq!((outcome(&reply, false), outcome(&reply, true)), (first, retried), "{reply:?}");
    }
}
