//! Lets hosts with different rules for one time zone share their slots.
//!
//! A job's record has the UTC offsets of its latest slot and of the one that is due. Another host uses them to find the
//! slot with the same local time as its own occurrence.

use super::attempt::Missed;
use super::fixed_slot::NextRun;
use super::occurrence::{between, select};
use crate::base::ServerTime;
use crate::calendar::Schedule;

/// Returns `true` if `time` is an occurrence of `schedule`.
pub(crate) fn occurs(schedule: &Schedule, time: ServerTime) -> bool {
    schedule.latest_at(time.into()) == Some(time.into())
}

/// Returns the run to use for this host's occurrence `own`, if the host that wrote `known` has other rules.
/// Returns `None` if this host's own occurrence is the right one.
///
/// The aim is that each local time runs once, in the slot of the host that reaches it first. In these examples, one host
/// believes that the zone is at UTC-7 and the other at UTC-8. All times are in UTC.
///
/// | Schedule | `known`: latest slot, due | `own` | Result | Reason |
/// |---|---|---|---|---|
/// | `0 9 * * *` | 16:00 today, 16:00 tomorrow (UTC-7) | 17:00 today | 16:00 today | The other host has started today's 09:00. |
/// | `0 9 * * *` | 16:00 yesterday, 16:00 today (UTC-7) | 17:00 today | 16:00 today | The other host is late for today's 09:00, but may still start it. |
/// | `0 9 * * *` | 17:00 yesterday, 17:00 today (UTC-8) | 16:00 today | `None` | This host is the first to reach today's 09:00. |
/// | `0 9-17 * * *` | 18:00, 19:00 (UTC-7) | 19:00 | 19:00, at UTC-7 | Both hosts have an occurrence then. It is the job's 12:00, although this host calls it 11:00. |
pub(crate) fn shared_run(
    schedule: &Schedule,
    own: &NextRun,
    known: &NextRun,
    now: ServerTime,
) -> Option<NextRun> {
    let [at_start, at_due] = other_rules(schedule, known);
    let at_due = at_due.filter(|_| own.start >= known.due);
    // The fourth example. While both hosts select the same instants, as in the middle of `0 9-17 * * *`, either continues with the recorded
    // offset. A change of offset would skip or repeat a local time.
    if let Some(other) = &at_due
        && occurs(schedule, known.due)
        && occurs(other, own.start)
    {
        return select(other, own.start, false).ok();
    }
    let is_current = now < own.due;
    let is_before_due = own.start < known.due && (is_current || known.start <= own.start);
    let (start, other) = if let Some(other) = at_start
        && (is_before_due || !occurs(&other, own.start))
        && let Some(start) = translate(own, &other).filter(|start| *start <= known.start)
    {
        // The first example. The job has already reached this local time. A caller that wants the current slot gets the job's latest.
        (if is_current { known.start } else { start }, other)
    } else {
        // The second example if the other host reaches this local time first, and otherwise the third.
        let other = at_due?;
        (translate(own, &other).filter(|start| *start < own.start)?, other)
    };
    Some(NextRun { start, offsets: Some([other.offset_at(start.into())?, own.offsets?[1]]), ..own.clone() })
}

/// Returns the occurrences that were skipped between `known` and `own`, by the rules of the host that wrote `known`.
pub(crate) fn missed(schedule: &Schedule, own: &NextRun, known: &NextRun) -> Option<Missed> {
    match other_rules(schedule, known) {
        [_, Some(other)] => between(&other, known.due, translate(own, &other)?),
        [_, None] => between(schedule, known.due, own.start),
    }
}

/// Returns `known` with its due time moved to the first occurrence from `end`, by the rules of the host that wrote it.
pub(super) fn postponed(known: &NextRun, end: ServerTime) -> Option<NextRun> {
    let schedule = Schedule::from_record(&known.schedule, &known.zone).ok()?;
    let [_, other] = other_rules(&schedule, known);
    let after = select(&other.unwrap_or(schedule), ServerTime(end.0 - 1), false).ok()?;
    let offsets = known.offsets.zip(after.offsets).map(|([start, _], [_, due])| [start, due]);
    Some(NextRun { due: after.due, overdue: after.overdue, offsets, ..known.clone() })
}

/// Reconstructs the zone rules of the host that wrote `known`, at `known.start` and at `known.due`. Each element is
/// `schedule` with that host's fixed UTC offset, or `None` if this host agrees or the offset is unknown.
fn other_rules(schedule: &Schedule, known: &NextRun) -> [Option<Schedule>; 2] {
    [(0, known.start), (1, known.due)].map(|(index, time)| {
        let offset =
            known.offsets.map(|offsets| offsets[index]).or_else(|| estimate_offset(schedule, time))?;
        let agrees = occurs(schedule, time) && schedule.offset_at(time.into()) == Some(offset);
        if agrees { None } else { schedule.with_offset(offset) }
    })
}

/// Estimates the offset of `time` from the nearest occurrence within two hours. A stored record may lack offsets.
fn estimate_offset(schedule: &Schedule, time: ServerTime) -> Option<i64> {
    let around = [schedule.next_after(time.into())?, schedule.latest_at(time.into())?].map(ServerTime::from);
    let nearest = around.into_iter().min_by_key(|other| other.0.abs_diff(time.0))?;
    let shift = nearest.0.wrapping_sub(time.0).cast_signed() / 1_000_000;
    (shift.abs() <= 2 * 3600).then_some(schedule.offset_at(nearest.into())? + shift)
}

/// Returns the instant at which `other`, whose offset is fixed, has the local time of `own`.
fn translate(own: &NextRun, other: &Schedule) -> Option<ServerTime> {
    let offset = other.offset_at(other.latest_at(own.start.into())?)?;
    own.start.0.checked_add_signed((own.offsets?[0] - offset) * 1_000_000).map(ServerTime)
}

#[cfg(test)]
#[cfg(feature = "memory")]
mod tests;
