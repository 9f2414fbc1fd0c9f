//! The limits that end a hold even though its lease could be renewed: `max_hold` and `stall_after`.

use std::time::Duration;

use crate::base::{LostReason, Moment};

/// When a hold reaches one of its limits.
#[derive(Debug, Clone)]
pub(crate) struct Limit {
    /// When the renewal task checks the limit. Progress does not move this, so that it needs no access to the table.
    check_at: Moment,
    /// Boxed, because most holds have no such limit.
    stall: Option<Box<Stall>>,
}

#[derive(Debug, Clone)]
struct Stall {
    after: Duration,
    /// When the hold stalls unless there is progress first.
    at: Moment,
    max_hold_at: Moment,
}

impl Limit {
    /// Returns the limits of a hold that starts at `now`.
    pub(super) fn new(now: Moment, max_hold: Option<Duration>, stall_after: Option<Duration>) -> Self {
        let max_hold_at = max_hold.map_or(Moment::NEVER, |max_hold| now + max_hold);
        let stall = stall_after.map(|after| Box::new(Stall { after, at: now + after, max_hold_at }));
        let mut limit = Self { check_at: max_hold_at, stall };
        limit.reschedule();
        limit
    }

    /// Returns when the hold ends if there is no further progress, and the reason.
    pub(super) fn end(&self) -> (Moment, LostReason) {
        match &self.stall {
            Some(stall) if stall.at < stall.max_hold_at => (stall.at, LostReason::Stalled),
            Some(stall) => (stall.max_hold_at, LostReason::MaxHold),
            // Without `stall_after`, `check_at` is always the end of `max_hold`, or `NEVER` if that is not set either.
            None => (self.check_at, LostReason::MaxHold),
        }
    }

    pub(super) fn check_at(&self) -> Moment {
        self.check_at
    }

    /// Moves the next check to the current end.
    pub(super) fn reschedule(&mut self) {
        self.check_at = self.end().0;
    }

    /// Records progress. It does not revive a hold that has already stalled.
    pub(super) fn progress(&mut self, now: Moment) {
        if let Some(stall) = self.stall.as_mut().filter(|stall| now < stall.at) {
            stall.at = stall.at.max(now + stall.after);
        }
    }
}
