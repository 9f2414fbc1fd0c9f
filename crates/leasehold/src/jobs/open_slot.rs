//! Checks whether a slot is open, and explains why it allows no attempt. `attempt` has the steps that follow.
//!
//! A `Slot` can mean "the current period or occurrence". `Slot::fix` resolves it at a given time to a `FixedSlot`,
//! which is one particular slot. Its `next_run` has the schedule and the next due time, and is `None` for a named slot.
//! A *forced* slot starts an attempt regardless of an earlier success, a pause or its limits.
//!
//! In a reply, `success` and `attempts` belong to the slot, `job` is the record that all slots of the lock share, and
//! `read_at` is the server's time. Hosts with different *zone rules* (time zone data) can compute different instants
//! for one occurrence. To *reconcile* is to choose the slot that they share, and to find the occurrences missed before
//! it.
//!
//! A slot is *open* until a success is recorded in it, and then *closed*.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;

use crate::backend::api::{SlotOp, SlotRecords};
use crate::base::ServerTime;
use crate::engine::{self, RunningAttempt, Stop};
use crate::job_records::attempt::Retry;
use crate::job_records::fixed_slot::FixedSlot;
use crate::job_records::rules::start::{Refusal, StartRequest};
use crate::job_records::{FailedAttempt, Missed, Pause, Slot, SlotAttempt, Success};
use crate::primitives::Lock;
use crate::types::{Error, ErrorKind};

impl Lock {
    /// Reads whether a slot is open. Sends one command, or two for a period or a schedule. It sends a third if it moves on to
    /// the [next period](Slot::every).
    ///
    /// This is the first step of [`once`](Self::once), for callers that manage the guard themselves. See [`OpenSlot`].
    ///
    /// # Errors
    ///
    /// See [`once`](Self::once). It also fails if the server refuses, or cannot be reached in three attempts.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. It writes nothing, except to record a
    /// [conflict of schedules](crate::JobStatus::conflicting_schedule).
    #[doc(hidden)]
    pub async fn check_slot(&self, slot: &Slot) -> Result<SlotState, Error> {
        self.check_and_pin(&mut slot.clone()).await
    }

    /// Checks a slot, and pins `slot` to the period or occurrence that the server's time selects. A retry after an
    /// error thus checks the same slot, even if the next one has begun by then.
    pub(super) async fn check_and_pin(&self, slot: &mut Slot) -> Result<SlotState, Error> {
        engine::admit_slot_check(&self.driver.context, &self.spec).await?;
        // This is read first, so that a slow reply does not look like a clock that is ahead.
        let host_time = self.driver.context.clock.wall_time();
        // The slot's key depends on the server's time, and a script must be given its keys in advance. The time is
        // therefore read with a separate request.
        let now = if slot.needs_time() {
            self.slot_request(SlotOp::Read(None)).await?.read_at
        } else {
            // `fix` ignores the time for a named slot, and for one that is already pinned.
            ServerTime(0)
        };
        if let Some(next) = host_time.and_then(|time| slot.early_period(now, time)) {
            // The caller's timer has fired for the next period, which would get no run if this call ended here.
            // This check pins only a copy, so that a retry after an error can still choose either period.
            match self.check_at(&mut slot.clone(), now).await {
                Ok(SlotState::Closed(_)) => *slot = next,
                Err(error) if error.kind() == ErrorKind::Exhausted => *slot = next,
                result => return result,
            }
        }
        self.check_at(slot, now).await
    }

    /// Checks the slot that `slot` stands for at the server's time `now`, and pins `slot` to it.
    async fn check_at(&self, slot: &mut Slot, now: ServerTime) -> Result<SlotState, Error> {
        let mut fixed = slot.fix(now).map_err(|error| error.with_lock(self.name()))?;
        // `scheduled_at` also parses a name that is a timestamp. The test of `next_run` excludes such a slot: a name
        // needs no pinning, and the warning of an earlier run below is only for periods and schedules.
        let scheduled_at = fixed.next_run.as_ref().and_then(|_| fixed.id.scheduled_at());
        if let Some(time) = scheduled_at {
            *slot = slot.clone().at(time);
        }
        let mut records = self.read_slot(slot, &mut fixed).await?;
        // `read_slot` may have switched to the slot of a host with other zone rules, which has another time.
        let scheduled_at = scheduled_at.and(fixed.id.scheduled_at());
        if let Some(success) = records.success.take().filter(|_| !fixed.rules.force) {
            return Ok(SlotState::Closed(success));
        }
        #[cfg(feature = "schedule")]
        // A named slot whose name is the time of an occurrence of the job's schedule counts as that occurrence.
        // `start` needs the schedule to reconcile.
        let schedule =
            slot.schedule().cloned().or_else(|| super::reconcile::recognize_occurrence(&mut fixed, &records));
        let open = OpenSlot(Arc::new(Checked {
            #[cfg(feature = "schedule")]
            schedule,
            ..Checked::new(self, fixed, records)
        }));
        match open.refusal(&open.0.records) {
            Some(Refusal::Paused(pause)) => return Err(open.paused(pause, open.0.records.read_at)),
            // The last attempt was asked to stop, or was the last one allowed. If it is still running, it may yet
            // succeed, so the slot is not reported as exhausted.
            Some(Refusal::Stopped | Refusal::NoAttemptsLeft) if open.running().is_none() => {
                return Err(open.exhausted(&open.0.records));
            }
            // The slot is reported as open during the delay after a failure, or while its last attempt is running.
            // `start` decides these cases under the lock.
            _ => {}
        }
        if let Some(time) = scheduled_at.filter(|_| !self.is_nested_in_scope(open.slot())) {
            self.warn_of_earlier_run(&open.0.records, time);
        }
        Ok(SlotState::Open(open))
    }
}

/// The result of [`Lock::check_slot`]. See [`OpenSlot`] for an example.
#[derive(Debug, Clone)]
#[must_use = "the work must not run if the slot is closed"]
pub enum SlotState {
    /// No success is recorded, or the slot is [forced](Slot::force).
    Open(OpenSlot),
    /// This success has closed the slot.
    Closed(Success),
}

/// A slot that was open when [`Lock::check_slot`] read it. If it is a period or an occurrence, it remains that one.
///
/// ```
/// # async fn write_report() -> std::io::Result<()> { Ok(()) }
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # let lock = client.lock("report")?;
/// # let slot = leasehold::Slot::named("today", std::time::Duration::from_secs(90 * 24 * 3600))?;
/// let leasehold::__command::SlotState::Open(open) = lock.check_slot(&slot).await? else { return Ok(()) };
/// let guard = lock.acquire().await?;
/// if let leasehold::__command::Start::Attempt(attempt) = open.start(&guard).await? {
///     match guard.timeout(write_report()).await? {
///         Ok(()) => println!("{}", open.record_success(&guard).await?),
///         Err(error) => open.record_failure(&attempt, &error.to_string(), None).await?,
///     }
/// }
/// guard.release().await?.into_result()?;
/// # Ok(()) }
/// ```
#[derive(Debug, Clone)]
pub struct OpenSlot(pub(super) Arc<Checked>);

/// What `Lock::check_slot` has read, and the state of the attempts that start from that check.
#[derive(Debug)]
pub(super) struct Checked {
    /// The handle that checked the slot. It sends the requests, and its label goes into the slot's records.
    pub(super) lock: Lock,
    /// The slot that was checked. Attempts use `OpenSlot::slot`, because reconciling can choose another one.
    slot: FixedSlot,
    /// Identifies the attempts that start from this check, so that the server counts a repeated request only once.
    pub(super) id: u64,
    /// The schedule with which the first start reconciles. It is `None` unless the slot is an occurrence that
    /// was read without the lock.
    #[cfg(feature = "schedule")]
    pub(super) schedule: Option<crate::calendar::Schedule>,
    /// The slot of an occurrence and the runs missed before it, as the first start found them under the lock.
    pub(super) reconciled: OnceLock<(FixedSlot, Option<Missed>)>,
    /// The reply to the check. It is never updated, and tells a caller whether and when to wait for the lock.
    pub(super) records: Box<SlotRecords>,
    /// The attempt of a `SlotRun`, until its result is recorded. Other attempts under its hold are nested meanwhile.
    pub(super) running: Mutex<Option<RunningAttempt>>,
    /// The failure to record for the latest attempt. It is kept until the server has the attempt's result, so that a
    /// scheduler can resend it after an outage. It has no error text while the work is running.
    ///
    /// `record_failure` has no hold, and learns from the second value whether that was asked to stop.
    pub(super) unrecorded: Mutex<Option<(FailedAttempt, Arc<Stop>)>>,
}

impl Checked {
    fn new(lock: &Lock, slot: FixedSlot, records: Box<SlotRecords>) -> Self {
        Self {
            lock: lock.clone(),
            slot,
            // The owner counter only supplies a number that is unique within this client. No lock is acquired.
            id: lock.driver.context.new_owner().count,
            #[cfg(feature = "schedule")]
            schedule: None,
            reconciled: OnceLock::new(),
            records,
            running: Mutex::default(),
            unrecorded: Mutex::default(),
        }
    }
}

impl OpenSlot {
    /// Returns the slot of an occurrence whose `records` a loop has read under the lock, so that `start` need not read them.
    #[cfg(feature = "schedule")]
    pub(super) fn read_under_lock(
        lock: &Lock,
        schedule: &crate::calendar::Schedule,
        slot: FixedSlot,
        records: Box<SlotRecords>,
    ) -> Self {
        let missed = super::reconcile::missed_before(schedule, &slot, &records);
        Self(Arc::new(Checked {
            reconciled: (slot.clone(), missed).into(),
            ..Checked::new(lock, slot, records)
        }))
    }

    /// Returns what was left of the [delay](Slot::retry_after) after a failure when the slot was checked.
    #[must_use]
    pub fn retry_in(&self) -> Duration {
        match self.refusal(&self.0.records) {
            // `refusal` takes a running attempt for a crashed one, and counts the delay from its start. This one still
            // had the lock and has not failed, so no delay applies yet.
            Some(Refusal::TooSoon(delay)) if self.running().is_none() => delay,
            _ => Duration::ZERO,
        }
    }

    /// Returns the latest failure in this slot when it was checked.
    #[must_use]
    pub fn last_failure(&self) -> Option<&FailedAttempt> {
        self.0.records.attempts.failure.as_ref()
    }

    /// Returns the attempt that was running in this slot when it was checked.
    fn running(&self) -> Option<&SlotAttempt> {
        self.0.records.attempts.running.as_ref()
    }

    /// Returns `true` if the slot is an occurrence of a schedule.
    pub(super) fn is_occurrence(&self) -> bool {
        self.0.slot.occurrence().is_some()
    }

    /// Returns the time until which any success that was recorded after the check is kept.
    ///
    /// This is not a hold's deadline. From this time, another caller's success may have expired unseen, so the server
    /// starts only a forced attempt.
    pub(super) fn deadline(&self) -> ServerTime {
        self.slot().success_lifetime().end(self.0.records.read_at)
    }

    /// Returns why `records` allow no attempt in this slot, or `None` if one may start.
    pub(super) fn refusal<'a>(&'a self, records: &'a SlotRecords) -> Option<Refusal<'a>> {
        let request = StartRequest {
            slot: self.slot(),
            deadline: self.deadline(),
            attempts: &records.attempts,
            job: records.job.as_ref(),
            now: records.read_at,
        };
        request.refusal()
    }

    /// Returns the error for a slot that `pause` skips.
    pub(super) fn paused(&self, pause: &Pause, now: ServerTime) -> Error {
        Error::new(ErrorKind::Paused, pause.describe_skip(now)).with_lock(self.0.lock.name())
    }

    /// Returns the error for a slot whose next attempt may start only after `delay`.
    pub(super) fn too_soon(&self, delay: Duration) -> Error {
        let message = format!(
            "an attempt has failed in slot {:?}, and the next one may start in {:.1} s",
            self.slot().id.to_string(),
            delay.as_secs_f64()
        );
        Error::new(ErrorKind::TooSoon, message).with_lock(self.0.lock.name())
    }

    /// Returns the error for a slot whose attempts have all failed, or whose last attempt was asked to stop.
    pub(super) fn exhausted(&self, records: &SlotRecords) -> Error {
        // No attempt is still running: `start` calls this under the lock, and `check_and_pin` only if it has found
        // none.
        let mut attempts = records.attempts.clone();
        // This turns an attempt that is recorded as running into a failure. `false` says that it has no hold.
        attempts.settle(|_| false);
        let slot = self.slot().id.to_string();
        let message = match attempts.failure {
            Some(failure) if failure.attempt.retry == Retry::Stopped => {
                format!("the run in slot {slot:?} was asked to stop, so it is not repeated; {failure}")
            }
            Some(failure) => format!("slot {slot:?} has no attempts left; {failure}"),
            None => format!("slot {slot:?} has no attempts left"),
        };
        Error::new(ErrorKind::Exhausted, message).with_lock(self.0.lock.name())
    }

    /// Returns the slot that the first start has chosen under the lock, or until then the slot that was checked.
    pub(super) fn slot(&self) -> &FixedSlot {
        self.0.reconciled.get().map_or(&self.0.slot, |(slot, _)| slot)
    }
}
