//! Reads a slot's records, and warns if they show another schedule or an earlier run.
//!
//! A `FixedSlot` is a `Slot` that has been resolved to one name, period or occurrence. Its `next_run` has the schedule
//! and the next due time, and is `None` for a named slot. Two spellings of one schedule have the same *fingerprint*.
//!
//! A reply has the slot's success and attempts, and the *job's record* (`job`), which all slots of the lock share. A
//! *run* is an attempt. The job's *lost runs* count the slots that will not succeed unless someone intervenes. A
//! *forced* slot starts an attempt regardless of an earlier success, a pause or its limits.

use std::time::SystemTime;

use tracing::{info, warn};

use crate::backend::api::{LoopState, SlotOp, SlotRecords};
use crate::engine;
use crate::guard::scope;
use crate::job_records::fixed_slot::{EARLY_START, FixedSlot};
use crate::job_records::rfc3339::timestamp;
use crate::job_records::{JobStatus, Slot};
use crate::primitives::Lock;
use crate::types::Error;

/// The `tracing` target of the messages about whether a job runs as scheduled.
pub(super) const SCHEDULE_LOG: &str = "leasehold::schedule";

impl Lock {
    /// Reads the records of `fixed`, which was resolved from `slot`. If another host has a different time for the same
    /// occurrence, because its time zone data differs, `fixed` becomes that host's slot.
    pub(super) async fn read_slot(
        &self,
        slot: &Slot,
        fixed: &mut FixedSlot,
    ) -> Result<Box<SlotRecords>, Error> {
        let records = self.slot_request(SlotOp::Read(Some(fixed))).await?;
        if self.is_nested_in_scope(fixed) {
            // The schedule of a nested attempt is not that of the job, so there is nothing to compare.
            return Ok(records);
        }
        #[cfg(feature = "schedule")]
        if let Some(schedule) = slot.schedule() {
            self.check_host_zone(schedule, records.job.as_ref())?;
        }
        // A forced run is a person's one-off rerun. It does not count as a use of its schedule, so it records no
        // conflict.
        if self.note_other_schedule(fixed, records.job.as_ref()) && !slot.rules.force {
            // Record that this schedule is in use. If a host with the other schedule always closes the slots first,
            // this host never starts an attempt, and the job's status would not show the conflict.
            let register = SlotOp::Register { slot: fixed, replaces: false, of_loop: LoopState::default() };
            match self.slot_request(register).await {
                Ok(registered) => registered.job.iter().for_each(|job| self.warn_of_conflict(job)),
                Err(error) => warn!(lock = self.name(), "cannot record that the schedules differ: {error}"),
            }
        }
        #[cfg(feature = "schedule")]
        // `share_occurrence` returns `true` if it has changed `fixed` to another slot, whose records are still unread.
        if slot.schedule().is_some_and(|schedule| self.share_occurrence(schedule, fixed, &records)) {
            return self.slot_request(SlotOp::Read(Some(fixed))).await;
        }
        Ok(records)
    }

    /// Returns whether an attempt in `slot` would re-enter a hold under which it is nested.
    pub(super) fn is_nested_in_scope(&self, slot: &FixedSlot) -> bool {
        let held = scope::find(&self.driver, &self.spec.keys);
        held.is_some_and(|held| held.record.usage().attempts.is_nested(&slot.id))
    }

    /// Sends a request that needs no hold, and [completes](complete) its reply.
    pub(super) async fn slot_request(&self, op: SlotOp<'_>) -> Result<Box<SlotRecords>, Error> {
        engine::slot_request(&self.driver.context, &self.spec.keys, op).await.map(complete)
    }

    /// Warns if the lock's holder is not working on the slot that is scheduled at `time`, but on an earlier one.
    pub(super) fn warn_of_earlier_run(&self, records: &SlotRecords, time: SystemTime) {
        let name = self.name();
        let held_since = records.holder.as_ref().and_then(|holder| holder.since);
        // `running` is the attempt in progress in any slot.
        let run = match (records.job.as_ref().and_then(JobStatus::running), held_since) {
            (Some(run), _) if run.scheduled_at().is_some_and(|earlier| earlier < time) => {
                format!("the earlier run for {} by {}", run.slot(), run.holder.name().escape_debug())
            }
            // A holder without a slot records no attempt.
            // A run for this slot may start up to `EARLY_START` before `time`, because its host's clock may be ahead of
            // the server's. Only an older hold is therefore an earlier run.
            (None, Some(since)) if since + EARLY_START < time.into() => {
                format!("an earlier run that started at {}", timestamp(since.into()))
            }
            _ => return,
        };
        warn!(target: SCHEDULE_LOG, lock = name, "{} cannot start for {}: {run} still holds the lock", name.escape_debug(), timestamp(time));
    }

    /// Logs and returns `true` if `slot` is an occurrence of another schedule than the job has on the server. That is no
    /// warning, because it is normal just after a change.
    fn note_other_schedule(&self, slot: &FixedSlot, job: Option<&JobStatus>) -> bool {
        // Only cron schedules are compared, so `own` is `None` for a period or a named slot.
        let own = slot.next_run.as_ref().filter(|_| slot.id.period().is_none());
        let Some((own, known)) = own.zip(job.and_then(|job| job.next_run.as_ref())) else { return false };
        if own.fingerprint != known.fingerprint {
            info!(
                target: SCHEDULE_LOG,
                lock = self.name(),
                "the schedule of {} is {:?} in {} here, but {:?} in {} on the server",
                self.name().escape_debug(),
                own.schedule,
                own.zone,
                known.schedule,
                known.zone.escape_debug(),
            );
        }
        own.fingerprint != known.fingerprint
    }

    /// Warns if two schedules have been in use together for longer than a deployment takes.
    pub(super) fn warn_of_conflict(&self, job: &JobStatus) {
        let Some(((other, zone), known)) = job.conflicting_schedule().zip(job.next_run.as_ref()) else {
            return;
        };
        warn!(
            target: SCHEDULE_LOG,
            lock = self.name(),
            "the hosts disagree on the schedule of {}, so it runs at {:?} in {} and at {other:?} in {}; give all hosts the \
             same schedule",
            self.name().escape_debug(),
            known.schedule,
            known.zone.escape_debug(),
            zone.escape_debug(),
        );
    }
}

/// Updates the job in a reply for what the server has not recorded: a crashed attempt, and the occurrences that a pause
/// skips.
pub(super) fn complete(mut records: Box<SlotRecords>) -> Box<SlotRecords> {
    if let Some(job) = &mut records.job {
        // The server counts a crash as a lost run only at the next start, so this counts it now if its slot allows
        // no retry. The start of a later slot would also make it a lost run, but none is starting, so the argument
        // is `None`.
        job.count_failure(None, job.read_at);
        // The server cannot evaluate a schedule, so each reader moves the due time past the pause.
        job.skip_pause();
        job.holder.clone_from(&records.holder);
    }
    records
}
