//! The requests for slots and jobs.

use std::sync::Arc;
use std::time::Duration;

use super::entry::Entry;
use super::jobs::Jobs;
use super::schedule;
use super::state::Shared;
use crate::backend::api::{ServerTime, SlotOp, SlotRecords, SlotReply, SlotRequest, Worker};
use crate::base::Kind;
use crate::job_records::attempt::{Attempts, Retry};
use crate::job_records::fixed_slot::{FixedSlot, KEEP_JOB, SlotId};
use crate::job_records::{FailedAttempt, JobStatus, Missed, Pause, SlotAttempt, Success};
use crate::types::ClientHolder;
use crate::types::limits::RW_CAPACITY;

pub(super) fn apply(entry: &mut Entry, shared: &mut Shared, request: &SlotRequest<'_>) -> SlotReply {
    let (moment, name) = (shared.now, request.keys.shared_name());
    let mut job = Job { records: &mut shared.jobs, name, now: ServerTime(moment.as_micros()) };
    let holder = |entry: &mut Entry, Worker { owner, holder_info }: Worker<'_>| {
        let hold = entry.hold(owner)?;
        Some(Box::new(ClientHolder { holder_info: holder_info.to_owned(), ..hold.holder(moment) }))
    };
    match request.op {
        SlotOp::Read(_) => {}
        SlotOp::Start { slot, .. } if job.success(slot).is_some() && !slot.rules.force => {}
        SlotOp::Start { slot, worker, id, deadline, missed, stops_from } => match holder(entry, worker) {
            Some(holder) => job.start(slot, holder, id, deadline, missed, stops_from),
            None => return SlotReply::NotHeld(entry.found(Kind::Lock)),
        },
        SlotOp::Succeed { slot, worker } => {
            let own = job.running(slot).filter(|attempt| attempt.holder.owner == worker.owner.to_string());
            let number = own.map(SlotAttempt::number);
            if number.is_some() || job.success(slot).is_none() {
                let Some(holder) = holder(entry, worker) else {
                    return SlotReply::NotHeld(entry.found(Kind::Lock));
                };
                job.succeed(slot, holder, number.unwrap_or(1));
            }
        }
        SlotOp::Fail { slot, failure } => job.fail(slot, failure),
        SlotOp::Register { slot, replaces, pause } => job.register(entry, slot, replaces, pause),
        SlotOp::Pause { duration, reason, keep, is_overdue } => {
            let records = job.read(entry, None);
            job.pause(duration, reason, keep, is_overdue);
            return records;
        }
        SlotOp::Stop(attempt) => job.stop(attempt),
        SlotOp::Resume => {
            let records = job.read(entry, None);
            job.resume();
            return records;
        }
        SlotOp::Forget => {
            let records = job.read(entry, None);
            job.records.statuses.remove(&job.name);
            job.records.last_successes.remove(&job.name);
            return records;
        }
    }
    job.read(entry, request.op.slot())
}

/// The records of one lock during one request.
struct Job<'a> {
    records: &'a mut Jobs,
    name: Arc<str>,
    now: ServerTime,
}

impl Job<'_> {
    fn key(&self, slot: &FixedSlot) -> (Arc<str>, SlotId) {
        (self.name.clone(), slot.id.clone())
    }

    fn success(&self, slot: &FixedSlot) -> Option<&Success> {
        self.records.successes.get(&self.key(slot), self.now)
    }

    fn attempts(&self, slot: &FixedSlot) -> Option<&Attempts> {
        self.records.attempts.get(&self.key(slot), self.now)
    }

    fn running(&self, slot: &FixedSlot) -> Option<&SlotAttempt> {
        self.attempts(slot)?.running.as_ref()
    }

    fn status(&self) -> Option<&JobStatus> {
        self.records.statuses.get(&self.name, self.now)
    }

    fn status_mut(&mut self, slot: &FixedSlot) -> &mut JobStatus {
        let job =
            self.records.statuses.update(self.name.clone(), self.now, slot.job_lifetime().end(self.now));
        job.created.get_or_insert(self.now);
        job
    }

    /// Changes the attempts of the slot and those of the job.
    fn update_attempts(&mut self, slot: &FixedSlot, change: impl Fn(&mut Attempts)) {
        change(self.records.attempts.update(
            self.key(slot),
            self.now,
            slot.attempts_lifetime().end(self.now),
        ));
        change(&mut self.status_mut(slot).attempts);
    }

    fn read(&self, entry: &Entry, slot: Option<&FixedSlot>) -> SlotReply {
        let read_at = self.now;
        let hold = entry.holds.first().filter(|hold| entry.kind == Kind::Lock || hold.share == RW_CAPACITY);
        let holds_lock = |owner: &str| hold.is_some_and(|hold| hold.owner.to_string() == owner);
        let read = |success: &Success| Success { read_at, ..success.clone() };
        let mut attempts = slot.and_then(|slot| self.attempts(slot)).cloned().unwrap_or_default();
        attempts.settle(holds_lock);
        let job = self.status().map(|job| {
            let mut job = JobStatus { read_at, success: job.success.as_ref().map(read), ..job.clone() };
            job.attempts.settle(holds_lock);
            job
        });
        SlotReply::Records(Box::new(SlotRecords {
            read_at,
            success: slot.and_then(|slot| self.success(slot)).map(read),
            attempts,
            last_success: self.records.last_successes.get(&self.name, read_at).map(read),
            job,
            held_since: hold.map(|hold| ServerTime(hold.since.as_micros())),
        }))
    }

    fn start(
        &mut self,
        slot: &FixedSlot,
        holder: Box<ClientHolder>,
        id: u64,
        deadline: ServerTime,
        missed: Option<Missed>,
        stops_from: ServerTime,
    ) {
        if self
            .running(slot)
            .is_some_and(|running| (running.id, &running.holder.owner) == (id, &holder.owner))
        {
            return;
        }
        let (rules, previous) = (slot.rules, self.attempts(slot).and_then(Attempts::latest));
        let must_wait = |previous: &SlotAttempt| {
            previous.number >= rules.attempts
                || self.now.since(previous.time()) < rules.retry_after
                || previous.is_stopped_since(stops_from)
        };
        let is_paused = self.status().is_some_and(|job| job.pause_of(slot, self.now).is_some());
        if !rules.force && (self.now >= deadline || is_paused || previous.is_some_and(must_wait)) {
            return;
        }
        let count = previous.map(SlotAttempt::number).or(self.success(slot).map(Success::attempt));
        let number = count.unwrap_or(0).saturating_add(1);
        let may_retry = number < rules.attempts
            && (!rules.force || previous.is_some_and(|last| matches!(last.retry, Retry::After(_))));
        let retry = if may_retry { Retry::After(rules.retry_after) } else { Retry::Exhausted };
        let by_loop = rules.loop_time.is_some();
        let attempt = SlotAttempt { slot: slot.id.clone(), number, id, holder, missed: None, retry, by_loop };
        self.update_attempts(slot, |attempts| {
            attempts.settle(|owner| owner == attempt.holder.owner);
            attempts.running = Some(attempt.clone());
        });
        let (now, job) = (self.now, self.status_mut(slot));
        job.count_failure(Some(&slot.id), now);
        schedule::start(job, slot, missed, now);
    }

    fn succeed(&mut self, slot: &FixedSlot, holder: Box<ClientHolder>, attempt: u32) {
        let (key, now) = (self.key(slot), self.now);
        let success = Success { slot: slot.id.clone(), attempt, holder, read_at: now };
        let Jobs { successes, attempts, last_successes, .. } = self.records;
        let mut end = slot.success_lifetime().end(now);
        if slot.rules.force {
            end = end.max(successes.end(&key)).max(attempts.end(&key));
        }
        attempts.remove(&key);
        successes.insert(key, success.clone(), end);
        last_successes.insert(self.name.clone(), success.clone(), end.max(now + slot.keep_last()));
        let job = self.status_mut(slot);
        job.count_failure(Some(&slot.id), now);
        job.attempts.failing = job.attempts.keeps_failure(&slot.id, now);
        (job.attempts.running, job.success) = (None, Some(success));
    }

    fn fail(&mut self, slot: &FixedSlot, failure: &FailedAttempt) {
        let mut failure = failure.clone();
        failure.attempt.holder.observed_at = self.now;
        failure.attempt.missed = None;
        if self.running(slot).is_some_and(|run| run.is_same(&failure.attempt) && run.retry == Retry::Stopped)
        {
            failure.attempt.retry = Retry::Stopped;
        }
        let is_new_job =
            self.status().is_none() || (self.attempts(slot).is_none() && self.success(slot).is_none());
        let is_own = |attempt: &SlotAttempt| attempt.is_same(&failure.attempt);
        let end = |attempts: &mut Attempts, is_new: bool| {
            if attempts.running.take_if(|running| is_own(running)).is_some() || is_new {
                attempts.fail(failure.clone());
            } else if let Some(known) = attempts.failure.as_mut().filter(|known| is_own(&known.attempt)) {
                (known.error, known.exit_code) = (failure.error.clone(), failure.exit_code);
            }
        };
        let is_new_slot = self.attempts(slot).is_none();
        let slot_end = slot.attempts_lifetime().end(self.now);
        end(self.records.attempts.update(self.key(slot), self.now, slot_end), is_new_slot);
        let (now, job) = (self.now, self.status_mut(slot));
        end(&mut job.attempts, is_new_job);
        job.count_failure(Some(&slot.id), now);
    }

    fn stop(&mut self, attempt: &SlotAttempt) {
        let (name, now) = (self.name.clone(), self.now);
        let of_slot = self.records.attempts.update((name.clone(), attempt.slot.clone()), now, now);
        let of_job = &mut self.records.statuses.update(name, now, now).attempts;
        for running in
            of_slot.running.iter_mut().chain(&mut of_job.running).filter(|run| run.is_same(attempt))
        {
            running.retry = Retry::Stopped;
        }
    }

    fn register(&mut self, entry: &Entry, slot: &FixedSlot, replaces: bool, pause: Option<&Pause>) {
        let Some(next) = &slot.next_run else { return };
        let has_started = self.success(slot).is_some() || self.attempts(slot).is_some();
        let (now, job) = (self.now, self.status_mut(slot));
        let holds_lock =
            |run: &SlotAttempt| entry.holds.iter().any(|hold| hold.owner.to_string() == run.holder.owner);
        let must_yield =
            slot.rules.loop_time.is_some() && job.running().is_some_and(|run| run.by_loop && holds_lock(run));
        let is_stored = match &job.next_run {
            Some(known) if known.fingerprint == next.fingerprint => known.due == next.start && has_started,
            known => replaces && !(known.is_some() && must_yield),
        };
        if is_stored && !next.is_premature(now) {
            job.next_run = Some(next.clone());
        }
        schedule::note_use(job, next, slot.rules.loop_time, now);
        job.pause = job.pause.take().or(pause.cloned());
    }

    fn pause(&mut self, duration: Option<Duration>, reason: &str, keep: Duration, is_overdue: bool) {
        let now = self.now;
        if self.status().is_some() || self.records.last_successes.get(&self.name, now).is_some() {
            let job = self.records.statuses.update(self.name.clone(), now, now + keep);
            let current = job.pause.take().filter(|pause| pause.lasts_past(now));
            job.lost += u64::from(is_overdue && current.is_none());
            let since = current.map_or(now, |pause| pause.since);
            job.pause =
                Some(Pause { since, until: duration.map(|time| now + time), reason: reason.to_owned() });
        }
    }

    fn resume(&mut self) {
        let (now, mut job) = (self.now, self.status().cloned().unwrap_or_default());
        if let Some(pause) = job.pause.as_mut().filter(|pause| pause.lasts_past(now)) {
            (pause.until, pause.reason) = (Some(now), String::new());
            let end = job.next_run.as_ref().map_or(now, |next| next.due.max(now)) + KEEP_JOB;
            self.records.statuses.insert(self.name.clone(), job, end);
        }
    }
}
