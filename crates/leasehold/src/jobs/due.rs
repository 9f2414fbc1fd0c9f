//! Decides when a loop's next attempt is due, and keeps the loop's schedule in the job's record.
//!
//! The `next_run` of a job's record has its schedule's *fingerprint*, which is equal for two spellings of one schedule,
//! the time at which the job is `due`, and the occurrence before that (`start`). `read_at` is the server's time in a
//! reply. Hosts with different *zone rules* (time zone data) can compute different instants for one occurrence.
//!
//! A *loop* is one running `Scheduler`. The *job's record* is the state on the server that all slots of the lock share.
//! To *register* is to store the schedule there, so that the job is reported as overdue if it does not run. A slot is
//! *open* until a success is recorded in it.

use std::time::{Duration, SystemTime};

use jiff::fmt::friendly::SpanPrinter;
use tracing::{Level, info};

use super::claim::Claim;
use super::job::status;
use super::open_slot::{OpenSlot, SlotState};
use super::read::SCHEDULE_LOG;
use crate::backend::api::{SlotOp, SlotRecords};
use crate::base::OwnerId;
use crate::calendar::Schedule;
use crate::job_records::rfc3339::timestamp;
use crate::job_records::{FailedAttempt, JobStatus, Pause, Slot, SlotAttempt, Success, occurrence};
use crate::primitives::Lock;
use crate::types::{Error, ErrorKind};

/// How often an idle loop confirms its schedule, and reads the server's clock, which may drift or be set.
const POLL_INTERVAL: Duration = Duration::from_secs(60);

/// The poll interval for the in-memory store, whose clock is the client's. With a poll every minute, a test that
/// advances paused time by a year would take half a minute.
const SHARED_CLOCK_POLL_INTERVAL: Duration = Duration::from_hours(12);

const MICROSECOND: Duration = Duration::from_micros(1);

/// What a loop does next.
pub(super) enum Step {
    /// Sleep this long, and then plan again.
    Sleep(Duration),
    /// Wait at most this long for the lock, to start an attempt in this slot.
    Acquire(OpenSlot, Duration),
    /// Wait at most this long for another instance to release the lock, and then plan again.
    AwaitRelease(Duration),
}

/// Decides for one scheduler loop whether to sleep or to wait for the lock.
#[derive(Debug, Clone)]
pub(super) struct Planner {
    /// The job's lock, through which all requests are sent.
    pub(super) lock: Lock,
    /// How long after an occurrence its first attempt may still start. After that, the occurrence is skipped.
    pub(super) max_lateness: Duration,
    /// The rules for attempts, such as their number. `at` selects the slot of one occurrence from it.
    slot: Slot,
    /// The schedule of `slot`, from which the loop computes its occurrences.
    schedule: Schedule,
    /// The longest sleep between two requests.
    poll_interval: Duration,
    /// The time before which no attempt is due. It is `None` until the job is registered.
    due: Option<SystemTime>,
    /// The pause in the latest reply, kept so that `confirm` can restore it if the server loses its data.
    pause: Option<Pause>,
    /// The same for the latest success of an occurrence.
    success: Option<Success>,
    /// The latest occurrence at the time when the loop last reported that the job runs in another zone.
    refused: Option<SystemTime>,
    claim: Claim,
}

impl Planner {
    pub(super) fn new(lock: Lock, mut slot: Slot, schedule: Schedule) -> Self {
        let shares_clock = lock.driver.context.backend.shares_clock();
        let poll_interval = if shares_clock { SHARED_CLOCK_POLL_INTERVAL } else { POLL_INTERVAL };
        // `loop_time` tells the server that a loop uses this schedule, and for how long after each request. During that
        // time, an attempt of `Lock::once` with another schedule does not replace it. Two intervals allow for a late
        // poll.
        slot.rules.loop_time = Some(poll_interval * 2);
        let max_lateness = Duration::from_hours(1);
        Self {
            lock,
            max_lateness,
            slot,
            schedule,
            poll_interval,
            due: None,
            pause: None,
            success: None,
            refused: None,
            claim: Claim::default(),
        }
    }

    /// Returns `true` if attempt `number` is the last of several that have no delay between them.
    pub(super) fn is_last_without_delay(&self, number: u32) -> bool {
        number > 1 && number == self.slot.rules.attempts && self.slot.rules.retry_after.is_zero()
    }

    /// Returns `true` if no retry follows `attempt`, which has failed after `duration`. Either the slot has no attempt
    /// left, or the next occurrence replaces it before its delay has passed.
    pub(super) fn is_last(&self, attempt: &SlotAttempt, duration: Duration) -> bool {
        let retry_at = SystemTime::from(attempt.time() + duration + self.slot.rules.retry_after);
        let next = attempt.scheduled_at().and_then(|occurrence| self.schedule.next_after(occurrence));
        attempt.number() >= self.slot.rules.attempts || next.is_some_and(|next| retry_at >= next)
    }

    /// Reads the job's state and the server's time, and returns what the loop does next. The first call registers the
    /// schedule.
    ///
    /// The loop waits for the lock if the latest occurrence is open, has an attempt left and is not too late. Otherwise
    /// it sleeps until a retry, the next occurrence or the next poll.
    pub(super) async fn next_step(&mut self) -> Result<Step, Error> {
        // Thousands of loops may wake in the same second.
        let _in_flight = crate::engine::begin_planning(&self.lock.driver.context, &self.lock.spec.keys).await;
        let (job, due) = if let Some(due) = self.due {
            (self.confirm(due).await?, due)
        } else {
            let before = self.lock.slot_request(SlotOp::Read(None)).await?;
            if let Some(step) = self.yield_to_other_zone(before.job.as_ref())? {
                return Ok(step);
            }
            self.register(&before).await?
        };
        if let Some(step) = self.yield_to_other_zone(Some(&job))? {
            return Ok(step);
        }
        // The next `confirm` sends this back, so that a server that has lost its data gets the pause again.
        self.pause.clone_from(&job.pause);
        let now = job.read_at();
        let (occurrence, next) = self.occurrences_around(now)?;
        let is_retried = awaits_granted_retry(&job, occurrence);
        let due = if is_retried { occurrence } else { due };
        // If the server's clock was set back, the stored due time can be after the next occurrence, which the loop
        // would then sleep through.
        let due = *self.due.insert(due.min(next));
        if now < due {
            let limit = between(now, due).min(self.poll_interval);
            // Starting as soon as the lock is free would repeat the run if the server has lost its data.
            let may_be_handed_over =
                job.running().is_some_and(|run| self.may_be_handed_over(run, occurrence));
            return Ok(if may_be_handed_over { Step::AwaitRelease(limit) } else { Step::Sleep(limit) });
        }
        self.claim.reach(&self.lock, occurrence);
        let open = match self.lock.check_slot(&self.slot.clone().at(occurrence)).await {
            Ok(SlotState::Open(open)) => Some(open),
            Err(error) if error.kind() == ErrorKind::Paused => {
                info!(target: SCHEDULE_LOG, lock = self.lock.name(), "skipping {}: {error}", timestamp(occurrence));
                None
            }
            Err(error) if error.kind() != ErrorKind::Exhausted => return Err(error),
            // The slot has succeeded or allows no more attempts.
            _ => None,
        };
        // If another instance is running the last allowed attempt, only a hand-over can follow. The next step waits for that.
        let has_attempts =
            |open: &OpenSlot| open.running().is_none_or(|run| run.number() < self.slot.rules.attempts);
        // After a failure to start, the first attempt is still to come, unless an operator has asked for a retry.
        let is_retry = |failure: &FailedAttempt| failure.attempt.number > 0 || is_retried;
        self.due = Some(match open.filter(has_attempts) {
            None => next,
            // An attempt has failed, and the delay before its retry has not passed.
            Some(open) if !open.retry_in().is_zero() => next.min(now + open.retry_in()),
            // This instance waits to take over if the running attempt fails, or retries one that has failed.
            // `max_lateness` limits only the first attempt, so the wait may last until the next occurrence.
            Some(open) if open.running().is_some() || open.last_failure().is_some_and(is_retry) => {
                return Ok(Step::Acquire(open, between(now, next)));
            }
            Some(open) => {
                if let Some(time_left) = self.max_lateness.checked_sub(between(occurrence, now)) {
                    // The wait ends when this occurrence is too late, or when the next one takes its place.
                    return Ok(Step::Acquire(open, time_left.min(between(now, next))));
                }
                // The report starts at the job's recorded due time, if earlier occurrences were missed too.
                self.report_too_late(
                    self.recorded_due(&job).map_or(occurrence, |first| first.min(occurrence)),
                    next,
                );
                next
            }
        });
        // The slot has refused the retry. The job's record still has the grant, so planning again at once would spin.
        if is_retried {
            return Ok(Step::Sleep(between(now, next).min(self.poll_interval)));
        }
        // Only the due time has changed. The next step reads the server's clock again, and sleeps until then.
        Ok(Step::Sleep(Duration::ZERO))
    }

    /// Returns `true` if `run` is another instance's run of `occurrence`, which that may hand over to this loop.
    fn may_be_handed_over(&self, run: &SlotAttempt, occurrence: SystemTime) -> bool {
        // A client closes all of its loops together. Waiting for one of its own holds could also deadlock.
        let client = self.lock.driver.context.client_id;
        let is_own = run.holder.owner.parse().is_ok_and(|owner: OwnerId| owner.client == client);
        run.by_loop && !is_own && run.scheduled_at() == Some(occurrence)
    }

    /// Returns a sleep if the job runs in another zone than this host's default. Logs that once for each occurrence.
    fn yield_to_other_zone(&mut self, job: Option<&JobStatus>) -> Result<Option<Step>, Error> {
        let (Some(job), Err(error)) = (job, self.lock.check_host_zone(&self.schedule, job)) else {
            return Ok(None);
        };
        let (latest, next) = self.occurrences_around(job.read_at())?;
        if self.refused.replace(latest) != Some(latest) {
            let name = self.lock.name().escape_debug();
            self.lock.alert(Level::ERROR, &format!("this host skips {name}: {error}"));
        }
        // The loop only reads from now on, and registers again once the record allows that.
        self.due = None;
        Ok(Some(Step::Sleep(between(job.read_at(), next).min(self.poll_interval))))
    }

    /// Records that this loop is alive, and returns the job's state. If the record is lost or has another schedule, the
    /// job becomes due at the first occurrence from `due`.
    async fn confirm(&mut self, due: SystemTime) -> Result<JobStatus, Error> {
        // Registering a slot makes the job due at the following occurrence, so `at` selects the last one before `due`.
        // `fix` computes that slot's ID and `next_run`. Its argument is unused here, because `at` has set the time.
        let slot = self.slot.clone().at(due - MICROSECOND).fix(due.into())?;
        // `replaces: true` overwrites another schedule in the record, unless another loop is in a run, during which it
        // cannot restore its own schedule. The server stores `pause` only if the record has none. Resuming leaves the
        // ended pause in the record, so this cannot undo it. `None` does not end a pause.
        let success = self.success.as_ref().filter(|success| success.slot == slot.id);
        let register =
            |replaces| SlotOp::Register { slot: &slot, replaces, pause: self.pause.as_ref(), success };
        // A schedule in the host's zone must not replace the same one in another zone, so it first sees what is recorded.
        let is_cautious = self.schedule.has_host_zone();
        let mut records = self.lock.slot_request(register(!is_cautious)).await?;
        let job = records.job.as_ref();
        let is_recorded = job.is_some_and(|job| self.recorded_due(job).is_some() && !is_premature(job));
        if is_cautious && !is_recorded && self.lock.check_host_zone(&self.schedule, job).is_ok() {
            records = self.lock.slot_request(register(true)).await?;
        }
        self.success = records.success.take().or(self.success.take());
        // Registering creates the record if there is none, so the default is not expected to be used.
        Ok(status(*records).unwrap_or_default())
    }

    /// Registers the loop's schedule. Returns the job's state, and when this loop's first attempt is due.
    async fn register(&mut self, before: &SlotRecords) -> Result<(JobStatus, SystemTime), Error> {
        let job = self.lock.register_after(&self.slot, before).await?;
        self.success.clone_from(&job.success);
        let (latest, next) = self.occurrences_around(job.read_at())?;
        let attempts = [job.running(), job.last_failure().map(FailedAttempt::attempt)];
        // A host with other zone rules has another time for the latest occurrence, and its attempts carry that time.
        // The record's `start` is that time if the record has this schedule. Once the record's `due` has passed,
        // `start` is no longer the latest occurrence.
        let current = job
            .next_run
            .as_ref()
            .filter(|known| known.fingerprint == self.schedule.fingerprint() && job.read_at < known.due);
        let start = current.map_or(latest, |known| known.start.into());
        // If the latest occurrence is running or has failed, the record is already due at the next one. This loop still
        // starts with the latest, so that it can take over or retry.
        let is_unfinished =
            attempts.into_iter().flatten().any(|attempt| attempt.scheduled_at() == Some(start));
        // Otherwise it starts at the recorded due time, which is in the past if an occurrence has had no attempt. That
        // time can also be after `next`, as when the server's clock was set back, and the loop must not skip `next`.
        let first =
            if is_unfinished { latest } else { self.recorded_due(&job).map_or(next, |due| due.min(next)) };
        let name = self.lock.name();
        let pause = job.pause().map(|pause| format!(", but the job is {pause}"));
        info!(
            target: SCHEDULE_LOG,
            lock = name,
            "the next occurrence of {} ({}) is {}{}",
            name.escape_debug(),
            self.schedule,
            timestamp(next),
            pause.unwrap_or_default(),
        );
        Ok((job, first))
    }

    /// Returns the first occurrence without an attempt, by this host's zone rules, if the record has this schedule.
    fn recorded_due(&self, job: &JobStatus) -> Option<SystemTime> {
        let known = job.next_run.as_ref().filter(|known| known.fingerprint == self.schedule.fingerprint())?;
        // A host with other zone rules may have written `known.due`, so it need not be an occurrence here. `next_after`
        // excludes its argument, so the microsecond lets `known.due` itself be the result.
        self.schedule.next_after(SystemTime::from(known.due) - MICROSECOND)
    }

    /// Returns the latest occurrence at `now`, and the next one.
    fn occurrences_around(&self, now: SystemTime) -> Result<(SystemTime, SystemTime), Error> {
        self.schedule.latest_at(now).zip(self.schedule.next_after(now)).ok_or_else(|| {
            self.lock.invalid(format!(
                "the schedule {} has no occurrence around {}",
                self.schedule,
                timestamp(now)
            ))
        })
    }

    /// Logs that the occurrences in the range `first..next` will not run.
    fn report_too_late(&self, first: SystemTime, next: SystemTime) {
        let name = self.lock.name();
        let limit = SpanPrinter::new().unsigned_duration_to_string(&self.max_lateness);
        if let Some(missed) = occurrence::between(&self.schedule, first.into(), next.into()) {
            let message =
                format!("{} missed {missed}; a run may start at most {limit} late", name.escape_debug());
            self.lock.alert(Level::WARN, &message);
        }
    }
}

/// Returns `true` if `Lock::retry_job` or a hand-over has given `occurrence` another attempt, which can start now.
fn awaits_granted_retry(job: &JobStatus, occurrence: SystemTime) -> bool {
    let granted = job.attempts.failed().filter(|failed| failed.retry.is_granted());
    granted.is_some_and(|failed| failed.scheduled_at() == Some(occurrence))
        && job.running().is_none()
        && job.pause().is_none()
}

/// Returns `true` if the job's latest slot has not begun. The server then treats the record as having no schedule.
fn is_premature(job: &JobStatus) -> bool {
    job.next_run.as_ref().is_some_and(|known| known.is_premature(job.read_at))
}

/// Returns the time from `earlier` to `later`, or zero if they are in the opposite order.
fn between(earlier: SystemTime, later: SystemTime) -> Duration {
    later.duration_since(earlier).unwrap_or_default()
}
