//! Sends the requests from which a loop plans its steps, and keeps the loop's schedule in the job's record.
//!
//! A *loop* is one running `Scheduler`. The *job's record* is the state on the server that all slots of the lock share.
//! To *register* is to store the schedule there, so that the job is reported as overdue if it does not run. `plan` makes
//! the decisions.

use std::time::{Duration, SystemTime};

use jiff::fmt::friendly::SpanPrinter;
use tracing::{Level, info};

use super::backlog::Backlog;
use super::claim::Claim;
use super::open_slot::OpenSlot;
use super::plan::{
    MICROSECOND, Occurrences, Plan, Policy, Progress, Skipped, SlotView, Snapshot, Step, Target, between,
    plan, recorded_due,
};
use super::read::{SCHEDULE_LOG, complete};
use crate::backend::api::{LoopState, SlotOp, SlotRecords};
use crate::calendar::Schedule;
use crate::engine;
use crate::guard::Held;
use crate::job_records::fixed_slot::{FixedSlot, SlotId};
use crate::job_records::rfc3339::timestamp;
use crate::job_records::{JobStatus, Missed, Pause, Slot, Success, occurrence};
use crate::primitives::Lock;
use crate::types::Error;

/// How often an idle loop confirms its schedule, and reads the server's clock, which may drift or be set.
const POLL_INTERVAL: Duration = Duration::from_secs(60);

/// The poll interval for the in-memory store, whose clock is the client's. With a poll every minute, a test that
/// advances paused time by a year would take half a minute.
const SHARED_CLOCK_POLL_INTERVAL: Duration = Duration::from_hours(12);

/// Reads the records for one loop, and plans its steps.
#[derive(Debug, Clone)]
pub(super) struct Planner {
    /// The job's lock, through which all requests are sent.
    pub(super) lock: Lock,
    pub(super) policy: Policy,
    /// The rules for attempts, such as their number. `at` selects the slot of one occurrence from it.
    slot: Slot,
    /// `None` until the job is registered.
    progress: Option<Progress>,
    /// The slot that the latest step was planned from.
    target: Option<Target>,
    /// The pause in the latest reply, kept so that `confirm` can restore it if the server loses its data.
    pause: Option<Pause>,
    /// The same for the latest success of an occurrence.
    success: Option<Success>,
    /// The missed occurrences of the previous schedule, until this loop's schedule has replaced that.
    missed: Option<Missed>,
    /// The latest occurrence at the time when the loop last reported that the job runs in another zone.
    yielded: Option<SystemTime>,
    has_reported_conflict: bool,
    claim: Claim,
}

/// A slot, and the reply that has its records.
type Read = (Target, FixedSlot, Box<SlotRecords>);

impl Planner {
    pub(super) fn new(lock: Lock, mut slot: Slot, schedule: Schedule) -> Self {
        let context = &lock.driver.context;
        let poll_interval =
            if context.backend.shares_clock() { SHARED_CLOCK_POLL_INTERVAL } else { POLL_INTERVAL };
        // `loop_time` tells the server that a loop uses this schedule, and for how long after each request. During that
        // time, an attempt of `Lock::once` with another schedule does not replace it. Two intervals allow for a late
        // poll.
        slot.rules.loop_time = Some(poll_interval * 2);
        let max_lateness = Duration::from_hours(1);
        Self {
            policy: Policy { schedule, max_lateness, poll_interval, client: context.client_id },
            lock,
            slot,
            progress: None,
            target: None,
            pause: None,
            success: None,
            missed: None,
            yielded: None,
            has_reported_conflict: false,
            claim: Claim::default(),
        }
    }

    /// Returns what the loop does next, which is never `Step::Read`. The first call registers the schedule.
    pub(super) async fn next_step(&mut self) -> Result<Step, Error> {
        // Thousands of loops may wake in the same second.
        let _in_flight = engine::begin_planning(&self.lock.driver.context, &self.lock.spec.keys).await;
        let job = if let Some(progress) = self.progress {
            self.confirm(progress.due(), false).await?
        } else {
            let before = job_in(&*self.request(SlotOp::Read(None), None).await?);
            if let Some(step) = self.yield_to_other_zone(&before)? {
                return Ok(step);
            }
            let backlog = Backlog::new(&self.policy.schedule, &before).unwrap_or_default();
            if !backlog.settles_in.is_zero() {
                return Ok(Step::Sleep(backlog.settles_in));
            }
            self.register(&before, backlog).await?
        };
        if let Some(step) = self.yield_to_other_zone(&job)? {
            return Ok(step);
        }
        // The next `confirm` sends this back, so that a server that has lost its data gets the pause again.
        self.pause.clone_from(&job.pause);
        Ok(self.plan_from(job, None, None).await?.0)
    }

    /// Plans again under the lock, and returns the slot in which an attempt should start now, if any.
    pub(super) async fn slot_to_start(&mut self, held: &Held) -> Result<Option<OpenSlot>, Error> {
        // The slot is usually the same as without the lock, so one request is enough.
        let (job, read) = if let Some(target) = self.target {
            let read = self.read(target, Some(held)).await?;
            (job_in(&read.2), Some(read))
        } else {
            (job_in(&*self.request(SlotOp::Read(None), Some(held)).await?), None)
        };
        let (Step::Start, Some((_, slot, records))) = self.plan_from(job, read, Some(held)).await? else {
            return Ok(None);
        };
        Ok(Some(OpenSlot::read_under_lock(&self.lock, &self.policy.schedule, slot, records)))
    }

    /// Makes the loop try for the lock again before it queues.
    pub(super) fn stop_trying(&mut self) {
        self.progress.iter_mut().for_each(Progress::stop_trying);
    }

    /// Reads the slots that the plan asks for. Returns its first other step, and the last slot that was read.
    async fn plan_from(
        &mut self,
        mut job: JobStatus,
        mut read: Option<Read>,
        held: Option<&Held>,
    ) -> Result<(Step, Option<Read>), Error> {
        let occurrences = self.occurrences_around(job.read_at())?;
        let holds_lock = held.is_some() || self.lock.is_held_by_scope();
        while let Some(progress) = self.progress {
            let slot = read
                .as_ref()
                .map(|(target, slot, records)| (*target, SlotView::new(slot, records, holds_lock)));
            let snapshot = Snapshot { job: &job, slot, occurrences, holds_lock };
            let Plan { step, progress, skipped } = plan(&self.policy, progress, &snapshot);
            self.progress = Some(progress);
            if let Some(reason) = skipped {
                self.report_skipped(reason, &snapshot);
            }
            let Step::Read(target) = step else {
                self.target = slot.map(|(target, _)| target);
                return Ok((step, read));
            };
            let (_, slot, records) = &*read.insert(self.read(target, held).await?);
            job = job_in(records);
            if let Target::Occurrence(time) = target
                && self.claim.reach(&self.lock, time)
                && !holds_lock
                && !matches!(SlotView::new(slot, records, holds_lock), SlotView::Done | SlotView::Paused)
            {
                self.lock.warn_of_earlier_run(records, slot.occurrence().map_or(time, Into::into));
            }
        }
        Ok((Step::Sleep(Duration::ZERO), None))
    }

    /// Reads the job together with the slot of `target`.
    async fn read(&self, target: Target, held: Option<&Held>) -> Result<Read, Error> {
        if held.is_none() {
            engine::admit_slot_check(&self.lock.driver.context, &self.lock.spec).await?;
        }
        let mut slot = match target {
            Target::Occurrence(time) => self.fix(time)?,
            Target::Unfinished(time) => {
                // The start stores `next_run` if the record has another schedule. That must not make the job due before this
                // loop began.
                let before_due =
                    self.progress.map_or(time, |progress| time.max(progress.due() - MICROSECOND));
                FixedSlot { id: SlotId::occurrence(time.into()), ..self.fix(before_due)? }
            }
        };
        let mut records = self.request(SlotOp::Read(Some(&slot)), held).await?;
        if matches!(target, Target::Occurrence(_))
            && self.lock.share_occurrence(&self.policy.schedule, &mut slot, &records)
        {
            records = self.request(SlotOp::Read(Some(&slot)), held).await?;
        }
        Ok((target, slot, records))
    }

    /// Sends a request. Under the lock, it is retried for as long as the hold lasts.
    async fn request(&self, op: SlotOp<'_>, held: Option<&Held>) -> Result<Box<SlotRecords>, Error> {
        let Some(held) = held else { return self.lock.slot_request(op).await };
        engine::slot_request_while_held(&self.lock.driver.context, &held.record, op).await.map(complete)
    }

    /// Registers the loop's schedule for the first time, and returns the job's state.
    async fn register(&mut self, before: &JobStatus, backlog: Backlog) -> Result<JobStatus, Error> {
        self.missed = backlog.missed;
        let due = backlog.first_kept.unwrap_or(self.occurrences_around(before.read_at())?.next);
        let job = self.confirm(due, true).await?;
        let occurrences = self.occurrences_around(job.read_at())?;
        self.progress = Some(Progress::new(&self.policy.schedule, &job, occurrences, due));
        let name = self.lock.name();
        let pause = job.pause().map(|pause| format!(", but the job is {pause}"));
        info!(
            target: SCHEDULE_LOG,
            lock = name,
            "the next occurrence of {} ({}) is {}{}",
            name.escape_debug(),
            self.policy.schedule,
            timestamp(occurrences.next),
            pause.unwrap_or_default(),
        );
        Ok(job)
    }

    /// Records that this loop is alive, and returns the job's state. If the record is lost or has another schedule, the
    /// job becomes due at the first occurrence from `due`.
    async fn confirm(&mut self, due: SystemTime, is_new: bool) -> Result<JobStatus, Error> {
        let schedule = &self.policy.schedule;
        // Registering a slot makes the job due at the following occurrence, so this selects the last one before `due`.
        let slot = self.fix(due - MICROSECOND)?;
        let success = self.success.as_ref().filter(|success| success.slot == slot.id);
        let of_loop = LoopState { pause: self.pause.as_ref(), success, missed: self.missed, is_new };
        let register = |replaces| SlotOp::Register { slot: &slot, replaces, of_loop };
        // A schedule in the host's zone must not replace the same one in another zone, so it first sees what is recorded.
        let is_cautious = schedule.has_host_zone();
        let mut records = self.lock.slot_request(register(!is_cautious)).await?;
        let job = records.job.as_ref();
        if is_cautious
            && !job.is_some_and(|job| self.is_recorded(job))
            && self.lock.check_host_zone(schedule, job).is_ok()
        {
            records = self.lock.slot_request(register(true)).await?;
        }
        self.success = records.success.take().or(self.success.take());
        let job = job_in(&records);
        self.report_other_schedule(&job);
        Ok(job)
    }

    /// Returns `true` if the record has this loop's schedule. The server ignores one whose latest slot has not begun.
    fn is_recorded(&self, job: &JobStatus) -> bool {
        let is_premature = job.next_run.as_ref().is_some_and(|known| known.is_premature(job.read_at));
        recorded_due(&self.policy.schedule, job).is_some() && !is_premature
    }

    /// Returns a sleep if the job runs in another zone than this host's default. Logs that once for each occurrence.
    fn yield_to_other_zone(&mut self, job: &JobStatus) -> Result<Option<Step>, Error> {
        let Err(error) = self.lock.check_host_zone(&self.policy.schedule, Some(job)) else { return Ok(None) };
        let Occurrences { latest, next } = self.occurrences_around(job.read_at())?;
        if self.yielded.replace(latest) != Some(latest) {
            let name = self.lock.name().escape_debug();
            self.lock.alert(Level::ERROR, &format!("this host skips {name}: {error}"));
        }
        // The loop only reads from now on, and registers again once the record allows that.
        self.progress = None;
        Ok(Some(Step::Sleep(between(job.read_at(), next).min(self.policy.poll_interval))))
    }

    /// Returns the slot of the latest occurrence at `time`.
    fn fix(&self, time: SystemTime) -> Result<FixedSlot, Error> {
        // Without `at`, a time shortly before an occurrence would select that.
        self.slot.clone().at(time).fix(time.into()).map_err(|error| error.with_lock(self.lock.name()))
    }

    fn occurrences_around(&self, now: SystemTime) -> Result<Occurrences, Error> {
        let run = occurrence::select(&self.policy.schedule, now.into(), false);
        let run = run.map_err(|error| error.with_lock(self.lock.name()))?;
        Ok(Occurrences { latest: run.start.into(), next: run.due.into() })
    }

    /// Logs the missed occurrences of a schedule that this one has replaced, and the beginning of a conflict.
    fn report_other_schedule(&mut self, job: &JobStatus) {
        // The server has not recorded them if an instance with that schedule has started one after all.
        if self.is_recorded(job)
            && let Some(missed) = self.missed.take().filter(|missed| job.missed() == Some(*missed))
        {
            let name = self.lock.name().escape_debug();
            self.lock.alert(Level::WARN, &format!("{name} missed {missed} of its previous schedule"));
        }
        if !self.has_reported_conflict {
            self.lock.warn_of_conflict(job);
        }
        self.has_reported_conflict = job.conflicting_schedule().is_some();
    }

    fn report_skipped(&self, reason: Skipped, Snapshot { job, occurrences, .. }: &Snapshot<'_>) {
        let name = self.lock.name();
        match reason {
            Skipped::Paused => {
                let cause = job.last_pause().map(|pause| pause.describe_skip(job.read_at));
                let time = timestamp(occurrences.latest);
                info!(target: SCHEDULE_LOG, lock = name, "skipping {time} of {}: {}", name.escape_debug(), cause.unwrap_or_default());
            }
            Skipped::TooLate { first } => {
                let limit = SpanPrinter::new().unsigned_duration_to_string(&self.policy.max_lateness);
                if let Some(missed) =
                    occurrence::between(&self.policy.schedule, first.into(), occurrences.next.into())
                {
                    let message = format!(
                        "{} missed {missed}; a run may start at most {limit} late",
                        name.escape_debug()
                    );
                    self.lock.alert(Level::WARN, &message);
                }
            }
        }
    }
}

/// Returns the job's state in a reply. It is empty if the server has no record of the job.
fn job_in(records: &SlotRecords) -> JobStatus {
    let job = JobStatus::combine(records.job.clone(), records.last_success.as_ref());
    job.unwrap_or_else(|| JobStatus { read_at: records.read_at, ..JobStatus::default() })
}
