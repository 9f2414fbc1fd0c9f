//! When a run counts as lost.
//!
//! A slot counts once, as soon as it is certain that the job will not run it successfully on its own:
//!
//! 1. Its last attempt has failed, or was asked to stop.
//! 2. It is an occurrence or a period that has failed, and a later one starts. Named slots have no order, so they can still
//!    be retried after another slot.
//! 3. It is an occurrence or a period without an attempt, and a later one starts, or a loop replaces its schedule
//!    with one that lacks it. Slots that a pause has skipped do not count.
//! 4. The job is overdue when it is paused, which would otherwise hide that.
//! 5. The server's clock was set back by more than an interval; see `NextRun::is_void`.
//!
//! An occurrence that is made up before a later one starts is therefore not lost. A later success never lowers the count,
//! because alerts watch for it to rise.

use crate::base::ServerTime;
use crate::job_records::JobStatus;
use crate::job_records::attempt::Retry;
use crate::job_records::fixed_slot::SlotId;

impl JobStatus {
    /// Counts the job's current failure as a lost run if case 1 or 2 of the module's list applies, at most once per
    /// slot. `slot` is the slot that is starting or ending, if any.
    pub(crate) fn count_failure(&mut self, slot: Option<&SlotId>, now: ServerTime) {
        let Some(failed) = self.attempts.failed() else { return };
        let was_last_attempt = matches!(failed.retry, Retry::Exhausted | Retry::Stopped);
        let is_later = |slot: &SlotId| *slot != failed.slot && !self.attempts.keeps_failure(slot, now);
        let has_moved_on = failed.scheduled_at().is_some() && slot.is_some_and(is_later);
        // A missed occurrence has been counted already. A failed attempt to make up for it must not count again.
        let was_missed = self
            .missed
            .zip(failed.scheduled_at())
            .is_some_and(|(missed, time)| (missed.first()..=missed.last()).contains(&time));
        let is_counted = was_missed || self.counted.as_ref() == Some(&failed.slot);
        if (was_last_attempt || has_moved_on) && !is_counted {
            self.counted = Some(failed.slot.clone());
            self.lost = self.lost.saturating_add(1);
        }
    }

    /// Counts the slots that had no attempt between `due` and the slot that is `starting` (case 3 of the module's
    /// list). For a schedule, the caller passes them as `missed`, because the server cannot evaluate a schedule.
    #[cfg(feature = "memory")]
    pub(super) fn count_missed(
        &mut self,
        due: ServerTime,
        starting: &crate::job_records::fixed_slot::FixedSlot,
        missed: Option<crate::job_records::Missed>,
    ) {
        let Some(next) = &starting.next_run else { return };
        self.lost += match missed {
            Some(missed) if missed.first >= due => self.missed.insert(missed).count.into(),
            // The caller found these before it waited for the lock, and some or all of them have started since.
            Some(missed) => (missed.last >= due).into(),
            None if starting.occurrence().is_some() => 0,
            None => {
                let pause_end = self.pause.as_ref().map_or(due, |pause| pause.until.unwrap_or(next.start));
                let period = next.due.0 - next.start.0;
                next.start.0.saturating_sub(due.max(pause_end).0) / period
            }
        };
    }
}
