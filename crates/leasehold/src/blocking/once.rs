//! Runs blocking work once per slot.

use std::time::Duration;

use super::call::block_on;
use super::guard::{AwaitRelease, Held};
use super::primitives::Lock;
#[cfg(doc)]
use crate::Ran;
use crate::engine::WorkKind;
use crate::jobs::once::{Entry, end_of_work, into_once};
use crate::{Error, FailedAttempt, JobStatus, Once, Slot, SlotAttempt, Start, Success};

impl Lock {
    /// Runs `work` under the lock, unless it has already succeeded in this slot on any machine.
    ///
    /// `work` is not interrupted if the lock is lost. [`Ran::record`] then reports the loss, and the
    /// attempt counts as failed.
    ///
    /// # Errors
    ///
    /// See [`Lock::once`](crate::Lock::once). `work` has not run then.
    pub fn once<T, E>(
        &self,
        slot: &Slot,
        work: impl FnOnce(Held) -> Result<T, E>,
    ) -> Result<Once<T, E>, Error> {
        let (run, call) = match block_on(self.0.enter_slot(slot, WorkKind::Blocking))? {
            Entry::Started(run, call) => (run, call),
            Entry::Closed(success) => return Ok(Once::AlreadyDone(success)),
        };
        // If `work` panics, the tuple drops the guard first, and then waits for its release.
        let run = (run, AwaitRelease(self.0.driver.clone()));
        let held = run.0.held();
        let result = run.0.guard.run_blocking(&call, || work(held.clone().into()));
        let end = end_of_work(&result, &held, &call);
        into_once(result, block_on(run.0.finish(end)))
    }

    forward! { Lock:
        /// Reads whether a slot is open.
        wait fn check_slot(slot: &Slot) -> SlotState;
        /// Reads the most recently recorded success of any slot.
        wait fn last_success() -> Option<Success>;
        /// Reads the state of the job that runs in this lock's slots.
        wait fn job_status() -> Option<JobStatus>;
        /// Reads the clock of the server that has this lock.
        wait fn server_time() -> std::time::SystemTime;
        /// Records the schedule or period of `slot` without running the job.
        wait fn register_job(slot: &Slot) -> JobStatus;
        /// Gives a failed or stopped slot one more attempt.
        wait fn retry_job(slot: Option<&Slot>) -> Option<FailedAttempt>;
        /// Pauses the job on all machines.
        wait fn pause_job(reason: &str, duration: Option<Duration>) -> ();
        /// Ends the job's pause.
        wait fn resume_job() -> bool;
        /// Deletes the record of a retired job.
        wait fn forget_job() -> bool;
    }
}

/// The result of [`Lock::check_slot`]. See [`SlotState`](crate::SlotState).
#[derive(Debug, Clone)]
#[must_use = "the work must not run if the slot is closed"]
pub enum SlotState {
    /// No success is recorded.
    Open(OpenSlot),
    /// This success has closed the slot.
    Closed(Success),
}

impl From<crate::SlotState> for SlotState {
    fn from(state: crate::SlotState) -> Self {
        match state {
            crate::SlotState::Open(open) => Self::Open(OpenSlot(open)),
            crate::SlotState::Closed(success) => Self::Closed(success),
        }
    }
}

/// A slot that was open when [`Lock::check_slot`] read it. See [`OpenSlot`](crate::OpenSlot).
#[derive(Debug, Clone)]
pub struct OpenSlot(crate::OpenSlot);

impl OpenSlot {
    forward! { OpenSlot:
        /// Returns what was left of the delay after a failure when the slot was checked.
        get fn retry_in() -> Duration;
        /// Returns the latest failure in this slot when it was checked.
        get fn last_failure() -> Option<&FailedAttempt>;
        /// Records that `attempt` has failed.
        wait fn record_failure(attempt: &SlotAttempt, error: &str, exit_code: Option<i32>) -> ();
    }

    /// Checks the slot again under the lock, and counts an attempt if its rules allow one.
    ///
    /// # Errors
    ///
    /// See [`OpenSlot::start`](crate::OpenSlot::start).
    pub fn start(&self, held: &Held) -> Result<Start, Error> {
        block_on(self.0.start(held.as_async()))
    }

    /// Closes the slot, and returns its record.
    ///
    /// # Errors
    ///
    /// See [`OpenSlot::record_success`](crate::OpenSlot::record_success).
    pub fn record_success(&self, held: &Held) -> Result<Success, Error> {
        block_on(self.0.record_success(held.as_async()))
    }
}
