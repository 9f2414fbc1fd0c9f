//! Compares an occurrence with the job's record, to find its slot and the occurrences that were missed before it.
//!
//! A `NextRun` has an occurrence (`start`), the following one (`due`), and a *fingerprint* that identifies the
//! schedule. In this file, `own` is the one that this host has computed, and `known` is the one in the job's record.
//! They can disagree if the hosts have different *zone rules* (time zone data). `zone_rules::occurs` tells whether a
//! time is an occurrence by this host's rules.

use tracing::warn;

use super::read::SCHEDULE_LOG;
use crate::backend::api::{SlotOp, SlotRecords};
use crate::calendar::Schedule;
use crate::engine::{self, Record};
use crate::job_records::fixed_slot::{FixedSlot, NextRun, SlotId};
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
        let Some((own, known)) = slot.next_run.as_mut().zip(recorded_run(schedule, records)) else {
            return false;
        };
        let before = own.start;
        let is_new = records.success.is_none() && records.attempts.latest().is_none();
        // A slot that already has an attempt or a success is kept, unless the shared slot is the job's latest.
        // `shared_run` returns `None` if this host's own occurrence is the right one.
        if let Some(shared) = zone_rules::shared_run(schedule, own, known, records.read_at)
            && (is_new || shared.start == known.start)
        {
            slot.id = SlotId::occurrence(shared.start);
            *own = shared;
        }
        if own.start != before
            || [known.start, known.due].iter().any(|time| !zone_rules::occurs(schedule, *time))
        {
            let name = self.name().escape_debug();
            let zone = schedule.zone();
            warn!(target: SCHEDULE_LOG, lock = self.name(), "the hosts of {name} have different rules for {zone}; update their time zone files");
        }
        own.start != before
    }

    /// Returns the slot to start and the occurrences missed before it. It reads the record under the lock, because
    /// another host may have started a run since the records were `checked`.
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
        // The check has already called `share_occurrence` for the record that it read.
        if known != recorded_run(schedule, checked) {
            self.share_occurrence(schedule, &mut slot, &records);
        }
        let missed = known.and_then(|known| zone_rules::missed(schedule, slot.next_run.as_ref()?, known));
        Ok((slot, missed))
    }
}

/// Makes a named slot an occurrence of the job's recorded schedule if its name is one, and returns that schedule.
pub(super) fn recognize_occurrence(slot: &mut FixedSlot, records: &SlotRecords) -> Option<Schedule> {
    // Only a named slot has no `next_run`, and it has a time only if its name is a timestamp.
    let time = slot.id.scheduled_at().filter(|_| slot.next_run.is_none())?;
    let known = records.job.as_ref()?.next_run.as_ref()?;
    let schedule = Schedule::from_record(&known.schedule, &known.zone).ok()?;
    // This selects the latest occurrence at `time`. `false` rules out one that is shortly after it.
    let own = occurrence::select(&schedule, time.into(), false).ok()?;
    // With other zone rules than the job's hosts, this host would record a wrong due time.
    let has_same_rules = own.fingerprint == known.fingerprint && zone_rules::occurs(&schedule, known.due);
    if !has_same_rules || SlotId::occurrence(own.start) != slot.id {
        return None;
    }
    slot.next_run = Some(own);
    Some(schedule)
}

/// Returns the next run in the job's record, unless it belongs to another schedule or its slot has not begun.
fn recorded_run<'a>(schedule: &Schedule, records: &'a SlotRecords) -> Option<&'a NextRun> {
    let known = records.job.as_ref()?.next_run.as_ref()?;
    (known.fingerprint == schedule.fingerprint() && !known.is_premature(records.read_at)).then_some(known)
}
