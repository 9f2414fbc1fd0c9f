//! The attempts to run the work of a slot.

use std::fmt;
use std::time::{Duration, SystemTime};

use super::fixed_slot::SlotId;
use super::rfc3339::timestamp;
use crate::base::ServerTime;
use crate::types::busy::ClientHolder;

/// One start of the work in a slot. The work gets it from [`Held::slot_attempt`](crate::Held::slot_attempt).
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # let lock = client.lock("report")?;
/// let slot = leasehold::Slot::named("2031-05", std::time::Duration::from_secs(90 * 24 * 3600))?;
/// lock.once(&slot, async |held| {
///     let attempt = held.slot_attempt().expect("the work runs in a slot");
///     println!("invoices for {}, attempt {}", attempt.slot(), attempt.number());
///     Ok::<_, leasehold::Error>(())
/// }).await?.into_result()?;
/// # Ok(()) }
/// ```
#[derive(Debug, Clone)]
pub struct SlotAttempt {
    pub(crate) slot: SlotId,
    pub(crate) number: u32,
    /// Tells apart the attempts of one hold.
    pub(crate) id: u64,
    /// Its `observed_at` is when the attempt started, or when it failed.
    pub(crate) holder: Box<ClientHolder>,
    /// The slot of the job's last success when the attempt started. This is not stored.
    pub(crate) last_success: Option<SystemTime>,
    pub(crate) retry: Retry,
    pub(crate) by_loop: bool,
    /// The attempt has started during another one under the same hold, and writes only the records of its slot. This is not
    /// stored.
    pub(crate) is_nested: bool,
}

/// What follows if an attempt fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Retry {
    /// The stored record does not say.
    Unknown,
    After(Duration),
    Exhausted,
    /// The work was asked to stop.
    Stopped,
    /// The attempt has failed, and `Lock::retry_job` has allowed one more.
    Granted,
    /// A scheduler has stopped the work for a shutdown. The attempt does not count, so the next one has the same number.
    HandedOver,
}

impl Retry {
    /// Returns `true` if the next attempt may start regardless of the slot's limit and delay.
    pub(crate) fn is_granted(self) -> bool {
        matches!(self, Self::Granted | Self::HandedOver)
    }
}

impl SlotAttempt {
    /// Returns the slot as text: its name, or [`scheduled_at`](Self::scheduled_at) in the form `2031-05-17T02:00:00Z`.
    ///
    /// It is the same in every attempt. For an idempotency key, combine it with the names of the job and of the item.
    #[must_use]
    pub fn slot(&self) -> String {
        self.slot.to_string()
    }

    /// Returns the occurrence of a schedule or the start of a period. For a named slot it is `None`, unless the name
    /// is a time in the form of [`slot`](Self::slot).
    #[must_use]
    pub fn scheduled_at(&self) -> Option<SystemTime> {
        self.slot.scheduled_at()
    }

    /// Returns the number of this attempt in its slot, starting at 1. It is 0 if the `leasehold` command
    /// could not start its program. A run that a scheduler has handed over keeps its number.
    #[must_use]
    pub fn number(&self) -> u32 {
        self.number
    }

    /// Returns who made the attempt.
    #[must_use]
    pub fn holder(&self) -> &ClientHolder {
        &self.holder
    }

    /// Returns the [`scheduled_at`](Self::scheduled_at) of the job's last success, as read under the lock when this attempt started.
    ///
    /// A job that processes everything from that time until its own occurrence leaves no gap after a missed or failed run. A
    /// [forced](crate::Slot::force) run of an old slot moves the time back, so the next run repeats what lies between.
    ///
    /// Returns `None` if the time is unknown: the job has never succeeded, the server has lost or expired that record, or the slot
    /// of the success had no time. It is also `None` if the time is not before this attempt's own, in a
    /// [nested](crate::Lock::once) attempt, and in one that [`JobStatus`](crate::JobStatus) reports.
    #[must_use]
    pub fn last_successful_occurrence(&self) -> Option<SystemTime> {
        self.last_success
    }

    /// Returns when the attempt started or, once its failure is recorded, when it failed.
    pub(crate) fn time(&self) -> ServerTime {
        self.holder.observed_at
    }

    /// Returns `true` if both describe the same start of the work.
    #[cfg(feature = "memory")]
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        (self.id, self.number, &self.holder.owner) == (other.id, other.number, &other.holder.owner)
    }
}

/// An attempt that did not succeed. See [`JobStatus`](crate::JobStatus) for an example.
#[derive(Debug, Clone)]
pub struct FailedAttempt {
    pub(crate) attempt: SlotAttempt,
    pub(crate) error: Option<String>,
    pub(crate) exit_code: Option<i32>,
}

impl FailedAttempt {
    /// Returns the slot, the number and the holder of the attempt.
    #[must_use]
    pub fn attempt(&self) -> &SlotAttempt {
        &self.attempt
    }

    /// Returns when the attempt failed, on the server's clock. If it reported no result, this is when it started.
    #[must_use]
    pub fn failed_at(&self) -> SystemTime {
        self.attempt.time().into()
    }

    /// Returns the description of the failure, which has at most 512 bytes.
    ///
    /// It is `None` if the attempt reported no result: the process crashed or could not reach the server, or the work
    /// was cancelled or panicked outside a scheduler. The work may have finished in that case.
    #[must_use]
    pub fn error(&self) -> Option<&str> {
        self.error.as_deref()
    }

    /// Returns `true` if a scheduler has stopped this run for a shutdown, so that it has used no attempt. That stays so after
    /// another instance has taken the run, unlike [`JobStatus::is_handed_over`](crate::JobStatus::is_handed_over).
    #[must_use]
    pub fn is_handed_over(&self) -> bool {
        self.attempt.retry == Retry::HandedOver
    }

    /// Returns `true` if a loop has handed this run over, or has crashed in it with an attempt left.
    #[cfg(feature = "schedule")]
    pub(crate) fn is_unfinished(&self) -> bool {
        let has_attempt_left = matches!(self.attempt.retry, Retry::After(_) | Retry::Granted);
        self.attempt.by_loop && (self.is_handed_over() || (self.error.is_none() && has_attempt_left))
    }

    /// Returns the exit code, if the work was a program.
    #[must_use]
    pub fn exit_code(&self) -> Option<i32> {
        self.exit_code
    }
}

impl fmt::Display for FailedAttempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let number = self.attempt.number;
        let at = timestamp(self.failed_at());
        let who = self.attempt.holder.name().escape_debug().to_string();
        match &self.error {
            Some(error) if self.is_handed_over() => {
                write!(f, "attempt {number} by {who} was handed over at {at}: {error:?}")
            }
            Some(error) => write!(f, "attempt {number} by {who} failed at {at}: {error:?}"),
            None => write!(f, "attempt {number} by {who} started at {at} and ended without a result"),
        }
    }
}

/// Consecutive occurrences of a schedule for which no attempt started. See [`JobStatus::missed`](crate::JobStatus::missed).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Missed {
    pub(crate) first: ServerTime,
    pub(crate) last: ServerTime,
    pub(crate) count: u32,
}

impl Missed {
    /// Counting stops here, because it visits each occurrence.
    pub(crate) const MAX_COUNT: u32 = 1_000;

    /// Returns the first of the occurrences.
    #[must_use]
    pub fn first(&self) -> SystemTime {
        self.first.into()
    }

    /// Returns the last of the occurrences.
    #[must_use]
    pub fn last(&self) -> SystemTime {
        self.last.into()
    }

    /// Returns the number of occurrences, or 1,000 if there are more.
    #[must_use]
    pub fn count(&self) -> u32 {
        self.count
    }
}

impl fmt::Display for Missed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let first = timestamp(self.first());
        let last = timestamp(self.last());
        match self.count {
            1 => write!(f, "1 occurrence at {first}"),
            count @ Self::MAX_COUNT => write!(f, "at least {count} occurrences from {first} to {last}"),
            count => write!(f, "{count} occurrences from {first} to {last}"),
        }
    }
}

/// The stored attempts of one slot, or of a whole job.
#[derive(Debug, Clone, Default)]
pub(crate) struct Attempts {
    /// The attempt that has started and has not reported a result.
    pub(crate) running: Option<SlotAttempt>,
    pub(crate) failure: Option<FailedAttempt>,
    /// No success has cleared `failure`.
    pub(crate) failing: bool,
}

impl Attempts {
    /// Counts the running attempt as failed, unless its owner still holds the lock.
    pub(crate) fn settle(&mut self, holds_lock: impl FnOnce(&str) -> bool) {
        if let Some(attempt) = self.running.take_if(|attempt| !holds_lock(&attempt.holder.owner)) {
            self.fail(FailedAttempt { attempt, error: None, exit_code: None });
        }
    }

    /// Stores `failure`, unless `keeps_failure` says that the current failure must stay.
    pub(crate) fn fail(&mut self, failure: FailedAttempt) {
        if !self.keeps_failure(&failure.attempt.slot, failure.attempt.time()) {
            self.failure = Some(failure);
            self.failing = true;
        }
    }

    /// Returns `true` if a result for `slot` at `time` leaves the current failure as it is. See
    /// [`JobStatus::is_failed`](crate::JobStatus::is_failed) for the rule, which `lib/job_failure.lua` also implements.
    pub(crate) fn keeps_failure(&self, slot: &SlotId, time: ServerTime) -> bool {
        // If the server's clock was set back, the stored failure is later than `time`. The earlier of the two times
        // decides whether the failed slot is due.
        let failed = self.failed().and_then(|failure| failure.slot.due_span(failure.time().min(time)));
        failed.is_some_and(|failed| slot.due_span(time).is_none_or(|own| own.end <= failed.start))
    }

    /// Returns the failed attempt, unless a success has cleared it.
    pub(crate) fn failed(&self) -> Option<&SlotAttempt> {
        self.failure.as_ref().filter(|_| self.failing).map(FailedAttempt::attempt)
    }

    /// Returns the running attempt, or else the last one that failed.
    pub(crate) fn latest(&self) -> Option<&SlotAttempt> {
        self.running.as_ref().or(self.failure.as_ref().map(FailedAttempt::attempt))
    }
}

/// Shortens the description of a failure to the length that is stored. The result is never empty.
pub(crate) fn bounded_error(error: &str) -> String {
    const MAX_BYTES: usize = 512;
    const CUT: &str = "...";
    match error.len() {
        0 => "no description".to_owned(),
        1..=MAX_BYTES => error.to_owned(),
        _ => {
            let head = (0..=MAX_BYTES - CUT.len()).rev().find_map(|end| error.get(..end));
            format!("{}{CUT}", head.unwrap_or_default())
        }
    }
}
