//! The renewal schedule of one hold.

use std::time::Duration;

use super::terms::LeaseKind;
use crate::base::Moment;

/// The shortest delay before a retry, which protects a server that rejects every request.
const MIN_RETRY_DELAY: Duration = Duration::from_millis(10);

/// The most consecutive renewals that invalidations may trigger. This bounds the cost of spurious ones.
const MAX_INVALIDATIONS: u8 = 3;

/// What a hold needs now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    /// Nothing until this time. If the time has passed, a reply is overdue.
    Wait(Moment),
    /// A renewal request. For a fixed lease it only verifies ownership.
    Renew,
    /// The deadline has passed.
    Expired,
}

/// Whether renewals request more than the lease with which the hold began. They stay as frequent if they do.
#[derive(Debug, Clone, Copy)]
enum Growth {
    Never,
    /// They may request `lease` from the time `at`.
    Allowed {
        at: Moment,
        lease: Duration,
    },
    /// They request this lease until the hold ends, even from a new primary that has no replicas yet.
    Grown(Duration),
}

/// Tracks when a hold is renewed next and when it expires.
///
/// Invariants: `next <= deadline` while no request is in flight. The deadline only moves later, and callers must
/// not move it once it has passed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Schedule {
    kind: LeaseKind,
    lease: Duration,
    growth: Growth,
    deadline: Moment,
    /// When the next request is due. While one is in flight, this assumes that it succeeds in time.
    next: Moment,
    in_flight: bool,
    failures: u32,
    /// The lock's key may have changed since the last request was sent.
    invalidated: bool,
    /// How many consecutive requests followed an invalidation.
    invalidations: u8,
}

impl Schedule {
    pub(crate) fn new(kind: LeaseKind, lease: Duration, first_renewal: Moment, deadline: Moment) -> Self {
        let next = first_renewal.min(deadline);
        Self {
            kind,
            lease,
            growth: Growth::Never,
            deadline,
            next,
            in_flight: false,
            failures: 0,
            invalidated: false,
            invalidations: 0,
        }
    }

    pub(crate) fn step(&self, now: Moment) -> Step {
        if now >= self.deadline {
            Step::Expired
        } else if !self.in_flight && now >= self.next {
            Step::Renew
        } else {
            Step::Wait(self.wake_at())
        }
    }

    /// Whether a renewal that is due by `horizon` may be sent now, to join a batch. Retries and renewals after an
    /// invalidation may not, because they are delayed on purpose.
    pub(crate) fn may_renew_early(&self, horizon: Moment) -> bool {
        self.failures == 0 && !self.invalidated && self.step(horizon) == Step::Renew
    }

    /// Returns the earliest time at which the result of [`step`](Self::step) can change.
    pub(crate) fn wake_at(&self) -> Moment {
        self.deadline.min(self.next)
    }

    /// Records a wake-up with nothing to do. If a reply is outstanding, the next wake-up is at the deadline.
    pub(crate) fn woke_idle(&mut self) {
        if self.in_flight {
            self.next = Moment::NEVER;
        }
    }

    /// Returns the lease to request. A fixed hold requests its remaining time, which is less than the server's.
    /// That extends nothing, but restores the key's expiry if it was removed.
    pub(crate) fn lease_to_request(&self, now: Moment) -> Duration {
        match (self.kind, self.growth) {
            (LeaseKind::Renewed, Growth::Grown(lease)) => lease,
            (LeaseKind::Renewed, _) => self.lease,
            (LeaseKind::Fixed, _) => self.deadline.since(now).max(Duration::from_millis(1)),
        }
    }

    /// Lets the lease grow to `lease`, from one renewal period after `start`.
    pub(crate) fn allow_growth(&mut self, start: Moment, lease: Duration) {
        self.growth = Growth::Allowed { at: start + self.lease / 3, lease };
    }

    /// Lets the lease grow from `now`. Returns `false` if it never grows, or has grown already.
    pub(crate) fn allow_growth_at_once(&mut self, now: Moment) -> bool {
        let Growth::Allowed { at, .. } = &mut self.growth else { return false };
        *at = now;
        true
    }

    /// Returns the time from which the lease may grow, if a request at `now` is too early for that.
    pub(crate) fn growth_after(&self, now: Moment) -> Option<Moment> {
        let Growth::Allowed { at, .. } = self.growth else { return None };
        // A renewal may be sent a little early, to join a batch.
        (now + self.lease / 100 < at).then_some(at)
    }

    /// Grows the lease if the hold is old enough, and may grow at all.
    pub(crate) fn grow_if_old_enough(&mut self, now: Moment) {
        if let Growth::Allowed { lease, .. } = self.growth
            && self.growth_after(now).is_none()
        {
            self.growth = Growth::Grown(lease);
        }
    }

    pub(crate) fn has_grown(&self) -> bool {
        matches!(self.growth, Growth::Grown(_))
    }

    /// Records that a request is being sent, and returns the lease to request.
    pub(crate) fn begin_request(&mut self, now: Moment) -> Duration {
        self.in_flight = true;
        // A successful reply sets about the same time, so the hold can usually stay in its renewal bucket.
        self.next = now + self.lease / 3;
        self.invalidations = if self.invalidated { self.invalidations.saturating_add(1) } else { 0 };
        self.invalidated = false;
        self.lease_to_request(now)
    }

    /// Records that a request first sent at `sent` confirmed the hold until `deadline`.
    pub(crate) fn succeeded(&mut self, sent: Moment, deadline: Moment) {
        self.in_flight = false;
        self.failures = 0;
        // Replies may arrive out of order.
        self.deadline = self.deadline.max(deadline);
        self.set_next(sent + self.lease / 3);
        if self.invalidated {
            // The reply may predate the change.
            self.invalidate(sent);
        }
    }

    /// Records a failed request. The retry follows after `delay`, or after a quarter of the remaining time if
    /// that is shorter.
    pub(crate) fn failed(&mut self, now: Moment, delay: Duration) {
        self.in_flight = false;
        self.failures += 1;
        self.set_next(now + delay.min(self.deadline.since(now) / 4).max(MIN_RETRY_DELAY));
    }

    /// Makes the next request due no later than `time`.
    pub(crate) fn renew_by(&mut self, time: Moment) {
        self.next = self.next.min(time);
    }

    /// Records that the lock's key may have changed, and schedules an extra request at `time` to find out.
    pub(crate) fn invalidate(&mut self, time: Moment) {
        self.invalidated = true;
        if !self.in_flight && self.invalidations < MAX_INVALIDATIONS {
            self.renew_by(time);
        }
    }

    /// Like [`invalidate`](Self::invalidate), for a reconnect or a failover. A renewal causes neither, so the limit on
    /// consecutive invalidations starts again.
    pub(crate) fn recheck(&mut self, time: Moment) {
        self.invalidations = 0;
        self.invalidate(time);
    }

    /// Gives up on the request in flight, if there is one, and makes a new one due now.
    pub(crate) fn abandon_request(&mut self, now: Moment) {
        if std::mem::take(&mut self.in_flight) {
            self.set_next(now);
        }
    }

    /// Records that the holder confirmed or extended the lease outside the schedule.
    pub(crate) fn extended(&mut self, sent: Moment, lease: Duration, deadline: Moment) {
        if self.kind == LeaseKind::Fixed {
            // A shorter lease had no effect on the server, and must not make the requests more frequent.
            self.lease = self.lease.max(lease);
        }
        self.deadline = self.deadline.max(deadline);
        if !self.in_flight {
            // The extension may be shorter than a renewal, so it never postpones one.
            self.renew_by(sent + self.lease / 3);
        }
    }

    /// Changes whether later requests extend the lease.
    pub(crate) fn set_kind(&mut self, kind: LeaseKind) {
        self.kind = kind;
    }

    fn set_next(&mut self, time: Moment) {
        self.next = time.min(self.deadline);
    }

    pub(crate) fn has_request_in_flight(&self) -> bool {
        self.in_flight
    }

    pub(crate) fn failures(&self) -> u32 {
        self.failures
    }

    pub(crate) fn kind(&self) -> LeaseKind {
        self.kind
    }

    /// Returns the lease without its growth.
    pub(crate) fn lease(&self) -> Duration {
        self.lease
    }

    pub(crate) fn deadline(&self) -> Moment {
        self.deadline
    }
}

#[cfg(test)]
mod tests;
