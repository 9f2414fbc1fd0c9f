//! A run, and the record of its end. `once` and the loops share this, in the async and the blocking API.

use std::sync::Arc;

use parking_lot::Mutex;
use tracing::warn;

use super::open_slot::OpenSlot;
use crate::base::{HoldState, LostReason, Outcome};
use crate::guard::held::SlotWork;
use crate::guard::{Guard, Held};
use crate::job_records::{SlotAttempt, Success};
use crate::types::{Error, ErrorKind};

/// An attempt that has been counted, and the hold under which its work must run.
///
/// Record the result through [`slot`](Self::slot) before releasing the guard. Otherwise the attempt counts as failed.
#[derive(Debug)]
#[must_use = "an attempt that is dropped counts as failed"]
#[non_exhaustive]
pub struct SlotRun {
    /// The hold.
    pub guard: Guard,
    /// The slot, which records the result.
    pub slot: OpenSlot,
    /// The attempt.
    pub attempt: SlotAttempt,
    /// Kept until the lock is released.
    #[cfg(feature = "schedule")]
    pub(super) _place: Option<super::run_limit::Place>,
}

/// How a run has ended.
#[derive(Debug)]
pub(crate) enum RunEnd {
    Succeeded,
    /// The work has returned an error or has panicked, with this description.
    Failed(String),
    /// The work of a loop has stopped for a shutdown, with this description. It has used no attempt.
    #[cfg_attr(not(feature = "schedule"), expect(dead_code, reason = "only that feature has loops"))]
    HandedOver(String),
    /// The work has returned `Ok` after this request to stop, so it may be incomplete.
    Stopped(Error),
    /// The hold has ended before the work has returned.
    Lost(LostReason),
}

/// A run whose end is recorded, and whose lock is released, as far as the server has allowed.
pub(crate) struct Finished {
    pub(super) lock: String,
    pub(super) end: RunEnd,
    /// The success, if the run has had one.
    pub(super) record: Result<Option<Success>, Error>,
    pub(super) release: Result<Outcome, Error>,
}

impl SlotRun {
    pub(super) fn new(mut guard: Guard, slot: OpenSlot, attempt: SlotAttempt) -> Self {
        *slot.0.running.lock() = Some(guard.begin_attempt(&attempt));
        Self {
            guard,
            slot,
            attempt,
            #[cfg(feature = "schedule")]
            _place: None,
        }
    }

    /// Returns the view of the hold that the work receives.
    pub(crate) fn held(&self) -> Held {
        // The work reads `attempt` with `Held::slot_attempt`, and sets `error` with `Held::describe_failure`.
        let work = SlotWork { attempt: self.attempt.clone(), error: Mutex::new(None) };
        Held { work: Some(Arc::new(work)), ..self.guard.held() }
    }

    /// Records `end`, and then releases the lock. In the other order, the next holder would take the run for a crashed one.
    pub(crate) async fn finish(self, end: RunEnd) -> Finished {
        let lock = self.guard.lock().to_owned();
        let record = self.record(&end).await;
        let release = match end {
            RunEnd::Lost(reason) => Ok(Outcome::Lost(reason)),
            _ => self.guard.release().await,
        };
        Finished { lock, end, record, release }
    }

    async fn record(&self, end: &RunEnd) -> Result<Option<Success>, Error> {
        let Self { guard, slot, .. } = self;
        let attempt = &self.attempt_to_record(end);
        let result = match end {
            RunEnd::Succeeded => return slot.record_success(guard).await.map(Some),
            RunEnd::HandedOver(description) => slot.record_hand_over(attempt, description, guard).await,
            RunEnd::Failed(description) => slot.record_failure(attempt, description, None).await,
            RunEnd::Stopped(request) => slot.record_failure(attempt, &request.to_string(), None).await,
            RunEnd::Lost(reason) => {
                slot.record_failure(attempt, &Error::lost(*reason).to_string(), None).await
            }
        };
        if let Err(error) = &result {
            // The attempt still counts as failed, but has no description.
            warn!(lock = guard.lock(), "cannot record why the work failed: {error}");
        }
        result.map(|()| None)
    }

    /// Returns the attempt with the delay that follows `end`.
    pub(super) fn attempt_to_record(&self, end: &RunEnd) -> SlotAttempt {
        // This tests the hold, because blocking work is not dropped, and returns an error of its own when it sees the loss.
        let is_dropped = self.guard.state() == HoldState::Lost(LostReason::Closed);
        let is_stopped = matches!(end, RunEnd::Stopped(request) if request.kind() == ErrorKind::Closed);
        if is_dropped || is_stopped {
            self.slot.interrupted_attempt(&self.attempt)
        } else {
            self.attempt.clone()
        }
    }
}
