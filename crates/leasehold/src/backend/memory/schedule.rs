//! The schedule in a job's record, as `lib/job_schedule.lua` maintains it.

use std::time::Duration;

use crate::base::ServerTime;
use crate::job_records::fixed_slot::{FixedSlot, NextRun, ScheduleUse};
use crate::job_records::{JobStatus, Missed};

pub(super) fn note_use(job: &mut JobStatus, next: &NextRun, loop_time: Option<Duration>, now: ServerTime) {
    let is_own =
        |other: &ScheduleUse| other.fingerprint == next.fingerprint && other.by_loop == loop_time.is_some();
    job.uses.retain(|other| now < other.until);
    let own = ScheduleUse {
        fingerprint: next.fingerprint.clone(),
        by_loop: loop_time.is_some(),
        first: job.uses.iter().find(|other| is_own(other)).map_or(now, |own| own.first),
        last: now,
        until: loop_time.map_or(now.max(next.overdue) + Duration::from_secs(600), |time| now + time),
        zone: next.zone.clone(),
        schedule: next.schedule.clone(),
    };
    job.uses.retain(|other| !is_own(other));
    job.uses.truncate(3);
    job.uses.insert(0, own);
}

/// Updates the schedule when an attempt starts in `slot`.
pub(super) fn start(job: &mut JobStatus, slot: &FixedSlot, missed: Option<Missed>, now: ServerTime) {
    let Some(next) = slot.next_run.as_ref().filter(|next| !next.is_premature(now)) else { return };
    if !slot.rules.force {
        note_use(job, next, slot.rules.loop_time, now);
    }
    let known = job.next_run.get_or_insert_with(|| next.clone());
    if known.fingerprint != next.fingerprint {
        let has_loop = job.uses.iter().any(|other| other.by_loop && other.fingerprint == known.fingerprint);
        if !slot.rules.force && (slot.rules.loop_time.is_some() || !has_loop) {
            known.clone_from(next);
        }
    } else if known.start < next.start {
        let due = std::mem::replace(known, next.clone()).due;
        let pause_end = job.pause.as_ref().map_or(due, |pause| pause.until.unwrap_or(next.start));
        job.lost += match missed {
            Some(missed) if missed.first >= due => job.missed.insert(missed).count.into(),
            Some(missed) => (missed.last >= due).into(),
            None if slot.occurrence().is_some() => 0,
            None => next.start.0.saturating_sub(due.max(pause_end).0) / (next.due.0 - next.start.0),
        };
    }
}
