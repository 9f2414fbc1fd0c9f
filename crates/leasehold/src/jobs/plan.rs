//! Decides the next step of a loop from one snapshot of its job. This module does no I/O.
//!
//! A loop considers two slots, in this order:
//!
//! 1. That of an *unfinished* run, which a loop has handed over, or in which it has crashed with an attempt left.
//! 2. That of the latest occurrence.
//!
//! The loop plans once to decide whether it needs the lock, and again when it has it. Only the second plan can start an
//! attempt, so the loop never acts on a record that has changed while it waited.

use std::time::{Duration, SystemTime};

use uuid::Uuid;

use crate::backend::api::SlotRecords;
use crate::base::{OwnerId, ServerTime};
use crate::calendar::Schedule;
use crate::job_records::attempt::Retry;
use crate::job_records::fixed_slot::FixedSlot;
use crate::job_records::rules::start::{Refusal, StartRequest};
use crate::job_records::{FailedAttempt, JobStatus, SlotAttempt};

/// How long a loop tries for a lock whose holders start no run, before it joins the queue so that the job cannot starve.
const QUEUE_AFTER: Duration = Duration::from_secs(2);

/// Extends `max_lateness` under the lock. Otherwise the requests that take the lock could make a run too late.
const LOCKING_TIME: Duration = Duration::from_secs(5);

pub(super) const MICROSECOND: Duration = Duration::from_micros(1);

/// The settings of a loop.
#[derive(Debug, Clone)]
pub(super) struct Policy {
    pub(super) schedule: Schedule,
    /// How long after an occurrence its first attempt may still start.
    pub(super) max_lateness: Duration,
    /// The longest time between two reads while the loop sleeps or watches.
    pub(super) poll_interval: Duration,
    pub(super) client: Uuid,
}

/// What a loop remembers between two plans.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Progress {
    /// The time before which no attempt of the latest occurrence is due.
    due: SystemTime,
    /// When the loop began to try for the lock, unless it has taken another step since.
    trying_since: Option<SystemTime>,
    postponed: Option<Postponed>,
    /// The latest slot in which the loop has seen an attempt. A server that restarts from a snapshot can show an earlier run as
    /// unfinished again.
    latest_started: Option<SystemTime>,
}

/// An unfinished run whose slot has refused an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Postponed {
    /// The time in the run's record, which identifies it.
    run: ServerTime,
    until: SystemTime,
}

/// The latest occurrence at some time, and the next one.
#[derive(Debug, Clone, Copy)]
pub(super) struct Occurrences {
    pub(super) latest: SystemTime,
    pub(super) next: SystemTime,
}

/// The records in one reply of the server.
pub(super) struct Snapshot<'a> {
    pub(super) job: &'a JobStatus,
    pub(super) slot: Option<(Target, SlotView)>,
    /// These are the same for all reads that lead to one step. Otherwise a loop whose requests take longer than its
    /// interval would never stop reading.
    pub(super) occurrences: Occurrences,
    pub(super) holds_lock: bool,
}

/// The slot in which a loop wants to start an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Target {
    /// The slot of an unfinished run. Its time need not be an occurrence of the loop's own schedule.
    Unfinished(SystemTime),
    Occurrence(SystemTime),
}

/// What the records of a slot allow.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SlotView {
    /// The slot has succeeded, or allows no further attempt.
    Done,
    Paused,
    /// Another holder is running an attempt.
    Running {
        is_last: bool,
    },
    /// This much is left of the delay after a failure.
    Delayed(Duration),
    /// A further attempt may start.
    Retryable,
    /// The first attempt may start.
    Unstarted,
}

/// What a loop does next. It then plans again, unless it has started an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// Read the job together with this slot.
    Read(Target),
    Sleep(Duration),
    /// Wait at most this long until the lock is free, without a grant. A grant to a frozen standby would block the job.
    Watch(Duration),
    /// Take the lock if it is free, and otherwise watch it for at most this long.
    Try(Duration),
    /// Wait at most this long in the lock's queue.
    Queue(Duration),
    /// Start an attempt in the snapshot's slot.
    Start,
}

/// Why the latest occurrence will not run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Skipped {
    Paused,
    /// No occurrence from `first` on has had an attempt.
    TooLate {
        first: SystemTime,
    },
}

#[derive(Debug)]
pub(super) struct Plan {
    pub(super) step: Step,
    pub(super) progress: Progress,
    pub(super) skipped: Option<Skipped>,
}

/// Returns the next step of a loop.
pub(super) fn plan(policy: &Policy, progress: Progress, snapshot: &Snapshot<'_>) -> Plan {
    // The server's clock was set back between two reads, so the occurrences must be computed again.
    if snapshot.job.read_at() < snapshot.occurrences.latest {
        return Plan { step: Step::Sleep(Duration::ZERO), progress, skipped: None };
    }
    // If the server's clock was set back, the due time can be after the next occurrence, which the loop would then
    // sleep through.
    let due = progress.due.min(snapshot.occurrences.next);
    let seen = progress.latest_started.filter(|time| *time <= snapshot.occurrences.next);
    let progress = Progress { due, latest_started: seen.max(snapshot.job.latest_started()), ..progress };
    let mut planning = Planning { policy, snapshot, now: snapshot.job.read_at(), progress, skipped: None };
    let step = planning.for_unfinished_run().unwrap_or_else(|| planning.for_latest_occurrence());
    let Planning { mut progress, skipped, .. } = planning;
    if !matches!(step, Step::Read(_) | Step::Try(_) | Step::Queue(_)) {
        progress.stop_trying();
    }
    Plan { step, progress, skipped }
}

struct Planning<'a> {
    policy: &'a Policy,
    snapshot: &'a Snapshot<'a>,
    now: SystemTime,
    progress: Progress,
    skipped: Option<Skipped>,
}

impl Planning<'_> {
    /// Returns `None` unless an unfinished run may start now.
    fn for_unfinished_run(&mut self) -> Option<Step> {
        let job = self.snapshot.job;
        let run = job.unfinished_run()?;
        let occurrence = run.scheduled_at().filter(|time| Some(*time) >= self.progress.latest_started)?;
        let following = self.policy.schedule.next_after(occurrence)?;
        // After a change of the schedule, `following` may never have been due.
        let time_left =
            self.time_left(first_due_after(job, occurrence).map_or(following, |due| due.max(following)))?;
        // A job does not catch up after a pause.
        let is_paused =
            job.last_pause().is_some_and(|pause| pause.lasts_past(following.min(self.now).into()));
        let is_postponed = self.postponed_until().is_some();
        if is_paused || is_postponed {
            return None;
        }
        let target = Target::Unfinished(occurrence);
        let delay = match self.view_of(target) {
            None => return Some(Step::Read(target)),
            // The slot looks unstarted if its record has expired before that of the job.
            Some(SlotView::Retryable | SlotView::Unstarted) => {
                return Some(self.take_lock(occurrence, time_left));
            }
            Some(SlotView::Delayed(delay)) => delay,
            // The job's record does not show this loop's limit of attempts, or the results of nested attempts.
            Some(SlotView::Done | SlotView::Paused | SlotView::Running { .. }) => self.policy.poll_interval,
        };
        self.progress.postponed = Some(Postponed { run: run.time(), until: self.now + delay });
        None
    }

    fn for_latest_occurrence(&mut self) -> Step {
        let Occurrences { latest, next } = self.snapshot.occurrences;
        let was_due = self.progress.due;
        let is_due = was_due <= self.now && was_due < next;
        if !is_due && !self.awaits_granted_retry() {
            return self.idle();
        }
        let until_next = between(self.now, next);
        let target = Target::Occurrence(latest);
        self.progress.due = match self.view_of(target) {
            None => return Step::Read(target),
            // The loop moves on while the last attempt runs. If the server then loses its data, the run is not repeated.
            Some(SlotView::Done | SlotView::Running { is_last: true }) => next,
            Some(SlotView::Paused) => {
                self.skipped = Some(Skipped::Paused);
                next
            }
            Some(SlotView::Running { is_last: false }) => return self.watch(until_next),
            Some(SlotView::Delayed(delay)) => next.min(self.now + delay),
            // `max_lateness` limits only the first attempt.
            Some(SlotView::Retryable) => return self.take_lock(latest, until_next),
            Some(SlotView::Unstarted) => {
                if let Some(time_left) = self.time_left(latest) {
                    return self.take_lock(latest, time_left.min(until_next));
                }
                let recorded = recorded_due(&self.policy.schedule, self.snapshot.job);
                self.skipped =
                    Some(Skipped::TooLate { first: recorded.map_or(latest, |due| due.min(latest)) });
                next
            }
        };
        // The loop stores a new due time at once. Without one, the slot has refused a granted retry, and the loop must
        // not ask again before its next poll.
        if self.progress.due > was_due { Step::Sleep(Duration::ZERO) } else { self.idle() }
    }

    /// Returns the step towards an attempt for `occurrence`, which may start within `limit`.
    fn take_lock(&mut self, occurrence: SystemTime, limit: Duration) -> Step {
        // If the attempt fails, the loop must see that it can retry.
        if occurrence == self.snapshot.occurrences.latest {
            self.progress.due = self.progress.due.min(occurrence);
        }
        if self.snapshot.holds_lock {
            return Step::Start;
        }
        if self.snapshot.job.running().is_some_and(|run| run.scheduled_at().is_some()) {
            return self.watch(limit);
        }
        // The server's clock may have been set back since the first try.
        let since = self.progress.trying_since.map_or(self.now, |since| since.min(self.now));
        self.progress.trying_since = Some(since);
        match between(self.now, since + QUEUE_AFTER) {
            Duration::ZERO => Step::Queue(limit),
            time_left => Step::Try(time_left.min(limit)),
        }
    }

    /// Returns the step while no attempt is due.
    fn idle(&self) -> Step {
        let due = self.postponed_until().map_or(self.progress.due, |until| until.min(self.progress.due));
        let limit = between(self.now, due);
        if self.snapshot.job.running().is_some_and(|run| self.may_be_handed_over(run)) {
            self.watch(limit)
        } else {
            Step::Sleep(limit.min(self.policy.poll_interval))
        }
    }

    fn watch(&self, limit: Duration) -> Step {
        Step::Watch(limit.min(self.policy.poll_interval))
    }

    fn view_of(&self, target: Target) -> Option<SlotView> {
        self.snapshot.slot.and_then(|(read, view)| (read == target).then_some(view))
    }

    /// Returns the time until `occurrence` is too late, or `None` if it is.
    fn time_left(&self, occurrence: SystemTime) -> Option<Duration> {
        let allowance = if self.snapshot.holds_lock { LOCKING_TIME } else { Duration::ZERO };
        let limit = self.policy.max_lateness.saturating_add(allowance);
        limit.saturating_add(between(self.now, occurrence)).checked_sub(between(occurrence, self.now))
    }

    /// Returns when the loop next considers the job's unfinished run, unless it may do so now.
    fn postponed_until(&self) -> Option<SystemTime> {
        let Postponed { run, until } = self.progress.postponed?;
        (self.snapshot.job.unfinished_run()?.time() == run && self.now < until).then_some(until)
    }

    /// Returns `true` if `Lock::retry_job` has given the latest occurrence another attempt, which can start now.
    fn awaits_granted_retry(&self) -> bool {
        let Snapshot { job, occurrences, .. } = self.snapshot;
        let granted = job.attempts.failed().filter(|failed| failed.retry == Retry::Granted);
        granted.is_some_and(|failed| failed.scheduled_at() == Some(occurrences.latest))
            && job.running().is_none()
            && job.pause().is_none()
    }

    fn may_be_handed_over(&self, run: &SlotAttempt) -> bool {
        // A client closes all of its loops together. Waiting for one of its own holds could also deadlock.
        let is_own = run.holder.owner.parse().is_ok_and(|owner: OwnerId| owner.client == self.policy.client);
        run.by_loop && !is_own
    }
}

impl Progress {
    /// Returns the progress of a loop that has just registered its schedule as due at `registered`.
    pub(super) fn new(
        schedule: &Schedule,
        job: &JobStatus,
        Occurrences { latest, .. }: Occurrences,
        registered: SystemTime,
    ) -> Self {
        // A host with other zone rules has another time for the latest occurrence, and its attempts carry that time.
        // The record's `start` is that time, until its `due` has passed.
        let current = job
            .next_run
            .as_ref()
            .filter(|known| known.fingerprint == schedule.fingerprint() && job.read_at < known.due);
        let start = current.map_or(latest, |known| known.start.into());
        let attempts = [job.running(), job.last_failure().map(FailedAttempt::attempt)];
        let has_attempt = attempts.into_iter().flatten().any(|attempt| attempt.scheduled_at() == Some(start));
        // After an attempt, the record is already due at the next occurrence, but this loop may have to retry.
        let due = if has_attempt { Some(latest) } else { recorded_due(schedule, job) };
        Self {
            due: due.map_or(registered, |due| due.min(registered)),
            trying_since: None,
            postponed: None,
            latest_started: None,
        }
    }

    pub(super) fn due(self) -> SystemTime {
        self.due
    }

    /// Makes the loop try for the lock again before it queues.
    pub(super) fn stop_trying(&mut self) {
        self.trying_since = None;
    }
}

impl SlotView {
    /// With `holds_lock`, a running attempt is one that the loop's own hold has left without a result.
    pub(super) fn new(slot: &FixedSlot, records: &SlotRecords, holds_lock: bool) -> Self {
        let SlotRecords { read_at: now, attempts, job, .. } = records;
        let job = job.as_ref();
        let refusal =
            StartRequest { slot, deadline: ServerTime(u64::MAX), attempts, job, now: *now }.refusal();
        let running = attempts.running.as_ref().filter(|_| !holds_lock);
        // A caller of `once` can start the next occurrence early. Old work must not follow it.
        let unfinished = attempts.failure.as_ref().filter(|failure| failure.is_unfinished());
        let is_replaced =
            unfinished.zip(job).is_some_and(|(run, job)| job.latest_started() > run.attempt.scheduled_at());
        // A failure to start has the number 0, and leaves the first attempt still to come.
        let has_started = attempts.latest().is_some_and(|last| last.number > 0 || last.retry.is_granted());
        match (refusal, running) {
            _ if records.success.is_some() => Self::Done,
            (Some(Refusal::Paused(_)), _) => Self::Paused,
            (_, Some(run)) => Self::Running { is_last: run.number >= slot.rules.attempts },
            _ if is_replaced => Self::Done,
            (Some(Refusal::TooSoon(delay)), None) => Self::Delayed(delay),
            (Some(_), None) => Self::Done,
            (None, None) if has_started => Self::Retryable,
            (None, None) => Self::Unstarted,
        }
    }
}

/// Returns the first occurrence without an attempt, by this host's zone rules, if the record has `schedule`.
pub(super) fn recorded_due(schedule: &Schedule, job: &JobStatus) -> Option<SystemTime> {
    let known = job.next_run.as_ref().filter(|known| known.fingerprint == schedule.fingerprint())?;
    // A host with other zone rules may have written `known.due`, so it need not be an occurrence here. `next_after`
    // excludes its argument, so the microsecond lets `known.due` itself be the result.
    schedule.next_after(SystemTime::from(known.due) - MICROSECOND)
}

/// Returns when the job has first been due after `occurrence`, under any of its schedules.
fn first_due_after(job: &JobStatus, occurrence: SystemTime) -> Option<SystemTime> {
    let missed = job.missed().map(|missed| missed.first()).filter(|first| *first > occurrence);
    missed.into_iter().chain(job.next_occurrence()).min()
}

/// Returns the time from `earlier` to `later`, or zero if they are in the opposite order.
pub(super) fn between(earlier: SystemTime, later: SystemTime) -> Duration {
    later.duration_since(earlier).unwrap_or_default()
}

#[cfg(test)]
mod tests;
