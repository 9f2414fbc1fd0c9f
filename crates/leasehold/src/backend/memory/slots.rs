//! The requests for slots and jobs.

use std::sync::Arc;
use std::time::Duration;

use super::entry::Entry;
use super::jobs::Jobs;
use super::state::Shared;
use crate::backend::api::{LoopState, ServerTime, SlotOp, SlotRecords, SlotReply, SlotRequest, Worker};
use crate::base::{Kind, Moment};
use crate::job_records::attempt::{Attempts, Retry};
use crate::job_records::fixed_slot::{FixedSlot, KEEP_JOB, SlotId};
use crate::job_records::rules::schedule::{self, Registration};
use crate::job_records::rules::start::StartRequest;
use crate::job_records::{FailedAttempt, JobStatus, Missed, Pause, SlotAttempt, Success};
use crate::types::ClientHolder;
use crate::types::limits::RW_CAPACITY;

pub(super) fn apply(entry: &mut Entry, shared: &mut Shared, request: &SlotRequest<'_>) -> SlotReply {
    let moment = shared.now;
    let name = request.keys.shared_name();
    let mut job = Job { records: &mut shared.jobs, name, now: ServerTime(moment.as_micros()) };
    let holder = |entry: &mut Entry, Worker { owner, holder_info, .. }: Worker<'_>| {
        let hold = entry.hold(owner)?;
        Some(Box::new(ClientHolder { holder_info: holder_info.to_owned(), ..hold.holder(moment) }))
    };
    match request.op {
        SlotOp::Read(_) => {}
        SlotOp::Start { slot, .. } if job.success(&slot.id).is_some() && !slot.rules.force => {}
        SlotOp::Start { slot, worker, id, deadline, missed } => match holder(entry, worker) {
            Some(holder) => job.start(slot, holder, id, deadline, missed, worker.is_nested),
            None => return SlotReply::NotHeld(entry.found(Kind::Lock)),
        },
        SlotOp::Succeed { slot, worker } => {
            let own =
                job.running(&slot.id).filter(|attempt| attempt.holder.owner == worker.owner.to_string());
            let number = own.map(SlotAttempt::number);
            if number.is_some() || job.success(&slot.id).is_none() {
                let Some(holder) = holder(entry, worker) else {
                    return SlotReply::NotHeld(entry.found(Kind::Lock));
                };
                job.succeed(slot, holder, number.unwrap_or(1), worker.is_nested);
            }
        }
        SlotOp::Fail { slot, failure } => job.fail(slot, failure),
        SlotOp::Register { slot, replaces, of_loop } => {
            if let Some(success) = of_loop.success {
                job.restore_success(entry, slot, success);
            }
            job.register(entry, slot, replaces, of_loop);
        }
        SlotOp::Pause { duration, reason, keep, is_overdue } => {
            let records = job.read(entry, None);
            job.pause(duration, reason, keep, is_overdue);
            return records;
        }
        SlotOp::Stop(attempt) => job.stop(attempt),
        SlotOp::Retry(attempt) => job.retry(attempt),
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
    job.read(entry, request.op.slot_id())
}

fn holds_lock(entry: &Entry, attempt: &SlotAttempt) -> bool {
    entry.holds.iter().any(|hold| hold.owner.to_string() == attempt.holder.owner)
}

/// The records of one lock during one request.
struct Job<'a> {
    records: &'a mut Jobs,
    name: Arc<str>,
    now: ServerTime,
}

impl Job<'_> {
    fn key(&self, slot: &SlotId) -> (Arc<str>, SlotId) {
        (self.name.clone(), slot.clone())
    }

    fn success(&self, slot: &SlotId) -> Option<&Success> {
        self.records.successes.get(&self.key(slot), self.now)
    }

    fn attempts(&self, slot: &SlotId) -> Option<&Attempts> {
        self.records.attempts.get(&self.key(slot), self.now)
    }

    fn running(&self, slot: &SlotId) -> Option<&SlotAttempt> {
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

    /// Changes the attempts of the slot, and those of the job unless the attempt is nested.
    fn update_attempts(&mut self, slot: &FixedSlot, is_nested: bool, change: impl Fn(&mut Attempts)) {
        change(self.records.attempts.update(
            self.key(&slot.id),
            self.now,
            slot.attempts_lifetime().end(self.now),
        ));
        if !is_nested {
            change(&mut self.status_mut(slot).attempts);
        }
    }

    fn read(&self, entry: &Entry, slot: Option<&SlotId>) -> SlotReply {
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
            holder: hold.map(|hold| Box::new(hold.holder(Moment::from_micros(read_at.0)))),
        }))
    }

    fn start(
        &mut self,
        slot: &FixedSlot,
        holder: Box<ClientHolder>,
        id: u64,
        deadline: ServerTime,
        missed: Option<Missed>,
        is_nested: bool,
    ) {
        let attempts = self.attempts(&slot.id).cloned().unwrap_or_default();
        let is_repeated =
            attempts.running.as_ref().is_some_and(|run| run.id == id && run.holder.owner == holder.owner);
        if is_repeated {
            // Like the script, this only extends the lifetimes.
            return self.update_attempts(slot, is_nested, |_| ());
        }
        let now = self.now;
        if (StartRequest { slot, deadline, attempts: &attempts, job: self.status(), now }).refusal().is_some()
        {
            return;
        }
        let rules = slot.rules;
        let previous = attempts.latest();
        let used = |previous: &SlotAttempt| previous.number - u32::from(previous.retry == Retry::HandedOver);
        let count = previous.map(used).or(self.success(&slot.id).map(Success::attempt));
        let number = count.unwrap_or(0).saturating_add(1);
        let was_retry_due = previous
            .is_some_and(|last| matches!(last.retry, Retry::After(_) | Retry::Granted | Retry::HandedOver));
        let may_retry = number < rules.attempts && (!rules.force || was_retry_due);
        let retry = if may_retry { Retry::After(rules.retry_after) } else { Retry::Exhausted };
        let by_loop = rules.loop_time.is_some();
        let attempt = SlotAttempt {
            slot: slot.id.clone(),
            number,
            id,
            holder,
            last_success: None,
            retry,
            by_loop,
            is_nested: false,
        };
        self.update_attempts(slot, is_nested, |attempts| {
            attempts.settle(|owner| owner == attempt.holder.owner);
            attempts.running = Some(attempt.clone());
        });
        if is_nested {
            return;
        }
        let job = self.status_mut(slot);
        job.count_failure(Some(&slot.id), now);
        schedule::start(job, slot, missed, now);
    }

    fn succeed(&mut self, slot: &FixedSlot, holder: Box<ClientHolder>, attempt: u32, is_nested: bool) {
        let key = self.key(&slot.id);
        let now = self.now;
        let by_loop = self.running(&slot.id).is_some_and(|run| run.by_loop);
        let success = Success { slot: slot.id.clone(), attempt, tag: slot.tag, holder, read_at: now };
        let Jobs { successes, attempts, last_successes, .. } = self.records;
        let mut end = slot.success_lifetime().end(now);
        if slot.rules.force {
            end = end.max(successes.end(&key)).max(attempts.end(&key));
        }
        attempts.remove(&key);
        successes.insert(key, success.clone(), end);
        if is_nested {
            return;
        }
        last_successes.insert(self.name.clone(), success.clone(), end.max(now + slot.keep_last()));
        let job = self.status_mut(slot);
        job.count_failure(Some(&slot.id), now);
        job.attempts.failing = job.attempts.keeps_failure(&slot.id, now);
        job.attempts.running = None;
        job.success = Some(success);
        if by_loop {
            schedule::end_run_of_loop(job, now);
        }
    }

    fn fail(&mut self, slot: &FixedSlot, failure: &FailedAttempt) {
        let now = self.now;
        let mut failure = failure.clone();
        failure.attempt.holder.observed_at = now;
        failure.attempt.last_success = None;
        let is_nested = std::mem::take(&mut failure.attempt.is_nested);
        let running = self.running(&slot.id).filter(|run| run.is_same(&failure.attempt));
        let ends_run_of_loop = running.is_some_and(|run| run.by_loop);
        if running.is_some_and(|run| run.retry == Retry::Stopped) {
            failure.attempt.retry = Retry::Stopped;
        }

        // A record that the store has lost since the start gets the failure although it has no running attempt.
        // So do the records of a slot in which no attempt has started.
        let previous = self.attempts(&slot.id).and_then(Attempts::latest);
        let is_unknown = self.success(&slot.id).is_none() && previous.is_none_or(|last| last.number == 0);
        let is_slot_lost = is_unknown || self.attempts(&slot.id).is_none();
        let is_job_lost = is_unknown || self.status().is_none();
        let is_own = |attempt: &SlotAttempt| attempt.is_same(&failure.attempt);
        let end = |attempts: &mut Attempts, is_lost: bool| {
            if attempts.running.take_if(|running| is_own(running)).is_some() || is_lost {
                attempts.fail(failure.clone());
            }
            // If the next attempt has already started, it has stored this one as a failure without a result.
            if let Some(known) = attempts.failure.as_mut().filter(|known| is_own(&known.attempt)) {
                known.error.clone_from(&failure.error);
                known.exit_code = failure.exit_code;
            }
        };
        let slot_end = slot.attempts_lifetime().end(now);
        end(self.records.attempts.update(self.key(&slot.id), now, slot_end), is_slot_lost);
        if is_nested {
            return;
        }
        let job = self.status_mut(slot);
        if is_unknown {
            // A start would have counted the failure that this one replaces.
            job.count_failure(Some(&slot.id), now);
        }
        end(&mut job.attempts, is_job_lost);
        job.count_failure(Some(&slot.id), now);
        if ends_run_of_loop {
            schedule::end_run_of_loop(job, now);
        }
    }

    /// Marks what the attempt's owner is running in that slot, which may be a later attempt.
    fn stop(&mut self, attempt: &SlotAttempt) {
        let now = self.now;
        let of_slot = self.records.attempts.update(self.key(&attempt.slot), now, now);
        let Some(running) = of_slot.running.as_mut().filter(|run| run.holder.owner == attempt.holder.owner)
        else {
            return;
        };
        running.retry = Retry::Stopped;
        let of_job = &mut self.records.statuses.update(self.name.clone(), now, now).attempts;
        if let Some(same) = of_job.running.as_mut().filter(|run| run.is_same(running)) {
            same.retry = Retry::Stopped;
        }
    }

    fn retry(&mut self, failed: &SlotAttempt) {
        let now = self.now;
        let latest = self.attempts(&failed.slot).and_then(Attempts::latest);
        // A hand-over has allowed another attempt already.
        let needs_grant = |latest: &SlotAttempt| latest.is_same(failed) && latest.retry != Retry::HandedOver;
        if self.success(&failed.slot).is_some() || !latest.is_some_and(needs_grant) {
            return;
        }
        let end_crashed = |attempts: &mut Attempts| {
            if attempts.running.as_ref().is_some_and(|running| running.is_same(failed)) {
                attempts.settle(|_| false);
            }
        };
        let grant = |attempts: &mut Attempts| {
            if let Some(failure) = attempts.failure.as_mut().filter(|known| known.attempt.is_same(failed)) {
                failure.attempt.retry = Retry::Granted;
            }
        };
        let of_slot = self.records.attempts.update(self.key(&failed.slot), now, now);
        end_crashed(of_slot);
        grant(of_slot);
        let job = self.records.statuses.update(self.name.clone(), now, now);
        end_crashed(&mut job.attempts);
        job.count_failure(Some(&failed.slot), now);
        grant(&mut job.attempts);
    }

    /// Restores the success of `slot` if it is lost, unless another attempt holds the lock.
    fn restore_success(&mut self, entry: &Entry, slot: &FixedSlot, success: &Success) {
        let is_other = |run: &SlotAttempt| run.holder.owner != success.holder.owner && holds_lock(entry, run);
        if self.success(&slot.id).is_some()
            || self.status().and_then(JobStatus::running).is_some_and(is_other)
        {
            return;
        }
        let key = self.key(&slot.id);
        let now = self.now;
        let finished = success.holder.observed_at;
        let end = slot.success_lifetime().end(now);
        let Jobs { successes, attempts, last_successes, .. } = self.records;
        attempts.remove(&key);
        successes.insert(key, success.clone(), end);
        // What has happened since the success stays in the job's records.
        if last_successes.get(&self.name, now).is_none_or(|last| last.holder.observed_at <= finished) {
            last_successes.insert(self.name.clone(), success.clone(), end.max(now + slot.keep_last()));
            self.status_mut(slot).success = Some(success.clone());
        }
        let job = self.status_mut(slot);
        job.attempts.running.take_if(|run| run.time() <= finished);
        if job.last_failure().is_some_and(|failure| failure.attempt.time() <= finished) {
            job.attempts.failing = job.attempts.keeps_failure(&slot.id, now);
        }
        if let Some((known, own)) = job.next_run.as_mut().zip(slot.next_run.as_ref())
            && known.fingerprint == own.fingerprint
            && known.due < own.start
            && !own.is_premature(now)
        {
            known.clone_from(own);
        }
    }

    fn register(&mut self, entry: &Entry, slot: &FixedSlot, replaces: bool, of_loop: LoopState<'_>) {
        let LoopState { pause, missed, is_new: is_new_loop, .. } = of_loop;
        let now = self.now;
        let has_started = self.success(&slot.id).is_some() || self.attempts(&slot.id).is_some();
        let job = self.status_mut(slot);
        let is_loop_running = job.running().is_some_and(|run| run.by_loop && holds_lock(entry, run));
        schedule::register(
            job,
            &Registration { slot, replaces, has_started, is_loop_running, missed, is_new_loop },
            now,
        );
        job.pause = job.pause.take().or(pause.cloned());
    }

    fn pause(&mut self, duration: Option<Duration>, reason: &str, keep: Duration, is_overdue: bool) {
        let now = self.now;
        if self.status().is_some() || self.records.last_successes.get(&self.name, now).is_some() {
            let job = self.records.statuses.update(self.name.clone(), now, now + keep);
            job.created.get_or_insert(now);
            let until = duration.map(|duration| now + duration);
            job.add_pause(Pause { since: now, until, reason: reason.to_owned() }, is_overdue);
        }
    }

    fn resume(&mut self) {
        let now = self.now;
        let mut job = self.status().cloned().unwrap_or_default();
        if let Some(pause) = job.pause.as_mut().filter(|pause| pause.lasts_past(now)) {
            pause.until = Some(now);
            let end = job.next_run.as_ref().map_or(now, |next| next.due.max(now)) + KEEP_JOB;
            self.records.statuses.insert(self.name.clone(), job, end);
        }
    }
}
