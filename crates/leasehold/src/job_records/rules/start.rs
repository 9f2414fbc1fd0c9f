//! When an attempt may start.
//!
//! The caller must hold the lock. A forced attempt then always starts. Any other attempt starts only if the slot has no
//! success, and none of these applies:
//!
//! 1. A [pause](super::pause) skips the slot.
//! 2. The slot's previous attempt was asked to stop.
//! 3. The slot has had as many attempts as the caller allows.
//! 4. The caller has waited for so long that the record of a success could have expired unseen.
//! 5. The caller's delay has not passed since the previous attempt failed. After a crash, the delay counts from the start
//!    of that attempt. A default delay does not apply after a crash, because the next occurrence could replace the run
//!    meanwhile. Otherwise it is at most the one in that attempt's record, which is zero after a shutdown.
//!
//! Cases 2, 3 and 5 do not apply if the previous attempt was handed over, or a retry was granted after it. Nor do they
//! apply after a failure to start, which has the number 0.

use std::time::Duration;

use crate::base::ServerTime;
use crate::job_records::attempt::{Attempts, Retry};
use crate::job_records::fixed_slot::FixedSlot;
use crate::job_records::{JobStatus, Pause};

/// Why no attempt may start in an open slot, in the order of the list above.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Refusal<'a> {
    Paused(&'a Pause),
    Stopped,
    NoAttemptsLeft,
    DeadlinePassed,
    /// This much of the delay is left.
    TooSoon(Duration),
}

/// A request to start an attempt in an open slot, and the records that decide it.
pub(crate) struct StartRequest<'a> {
    pub(crate) slot: &'a FixedSlot,
    /// From this time, a success may have expired unseen.
    pub(crate) deadline: ServerTime,
    pub(crate) attempts: &'a Attempts,
    pub(crate) job: Option<&'a JobStatus>,
    pub(crate) now: ServerTime,
}

impl<'a> StartRequest<'a> {
    /// Returns `None` if the attempt may start.
    pub(crate) fn refusal(&self) -> Option<Refusal<'a>> {
        let rules = self.slot.rules;
        if rules.force {
            return None;
        }
        if let Some(pause) = self.job.and_then(|job| job.pause_of(self.slot, self.now)) {
            return Some(Refusal::Paused(pause));
        }
        let previous =
            self.attempts.latest().filter(|previous| previous.number > 0 && !previous.retry.is_granted());
        if previous.is_some_and(|previous| previous.retry == Retry::Stopped) {
            return Some(Refusal::Stopped);
        }
        if previous.is_some_and(|previous| previous.number >= rules.attempts) {
            return Some(Refusal::NoAttemptsLeft);
        }
        if self.now >= self.deadline {
            return Some(Refusal::DeadlinePassed);
        }
        let previous = previous?;
        let has_result = self.attempts.running.is_none() && self.attempts.failure.as_ref()?.error.is_some();
        let delay = match previous.retry {
            _ if rules.has_default_delay && !has_result => Duration::ZERO,
            Retry::After(recorded) if rules.has_default_delay => rules.retry_after.min(recorded),
            _ => rules.retry_after,
        };
        let delay_left = delay.saturating_sub(self.now.since(previous.time()));
        (!delay_left.is_zero()).then_some(Refusal::TooSoon(delay_left))
    }
}
