//! The steps of running work in a slot: check it, start an attempt, and record the result.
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
//! A slot is *open* until a success is recorded in it, and then *closed*. A `Record` is not stored on the server: it is
//! the client's own state of one hold.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;
use tracing::warn;

use super::read::SCHEDULE_LOG;
use crate::backend::api::{Share, SlotOp, SlotRecords, Worker};
use crate::base::{Kind, ServerTime};
use crate::engine::{self, Record};
use crate::guard::Held;
use crate::job_records::attempt::{Retry, bounded_error};
use crate::job_records::fixed_slot::FixedSlot;
use crate::job_records::rules::start::{Refusal, StartRequest};
use crate::job_records::{FailedAttempt, Missed, Pause, Slot, SlotAttempt, Success};
use crate::primitives::Lock;
use crate::types::{Error, ErrorKind, Phase};

impl Lock {
    /// Reads whether a slot is open. Sends one command, or two for a period or a schedule.
    ///
    /// This is the first step of [`once`](Self::once), for callers that manage the guard themselves. See [`OpenSlot`].
    ///
    /// It logs a warning with the target `leasehold::schedule` if the job last ran on another schedule, or if a run of
    /// an earlier period or occurrence still holds the lock.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Paused`] if the job is paused,
    /// [`ErrorKind::Exhausted`] if all attempts of the slot have failed or one was stopped, [`ErrorKind::Invalid`] for a lock of a
    /// [`QuorumClient`](crate::QuorumClient), and [`ErrorKind::Foreign`] if another value is at a key of the slot or of
    /// the job. It also fails if the server refuses, or cannot be reached in three attempts.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. It writes nothing, except to record a
    /// [conflict of schedules](crate::JobStatus::conflicting_schedule).
    pub async fn check_slot(&self, slot: &Slot) -> Result<SlotState, Error> {
        self.check_and_pin(&mut slot.clone()).await
    }

    /// Checks a slot, and pins `slot` to the period or occurrence that the server's time selects. A retry after an
    /// error thus checks the same slot, even if the next one has begun by then.
    pub(super) async fn check_and_pin(&self, slot: &mut Slot) -> Result<SlotState, Error> {
        // The slot's key depends on the server's time, and a script must be given its keys in advance. The time is
        // therefore read with a separate request.
        let now = if slot.needs_time() {
            self.slot_request(SlotOp::Read(None)).await?.read_at
        } else {
            // `fix` ignores the time for a named slot, and for one that is already pinned.
            ServerTime(0)
        };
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
        // The owner counter only supplies a number that is unique within this client. No lock is acquired.
        let id = self.driver.context.new_owner().count;
        let open = OpenSlot(Arc::new(Checked {
            lock: self.clone(),
            slot: fixed,
            id,
            #[cfg(feature = "schedule")]
            schedule,
            reconciled: OnceLock::new(),
            records,
            unrecorded: Mutex::default(),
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
        if let Some(time) = scheduled_at {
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

/// The result of [`OpenSlot::start`]. See [`OpenSlot`] for an example.
#[derive(Debug, Clone)]
#[must_use = "the work may run only if an attempt has started"]
pub enum Start {
    /// This attempt was counted. Run the work, and record its result.
    Attempt(SlotAttempt),
    /// This success has closed the slot meanwhile.
    AlreadyDone(Success),
    /// This much is left of the [delay](Slot::retry_after) after a failure. Release the lock, and start again later.
    RetryIn(Duration),
}

/// A slot that was open when [`Lock::check_slot`] read it. If it is a period or an occurrence, it remains that one.
///
/// ```
/// # async fn write_report() -> std::io::Result<()> { Ok(()) }
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # let lock = client.lock("report")?;
/// # let slot = leasehold::Slot::named("today")?;
/// let leasehold::SlotState::Open(open) = lock.check_slot(&slot).await? else { return Ok(()) };
/// let guard = lock.acquire().await?;
/// if let leasehold::Start::Attempt(attempt) = open.start(&guard).await? {
///     match write_report().await {
///         Ok(()) => println!("{}", open.record_success(&guard).await?),
///         Err(error) => open.record_failure(&attempt, &error.to_string(), None).await?,
///     }
/// }
/// guard.release().await?.into_result()?;
/// # Ok(()) }
/// ```
#[derive(Debug, Clone)]
pub struct OpenSlot(Arc<Checked>);

/// What `Lock::check_slot` has read, and the state of the attempts that start from that check.
#[derive(Debug)]
struct Checked {
    /// The handle that checked the slot. It sends the requests, and its label goes into the slot's records.
    lock: Lock,
    /// The slot that was checked. Attempts use `OpenSlot::slot`, because reconciling can choose another one.
    slot: FixedSlot,
    /// Identifies the attempts that start from this check, so that the server counts a repeated request only once.
    id: u64,
    /// The schedule with which the first start reconciles. It is `None` unless the slot is an occurrence.
    #[cfg(feature = "schedule")]
    schedule: Option<crate::calendar::Schedule>,
    /// The slot of an occurrence and the runs missed before it, as the first start found them under the lock.
    reconciled: OnceLock<(FixedSlot, Option<Missed>)>,
    /// The reply to the check. It is never updated, and tells a caller whether and when to wait for the lock.
    records: Box<SlotRecords>,
    /// The failure to record for the latest attempt. It is kept until the server has the attempt's result, so that a
    /// scheduler can resend it after an outage. It has no error text while the work is running.
    ///
    /// The token is cancelled when the hold is asked to stop. `record_failure` has no hold, and learns that from it.
    unrecorded: Mutex<Option<(FailedAttempt, CancellationToken)>>,
}

impl OpenSlot {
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

    /// Checks the slot again under the lock, and counts an attempt if its rules allow one.
    ///
    /// `held` is a hold of the lock, or the write side of a [`RwLock`](crate::RwLock) with the same name.
    ///
    /// Only a primary answers, and the replicas that the client requires have the attempt when this returns. Temporary
    /// failures are retried for as long as the hold lasts.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Exhausted`] if all attempts have failed, or if the latest one was asked to stop.
    /// [`ErrorKind::Paused`] if the job is paused, and [`ErrorKind::TimedOut`] if the slot's
    /// [retention](Slot::retention) has passed, so that a record may have expired unseen. Otherwise see
    /// [`record_success`](Self::record_success).
    ///
    /// # Cancel safety
    ///
    /// After cancellation or an error, the attempt may have been counted. Calling this again with the same hold returns
    /// the same attempt, until its result is recorded.
    pub async fn start(&self, held: &Held) -> Result<Start, Error> {
        let Checked { lock, id, reconciled, unrecorded, .. } = &*self.0;
        let context = &lock.driver.context;
        let record = self.hold(held)?;
        // This happens only once. An earlier start whose reply was lost may have changed the job's record, and a
        // repeated call must use the same slot and report the same missed occurrences.
        #[cfg(feature = "schedule")]
        if let (Some(schedule), None) = (&self.0.schedule, reconciled.get()) {
            let found = lock.reconcile(schedule, self.slot().clone(), &self.0.records, record).await?;
            reconciled.get_or_init(|| found);
        }
        let slot = self.slot();
        let missed = reconciled.get().and_then(|(_, missed)| *missed);
        let op =
            SlotOp::Start { slot, worker: self.worker(record), id: *id, deadline: self.deadline(), missed };
        // `started` is used only to report the elapsed time in an error.
        let started = context.now();
        let mut records = engine::slot_request_while_held(context, record, op).await?;
        if let Some(success) = records.success.take().filter(|_| !slot.rules.force) {
            return Ok(Start::AlreadyDone(success));
        }
        // The attempt is recognized by its ID and owner, because a request whose reply was lost may have started it.
        let is_own = |attempt: &mut SlotAttempt| attempt.id == *id && attempt.holder.owner == held.owner_id();
        if let Some(mut attempt) = records.attempts.running.take_if(is_own) {
            // The reply may have arrived after the hold's deadline, and the work must not start without the lock.
            engine::ensure_held(context, record)?;
            // The job's record is used only for the reports below, and the default has nothing to report.
            let job = records.job.unwrap_or_default();
            // Several instances can find the same missed occurrences, which should be reported once. Only the slot's
            // first attempt reports them. The server has not recorded them if some have started after all, and they are
            // then not reported.
            attempt.missed = missed.filter(|missed| attempt.number == 1 && job.missed == Some(*missed));
            let name = lock.name().escape_debug();
            if let Some(missed) = attempt.missed {
                warn!(target: SCHEDULE_LOG, lock = lock.name(), "{name} missed {missed}");
            }
            // A failure without an error text means that its process never recorded a result, as after a crash, so it
            // is logged here. `is_failed` excludes an old failure from which the job has recovered.
            if let Some(crash) =
                job.last_failure().filter(|failure| job.is_failed() && failure.error.is_none())
            {
                let slot = crash.attempt.slot();
                warn!(target: SCHEDULE_LOG, lock = lock.name(), "the last run of {name}, for {slot:?}, failed: {crash}");
            }
            // The attempt is kept, so that it can be recorded as failed later if its result does not reach the server.
            // `resend_failure` skips a failure without an error text, so it is not sent while the work is running.
            let failure = FailedAttempt { attempt: attempt.clone(), error: None, exit_code: None };
            *unrecorded.lock() = Some((failure, record.stop().token()));
            return Ok(Start::Attempt(attempt));
        }
        // No attempt has started. The reply gives no reason, so the client applies the server's rules to the records.
        match self.refusal(&records) {
            Some(Refusal::TooSoon(delay)) => Ok(Start::RetryIn(delay)),
            Some(Refusal::Paused(pause)) => Err(self.paused(pause, records.read_at)),
            Some(Refusal::Stopped | Refusal::NoAttemptsLeft) => Err(self.exhausted(&records)),
            Some(Refusal::DeadlinePassed) => {
                let message = format!(
                    "the wait for the lock outlasted the slot's retention of {:?}, so the record of a success may have expired",
                    slot.retention
                );
                Err(context.annotate(
                    Error::new(ErrorKind::TimedOut, message),
                    &record.keys,
                    Phase::Wait,
                    started,
                ))
            }
            // A retry would get the same reply.
            None => {
                let message = "the server has started no attempt, although the slot's records allow one";
                Err(Error::new(ErrorKind::Protocol, message).with_lock(lock.name()))
            }
        }
    }

    /// Like [`start`](Self::start), but returns only the success that has closed the slot meanwhile, if any.
    ///
    /// # Errors
    ///
    /// See [`start`](Self::start). It also fails with [`ErrorKind::TooSoon`] during the delay after a failure.
    ///
    /// # Cancel safety
    ///
    /// See [`start`](Self::start).
    #[deprecated(since = "0.3.0", note = "use `start`, whose result cannot be ignored by mistake")]
    #[doc(hidden)]
    pub async fn recheck(&self, held: &Held) -> Result<Option<Success>, Error> {
        match self.start(held).await? {
            Start::Attempt(_) => Ok(None),
            Start::AlreadyDone(success) => Ok(Some(success)),
            Start::RetryIn(delay) => Err(self.too_soon(delay)),
        }
    }

    /// Closes the slot, and returns its record. If it is already closed, the earlier record stays and is returned,
    /// unless this hold has started a [forced](Slot::force) attempt.
    ///
    /// Do not call this for work that has ended early because it was [asked to stop](Held::stop_requested).
    ///
    /// The record has the label of the handle that checked the slot. Temporary failures, including a missing
    /// acknowledgement of the replicas, are retried for as long as the hold lasts.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Lost`] if the hold is lost, and [`ErrorKind::Invalid`] if it was released or belongs to another
    /// lock or client. It also fails if the server refuses permanently, or a key holds a foreign value. The slot may be
    /// closed if the error [may have changed the server](Error::may_have_changed_server).
    ///
    /// # Cancel safety
    ///
    /// After cancellation the slot may be open or closed. Calling this again is safe.
    pub async fn record_success(&self, held: &Held) -> Result<Success, Error> {
        let lock = &self.0.lock;
        let slot = self.slot();
        // Finishing counts as progress. Otherwise `stall_after` could end the hold during the retries below, because of
        // the time that the work's last step took.
        held.progress();
        let record = self.hold(held)?;
        let op = SlotOp::Succeed { slot, worker: self.worker(record) };
        // Set before the request. If the request fails or is cancelled, a scheduler records this failure later. If the
        // success did reach the server, the slot stays closed despite that.
        if let Some((failure, _)) = &mut *self.0.unrecorded.lock() {
            failure.error = Some("the work succeeded, but its success could not be recorded".to_owned());
        }
        let records = engine::slot_request_while_held(&lock.driver.context, record, op).await?;
        self.0.unrecorded.lock().take();
        records
            .success
            .ok_or_else(|| Error::new(ErrorKind::Protocol, "the slot is still open").with_lock(lock.name()))
    }

    /// Records that `attempt` has failed, with the first 512 bytes of `error` and the exit code of a program. This also
    /// works after the lock was lost.
    ///
    /// Without this call, the attempt counts as failed when its hold ends, but has no description.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`] if `attempt` did not start from this slot. It also fails if the server refuses, or cannot
    /// be reached in three attempts.
    ///
    /// # Cancel safety
    ///
    /// After cancellation the description may or may not be recorded. Calling this again is safe.
    pub async fn record_failure(
        &self,
        attempt: &SlotAttempt,
        error: &str,
        exit_code: Option<i32>,
    ) -> Result<(), Error> {
        let Checked { lock, id, .. } = &*self.0;
        let slot = self.slot();
        if (attempt.id, &attempt.slot) != (*id, &slot.id) {
            return Err(lock.invalid("the attempt did not start from this slot".to_owned()));
        }
        let mut failure =
            FailedAttempt { attempt: attempt.clone(), error: Some(bounded_error(error)), exit_code };
        // The failure is stored before the request, so that a scheduler can resend it if the request fails.
        if let Some((unrecorded, stop)) = &mut *self.0.unrecorded.lock() {
            // The hold was asked to stop. `Retry::Stopped` makes the slot refuse all but forced attempts.
            if stop.is_cancelled() {
                failure.attempt.retry = Retry::Stopped;
            }
            unrecorded.clone_from(&failure);
        }
        lock.slot_request(SlotOp::Fail { slot, failure: &failure }).await?;
        self.0.unrecorded.lock().take();
        Ok(())
    }

    /// Records the latest attempt as failed, if its result did not reach the server.
    #[cfg(feature = "schedule")]
    pub(super) async fn resend_failure(&self) -> Result<(), Error> {
        let Some((FailedAttempt { attempt, error: Some(error), exit_code }, _)) =
            self.0.unrecorded.lock().clone()
        else {
            return Ok(());
        };
        self.record_failure(&attempt, &error, exit_code).await
    }

    /// Returns the attempt that was running in this slot when it was checked.
    pub(super) fn running(&self) -> Option<&SlotAttempt> {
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
    fn deadline(&self) -> ServerTime {
        self.slot().success_lifetime().end(self.0.records.read_at)
    }

    /// Returns why `records` allow no attempt in this slot, or `None` if one may start.
    fn refusal<'a>(&'a self, records: &'a SlotRecords) -> Option<Refusal<'a>> {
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
    fn paused(&self, pause: &Pause, now: ServerTime) -> Error {
        // A job does not catch up after a pause. One that has ended therefore still skips the occurrences within it,
        // and earlier ones that were late and had not started.
        let message = if pause.lasts_past(now) {
            format!("the job is {pause}")
        } else {
            format!("the job does not catch up on this occurrence, because it was {pause}")
        };
        Error::new(ErrorKind::Paused, message).with_lock(self.0.lock.name())
    }

    /// Records a failure. If that fails, the attempt still counts as failed, but has no description.
    pub(crate) async fn record_failure_or_warn(&self, attempt: &SlotAttempt, description: &str) {
        if let Err(error) = self.record_failure(attempt, description, None).await {
            warn!(lock = self.0.lock.name(), "cannot record why the work failed: {error}");
        }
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
    fn exhausted(&self, records: &SlotRecords) -> Error {
        // No attempt is still running: `start` calls this under the lock, and `check_and_pin` only if it has found
        // none.
        let mut attempts = records.attempts.clone();
        // This turns an attempt that is recorded as running into a failure. `false` says that it has no hold.
        attempts.settle(|_| false);
        let slot = self.slot().id.to_string();
        let message = match attempts.failure {
            Some(failure) if failure.attempt.retry == Retry::Stopped => {
                format!(
                    "the run in slot {slot:?} was asked to stop, so only a forced run repeats it; {failure}"
                )
            }
            Some(failure) => format!("slot {slot:?} has no attempts left; {failure}"),
            None => format!("slot {slot:?} has no attempts left"),
        };
        Error::new(ErrorKind::Exhausted, message).with_lock(self.0.lock.name())
    }

    /// Returns the slot that the first start has chosen under the lock, or until then the slot that was checked.
    fn slot(&self) -> &FixedSlot {
        self.0.reconciled.get().map_or(&self.0.slot, |(slot, _)| slot)
    }

    /// Returns the holder that the slot's records name: the hold's owner, with the label of the handle that checked the
    /// slot.
    fn worker(&self, record: &Record) -> Worker<'_> {
        Worker { owner: record.owner, holder_info: &self.0.lock.spec.holder_info }
    }

    /// Returns the record of `held`. Fails unless it is an exclusive hold of this slot's lock, from the same client.
    fn hold<'a>(&self, held: &'a Held) -> Result<&'a Record, Error> {
        let lock = &self.0.lock;
        let keys = &held.record.keys;
        let share = held.record.share();
        // A read-write lock is exclusive only with the writer's share, which is its whole capacity.
        let is_exclusive =
            keys.kind() == Kind::Lock || (keys.kind() == Kind::RwLock && share == Share::WRITER.count);
        // All handles of one client share a `driver`. Only the names are compared, because the kinds may differ.
        if Arc::ptr_eq(&held.driver, &lock.driver) && keys.name() == lock.spec.keys.name() && is_exclusive {
            Ok(&held.record)
        } else {
            Err(lock.invalid(format!(
                "the hold of {:?} is shared, or belongs to another lock or client",
                held.lock()
            )))
        }
    }
}
