//! Starts an attempt in an open slot, and records its result.
//!
//! `open_slot` explains the terms. A `Record` is not stored on the server: it is the client's own state of one hold.

use std::sync::Arc;
use std::time::Duration;

use tracing::Level;

use super::open_slot::{Checked, OpenSlot};
use crate::backend::api::{LoopState, Share, SlotOp, Worker};
use crate::base::Kind;
use crate::engine::{self, Record};
use crate::guard::Held;
use crate::job_records::attempt::{Retry, bounded_error};
use crate::job_records::rules::start::Refusal;
use crate::job_records::{FailedAttempt, JobStatus, Missed, SlotAttempt, Success};
use crate::primitives::Lock;
use crate::types::busy::ClientHolder;
use crate::types::{Error, ErrorKind, Phase};

/// The result of [`OpenSlot::start`]. See [`OpenSlot`] for an example.
#[derive(Debug, Clone)]
#[must_use = "the work may run only if an attempt has started"]
pub enum Start {
    /// This attempt was counted. Run the work, and record its result.
    Attempt(SlotAttempt),
    /// This success has closed the slot meanwhile.
    AlreadyDone(Success),
    /// This much is left of the [delay](crate::Slot::retry_after) after a failure. Release the lock, and start again
    /// later.
    RetryIn(Duration),
}

impl OpenSlot {
    /// Checks the slot again under the lock, and counts an attempt if its rules allow one.
    ///
    /// `held` is a hold of the lock, or the write side of a [`RwLock`](crate::RwLock) with the same name.
    ///
    /// Other attempts under the same hold do not count as [nested](crate::Lock::once) in this one, because the
    /// client cannot tell when its work ends. Start an attempt with `once` if its work calls `once` for the same lock.
    ///
    /// Only a primary answers, and the replicas that the client requires have the attempt when this returns. Temporary
    /// failures are retried for as long as the hold lasts.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Exhausted`] if all attempts have failed, or if the latest one was asked to stop.
    /// [`ErrorKind::Paused`] if the job is paused, and [`ErrorKind::TimedOut`] if the slot's
    /// [retention](crate::Slot::retention) has passed, so that a record may have expired unseen. Otherwise see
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
        let worker = self.worker(record);
        let op = SlotOp::Start { slot, worker, id: *id, deadline: self.deadline(), missed };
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
            attempt.is_nested = worker.is_nested;
            // The job's record belongs to the enclosing attempt of a nested one.
            if !attempt.is_nested {
                if slot.needs_grown_lease(records.read_at) {
                    engine::grow_lease(context, record);
                }
                let job = JobStatus::combine(records.job.clone(), records.last_success.as_ref());
                let succeeded = job.and_then(|job| job.success?.slot.scheduled_at());
                attempt.last_success = succeeded.filter(|time| Some(*time) < attempt.scheduled_at());
                report_earlier_runs(lock, &records.job.unwrap_or_default(), &attempt, missed);
            }
            // The attempt is kept, so that it can be recorded as failed later if its result does not reach the server.
            // `resend_failure` skips a failure without an error text, so it is not sent while the work is running.
            let failure = FailedAttempt { attempt: attempt.clone(), error: None, exit_code: None };
            *unrecorded.lock() = Some((failure, record.stop().clone()));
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

    /// Closes the slot, and returns its record. If it is already closed, the earlier record stays and is returned,
    /// unless this hold has started a [forced](crate::Slot::force) attempt.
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
        // The attempt stops running when this call ends.
        let _running = self.0.running.lock().take();
        // Set before the request. If the request fails or is cancelled, a scheduler records this failure later. If the
        // success did reach the server, the slot stays closed despite that.
        if let Some((failure, _)) = &mut *self.0.unrecorded.lock() {
            failure.error = Some("the work succeeded, but its success could not be recorded".to_owned());
        }
        let records = engine::slot_request_while_held(&lock.driver.context, record, op).await?;
        self.0.unrecorded.lock().take();
        records.success.ok_or_else(|| still_open(lock.name()))
    }

    /// Returns an attempt with the number 0, which stands for work that cannot start, such as a missing program. Sends
    /// nothing, and needs no hold.
    ///
    /// Pass it to [`record_failure`](Self::record_failure). The job is then [failed](crate::JobStatus::is_failed), but
    /// the slot keeps all of its attempts, and no [delay](crate::Slot::retry_after) applies. If an attempt has already
    /// started in the slot, its result stays.
    #[must_use]
    pub fn unstarted_attempt(&self) -> SlotAttempt {
        let Checked { lock, id, records, .. } = &*self.0;
        let holder = ClientHolder {
            owner: lock.driver.context.new_owner().to_string(),
            token: 0,
            since: Some(records.read_at),
            lease: Some(Duration::ZERO),
            observed_at: records.read_at,
            holder_info: String::from(&*lock.spec.holder_info),
        };
        SlotAttempt {
            slot: self.slot().id.clone(),
            number: 0,
            id: *id,
            holder: Box::new(holder),
            last_success: None,
            retry: Retry::After(Duration::ZERO),
            by_loop: false,
            is_nested: false,
        }
    }

    /// Returns `attempt` as one that a shutdown has cut short. If that is passed to [`record_failure`](Self::record_failure), a
    /// scheduler repeats the run without its default [delay](crate::Slot::retry_after).
    #[must_use]
    pub fn interrupted_attempt(&self, attempt: &SlotAttempt) -> SlotAttempt {
        let retry = match attempt.retry {
            Retry::After(_) if self.slot().rules.has_default_delay => Retry::After(Duration::ZERO),
            retry => retry,
        };
        SlotAttempt { retry, ..attempt.clone() }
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
        self.end_attempt(attempt, error, exit_code, None).await
    }

    /// Records that `attempt` is handed over. Temporary failures are retried for as long as `held` lasts, as for a success.
    pub(super) async fn record_hand_over(
        &self,
        attempt: &SlotAttempt,
        description: &str,
        held: &Held,
    ) -> Result<(), Error> {
        // As in `record_success`, `stall_after` must not end the hold because of the work's last step.
        held.progress();
        let attempt = SlotAttempt { retry: Retry::HandedOver, ..attempt.clone() };
        match self.end_attempt(&attempt, description, None, Some(&held.record)).await {
            // A failover may have ended the hold, and the server accepts the record without it.
            Err(_) if !held.is_held() => self.end_attempt(&attempt, description, None, None).await,
            result => result,
        }
    }

    /// Records the end of an attempt that has not succeeded. With a `hold`, the request is retried for as long as that lasts.
    async fn end_attempt(
        &self,
        attempt: &SlotAttempt,
        error: &str,
        exit_code: Option<i32>,
        hold: Option<&Record>,
    ) -> Result<(), Error> {
        let Checked { lock, id, .. } = &*self.0;
        let slot = self.slot();
        if (attempt.id, &attempt.slot) != (*id, &slot.id) {
            return Err(lock.invalid("the attempt did not start from this slot".to_owned()));
        }
        // The attempt stops running when this call ends.
        let _running = self.0.running.lock().take();
        let mut failure =
            FailedAttempt { attempt: attempt.clone(), error: Some(bounded_error(error)), exit_code };
        // The failure is stored before the request, so that a scheduler can resend it if the request fails.
        if let Some((unrecorded, stop)) = &mut *self.0.unrecorded.lock() {
            // `Retry::Stopped` makes the slot refuse all but forced attempts. Neither a shutdown nor a request to an enclosing
            // hold may do that.
            if stop.is_requested_directly() {
                failure.attempt.retry = Retry::Stopped;
            }
            unrecorded.clone_from(&failure);
        }
        let op = SlotOp::Fail { slot, failure: &failure };
        let records = match hold {
            Some(record) => engine::slot_request_while_held(&lock.driver.context, record, op).await?,
            None => lock.slot_request(op).await?,
        };
        self.0.unrecorded.lock().take();
        // No start has recorded the schedule, or made the job due at the following slot.
        if attempt.number == 0 && slot.next_run.is_some() {
            let replaces = records.job.as_ref().is_none_or(|job| job.next_run.is_none());
            lock.slot_request(SlotOp::Register { slot, replaces, of_loop: LoopState::default() }).await?;
        }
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

    /// Returns the holder that the slot's records name: the hold's owner, with the label of the handle that checked the
    /// slot.
    fn worker(&self, record: &Record) -> Worker<'_> {
        let is_nested = record.usage().attempts.is_nested(&self.slot().id);
        Worker { owner: record.owner, holder_info: &self.0.lock.spec.holder_info, is_nested }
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

/// Returns the error for a server that has not recorded a success.
pub(super) fn still_open(lock: &str) -> Error {
    Error::new(ErrorKind::Protocol, "the slot is still open").with_lock(lock)
}

/// Logs the losses that no process could report before `attempt` started.
fn report_earlier_runs(lock: &Lock, job: &JobStatus, attempt: &SlotAttempt, missed: Option<Missed>) {
    let name = lock.name().escape_debug();
    // Several instances can find the same missed occurrences, so only the slot's first attempt reports them. The server has
    // not recorded them if some have started after all.
    if let Some(missed) = missed.filter(|missed| attempt.number == 1 && job.missed == Some(*missed)) {
        lock.alert(Level::WARN, &format!("{name} missed {missed}"));
    }
    // `is_failed` excludes an old failure from which the job has recovered.
    let Some(failure) = job.last_failure().filter(|_| job.is_failed()) else { return };
    let slot = failure.attempt.slot();
    let is_replaced = attempt.scheduled_at() > failure.attempt.scheduled_at();
    // A failure without an error text means that its process never recorded a result, as after a crash.
    if failure.error.is_none() {
        lock.alert(Level::WARN, &format!("the last run of {name}, for {slot:?}, failed: {failure}"));
    } else if failure.is_handed_over() && is_replaced {
        let cause = "no instance has taken it before a later occurrence started";
        lock.alert(
            Level::WARN,
            &format!("the run of {name} for {slot} was handed over, but is lost: {cause}"),
        );
    }
}
