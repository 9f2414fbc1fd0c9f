//! The limits that end a hold even though its lease could be renewed: `max_hold` and `stall_after`.
//!
//! `max_hold` limits the hold's total duration. A hold *stalls* if the user's code reports no *progress* for
//! `stall_after`.

use std::time::Duration;

use crate::base::{LostReason, Moment};

/// When a hold reaches one of its limits.
#[derive(Debug, Clone)]
pub(crate) struct Limit {
    /// When the renewal task checks the limit. Progress does not move this, so that reporting progress does not have to
    /// lock the client's table and reschedule the hold. The check may therefore find that the end has moved.
    check_at: Moment,
    /// Set if the hold has `stall_after`. Boxed, because most holds do not.
    stall: Option<Box<Stall>>,
}

#[derive(Debug, Clone)]
struct Stall {
    /// The value of `stall_after`.
    after: Duration,
    /// When the hold stalls unless there is progress first.
    at: Moment,
    /// The end of `max_hold`, or `NEVER`. It is kept here because `check_at` may hold the time of a stall instead.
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
