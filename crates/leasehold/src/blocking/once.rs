//! Runs blocking work once per slot.

use std::time::Duration;

use super::call::block_on;
use super::guard::{AwaitRelease, Held};
use super::primitives::Lock;
#[cfg(doc)]
use crate::Ran;
use crate::engine::WorkKind;
use crate::jobs::once::{Entry, end_of_work, into_once};
use crate::{Error, FailedAttempt, JobStatus, Once, Slot, Success};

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
        /// Reads the most recently recorded success of any slot.
        wait fn last_success() -> Option<Success>;
        /// Reads the state of the job that runs in this lock's slots.
        wait fn job_status() -> Option<JobStatus>;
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
