//! Reads and changes the record of a job.
//!
//! `SlotOp::Read(None)` reads the job's record and the server's time (`read_at`), without the records of any slot. The
//! replies to `Pause`, `Resume` and `Forget` have the records as they were before the change.
//!
//! The *job's record* is the state on the server that all slots of the lock share: the schedule, the due time, the
//! latest attempts and the pause. Its *lost runs* count the slots that will not succeed unless someone intervenes.

use std::time::Duration;

use tracing::warn;

use super::read::SCHEDULE_LOG;
use crate::backend::api::{LoopState, SlotOp, SlotRecords};
use crate::job_records::fixed_slot::KEEP_JOB;
use crate::job_records::{JobStatus, Slot, Success};
use crate::primitives::Lock;
use crate::types::{Error, limits};

/// The longest pause, and how long the record of a job that is paused without a limit is kept.
const MAX_PAUSE: Duration = Duration::from_hours(3660 * 24);
/// The longest reason for a pause, which is stored in the job's record.
const MAX_REASON_BYTES: usize = 256;

/// # Monitoring and pausing a job
///
/// Read or change the job's record on the server.
impl Lock {
    /// Reads the state of the job that runs in this lock's slots, or `None` if it has no record. Sends one command. See
    /// [`JobStatus`] for an example.
    ///
    /// The first attempt in any slot creates the record. It is kept for 30 days after the job becomes overdue or, for
    /// named slots, for their retention.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) for a lock of a [`QuorumClient`](crate::QuorumClient), and
    /// [`ErrorKind::Foreign`](crate::ErrorKind::Foreign) if another value is at a key of the job. It also fails if the
    /// server refuses, or cannot be reached in three attempts.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. It changes nothing.
    pub async fn job_status(&self) -> Result<Option<JobStatus>, Error> {
        Ok(status(*self.slot_request(SlotOp::Read(None)).await?))
    }

    /// Reads the most recently recorded success of any slot. Sends one command. See [`Success`] for an example.
    ///
    /// It is kept as long as the record of its slot, and for a period or a schedule at least 30 days.
    #[doc = behaves_like!("Lock::job_status")]
    pub async fn last_success(&self) -> Result<Option<Success>, Error> {
        Ok(self.slot_request(SlotOp::Read(None)).await?.last_success)
    }

    /// Reads the clock of the server that has this lock, which selects the job's periods and occurrences. Sends one command.
    #[doc(hidden)]
    #[doc = behaves_like!("Lock::job_status")]
    pub async fn server_time(&self) -> Result<std::time::SystemTime, Error> {
        Ok(self.slot_request(SlotOp::Read(None)).await?.read_at.into())
    }

    /// Pauses the job on all machines, for `duration` or until it is [resumed](Self::resume_job). Sends two commands.
    ///
    /// Schedulers skip the occurrences within the pause and do not catch up. [`once`](Self::once) fails with
    /// [`ErrorKind::Paused`](crate::ErrorKind::Paused), unless its slot is [forced](Slot::force). A run in progress
    /// continues.
    ///
    /// If the job is already paused, this can extend the pause, but never shortens it. It then logs a warning, and the
    /// pause keeps its reason unless this call extends it. To shorten a pause, resume the job first.
    ///
    /// If the server loses its data, a scheduler that has read the pause restores it.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let lock = leasehold::memory::Store::new().client().lock("report")?;
    /// # lock.register_job(&leasehold::Slot::every(std::time::Duration::from_secs(60))?).await?;
    /// lock.pause_job("database maintenance", None).await?;
    /// assert!(lock.job_status().await?.is_some_and(|job| job.pause().is_some()));
    /// lock.resume_job().await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if the job has no record, `reason` is longer than 256 bytes, or
    /// `duration` is below 1 s or above 10 years. See also [`job_status`](Self::job_status).
    ///
    /// # Cancel safety
    ///
    /// After cancellation the job may or may not be paused. Calling this again is safe.
    pub async fn pause_job(&self, reason: &str, duration: Option<Duration>) -> Result<(), Error> {
        let bytes = reason.len();
        let length = duration.unwrap_or(MAX_PAUSE);
        if bytes > MAX_REASON_BYTES {
            return Err(
                self.invalid(format!("the reason is {bytes} bytes; at most {MAX_REASON_BYTES} are allowed"))
            );
        }
        limits::check("the pause", length, Duration::from_secs(1)..=MAX_PAUSE)
            .map_err(|text| self.invalid(text))?;
        // A pause hides that the job is overdue, so the request tells the server to count that as a lost run.
        let is_overdue = self.job_status().await?.is_some_and(|job| job.is_overdue());
        // `keep` makes the record outlast the pause by the 30 days for which an overdue job's record is kept.
        let pause = SlotOp::Pause { duration, reason, keep: length + KEEP_JOB, is_overdue };
        let before = self.slot_request(pause).await?;
        // The server pauses only a job that it knows, so nothing has changed if this fails.
        let before =
            status(*before).ok_or_else(|| self.invalid("no job is recorded under this name".to_owned()))?;
        if let Some(earlier) = before.pause() {
            let name = self.name().escape_debug();
            warn!(target: SCHEDULE_LOG, lock = self.name(), "{name} was already {earlier}; the later end applies, and resuming ends both pauses");
        }
        Ok(())
    }

    /// Ends the job's [pause](Self::pause_job). Returns `false` if it was not paused. Sends two commands.
    ///
    /// # Errors
    ///
    /// See [`job_status`](Self::job_status).
    ///
    /// # Cancel safety
    ///
    /// After cancellation the job may or may not be resumed. Calling this again is safe.
    pub async fn resume_job(&self) -> Result<bool, Error> {
        Ok(self.change_job(SlotOp::Resume).await?.any(|job| job.pause().is_some()))
    }

    /// Records the schedule or period of `slot` without running the job, and returns the job's state. Sends two
    /// commands.
    ///
    /// A job that then never starts becomes [overdue](JobStatus::is_overdue). If the job already has this schedule,
    /// it stays due when it was. Another schedule is replaced, and the job is due at the next occurrence.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) for a named slot, and for a schedule in the host's zone if the job
    /// runs in another one. See also [`job_status`](Self::job_status).
    ///
    /// # Cancel safety
    ///
    /// After cancellation the schedule may or may not be recorded. Calling this again is safe.
    pub async fn register_job(&self, slot: &Slot) -> Result<JobStatus, Error> {
        let before = self.slot_request(SlotOp::Read(None)).await?;
        #[cfg(feature = "schedule")]
        if let Some(schedule) = slot.schedule() {
            self.check_host_zone(schedule, before.job.as_ref())?;
        }
        // Registering a slot makes the job due at the following one, so this needs the slot that has begun by the
        // server's time. `at` replaces any time that the caller has set, and keeps `fix` from choosing an occurrence
        // that is about to begin. `fix` then computes the slot's ID, and does not use its own argument.
        let slot = slot.clone().at(before.read_at.into()).fix(before.read_at)?;
        // `next_run` has the schedule and the next due time. Only a named slot has none.
        if slot.next_run.is_none() {
            return Err(self.invalid("a named slot has no schedule to register".to_owned()));
        }
        let register = SlotOp::Register { slot: &slot, replaces: true, of_loop: LoopState::default() };
        // Registering creates the record if there is none, so the default is not expected to be used.
        Ok(status(*self.slot_request(register).await?).unwrap_or_default())
    }

    /// Deletes the record and the last success of a retired job. Returns `false` if there were none. Sends two commands.
    ///
    /// The slots keep their successes and attempts, so this does not make the work run again. A host that still runs
    /// the job creates a new record. The record includes the job's pause, so this logs a warning if it ends one.
    ///
    /// # Errors
    ///
    /// See [`job_status`](Self::job_status).
    ///
    /// # Cancel safety
    ///
    /// After cancellation the record may or may not be deleted. Calling this again is safe.
    pub async fn forget_job(&self) -> Result<bool, Error> {
        let before = self.change_job(SlotOp::Forget).await?.next();
        if let Some(pause) = before.as_ref().and_then(JobStatus::pause) {
            let name = self.name().escape_debug();
            warn!(target: SCHEDULE_LOG, lock = self.name(), "deleting the record of {name} ends its pause; it was {pause}");
        }
        Ok(before.is_some())
    }

    /// Sends `change`, and returns the states in which the job was seen before it, the latest first.
    async fn change_job(&self, change: SlotOp<'_>) -> Result<impl Iterator<Item = JobStatus> + use<>, Error> {
        // If a reply or an acknowledgement is missing, the client repeats the request. The reply to the repetition already shows
        // the change, so the state is also read in advance.
        let read = self.job_status().await?;
        let replied = status(*self.slot_request(change).await?);
        Ok(replied.into_iter().chain(read))
    }
}

/// Returns the job's status from a reply, or `None` if the job has neither a record nor a last success.
///
/// If the stored record lacks the last success, `combine` applies it, which ends the job's failed state and advances its
/// due time.
pub(super) fn status(records: SlotRecords) -> Option<JobStatus> {
    JobStatus::combine(records.job, records.last_success.as_ref())
}
