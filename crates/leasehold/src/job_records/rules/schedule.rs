//! Whose schedule the record keeps.
//!
//! A job's record has one schedule, from which it knows when the job is overdue. If a caller has another schedule, the
//! record changes as follows:
//!
//! - A loop or `register_job` replaces it when it registers. A loop does not do so while another loop is running the job,
//!   because that loop sends nothing during its run, and could not put its own schedule back. The loop
//!   passes the occurrences that the replaced schedule has missed. They count as lost, unless the job has moved past the first.
//! - The start of an attempt replaces it, unless the attempt is forced. A caller that is no loop also leaves it alone while
//!   a loop uses it, because that caller is probably a person.
//!
//! If the caller has the same schedule, the start of a later slot moves the due time on. A slot that has not begun changes
//! nothing.
//!
//! A loop sends the success that it has read for its latest occurrence. If the server has lost it, as after a restart from an
//! older snapshot, the registration restores it and moves the due time on. It waits while another attempt holds the lock.
//!
//! The record also lists the latest uses of all schedules, so that readers can report a conflict.

use std::time::Duration;

use crate::base::ServerTime;
use crate::job_records::fixed_slot::{FixedSlot, NextRun, ScheduleUse};
use crate::job_records::{JobStatus, Missed};

const MAX_USES: usize = 4;

/// For a caller that is not a loop, how long its schedule counts as in use after the job would be overdue.
const CALL_LINGER: Duration = Duration::from_secs(600);

/// How long a loop counts as alive after its run.
const LOOP_LINGER: Duration = Duration::from_secs(120);

/// A caller's request to record its schedule without starting an attempt.
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(crate) struct Registration<'a> {
    pub(crate) slot: &'a FixedSlot,
    /// The caller wants to replace another schedule.
    pub(crate) replaces: bool,
    /// The slot has an attempt or a success.
    pub(crate) has_started: bool,
    /// An attempt of a loop holds the lock.
    pub(crate) is_loop_running: bool,
    /// The occurrences of the recorded schedule that are lost if the caller replaces it.
    pub(crate) missed: Option<Missed>,
    /// The caller is a loop that has just begun.
    pub(crate) is_new_loop: bool,
}

/// Applies a registration: stores the caller's next run if the module's rules allow it, and records the use of its
/// schedule.
pub(crate) fn register(job: &mut JobStatus, request: &Registration<'_>, now: ServerTime) {
    let Some(next) = &request.slot.next_run else { return };
    let loop_time = request.slot.rules.loop_time;
    let is_stored = match &job.next_run {
        // The record has this schedule, but a caller with another one may have started the slot that is due. That start
        // did not advance the due time, so the job would otherwise become overdue.
        Some(known) if known.fingerprint == next.fingerprint => {
            known.due == next.start && request.has_started
        }
        Some(_) if loop_time.is_some() && request.is_loop_running => false,
        _ => request.replaces,
    };
    if is_stored && !next.is_premature(now) {
        let replaced =
            job.next_run.replace(next.clone()).filter(|known| known.fingerprint != next.fingerprint);
        if let Some((missed, known)) = request.missed.zip(replaced)
            && missed.first >= known.due
        {
            job.lost += u64::from(job.missed.insert(missed).count);
        }
    }
    if request.is_new_loop {
        // A loop of the in-memory store counts as alive for a day, because it rarely polls. If a schedule returns within that
        // time, its use must not span that of the schedule in between. On a server, the earlier use has expired.
        job.uses.retain(|known| known.fingerprint != next.fingerprint || now < known.last + LOOP_LINGER);
    }
    note_use(job, next, loop_time, now);
}

/// Updates the schedule when an attempt starts in `slot`.
pub(crate) fn start(job: &mut JobStatus, slot: &FixedSlot, missed: Option<Missed>, now: ServerTime) {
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
        job.count_missed(due, slot, missed);
    }
}

/// Counts a loop as alive again when its run ends, because it has sent nothing meanwhile.
pub(crate) fn end_run_of_loop(job: &mut JobStatus, now: ServerTime) {
    if let Some(next) = job.next_run.clone() {
        note_use(job, &next, Some(LOOP_LINGER), now);
    }
}

/// Records that the schedule of `next` is in use now, and removes the uses that have ended. `loop_time` is how long a
/// loop counts as alive, or `None` for any other caller.
fn note_use(job: &mut JobStatus, next: &NextRun, loop_time: Option<Duration>, now: ServerTime) {
    let is_own =
        |other: &ScheduleUse| other.fingerprint == next.fingerprint && other.by_loop == loop_time.is_some();
    job.uses.retain(|other| now < other.until);
    let own = ScheduleUse {
        fingerprint: next.fingerprint.clone(),
        by_loop: loop_time.is_some(),
        first: job.uses.iter().find(|other| is_own(other)).map_or(now, |own| own.first),
        last: now,
        until: loop_time.map_or(now.max(next.overdue) + CALL_LINGER, |time| now + time),
        zone: next.zone.clone(),
        schedule: next.schedule.clone(),
    };
    job.uses.retain(|other| !is_own(other));
    job.uses.insert(0, own);
    job.uses.truncate(MAX_USES);
}
