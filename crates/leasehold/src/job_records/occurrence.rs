//! Maps the occurrences of a schedule to slots.

use std::iter::successors;
use std::time::SystemTime;

use super::attempt::Missed;
use super::fixed_slot::{NextRun, OVERDUE_AFTER, early_start_limit};
use super::rfc3339::timestamp;
use crate::base::ServerTime;
use crate::calendar::Schedule;
use crate::types::error::Error;

/// Returns the latest occurrence at `time`, and when the job is due after it. With `allow_early`, a time
/// shortly before an occurrence belongs to that occurrence.
pub(crate) fn select(schedule: &Schedule, time: ServerTime, allow_early: bool) -> Result<NextRun, Error> {
    let time = SystemTime::from(time);
    let select = || {
        let mut start = schedule.latest_at(time)?;
        let mut due = schedule.next_after(time)?;
        let tolerance = early_start_limit(due.duration_since(start).ok()?);
        if allow_early && due.duration_since(time).ok()? <= tolerance {
            start = due;
            due = schedule.next_after(due)?;
        }
        Some(NextRun {
            fingerprint: schedule.fingerprint().to_owned(),
            schedule: schedule.expression().to_owned(),
            zone: schedule.zone().to_owned(),
            start: start.into(),
            due: due.into(),
            overdue: (ServerTime::from(due) + OVERDUE_AFTER).min(schedule.next_after(due)?.into()),
            offsets: schedule.offset_at(start).zip(schedule.offset_at(due)).map(Into::into),
        })
    };
    select().ok_or_else(|| {
        Error::invalid(format!("the schedule {schedule} has no occurrence around {}", timestamp(time)))
    })
}

/// Returns the occurrences in the range `first..end`, or `None` if there are none. `first` must be an occurrence.
pub(crate) fn between(schedule: &Schedule, first: ServerTime, end: ServerTime) -> Option<Missed> {
    if first >= end {
        return None;
    }
    let last = schedule.latest_at(ServerTime(end.0 - 1).into())?;
    let occurrences = successors(Some(first.into()), |time| schedule.next_after(*time));
    let (count, _) = (1..=Missed::MAX_COUNT).zip(occurrences.take_while(|time| *time <= last)).last()?;
    Some(Missed { first, last: last.into(), count })
}
