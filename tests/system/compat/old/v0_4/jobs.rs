//! The requests for jobs: starting an attempt, recording its result, stopping it, and pausing the job.

use std::time::{Duration, UNIX_EPOCH};

use super::records::{Attempt, Records};
use crate::compat::old::slots::{DAY_MS, FixedSlot, SlotReply, Success};
use crate::compat::old::v0_3::{job_keys, schedule};
use crate::compat::old::v0_5::named_args;
use crate::compat::old::{HOLDER_INFO, OldClient, Owner, Resource};

const KEEP_JOB_MS: u64 = 30 * DAY_MS;
/// How long the record of a job is kept for a pause without a limit.
const MAX_PAUSE_MS: u64 = 3660 * DAY_MS;
/// How long a loop counts as alive after a request, in milliseconds.
const LOOP_TIME: &str = "120000";

/// A slot and its rules.
#[derive(Clone, Debug)]
pub(crate) struct JobSlot {
    fixed: FixedSlot,
    /// The fields `next_run` and `offsets` as two lines, or nothing for a named slot.
    next_run: String,
    /// The time of the slot if it is an occurrence of a schedule.
    occurrence_us: Option<u64>,
    /// When the job is overdue after this slot, or 0 for a named slot.
    overdue_us: u64,
    pub(crate) attempts: u32,
    pub(crate) retry_after_ms: u64,
    pub(crate) force: bool,
    /// The caller is a scheduler.
    pub(crate) by_loop: bool,
}

impl JobSlot {
    /// Returns a named slot or a period with the default rules.
    pub(crate) fn new(slot: &FixedSlot) -> Self {
        let (next_run, [_, _, overdue, _]) = schedule(slot);
        Self {
            fixed: slot.clone(),
            // A period has no offsets.
            next_run: if next_run.is_empty() { next_run } else { next_run + "\n" },
            occurrence_us: None,
            overdue_us: overdue.parse().unwrap(),
            attempts: u32::MAX,
            retry_after_ms: 0,
            force: false,
            by_loop: false,
        }
    }

    /// Returns the occurrence of `0 2 * * *` in `Europe/Berlin` at `start_us`, with the default rules. By this host's
    /// rules, the zone is `offset_s` ahead of UTC on that day and the next.
    pub(crate) fn nightly(start_us: u64, offset_s: i64) -> Self {
        let name = humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_micros(start_us));
        let due = start_us + DAY_MS * 1_000;
        let overdue = due + 60_000_000;
        let id = FixedSlot::named(&name.to_string()).id;
        let next_run = format!("5e91e39fe3534eb1 {start_us} {due} {overdue} Europe/Berlin 0 2 * * *");
        Self {
            next_run: format!("{next_run}\n{start_us} {due} {offset_s} {offset_s}"),
            occurrence_us: Some(start_us),
            overdue_us: overdue,
            attempts: 1,
            ..Self::new(&FixedSlot { id, end_us: due, retention_ms: DAY_MS, keep_last_ms: KEEP_JOB_MS })
        }
    }

    /// Returns the last four arguments of a write: the lifetimes of the slot's record and of the job.
    fn lifetimes(&self, keep_ms: u64) -> [String; 4] {
        [self.fixed.end_us, keep_ms, self.overdue_us, KEEP_JOB_MS].map(|number| number.to_string())
    }

    fn attempts_lifetimes(&self) -> [String; 4] {
        self.lifetimes(self.fixed.retention_ms + self.retry_after_ms)
    }

    /// Returns the time from which this caller does not repeat a stopped attempt.
    fn stops_from(&self, checked: &Records) -> u64 {
        if self.by_loop {
            0
        } else if self.occurrence_us.is_some() {
            checked.live_attempt().map_or(checked.now_us + 1, |running| running.time_us)
        } else {
            u64::MAX
        }
    }
}

/// The result of `start_attempt`.
#[derive(Debug)]
pub(crate) enum StartReply {
    Started(Attempt),
    Closed(Success),
    /// The slot is open, but the job is paused or the slot's rules allow no attempt now.
    Refused,
    /// The slot is open, but the owner does not hold the lock.
    NotHeld,
}

impl StartReply {
    #[track_caller]
    pub(crate) fn attempt(self) -> Attempt {
        let Self::Started(attempt) = self else { panic!("the old client started no attempt: {self:?}") };
        attempt
    }
}

impl OldClient {
    /// Reads the records of a job and of one of its slots.
    pub(crate) async fn records(&mut self, lock: &Resource, slot: &JobSlot) -> Records {
        self.eval_records("check_slot", &self.slot_keys(lock, Some(&slot.fixed)), &[]).await.unwrap()
    }

    /// Checks a slot and starts an attempt. It reports no missed occurrences.
    pub(crate) async fn start(&mut self, owner: &Owner, slot: &JobSlot) -> StartReply {
        let checked = self.records(&owner.resource, slot).await;
        let id = owner.number.to_string();
        let limit = slot.attempts.to_string();
        let delay = slot.retry_after_ms.to_string();
        let deadline = (checked.now_us.max(slot.fixed.end_us) + slot.fixed.retention_ms * 1_000).to_string();
        let loop_time = if slot.by_loop { LOOP_TIME } else { "0" };
        let stops_from = slot.stops_from(&checked).to_string();
        let occurrence = slot.occurrence_us.unwrap_or(0).to_string();
        let lifetimes = slot.attempts_lifetimes();
        let mut args = vec![&*owner.id, HOLDER_INFO, &slot.fixed.id, &id, flag(slot.force), &limit, &delay];
        args.extend([&deadline, &*slot.next_run, "", loop_time, &stops_from, &occurrence]);
        args.extend(lifetimes.iter().map(String::as_str));

        let keys = self.slot_keys(&owner.resource, Some(&slot.fixed));
        let Some(records) = self.eval_records("start_attempt", &keys, &args).await else {
            return StartReply::NotHeld;
        };
        match (records.success, records.attempts.running) {
            (SlotReply::Closed(success), _) if !slot.force => StartReply::Closed(success),
            (_, Some(attempt)) if attempt.owner == owner.id && attempt.id == owner.number => {
                StartReply::Started(attempt)
            }
            _ => StartReply::Refused,
        }
    }

    /// Records a success, and returns the success that closes the slot.
    pub(crate) async fn succeed(&mut self, owner: &Owner, slot: &JobSlot) -> SlotReply {
        let keep_last = slot.fixed.keep_last_ms.to_string();
        let lifetimes = slot.lifetimes(slot.fixed.retention_ms);
        let mut args = vec![&*owner.id, HOLDER_INFO, &slot.fixed.id, flag(slot.force), &keep_last];
        args.extend(lifetimes.iter().map(String::as_str));
        let keys = self.slot_keys(&owner.resource, Some(&slot.fixed));
        self.eval_records("record_success", &keys, &args)
            .await
            .map_or(SlotReply::NotHeld, |records| records.success)
    }

    /// Records a failure. An owner that was asked to stop first sets the attempt's `retry` to `Stopped`.
    pub(crate) async fn fail(
        &mut self,
        lock: &Resource,
        slot: &JobSlot,
        attempt: &Attempt,
        error: &str,
        exit_code: Option<i32>,
    ) {
        let attempt = attempt.format();
        let exit_code = exit_code.map(|code| code.to_string()).unwrap_or_default();
        let lifetimes = slot.attempts_lifetimes();
        let mut args = vec![&*attempt, error, &exit_code];
        args.extend(lifetimes.iter().map(String::as_str));
        self.eval_records("record_failure", &self.slot_keys(lock, Some(&slot.fixed)), &args).await.unwrap();
    }

    /// Asks a holder to stop, and marks its running attempt as stopped. The reason must be percent-encoded.
    pub(crate) async fn stop_job(&mut self, lock: &Resource, owner: &str, reason: &str) {
        assert!(self.request_stop(lock, owner, reason).await, "{owner} does not hold the lock");
        let mut keys = self.slot_keys(lock, None);
        let records = self.eval_records("check_slot", &keys, &[]).await.unwrap();
        if let Some(attempt) = records.job.running.filter(|attempt| attempt.owner == owner) {
            keys.push(format!("{}:{}", self.keys(lock).fence, attempt.slot));
            self.eval_records("stop_attempt", &keys, &[owner]).await.unwrap();
        }
    }

    /// Pauses a job. This client has no calendar, so the caller says whether the job is overdue.
    pub(crate) async fn pause_job(
        &mut self,
        lock: &Resource,
        reason: &str,
        duration_ms: Option<u64>,
        is_overdue: bool,
    ) {
        let keep = (duration_ms.unwrap_or(MAX_PAUSE_MS) + KEEP_JOB_MS).to_string();
        let duration = duration_ms.unwrap_or(0).to_string();
        let args = [&keep, &duration, reason, flag(is_overdue)];
        self.eval_records("pause_job", &self.slot_keys(lock, None), &args).await.unwrap();
    }

    /// Resumes a job. Returns whether it was paused.
    pub(crate) async fn resume_job(&mut self, lock: &Resource) -> bool {
        let keys = self.slot_keys(lock, None);
        let before = self.eval_records("pause_job", &keys, &[&KEEP_JOB_MS.to_string()]).await.unwrap();
        before.job.pause.is_some_and(|pause| pause.until_us.is_none_or(|until| before.now_us < until))
    }

    /// Returns the slot's success, or the last success if `keys` has no slot.
    pub(in crate::compat::old) async fn check_keys_0_4(&mut self, keys: &[String]) -> SlotReply {
        let records = self.eval_records("check_slot", keys, &[]).await.unwrap();
        if keys.len() == 2 { records.last_success } else { records.success }
    }

    /// Starts an attempt with the default rules, which only a pause can refuse.
    pub(in crate::compat::old) async fn recheck_0_4(&mut self, owner: &Owner, slot: &FixedSlot) -> SlotReply {
        match self.start(owner, &JobSlot::new(slot)).await {
            StartReply::Started(_) => SlotReply::Open,
            StartReply::Closed(success) => SlotReply::Closed(success),
            StartReply::NotHeld => SlotReply::NotHeld,
            StartReply::Refused => panic!("the old client was refused an attempt in {slot:?}"),
        }
    }

    /// Sends a script for jobs. Returns `None` if the owner does not hold the lock.
    async fn eval_records(&mut self, script: &str, keys: &[String], args: &[&str]) -> Option<Records> {
        assert!(self.is_since_0_4(), "earlier releases have other arguments and replies");
        let mut args = if self.is_since_0_5() { named_args(script, args) } else { args.to_vec() };
        args.extend(self.nested_args(script));
        Records::parse(&self.eval(script, &job_keys(keys), &args).await)
    }
}

fn flag(value: bool) -> &'static str {
    if value { "1" } else { "0" }
}
