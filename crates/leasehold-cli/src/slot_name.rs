//! Finds the occurrence that a time in `--slot` stands for.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use jiff::fmt::{rfc2822, temporal::Pieces};
use jiff::{Timestamp, ZonedDateTime};
use leasehold::JobStatus;
use tracing::warn;

use crate::log::SCHEDULE;
use crate::rfc3339;

const DAY: Duration = Duration::from_hours(24);

/// How long an occurrence that `--slot` selects stays closed at least.
pub(crate) const MIN_RETENTION: Duration = DAY.saturating_mul(7);

/// Returns the name of the occurrence at `text`. Warns if `text` looks like a time but selects no occurrence.
///
/// A job without a schedule keeps its names, which it may share with programs that use the library.
pub(crate) fn occurrence(text: &str, job: Option<&JobStatus>) -> Option<String> {
    let time = parse(text).filter(|time| *time >= UNIX_EPOCH);
    let name = time.map(rfc3339::slot_name);
    let recorded = job.and_then(|job| job.schedule().zip(job.zone()));
    let Some((expression, zone)) = recorded.filter(|(expression, _)| !expression.starts_with("every "))
    else {
        if name.is_some_and(|name| name != text) {
            warn!("--slot {text} is used as a plain name, because the job has no recorded cron schedule");
        }
        return None;
    };
    let schedule = job.and_then(JobStatus::cron_schedule);
    let is_unscheduled = |time| schedule.as_ref().is_some_and(|own| own.latest_at(time) != Some(time));
    let cause = match time {
        Some(_) if job.and_then(JobStatus::next_occurrence).is_some_and(is_unscheduled) => {
            warn!(
                target: SCHEDULE,
                "the job's hosts have different rules for {zone}, so --slot {text} selects an occurrence only if it \
                 has the offset of the host that ran it; update their time zone files"
            );
            return name;
        }
        Some(time) if is_unscheduled(time) => {
            format!("it is not an occurrence of {expression} in {zone}")
        }
        None if has_time_of_day(text) => {
            "it is not a date and time with a zone offset, such as 2031-05-17T02:00+02:00".to_owned()
        }
        _ => return name,
    };
    warn!(target: SCHEDULE, "--slot {text} is used as a plain name, because {cause}");
    None
}

/// Returns how long the occurrence `name` stays closed: until a day after the next one, and at least [`MIN_RETENTION`].
pub(crate) fn retention(name: &str, job: Option<&JobStatus>) -> Duration {
    let until_next = || {
        let next = job?.cron_schedule()?.next_after(rfc3339::parse(name)?)?;
        next.duration_since(job?.read_at()).ok()
    };
    (until_next().unwrap_or_default() + DAY).clamp(MIN_RETENTION, DAY * 3660)
}

/// Returns `true` if `text` is a time, which may select an occurrence.
pub(crate) fn is_time(text: &str) -> bool {
    parse(text).is_some()
}

/// Parses ISO 8601, also with a space before the zone, RFC 9557, RFC 2822, or `@` and a Unix time.
fn parse(text: &str) -> Option<SystemTime> {
    let iso = text.to_ascii_uppercase().replace("UTC", "Z").replace("GMT", "Z");
    let iso = iso.replace(" Z", "Z").replace(" +", "+").replace(" -", "-");
    let zoned = || text.parse::<ZonedDateTime>().or_else(|_| rfc2822::parse(text));
    let time = match text.strip_prefix('@') {
        Some(seconds) => Timestamp::from_second(seconds.parse().ok()?),
        None => iso.parse().or_else(|_| zoned().map(|time| time.timestamp())),
    };
    time.ok()?.try_into().ok()
}

fn has_time_of_day(text: &str) -> bool {
    text.as_bytes().windows(4).any(|part| matches!(part, [b'0'..=b'9', b':', b'0'..=b'5', b'0'..=b'9']))
        || Pieces::parse(text).is_ok_and(|pieces| pieces.time().is_some())
}
