//! Encodes the requests for slots and jobs, and decodes their replies. `lib/job.lua` describes the formats.

use std::time::Duration;

use fred::types::Value;

use super::args::Args;
use super::fields::{Fields, client_holder, metadata_item, unknown, words};
use crate::backend::api::{
    BackendError, LoopState, Result, ServerTime, SlotOp, SlotRecords, SlotReply, SlotRequest, Worker,
};
use crate::backend::redis::scripts::{SCRIPTS, Script};
use crate::base::Keys;
use crate::job_records::attempt::{Attempts, Retry};
use crate::job_records::fixed_slot::{FixedSlot, KEEP_JOB, Lifetime, NextRun, ScheduleUse, SlotId};
use crate::job_records::{FailedAttempt, JobStatus, Missed, Pause, SlotAttempt, Success};

/// The value of an attempt's item `e` if no attempts are left.
const EXHAUSTED: u64 = 1;
/// The value of an attempt's item `e` if the attempt was asked to stop.
const STOPPED: u64 = 2;

pub(in crate::backend::redis) fn script(op: SlotOp<'_>) -> &'static Script {
    match op {
        SlotOp::Read(_) => &SCRIPTS.check_slot,
        SlotOp::Start { .. } => &SCRIPTS.start_attempt,
        SlotOp::Succeed { .. } => &SCRIPTS.record_success,
        SlotOp::Fail { .. } => &SCRIPTS.record_failure,
        SlotOp::Register { .. } => &SCRIPTS.register_job,
        SlotOp::Pause { .. } | SlotOp::Resume => &SCRIPTS.pause_job,
        SlotOp::Stop(_) => &SCRIPTS.stop_attempt,
        SlotOp::Retry(_) => &SCRIPTS.retry_slot,
        SlotOp::Forget => &SCRIPTS.forget_job,
    }
}

/// Encodes a request. Each argument is a name and a value, which the header of its script describes.
pub(crate) fn args(request: &SlotRequest<'_>) -> Args {
    let args = keys(request.keys, request.op.slot_id());
    match request.op {
        SlotOp::Read(_) | SlotOp::Forget => args,
        SlotOp::Start { slot, worker, id, deadline, missed } => {
            let args = with_schedule(with_worker(args, slot, worker), slot)
                .named("id", id)
                .named("max_attempts", u64::from(slot.rules.attempts))
                .named("delay", slot.rules.retry_after)
                .flag("default_delay", slot.rules.has_default_delay)
                .named("deadline", deadline.0)
                .optional("missed", missed.map(format_missed).as_deref())
                .optional("occurrence", slot.occurrence().map(|time| time.0));
            with_job_lifetime(with_slot_lifetime(args, slot.attempts_lifetime()), slot)
        }
        SlotOp::Succeed { slot, worker } => {
            let args = with_worker(args, slot, worker)
                .named("keep_last", slot.keep_last())
                .optional("tag", slot.tag);
            with_job_lifetime(with_slot_lifetime(args, slot.success_lifetime()), slot)
        }
        SlotOp::Fail { slot, failure } => {
            let args = args
                .named("attempt", &*format_attempt(&failure.attempt))
                .named("error", failure.error().unwrap_or_default())
                .flag("nested", failure.attempt.is_nested)
                .optional("exit_code", failure.exit_code.map(|code| code.to_string()).as_deref());
            with_job_lifetime(with_slot_lifetime(args, slot.attempts_lifetime()), slot)
        }
        SlotOp::Stop(attempt) => args.named("owner", &*attempt.holder.owner),
        SlotOp::Retry(attempt) => args
            .named("owner", &*attempt.holder.owner)
            .named("id", attempt.id)
            .named("number", u64::from(attempt.number)),
        SlotOp::Register { slot, replaces, of_loop: LoopState { pause, success, missed, .. } } => {
            let args = with_schedule(args, slot)
                .flag("replaces", replaces)
                .optional("missed", missed.map(format_missed).as_deref())
                .optional("pause", pause.map(format_pause).as_deref());
            let args = match success {
                Some(success) => with_slot_lifetime(args, slot.success_lifetime())
                    .named("success", &*format_success(success))
                    .named("keep_last", slot.keep_last()),
                None => args,
            };
            with_job_lifetime(args, slot)
        }
        SlotOp::Pause { duration, reason, keep, is_overdue } => args
            .named("job_keep", keep)
            .named("reason", reason)
            .optional("duration", duration)
            .flag("is_overdue", is_overdue),
        SlotOp::Resume => args.named("job_keep", KEEP_JOB).flag("resumes", true),
    }
}

/// Starts a call with the keys of the lock record, the last success, the job, and the slot's success and attempts.
///
/// All but the first extend the standard key of the counter, which differs for every name, by a part that has no colon
/// and is not a side key's suffix. They therefore equal no other side key or record.
fn keys(keys: &Keys, slot: Option<&SlotId>) -> Args {
    let counter = keys.fence().concat();
    let mut records = vec![format!("{counter}:last-success"), format!("{counter}:job")];
    if let Some(SlotId(id)) = slot {
        records.extend([format!("{counter}:{id}"), format!("{counter}:attempts-{id}")]);
    }
    Args::new(1 + records.len()).arg(keys.name()).args(records.iter().map(String::as_str))
}

fn with_worker(args: Args, slot: &FixedSlot, worker: Worker<'_>) -> Args {
    args.named("owner", worker.owner)
        .named("who", worker.holder_info)
        .named("slot", &*slot.id.0)
        .flag("force", slot.rules.force)
        .flag("nested", worker.is_nested)
}

fn with_schedule(args: Args, slot: &FixedSlot) -> Args {
    args.optional("next_run", slot.next_run.as_ref().map(format_next_run).as_deref())
        .optional("loop_time", slot.rules.loop_time)
}

fn with_slot_lifetime(args: Args, lifetime: Lifetime) -> Args {
    args.named("slot_from", lifetime.from.0).named("slot_keep", lifetime.keep)
}

fn with_job_lifetime(args: Args, slot: &FixedSlot) -> Args {
    let lifetime = slot.job_lifetime();
    args.named("job_from", lifetime.from.0).named("job_keep", lifetime.keep)
}

fn format_missed(Missed { first, last, count }: Missed) -> String {
    format!("{} {} {count}", first.0, last.0)
}

fn format_pause(Pause { since, until, reason }: &Pause) -> String {
    format!("{} {} {reason}", since.0, until.unwrap_or_default().0)
}

/// Formats a success as the server has stored it. [`parse_success`] has the format.
fn format_success(Success { slot, attempt, tag, holder, .. }: &Success) -> String {
    let attempt = if *attempt > 1 { format!(" a{attempt}") } else { String::new() };
    let tag = tag.map(|tag| format!(" w{tag}")).unwrap_or_default();
    format!(
        "leasehold:success {slot} {time} {owner} t{token} s{since} l{lease}{attempt}{tag}|{who}",
        slot = slot.0,
        time = holder.observed_at.0,
        owner = holder.owner,
        token = holder.token,
        since = holder.since.unwrap_or_default().0,
        lease = holder.lease.unwrap_or_default().as_millis(),
        who = holder.holder_info
    )
}

/// Formats the fields `next_run` and `offsets` as two lines, for `set_next_run` in `lib/job_schedule.lua`.
fn format_next_run(
    NextRun { fingerprint, schedule, zone, start, due, overdue, offsets }: &NextRun,
) -> String {
    let [start, due, overdue] = [start.0, due.0, overdue.0];
    let offsets = offsets
        .map(|[start_offset, due_offset]| format!("{start} {due} {start_offset} {due_offset}"))
        .unwrap_or_default();
    format!("{fingerprint} {start} {due} {overdue} {zone} {schedule}\n{offsets}")
}

/// Formats an attempt without its time, which `job/record_failure.lua` adds. [`parse_attempt`] has the format.
fn format_attempt(SlotAttempt { slot, number, id, holder, retry, by_loop, .. }: &SlotAttempt) -> String {
    let since = holder.since.unwrap_or_default().0;
    let lease = holder.lease.unwrap_or_default().as_millis();
    let retry = match retry {
        Retry::Unknown => String::new(),
        Retry::After(delay) => format!(" r{}", delay.as_millis()),
        Retry::Exhausted => format!(" e{EXHAUSTED}"),
        Retry::Stopped => format!(" e{STOPPED}"),
        Retry::Granted => format!(" g{number}"),
        Retry::HandedOver => format!(" g{} h1", number.saturating_sub(1)),
    };
    let by_loop = if *by_loop { " p1" } else { "" };
    format!(
        "{number} {owner} {id} {slot} t{token} s{since} l{lease}{retry}{by_loop}|{who}",
        owner = holder.owner,
        slot = slot.0,
        token = holder.token,
        who = holder.holder_info
    )
}

/// Decodes the reply of any script in `job/`. `records_reply` in `lib/job.lua` builds the first form.
///
/// ```text
/// records now holder metadata who last_success success <attempts> <job>
/// no      now found
/// foreign now key
/// ```
pub(crate) fn reply(value: Value) -> Result<SlotReply> {
    let (tag, at, mut fields) = Fields::tagged(value)?;
    match &*tag {
        "records" => Ok(SlotReply::Records(Box::new(records(&mut fields, at)?))),
        "no" => Ok(SlotReply::NotHeld(fields.found()?)),
        "foreign" => Err(BackendError::foreign_job_record(&fields.string()?)),
        _ => Err(unknown(&tag)),
    }
}

fn records(fields: &mut Fields, read_at: ServerTime) -> Result<SlotRecords> {
    let holder = fields.string()?;
    let metadata = fields.string()?;
    let who = fields.string()?;
    Ok(SlotRecords {
        read_at,
        holder: (!holder.is_empty()).then(|| Box::new(client_holder(&holder, &metadata, &who, read_at))),
        last_success: optional(fields, |text| parse_success(text, read_at))?,
        success: optional(fields, |text| parse_success(text, read_at))?,
        attempts: job_record(fields, &holder, read_at)?.unwrap_or_default().attempts,
        job: job_record(fields, &holder, read_at)?,
    })
}

/// Reads the record of a job or of a slot's attempts, in the order of `job_fields` in `lib/job.lua`. An absent record
/// also has all fields, each of them empty.
///
/// ```text
/// leasehold:job running failure error exit failing
/// success next_run offsets missed created lost counted uses pause
/// ```
fn job_record(fields: &mut Fields, holder: &str, read_at: ServerTime) -> Result<Option<JobStatus>> {
    let exists = !fields.string()?.is_empty();
    let running = optional(fields, parse_attempt)?;
    let failed = optional(fields, parse_attempt)?;
    let error = optional(fields, |text| Some(text.to_owned()))?;
    let exit_code = optional(fields, |text| text.parse().ok())?;
    let failure = failed.map(|attempt| FailedAttempt { attempt, error, exit_code });
    let mut attempts = Attempts { running, failure, failing: !fields.string()?.is_empty() };
    attempts.settle(|owner| owner == holder);
    Ok(exists.then_some(JobStatus {
        read_at,
        attempts,
        success: optional(fields, |text| parse_success(text, read_at))?,
        next_run: next_run(fields)?,
        missed: optional(fields, parse_missed)?,
        created: optional(fields, parse_time)?,
        lost: optional(fields, |text| text.parse().ok())?.unwrap_or(0),
        counted: optional(fields, |text| Some(SlotId(text.to_owned())))?,
        uses: optional(fields, |text| text.lines().map(parse_use).collect())?.unwrap_or_default(),
        pause: optional(fields, parse_pause)?,
        holder: None,
    }))
}

/// Reads `next_run` and `offsets`. A stored record may lack offsets, or have offsets that belong to other times.
///
/// `offsets` is `<start> <due> <UTC offset of start> <UTC offset of due>`.
fn next_run(fields: &mut Fields) -> Result<Option<NextRun>> {
    let next_run = optional(fields, parse_next_run)?;
    let offsets = fields.string()?;
    let parse = |next: &NextRun| {
        let times = format!("{} {} ", next.start.0, next.due.0);
        let [start_offset, due_offset] = words(offsets.strip_prefix(&times)?)?;
        Some([start_offset.parse().ok()?, due_offset.parse().ok()?])
    };
    Ok(next_run.map(|next| NextRun { offsets: parse(&next), ..next }))
}

/// Reads a field that is empty if its value is absent.
fn optional<T>(fields: &mut Fields, parse: impl FnOnce(&str) -> Option<T>) -> Result<Option<T>> {
    let text = fields.string()?;
    if text.is_empty() { Ok(None) } else { parse(&text).map(Some).ok_or_else(|| unknown(&text)) }
}

fn parse_time(text: &str) -> Option<ServerTime> {
    text.parse().ok().map(ServerTime)
}

/// Parses the result of `format_success` in `lib/success.lua`.
///
/// ```text
/// leasehold:success <slot> <time> <owner> t<token> s<since> l<lease>[ a<attempt>][ w<tag>]|<who>
/// ```
fn parse_success(text: &str, read_at: ServerTime) -> Option<Success> {
    let [_marker, slot, time, owner, rest] = words(text)?;
    let (metadata, who) = rest.split_once('|')?;
    let attempt = metadata_item(metadata, 'a').map_or(1, |number| number.try_into().unwrap_or(u32::MAX));
    let holder = Box::new(client_holder(owner, metadata, who, parse_time(time)?));
    Some(Success {
        slot: SlotId(slot.to_owned()),
        attempt,
        tag: metadata_item(metadata, 'w'),
        holder,
        read_at,
    })
}

/// Parses an attempt, like `parse_attempt` in `lib/job.lua`.
///
/// ```text
/// <time> <number> <owner> <ID> <slot> t<token> s<since> l<lease>[ <item>...]|<who>
///
/// r<delay>   a retry is allowed after this delay
/// e<cause>   no retry is allowed; the cause is EXHAUSTED or STOPPED
/// g<number>  a retry was granted; this number overrides the first one
/// h1         the attempt was handed over; `g` then has the number before its own
/// p1         a loop started the attempt
/// ```
fn parse_attempt(text: &str) -> Option<SlotAttempt> {
    let [time, number, owner, id, slot, rest] = words(text)?;
    let (metadata, who) = rest.split_once('|')?;
    let granted_after = metadata_item(metadata, 'g');
    let is_handed_over = metadata_item(metadata, 'h').is_some();
    let count = granted_after.or_else(|| number.parse().ok())?;
    Some(SlotAttempt {
        slot: SlotId(slot.to_owned()),
        number: count.checked_add(is_handed_over.into())?.try_into().ok()?,
        id: id.parse().ok()?,
        holder: Box::new(client_holder(owner, metadata, who, parse_time(time)?)),
        last_success: None,
        retry: match (metadata_item(metadata, 'e'), metadata_item(metadata, 'r')) {
            _ if is_handed_over => Retry::HandedOver,
            _ if granted_after.is_some() => Retry::Granted,
            (Some(STOPPED), _) => Retry::Stopped,
            (Some(_), _) => Retry::Exhausted,
            (None, delay) => delay.map(Duration::from_millis).map_or(Retry::Unknown, Retry::After),
        },
        by_loop: metadata_item(metadata, 'p').is_some(),
        is_nested: false,
    })
}

fn parse_next_run(text: &str) -> Option<NextRun> {
    let [fingerprint, start, due, overdue, zone, schedule] = words(text)?;
    Some(NextRun {
        fingerprint: fingerprint.to_owned(),
        schedule: schedule.to_owned(),
        zone: zone.to_owned(),
        start: parse_time(start)?,
        due: parse_time(due)?,
        overdue: parse_time(overdue)?,
        offsets: None,
    })
}

fn parse_missed(text: &str) -> Option<Missed> {
    let [first, last, count] = words(text)?;
    Some(Missed { first: parse_time(first)?, last: parse_time(last)?, count: count.parse().ok()? })
}

/// Parses a line of the field `uses`, which `note_use` in `lib/job_schedule.lua` writes.
fn parse_use(text: &str) -> Option<ScheduleUse> {
    let [fingerprint, caller, first, last, until, zone, schedule] = words(text)?;
    Some(ScheduleUse {
        fingerprint: fingerprint.to_owned(),
        by_loop: caller == "loop",
        first: parse_time(first)?,
        last: parse_time(last)?,
        until: parse_time(until)?,
        zone: zone.to_owned(),
        schedule: schedule.to_owned(),
    })
}

/// Parses the result of `format_pause` in `lib/job_pause.lua`. `until` is 0 if the pause has no end.
fn parse_pause(text: &str) -> Option<Pause> {
    let [since, until, reason] = words(text)?;
    let until = Some(parse_time(until)?).filter(|until| until.0 > 0);
    Some(Pause { since: parse_time(since)?, until, reason: reason.to_owned() })
}
