//! The state of one job, as printed by `jobs` and `show`.

use std::time::{Duration, SystemTime};

use leasehold::{ClientHolder, FailedAttempt, JobStatus, SlotAttempt};
use serde::Serialize;

use super::holder::{describe, millis};
use super::success::Success;
use crate::text::{format_duration, timestamp};

/// The age from which a holder without an attempt is shown. An ordinary run is such a holder for a moment.
const MIN_BLOCKING_AGE: Duration = Duration::from_secs(10);

/// The JSON output for a job.
#[derive(Serialize)]
#[allow(clippy::struct_excessive_bools, reason = "the states are independent")]
pub(super) struct Job<'a> {
    name: &'a str,
    /// The first that applies of `unknown`, `overdue`, `failed`, `running`, `handed over`, `paused`, `held` and `ok`.
    state: &'static str,
    running: bool,
    failed: bool,
    overdue: bool,
    handed_over: bool,
    paused: bool,
    held: bool,
    retry_due: bool,
    lost_runs: Option<u64>,
    created: Option<String>,
    schedule: Option<&'a str>,
    zone: Option<&'a str>,
    conflict: Option<Conflict<'a>>,
    pause: Option<Pause<'a>>,
    /// The latest pause, even if it has ended.
    last_pause: Option<Pause<'a>>,
    next_occurrence: Option<String>,
    current_attempt: Option<Attempt<'a>>,
    holder_without_attempt: Option<Holder<'a>>,
    last_success: Option<Success>,
    last_failure: Option<Failure<'a>>,
    last_hand_over: Option<HandOver<'a>>,
    missed: Option<Missed>,
}

#[derive(Serialize)]
struct Conflict<'a> {
    schedule: &'a str,
    zone: &'a str,
}

#[derive(Serialize)]
struct Pause<'a> {
    since: String,
    until: Option<String>,
    reason: &'a str,
}

#[derive(Serialize)]
struct Attempt<'a> {
    slot: String,
    #[serde(rename = "attempt")]
    number: u32,
    started: Option<String>,
    owner: &'a str,
    label: Option<&'a str>,
    host: Option<&'a str>,
    process: Option<u32>,
    token: u64,
}

#[derive(Serialize)]
struct Holder<'a> {
    since: Option<String>,
    held_ms: Option<u64>,
    owner: &'a str,
    label: Option<&'a str>,
    host: Option<&'a str>,
    process: Option<u32>,
    token: u64,
}

#[derive(Serialize)]
struct Failure<'a> {
    #[serde(flatten)]
    attempt: Attempt<'a>,
    failed: String,
    error: Option<&'a str>,
    exit_code: Option<i32>,
}

#[derive(Serialize)]
struct HandOver<'a> {
    #[serde(flatten)]
    attempt: Attempt<'a>,
    stopped: String,
}

#[derive(Serialize)]
struct Missed {
    first: String,
    last: String,
    count: u32,
}

impl<'a> Job<'a> {
    /// `status` is `None` if the job has no record. `grace` is the value of `--overdue-after`.
    pub(super) fn new(name: &'a str, status: Option<&'a JobStatus>, grace: Duration) -> Self {
        let failure = |failure: &'a FailedAttempt| Failure {
            attempt: Attempt::new(failure.attempt()),
            failed: timestamp(failure.failed_at()),
            error: failure.error(),
            exit_code: failure.exit_code(),
        };
        let hand_over = |run: &'a FailedAttempt| HandOver {
            attempt: Attempt::new(run.attempt()),
            stopped: timestamp(run.failed_at()),
        };
        let missed = |missed: leasehold::Missed| Missed {
            first: timestamp(missed.first()),
            last: timestamp(missed.last()),
            count: missed.count(),
        };
        Self {
            name,
            state: states(status, grace)[0],
            running: status.is_some_and(|job| job.running().is_some()),
            failed: status.is_some_and(JobStatus::is_failed),
            overdue: status.is_some_and(|job| job.is_overdue_after(grace)),
            handed_over: status.is_some_and(JobStatus::is_handed_over),
            paused: status.is_some_and(|job| job.pause().is_some()),
            held: status.is_some_and(|job| blocking_holder(job).is_some()),
            retry_due: status.is_some_and(JobStatus::is_retry_due),
            lost_runs: status.map(JobStatus::lost_runs),
            created: status.and_then(JobStatus::created_at).map(timestamp),
            schedule: status.and_then(JobStatus::schedule),
            zone: status.and_then(JobStatus::zone),
            conflict: status
                .and_then(JobStatus::conflicting_schedule)
                .map(|(schedule, zone)| Conflict { schedule, zone }),
            pause: status.and_then(JobStatus::pause).map(Pause::new),
            last_pause: status.and_then(JobStatus::last_pause).map(Pause::new),
            next_occurrence: status.and_then(JobStatus::next_occurrence).map(timestamp),
            current_attempt: status.and_then(JobStatus::running).map(Attempt::new),
            holder_without_attempt: status.and_then(blocking_holder).map(Holder::new),
            last_success: status.and_then(JobStatus::last_success).map(Success::new),
            last_failure: status.and_then(last_failure).map(failure),
            last_hand_over: status.and_then(last_hand_over).map(hand_over),
            missed: status.and_then(JobStatus::missed).map(missed),
        }
    }
}

impl<'a> Pause<'a> {
    fn new(pause: &'a leasehold::Pause) -> Self {
        Self { since: timestamp(pause.since()), until: pause.until().map(timestamp), reason: pause.reason() }
    }
}

impl<'a> Attempt<'a> {
    fn new(attempt: &'a SlotAttempt) -> Self {
        let holder = attempt.holder();
        Self {
            slot: attempt.slot(),
            number: attempt.number(),
            started: holder.since().map(timestamp),
            owner: holder.owner(),
            label: holder.label(),
            host: holder.host(),
            process: holder.process(),
            token: holder.token(),
        }
    }
}

impl<'a> Holder<'a> {
    fn new(holder: &'a ClientHolder) -> Self {
        Self {
            since: holder.since().map(timestamp),
            held_ms: holder.held_for().map(millis),
            owner: holder.owner(),
            label: holder.label(),
            host: holder.host(),
            process: holder.process(),
            token: holder.token(),
        }
    }
}

fn blocking_holder(job: &JobStatus) -> Option<&ClientHolder> {
    job.holder_without_attempt().filter(|holder| holder.held_for().is_none_or(|age| age >= MIN_BLOCKING_AGE))
}

/// Returns the job's latest failure. A hand-over counts as one only while it makes the job failed.
pub(super) fn last_failure(job: &JobStatus) -> Option<&FailedAttempt> {
    job.last_failure().filter(|failure| job.is_failed() || !failure.is_handed_over())
}

fn last_hand_over(job: &JobStatus) -> Option<&FailedAttempt> {
    job.last_failure().filter(|failure| failure.is_handed_over())
}

/// Returns the states that apply to a job, starting with the most serious one. There is at least one.
fn states(status: Option<&JobStatus>, grace: Duration) -> Vec<&'static str> {
    let Some(job) = status else { return vec!["unknown"] };
    let states = [
        (job.is_overdue_after(grace), "overdue"),
        (job.is_failed(), "failed"),
        (job.running().is_some(), "running"),
        (job.is_handed_over(), "handed over"),
        (job.pause().is_some(), "paused"),
        // This is last, because `state_cell` continues it with the holder.
        (blocking_holder(job).is_some(), "held"),
    ];
    let states: Vec<_> = states.into_iter().filter_map(|(applies, state)| applies.then_some(state)).collect();
    if states.is_empty() { vec!["ok"] } else { states }
}

pub(super) const COLUMNS: [&str; 6] = ["JOB", "STATE", "LAST SUCCESS", "LAST FAILURE", "NEXT", "SCHEDULE"];

/// Returns the cells for [`COLUMNS`].
pub(super) fn cells(name: &str, status: Option<&JobStatus>, grace: Duration) -> [String; 6] {
    let cell =
        |text: fn(&JobStatus) -> Option<String>| status.and_then(text).unwrap_or_else(|| "-".to_owned());
    [
        name.to_owned(),
        state_cell(status, grace),
        cell(|job| Some(relative(job, job.last_success()?.finished_at()))),
        cell(|job| Some(relative(job, last_failure(job)?.failed_at()))),
        cell(|job| Some(relative(job, due(job)?))),
        cell(schedule),
    ]
}

/// Returns a text such as `overdue, held by process 4121 on app-7 for 3 h 12 m`.
fn state_cell(status: Option<&JobStatus>, grace: Duration) -> String {
    let states = states(status, grace).join(", ");
    let Some(holder) = status.and_then(blocking_holder) else { return states };
    let age = holder.held_for().map(|age| format!(" for {}", format_duration(age)));
    format!("{states} by {}{}", who(holder), age.unwrap_or_default())
}

/// Returns the lines that `show` prints for a job.
pub(super) fn details(job: &JobStatus) -> Vec<String> {
    let when = |time| format!("{}, {}", timestamp(time), relative(job, time));
    let slot = |attempt: &SlotAttempt| match attempt.number() {
        0 => format!("{}, no attempt used", attempt.slot()),
        number => format!("{}, attempt {number}", attempt.slot()),
    };
    let mut lines = Vec::new();
    if let Some(success) = job.last_success().map(Success::new) {
        lines.push(format!("last success by {}", success.who()));
        lines.push(format!("  finished    {}", success.when()));
        lines.push(format!("  slot        {}", success.slot()));
        lines.push(format!("  token       {}", success.token));
    }
    if let Some(failure) = last_failure(job) {
        let (time, cause) = match failure.error() {
            _ if failure.is_handed_over() && (job.is_handed_over() || job.running().is_some()) => {
                ("stopped", "the run was handed over at a shutdown, and an earlier one has failed")
            }
            _ if failure.is_handed_over() => {
                ("stopped", "the run was handed over at a shutdown, but no instance has taken it")
            }
            Some(error) => ("failed ", error),
            None => ("started", "no result was reported, as after a crash; the job may have finished"),
        };
        lines.push(format!("last failure by {}", who(failure.attempt().holder())));
        lines.push(format!("  {time}     {}", when(failure.failed_at())));
        lines.push(format!("  slot        {}", slot(failure.attempt())));
        lines.push(format!("  cause       {cause}"));
    } else if let Some(run) = last_hand_over(job) {
        lines.push(format!("last hand-over by {}", who(run.attempt().holder())));
        lines.push(format!("  stopped     {}", when(run.failed_at())));
        lines.push(format!("  slot        {}", slot(run.attempt())));
    }
    lines.push(format!("the job is {}", states(Some(job), Duration::ZERO).join(" and ")));
    lines.extend(job.running().map(|attempt| format!("  running     {}", slot(attempt))));
    let retried = job.last_failure().filter(|_| job.is_retry_waiting());
    lines.extend(
        retried.map(|failure| format!("  retry       {}, waiting to start", failure.attempt().slot())),
    );
    let tense = if job.pause().is_some() { "" } else { "was " };
    lines.extend(job.last_pause().map(|pause| format!("  {tense}{pause}")));
    lines.extend(schedule(job).map(|schedule| format!("  schedule    {schedule}")));
    lines.extend(due(job).map(|next| format!("  due         {}", when(next))));
    lines.extend(job.missed().map(|missed| format!("  missed      {missed}")));
    lines.extend((job.lost_runs() > 0).then(|| format!("  lost runs   {}", job.lost_runs())));
    lines
}

/// Returns when the job is due, unless it must be resumed first.
fn due(job: &JobStatus) -> Option<SystemTime> {
    job.next_occurrence().filter(|_| job.pause().is_none_or(|pause| pause.until().is_some()))
}

fn schedule(job: &JobStatus) -> Option<String> {
    let conflict =
        job.conflicting_schedule().map(|(other, zone)| format!(", conflicts with {other} ({zone})"));
    Some(format!("{} ({}){}", job.schedule()?, job.zone()?, conflict.unwrap_or_default()))
}

/// Describes a holder by its label and process.
pub(crate) fn who(holder: &ClientHolder) -> String {
    describe(holder.owner(), holder.label(), holder.host(), holder.process())
}

/// Formats a time as `in 5 m 07 s` or `3 h 12 m ago`.
fn relative(job: &JobStatus, time: SystemTime) -> String {
    match job.read_at().duration_since(time) {
        Ok(age) => format!("{} ago", format_duration(age)),
        Err(ahead) => format!("in {}", format_duration(ahead.duration())),
    }
}
