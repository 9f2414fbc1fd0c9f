//! The record of a job, which summarizes the slots of one lock.

use std::time::{Duration, SystemTime};

use super::attempt::{Attempts, FailedAttempt, Missed, Retry, SlotAttempt};
use super::fixed_slot::{NextRun, OVERDUE_AFTER, ScheduleUse, SlotId};
use super::pause::Pause;
use super::success::Success;
use crate::base::ServerTime;
use crate::types::ClientHolder;

/// How long two schedules may both be in use, as in a rolling deployment, before they conflict.
const DEPLOYMENT_TIME: Duration = Duration::from_secs(600);

/// The exit code that the `leasehold` command records for a timeout.
const TIMED_OUT: i32 = 124;

/// The state of a job, which is the work that runs in the slots of one lock. Returned by
/// [`Lock::job_status`](crate::Lock::job_status). All times are on the server's clock.
///
/// A job can be running, failed and overdue at the same time.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// match client.lock("lock:report")?.job_status().await? {
///     None => eprintln!("no job has this name"),
///     Some(job) if job.is_overdue() => eprintln!("the job did not start"),
///     Some(job) => {
///         if let Some(failure) = job.last_failure().filter(|_| job.is_failed()) {
///             eprintln!("{failure}");
///         }
///     }
/// }
/// # Ok(()) }
/// ```
#[derive(Debug, Clone, Default)]
pub struct JobStatus {
    pub(crate) read_at: ServerTime,
    pub(crate) attempts: Attempts,
    pub(crate) success: Option<Success>,
    pub(crate) next_run: Option<NextRun>,
    pub(crate) missed: Option<Missed>,
    pub(crate) created: Option<ServerTime>,
    pub(crate) lost: u64,
    /// The latest failed slot that `lost` includes.
    pub(crate) counted: Option<SlotId>,
    pub(crate) uses: Vec<ScheduleUse>,
    /// The latest pause, which may have ended.
    pub(crate) pause: Option<Pause>,
    /// The lock's holder at `read_at`, which is not part of the stored record.
    pub(crate) holder: Option<Box<ClientHolder>>,
}

impl JobStatus {
    /// Returns when this status was read.
    #[must_use]
    pub fn read_at(&self) -> SystemTime {
        self.read_at.into()
    }

    /// Returns the attempt that holds the lock now.
    #[must_use]
    pub fn running(&self) -> Option<&SlotAttempt> {
        self.attempts.running.as_ref()
    }

    /// Returns the lock's holder if it is not [running](Self::running) an attempt, as when someone has started the work
    /// without a slot. No attempt can start until that hold ends.
    ///
    /// An ordinary run is also such a holder for a moment, before and after its attempt. This does not cover other
    /// libraries, or a name that is in use as another primitive. [`Lock::inspect`](crate::Lock::inspect) reports those.
    #[must_use]
    pub fn holder_without_attempt(&self) -> Option<&ClientHolder> {
        self.holder.as_deref().filter(|_| self.running().is_none())
    }

    /// Returns `true` if an attempt has failed and none has succeeded since.
    ///
    /// After an occurrence or a period has failed, only the result of that slot or of a later one counts. A run for an
    /// earlier slot, for a future one, or for a name that is not a time neither clears nor replaces the failure.
    ///
    /// A program that could not start on one host does not count while another attempt
    /// is running in that slot. A run of the `leasehold` command counts as failed if its leftover processes have timed
    /// out, although its slot is closed.
    ///
    /// A run that was [handed over](Self::is_handed_over) counts only if no instance has taken it within a minute. It does not
    /// clear the failure of an earlier slot.
    #[must_use]
    pub fn is_failed(&self) -> bool {
        let is_excused =
            (self.is_running_elsewhere() || self.is_handed_over()) && !self.hand_over_hides_failure();
        (self.attempts.failing && !is_excused) || self.was_cut_short()
    }

    /// Returns `true` if the record of a hand-over has replaced the failure of an earlier slot, which no success had cleared.
    fn hand_over_hides_failure(&self) -> bool {
        let Some(run) = self.attempts.failed().filter(|run| run.retry == Retry::HandedOver) else {
            return false;
        };
        // The hand-over's own start has counted that failure as a lost run, unless it was counted before.
        let Some(lost) = self.counted.as_ref().filter(|lost| **lost != run.slot) else { return false };
        let succeeded =
            self.last_success().map(|last| last.slot.scheduled_at().unwrap_or(last.finished_at()));
        succeeded.is_none() || succeeded < lost.scheduled_at()
    }

    /// Returns the run that a loop should finish, unless an attempt has started in its slot or in a later one.
    #[cfg(feature = "schedule")]
    pub(crate) fn unfinished_run(&self) -> Option<&SlotAttempt> {
        let run = self.last_failure().filter(|run| self.attempts.failing && run.is_unfinished())?.attempt();
        // The slot is in the future if the server's clock was set back.
        let is_due = run.slot.due_span(self.read_at).is_some();
        let is_taken = self.running().is_some_and(|running| running.slot == run.slot);
        (is_due && !is_taken && self.latest_started() <= run.scheduled_at()).then_some(run)
    }

    /// Returns the time of the latest slot for which the record shows an attempt. A slot in the future does not count.
    #[cfg(feature = "schedule")]
    pub(crate) fn latest_started(&self) -> Option<SystemTime> {
        let attempts = self.running().into_iter().chain(self.attempts.failed());
        let slots = attempts.map(|attempt| &attempt.slot).chain(self.last_success().map(|last| &last.slot));
        slots.filter_map(|slot| slot.due_span(self.read_at)).map(|span| span.start).max()
    }

    /// Returns `true` if a scheduler has stopped its run for a shutdown within the last minute, and no other instance has
    /// started it yet. [`last_failure`](Self::last_failure) has that run.
    #[must_use]
    pub fn is_handed_over(&self) -> bool {
        let handed_over = self.attempts.failed().filter(|attempt| attempt.retry == Retry::HandedOver);
        self.running().is_none()
            && handed_over.is_some_and(|attempt| self.read_at < attempt.time() + OVERDUE_AFTER)
    }

    /// Returns `true` if the latest failure has used no attempt, and an attempt is running in its slot.
    fn is_running_elsewhere(&self) -> bool {
        let uncounted = self
            .attempts
            .failed()
            .filter(|attempt| attempt.number == 0 || attempt.retry == Retry::HandedOver);
        uncounted.zip(self.running()).is_some_and(|(uncounted, running)| uncounted.slot == running.slot)
    }

    /// Returns `true` if one hold has recorded a timeout and then closed its slot, as the command does when a job's
    /// leftover processes time out.
    fn was_cut_short(&self) -> bool {
        let timed_out = self.last_failure().filter(|failure| failure.exit_code == Some(TIMED_OUT));
        timed_out.zip(self.last_success()).is_some_and(|(failure, success)| {
            let holder = failure.attempt().holder();
            (holder.owner(), holder.token()) == (success.holder().owner(), success.token())
        })
    }

    /// Returns `true` if no attempt has started for the [next occurrence](Self::next_occurrence) in time.
    ///
    /// An occurrence of a schedule is overdue after a minute, or at the occurrence after it if that is sooner. A period
    /// is overdue when it ends. A job that is paused or has only named slots is never overdue.
    #[must_use]
    pub fn is_overdue(&self) -> bool {
        self.next_run.as_ref().is_some_and(|next_run| self.read_at >= next_run.overdue)
    }

    /// Like [`is_overdue`](Self::is_overdue), but also allows a start up to `delay` after the occurrence, for a timer
    /// that has a random delay.
    #[must_use]
    pub fn is_overdue_after(&self, delay: Duration) -> bool {
        self.is_overdue()
            && self.next_run.as_ref().is_some_and(|next_run| self.read_at >= next_run.due + delay)
    }

    /// Returns `true` if the job is [failed](Self::is_failed), but another attempt in that slot is running, or is allowed
    /// and not more than a minute late. After a crash, the delay counts from the start of the attempt.
    ///
    /// Without a schedule or period, nothing may ever end a slot's retries, so only the first ten count as due.
    #[must_use]
    pub fn is_retry_due(&self) -> bool {
        let failed = self.attempts.failed().filter(|failed| self.next_run.is_some() || failed.number <= 10);
        failed.is_some_and(|failed| match (self.running(), failed.retry) {
            // The job can be failed because of an earlier slot, which no attempt in this one retries.
            (_, Retry::HandedOver) => false,
            (Some(running), _) if running.slot == failed.slot => self.is_failed(),
            (_, Retry::After(delay)) => self.read_at < failed.time() + delay + OVERDUE_AFTER,
            _ => false,
        })
    }

    /// Returns `true` if [`Lock::retry_job`](crate::Lock::retry_job) has given the job's current failure another
    /// attempt, and no attempt is running.
    #[must_use]
    pub fn is_retry_waiting(&self) -> bool {
        self.running().is_none()
            && self.attempts.failed().is_some_and(|failed| failed.retry == Retry::Granted)
    }

    /// Returns how many runs have been lost since the record was [created](Self::created_at). A later success does not
    /// lower the number, so alert when it rises.
    ///
    /// A slot counts when its last attempt fails or is stopped, or when a later occurrence or period starts although it
    /// has failed or was missed. Until then the job is [failed](Self::is_failed) or [overdue](Self::is_overdue).
    /// Setting the server's clock back by more than an interval counts once.
    #[must_use]
    pub fn lost_runs(&self) -> u64 {
        self.lost.saturating_add(self.next_run.as_ref().is_some_and(|next| next.is_void(self.read_at)).into())
    }

    /// Returns when the record was first written. If this changes, the server has lost the record, and a failure
    /// may have been lost with it.
    #[must_use]
    pub fn created_at(&self) -> Option<SystemTime> {
        self.created.map(Into::into)
    }

    /// Returns the current [pause](crate::Lock::pause_job).
    #[must_use]
    pub fn pause(&self) -> Option<&Pause> {
        self.pause.as_ref().filter(|pause| pause.lasts_past(self.read_at))
    }

    /// Returns the latest pause, even if it has ended. It explains occurrences that have neither run nor been missed.
    #[must_use]
    pub fn last_pause(&self) -> Option<&Pause> {
        self.pause.as_ref()
    }

    /// Returns the expression and zone of another schedule that has been in use beside [this one](Self::schedule) for
    /// over ten minutes. They share their common occurrences, so one of them loses runs.
    #[must_use]
    pub fn conflicting_schedule(&self) -> Option<(&str, &str)> {
        let own = &self.next_run.as_ref()?.fingerprint;
        let current = || self.uses.iter().filter(|other| self.read_at < other.until);
        let overlap = |a: &ScheduleUse, b: &ScheduleUse| a.last.min(b.last).since(a.first.max(b.first));
        let other = current().filter(|other| other.fingerprint != *own).find(|other| {
            current().any(|this| this.fingerprint == *own && overlap(this, other) > DEPLOYMENT_TIME)
        })?;
        Some((&other.schedule, &other.zone))
    }

    /// Returns the latest success of any slot.
    #[must_use]
    pub fn last_success(&self) -> Option<&Success> {
        self.success.as_ref()
    }

    /// Returns the latest failure or hand-over, even if a success has followed it. [`is_failed`](Self::is_failed) describes when an
    /// older failure is kept instead.
    #[must_use]
    pub fn last_failure(&self) -> Option<&FailedAttempt> {
        self.attempts.failure.as_ref()
    }

    /// Returns the occurrence, or the start of the period, that follows the latest attempt or pause. It is in the past
    /// if the job is late, and `None` if the job has only named slots.
    #[must_use]
    pub fn next_occurrence(&self) -> Option<SystemTime> {
        self.next_run.as_ref().map(|next_run| next_run.due.into())
    }

    /// Returns the cron expression, or a period such as `every 15m`. It is that of the job's running schedulers or, if
    /// there are none, of the latest start that was not forced.
    #[must_use]
    pub fn schedule(&self) -> Option<&str> {
        self.next_run.as_ref().map(|next_run| &*next_run.schedule)
    }

    /// Returns the time zone of the [schedule](Self::schedule).
    #[must_use]
    pub fn zone(&self) -> Option<&str> {
        self.next_run.as_ref().map(|next_run| &*next_run.zone)
    }

    /// Returns the recorded cron schedule, or `None` if the job has none or this host does not know its zone.
    #[cfg(feature = "schedule")]
    #[cfg_attr(docsrs, doc(cfg(feature = "schedule")))]
    #[must_use]
    pub fn cron_schedule(&self) -> Option<crate::calendar::Schedule> {
        crate::calendar::Schedule::from_record(self.schedule()?, self.zone()?).ok()
    }

    /// Returns the latest occurrences that were missed. They are recorded when a later occurrence starts, or when a scheduler
    /// replaces the schedule. Until then, the job is [overdue](Self::is_overdue).
    #[must_use]
    pub fn missed(&self) -> Option<Missed> {
        self.missed
    }

    /// Combines a job's record with its last success. The stored record may be missing, or may lack that success.
    pub(crate) fn combine(job: Option<Self>, last: Option<&Success>) -> Option<Self> {
        let Some(last) = last else { return job };
        let mut job = job.unwrap_or_else(|| Self { read_at: last.read_at, ..Self::default() });
        let finished = last.holder.observed_at;
        // If the record already has this success, its writer has updated the record too. Otherwise, the steps below
        // apply the success to it.
        if job.success.as_ref().is_some_and(|known| known.holder == last.holder) {
            return Some(job);
        }
        let failed_later = job.last_failure().is_some_and(|failure| failure.attempt.time() >= finished);
        job.attempts.failing &= failed_later || job.attempts.keeps_failure(&last.slot, finished);
        if let Some(next) = last.slot.next_run().filter(|next| !next.is_premature(job.read_at)) {
            job.next_run = Some(job.next_run.take().filter(|known| known.due >= next.due).unwrap_or(next));
        }
        job.success = Some(last.clone());
        Some(job)
    }
}
