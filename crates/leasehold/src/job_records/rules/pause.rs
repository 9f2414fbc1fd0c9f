//! What a pause skips.
//!
//! While a pause lasts, no attempt starts unless it is forced. After its end, named slots and periods can start again,
//! but the job does not catch up on a schedule. These occurrences stay skipped:
//!
//! - those within the pause
//! - those before it that had not started, because the job was late when it was paused
//!
//! An earlier occurrence that has started can still be retried. The job is next due at the first occurrence or period
//! from the end of the pause.
//!
//! A job has one pause. Pausing it again never shortens that pause, which may be another operator's. The reason is that of
//! the request that ends later, or of the first if they end together, but an empty reason gives way to the other. The
//! record keeps the pause after its end.

use std::time::Duration;

use crate::base::ServerTime;
use crate::job_records::fixed_slot::FixedSlot;
use crate::job_records::{JobStatus, Pause};

impl JobStatus {
    /// Pauses the job, or combines the request with the current pause. An overdue job has lost a run.
    #[cfg(feature = "memory")]
    pub(crate) fn add_pause(&mut self, requested: Pause, is_overdue: bool) {
        let Some(current) = self.pause.as_mut().filter(|pause| pause.lasts_past(requested.since)) else {
            self.lost += u64::from(is_overdue);
            self.pause = Some(requested);
            return;
        };
        let ends_later = current.until.is_some_and(|end| requested.lasts_past(end));
        if ends_later {
            current.until = requested.until;
        }
        if current.reason.is_empty() || (ends_later && !requested.reason.is_empty()) {
            current.reason = requested.reason;
        }
    }

    /// Returns the pause that skips `slot` at `now`.
    pub(super) fn pause_of(&self, slot: &FixedSlot, now: ServerTime) -> Option<&Pause> {
        let pause = self.pause.as_ref()?;
        if pause.lasts_past(now) {
            return Some(pause);
        }
        let occurrence = slot.occurrence().filter(|time| pause.lasts_past(*time))?;
        let is_within = pause.since <= occurrence;
        let has_not_started = self.next_run.as_ref().is_some_and(|next| next.start < occurrence);
        (is_within || has_not_started).then_some(pause)
    }

    /// Moves the next run past the latest pause. The server has no calendar, so each reader does this.
    pub(crate) fn skip_pause(&mut self) {
        let Some((pause, next)) = self.pause.as_ref().zip(self.next_run.as_mut()) else { return };
        let end = pause.until.unwrap_or(self.read_at);
        if next.due >= end {
            return;
        }
        #[cfg(feature = "schedule")]
        if let Some(postponed) = crate::job_records::zone_rules::postponed(next, end) {
            *next = postponed;
            return;
        }
        next.offsets = None;
        // This is exact for a period, and an estimate for a schedule that this client cannot evaluate.
        let interval = next.due.0.saturating_sub(next.start.0).max(1);
        let skipped = Duration::from_micros((end.0 - next.due.0).div_ceil(interval).saturating_mul(interval));
        next.due = next.due + skipped;
        next.overdue = next.overdue + skipped;
    }
}
