//! Runs blocking work once per slot.

use std::time::Duration;

use super::call::block_on;
use super::guard::{Guard, Held};
use super::primitives::Lock;
use crate::engine::{RunningCall, WorkKind};
use crate::jobs::once::{Entry, record_completion, record_error};
use crate::{Error, FailedAttempt, JobStatus, Once, Ran, Slot, SlotAttempt, SlotRun, Start, Success};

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
        match block_on(self.0.enter_slot(slot, WorkKind::Blocking))? {
            Entry::Started(run, call) => execute(run, &call, work),
            Entry::Closed(success) => Ok(Once::AlreadyDone(success)),
        }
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

/// Runs `work`, records its result and releases the lock.
pub(super) fn execute<T, E>(
    mut run: SlotRun,
    call: &RunningCall,
    work: impl FnOnce(Held) -> Result<T, E>,
) -> Result<Once<T, E>, Error> {
    block_on(run.guard.take_turn())?;
    let held = run.held();
    let SlotRun { guard, slot, attempt } = run;
    // If `work` panics, a blocking guard waits for its release.
    let guard = Guard::from(guard);
    let output = guard.run_work(call, || work(held.clone().into()))?;
    match output {
        Ok(output) => {
            let record = block_on(record_completion(&slot, &attempt, &held, call));
            Ok(Once::Ran(Ran { output, record, release: guard.release(), lock: held.lock().to_owned() }))
        }
        Err(error) => {
            block_on(record_error::<E>(&slot, &attempt, &held));
            Ok(Once::Failed(error))
        }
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
