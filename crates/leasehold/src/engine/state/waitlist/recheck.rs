//! Decides when an awaited lock is rechecked.

use std::time::Duration;

use super::awaited::AwaitedLock;
use crate::backend::api::{Delivery, ShardStatus};
use crate::base::{Moment, Rng};
use crate::types::{Busy, Remaining};

/// The longest time between two rechecks of a lock.
pub(crate) const MAX_INTERVAL: Duration = Duration::from_secs(30);

/// The shortest time, which prevents a busy loop when the holder's lease is very short.
pub(crate) const MIN_INTERVAL: Duration = Duration::from_millis(50);

/// The time between two rechecks while a slow push connection is being opened.
const SUBSCRIBING_INTERVAL: Duration = Duration::from_millis(100);

/// Spreads the rechecks of clients that saw the same lease.
const JITTER: Duration = Duration::from_millis(150);

/// Replaces the jitter for the first waiter in the queue. It covers the server's rounding to milliseconds, since a
/// recheck that comes too early costs another [`MIN_INTERVAL`].
pub(crate) const FIRST_WAITER_DELAY: Duration = Duration::from_millis(2);

/// Limits the rechecks after a reconnect to 500 per second.
pub(super) const RECHECK_SPACING: Duration = Duration::from_millis(2);

/// The longest time between two rechecks behind another library's holder, in case its key is not tracked.
const FOREIGN_INTERVAL: Duration = Duration::from_secs(1);

/// The delay to which a lock's timer is set when it fires. The reply to the recheck normally sets the timer again.
pub(super) const FALLBACK_DELAY: Duration = Duration::from_secs(1);

/// What a transition needs to know to set a lock's timer.
pub(crate) struct Conditions<'a> {
    pub(crate) now: Moment,
    pub(crate) shard: ShardStatus,
    /// The delay after a failed recheck.
    pub(crate) retry_delay: Duration,
    pub(crate) rng: &'a Rng,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Timing {
    /// The recheck follows at once when the lock becomes free, so that the lock does not stay unused.
    Prompt,
    /// The recheck is delayed by up to [`JITTER`].
    Spread,
}

/// How often a lock must be rechecked, which depends on how its grants are delivered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RecheckPolicy {
    /// Grants are pushed, so rechecks only detect dead holders and lost messages.
    Push,
    /// Rechecks must find a grant within this time, the shortest claim time of the lock's waiters.
    Polling(Duration),
    /// Like `Polling`, but more frequent, since it lasts only until the push connection is open.
    Subscribing(Duration),
}

impl RecheckPolicy {
    /// Returns the policy for a lock, from the state of its push connection and the claim times of its waiters.
    pub(super) fn of(lock: Option<&AwaitedLock>, delivery: Delivery) -> Self {
        match (delivery, lock.and_then(AwaitedLock::shortest_claim_time)) {
            (Delivery::Subscribing, Some(claim_time)) => Self::Subscribing(claim_time),
            (Delivery::Polling, Some(claim_time)) => Self::Polling(claim_time),
            _ => Self::Push,
        }
    }

    /// Returns the time within which this client promises its next recheck. After it, a hand-over may skip the client's
    /// waiters as dead. A polling client rechecks at least three times within it, so one lost request does no harm.
    pub(crate) fn liveness_interval(self) -> Duration {
        match self {
            Self::Push => MAX_INTERVAL,
            Self::Polling(claim_time) | Self::Subscribing(claim_time) => claim_time,
        }
    }

    /// Returns the delay until the next recheck of a lock that becomes free in `remaining`.
    fn delay(self, remaining: Duration, timing: Timing, rng: &Rng) -> Duration {
        let longest = match self {
            Self::Push => MAX_INTERVAL,
            // At least three polls per claim time, because a request or its reply may be lost.
            Self::Polling(claim_time) => claim_time / 4 + rng.below(claim_time / 12),
            Self::Subscribing(claim_time) => SUBSCRIBING_INTERVAL.min(claim_time / 4),
        };
        let extra = if timing == Timing::Prompt { FIRST_WAITER_DELAY } else { rng.below(JITTER) };
        (remaining + extra).min(longest).max(MIN_INTERVAL)
    }
}

impl Conditions<'_> {
    /// Returns when to recheck a lock that may become free in `remaining`.
    pub(super) fn recheck_after_event(&self, lock: Option<&AwaitedLock>, remaining: Duration) -> Moment {
        // The jitter could be several times as long as a short delay, such as the 50 ms for which a release leaves the
        // lock free for Redisson's waiters.
        let timing = if remaining <= MIN_INTERVAL { Timing::Prompt } else { Timing::Spread };
        self.now + RecheckPolicy::of(lock, self.shard.delivery).delay(remaining, timing, self.rng)
    }

    /// Returns when to recheck a lock, after a request has queued a waiter behind `busy`. The request was first sent at
    /// `first_sent`, and last with the policy `sent_with`.
    pub(super) fn recheck_after_reply(
        &self,
        lock: &mut AwaitedLock,
        first_sent: Moment,
        sent_with: RecheckPolicy,
        busy: &Busy,
        waiters_ahead: u64,
    ) -> Moment {
        let is_first = waiters_ahead == 0;
        let remaining = match busy.remaining {
            Remaining::For(remaining) => remaining,
            // The lock is free, but the request did not hand it over. A prompt recheck makes the server try again.
            Remaining::Undecided => Duration::ZERO,
            Remaining::NoExpiry => MAX_INTERVAL,
        };
        // The lease in a stale reply may have ended already.
        let delay = if lock.is_stale(first_sent) {
            MIN_INTERVAL
        } else {
            let timing = if is_first { Timing::Prompt } else { Timing::Spread };
            let policy = match sent_with {
                RecheckPolicy::Push => RecheckPolicy::of(Some(lock), self.shard.delivery),
                // The request has promised an early recheck. That holds even if messages are pushed again by now, as when a
                // quorum has skipped a failed server during the request.
                promised => promised,
            };
            policy.delay(remaining, timing, self.rng)
        };
        // Another library's holder makes no hand-over, so its lock is rechecked more often.
        let longest = if !busy.is_foreign() {
            MAX_INTERVAL
        } else if lock.lost_races.continue_burst(self.now, is_first) {
            Duration::ZERO
        } else if is_first && !self.shard.tracks_changes {
            // The server cannot report the release. One waiter polls, because any recheck can cause the hand-over.
            MIN_INTERVAL + self.rng.below(MIN_INTERVAL / 2)
        } else {
            FOREIGN_INTERVAL
        };
        self.now + delay.min(longest)
    }
}

#[cfg(test)]
mod tests;
