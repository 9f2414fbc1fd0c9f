//! Compares an occurrence with the job's record, to find its slot and the occurrences that were missed before it.
//!
//! A `NextRun` has an occurrence (`start`), the following one (`due`), and a *fingerprint* that identifies the
//! schedule. In this file, `own` is the one that this host has computed, and `known` is the one in the job's record.
//! They can disagree if the hosts have different *zone rules* (time zone data). `zone_rules::occurs` tells whether a
//! time is an occurrence by this host's rules.
//!
//! The *job's record* is the state on the server that all slots of the lock share. A `FixedSlot` is one particular
//! slot. The ID of an occurrence's slot is its time in UTC, so hosts that disagree would run it in two slots. To
//! prevent that, they use a *shared* slot: that of the host that reaches the local time first.

use tracing::warn;

use super::read::SCHEDULE_LOG;
use crate::backend::api::{SlotOp, SlotRecords};
use crate::calendar::Schedule;
use crate::engine::{self, Record};
use crate::job_records::fixed_slot::{FixedSlot, KEEP_JOB, NextRun, SlotId};
use crate::job_records::{JobStatus, Missed, occurrence, zone_rules};
use crate::primitives::Lock;
use crate::types::Error;

impl Lock {
    /// If a host with other zone rules wrote `records`, logs a warning and switches `slot` to that host's slot for the
    /// same local time. Returns `true` if the slot's ID has changed.
    pub(super) fn share_occurrence(
        &self,
        schedule: &Schedule,
        slot: &mut FixedSlot,
        records: &SlotRecords,
    ) -> bool {
        // Without a usable run in the job's record, there is nothing to compare this host's occurrence with.
        let Some((own, known)) = slot.next_run.as_mut().zip(recorded_run(schedule, records)) else {
            return false;
        };
        let before = own.start;
        let is_new = records.success.is_none() && records.attempts.latest().is_none();
        // `shared_run` returns `None` if this host's own occurrence is the right one. An unused slot (`is_new`) can
        // always be given up. Leaving one with an attempt or a success could repeat its work, so it is given up only
        // for the job's latest slot.
        if let Some(shared) = zone_rules::shared_run(schedule, own, known, records.read_at)
            && (is_new || shared.start == known.start)
        {
            slot.id = SlotId::occurrence(shared.start);
            *own = shared;
        }
        // Either shows that the zone rules differ: the slot has moved, or the record has a time that is no occurrence
        // on this host.
        if own.start != before
            || [known.start, known.due].iter().any(|time| !zone_rules::occurs(schedule, *time))
        {
            let name = self.name().escape_debug();
            let zone = schedule.zone();
            warn!(target: SCHEDULE_LOG, lock = self.name(), "the hosts of {name} have different rules for {zone}; update their time zone files");
        }
        own.start != before
    }

    /// Returns the slot to start and the occurrences missed before it.
    ///
    /// `checked` is what `Lock::check_slot` read before the wait for the lock. Another host may have started a run
    /// since, so this reads the records again. It retries temporary failures for as long as `hold` lasts.
    pub(super) async fn reconcile(
        &self,
        schedule: &Schedule,
        mut slot: FixedSlot,
        checked: &SlotRecords,
        hold: &Record,
    ) -> Result<(FixedSlot, Option<Missed>), Error> {
        let read = SlotOp::Read(Some(&slot));
        let mut records = engine::slot_request_while_held(&self.driver.context, hold, read).await?;
        // This moves the recorded due time past a pause, so that paused occurrences do not count as missed.
        records.job.iter_mut().for_each(JobStatus::skip_pause);
        let known = recorded_run(schedule, &records);
        // The check has already called `share_occurrence` for the record that it read. If the slot changes here, its
        // records need not be read, because the request that starts the attempt checks them.
        if known != recorded_run(schedule, checked) {
            self.share_occurrence(schedule, &mut slot, &records);
        }
        let missed = missed_before(schedule, &slot, &records);
        Ok((slot, missed))
    }
}

/// Returns the occurrences from the recorded due time up to, but not including, `slot`.
pub(super) fn missed_before(schedule: &Schedule, slot: &FixedSlot, records: &SlotRecords) -> Option<Missed> {
    zone_rules::missed(schedule, slot.next_run.as_ref()?, recorded_run(schedule, records)?)
}

/// Makes a named slot an occurrence of the job's recorded schedule if its name is one, and returns that schedule.
///
/// An attempt in that slot then advances the job's due time, as a scheduler's attempt would.
pub(super) fn recognize_occurrence(slot: &mut FixedSlot, records: &SlotRecords) -> Option<Schedule> {
    // Only a named slot has no `next_run`, and it has a time only if its name is a timestamp.
    let time = slot.id.scheduled_at().filter(|_| slot.next_run.is_none())?;
    let known = records.job.as_ref()?.next_run.as_ref()?;
    // This fails if the job runs in periods, or if this host cannot evaluate the recorded schedule.
    let schedule = Schedule::from_record(&known.schedule, &known.zone).ok()?;
    // This selects the latest occurrence at or before `time`. `false` turns off the tolerance for an early start, which
    // could select an occurrence just after `time`.
    let own = occurrence::select(&schedule, time.into(), false).ok()?;
    // With other zone rules than the job's hosts, this host would record a wrong due time.
    let has_same_rules = own.fingerprint == known.fingerprint && zone_rules::occurs(&schedule, known.due);
    // The IDs differ if the name is not exactly the timestamp of an occurrence.
    if !has_same_rules || SlotId::occurrence(own.start) != slot.id {
        return None;
    }
    slot.next_run = Some(own);
    slot.keep_job = slot.keep_job.max(KEEP_JOB);
    Some(schedule)
}

/// Returns the next run in the job's record, unless it belongs to another schedule or its slot has not begun.
///
/// A slot that has not begun is in the record if the server's clock was set back, or a caller chose a future slot. It
/// does not show which occurrences have run so far.
fn recorded_run<'a>(schedule: &Schedule, records: &'a SlotRecords) -> Option<&'a NextRun> {
    let known = records.job.as_ref()?.next_run.as_ref()?;
    (known.fingerprint == schedule.fingerprint() && !known.is_premature(records.read_at)).then_some(known)
}
