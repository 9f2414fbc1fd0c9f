//! Recognizes a run that a scheduler of the library has handed over at its shutdown.

use leasehold::FailedAttempt;

/// Returns `true` if `failure` is a hand-over, whether or not another instance has taken the run since.
pub(crate) fn is_hand_over(failure: &FailedAttempt) -> bool {
    // Only the text tells: "attempt 1 by HOLDER was handed over at TIME: ERROR". The holder and the error can be any text.
    let Some(error) = failure.error() else { return false };
    let text = failure.to_string();
    let event = text.strip_suffix(&format!(": {error:?}")).and_then(|text| text.rsplit_once(" at "));
    event.is_some_and(|(event, _time)| event.ends_with(" was handed over"))
}
