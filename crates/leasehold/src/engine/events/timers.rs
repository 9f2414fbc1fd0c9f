//! Decides when an awaited lock is rechecked.
//!
//! `recheck_by` only ever brings the lock's timer forward, and returns `true` if the recheck task would sleep past it
//! and must be woken.

use std::time::Duration;

use tracing::warn;

use crate::backend::api::Delivery;
use crate::base::{Keys, Rng};
use crate::engine::context::Context;
use crate::engine::state::Table;
use crate::types::Remaining;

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
const RECHECK_SPACING: Duration = Duration::from_millis(2);

/// The longest time between two rechecks behind another library's holder, in case its key is not tracked.
const FOREIGN_INTERVAL: Duration = Duration::from_secs(1);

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
    pub(crate) fn of(context: &Context, table: &Table, keys: &Keys) -> Self {
        // Without waiters there is no grant to poll for, so the policy with the longest interval applies.
        let Some(lock) = table.waiters.get(keys) else { return Self::Push };
        match (context.backend.status(keys).delivery, lock.shortest_claim_time()) {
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

    /// Returns the delay until the next recheck of a lock that becomes free in `remaining`. With `first_in_queue`, the
    /// recheck follows that moment without jitter, so that the lock does not stay unused.
    pub(crate) fn delay(self, remaining: Duration, first_in_queue: bool, rng: &Rng) -> Duration {
        let longest = match self {
            Self::Push => MAX_INTERVAL,
            // At least three polls per claim time, because a request or its reply may be lost.
            Self::Polling(claim_time) => claim_time / 4 + rng.below(claim_time / 12),
            Self::Subscribing(claim_time) => SUBSCRIBING_INTERVAL.min(claim_time / 4),
        };
        let extra = if first_in_queue { FIRST_WAITER_DELAY } else { rng.below(JITTER) };
        (remaining + extra).min(longest).max(MIN_INTERVAL)
    }
}

/// Returns the time until the current holder's lease ends.
pub(super) fn time_until_free(keys: &Keys, remaining: Remaining) -> Duration {
    match remaining {
        Remaining::For(remaining) => remaining,
        // The lock is free, but the request did not hand it over. A prompt recheck makes the server try again.
        Remaining::Undecided => Duration::ZERO,
        Remaining::NoExpiry => {
            warn!(lock = keys.name(), "the lock has no expiry; waiting for its holder to release it");
            MAX_INTERVAL
        }
    }
}

/// Returns the longest delay until the next recheck of a lock that another library holds. If the server cannot report
/// the release, the first waiter in the queue polls. One waiter is enough, because any recheck that finds the lock free
/// causes a hand-over.
pub(super) fn foreign_interval(context: &Context, keys: &Keys, first_in_queue: bool) -> Duration {
    if first_in_queue && !context.backend.status(keys).tracks_changes {
        MIN_INTERVAL + context.rng.below(MIN_INTERVAL / 2)
    } else {
        FOREIGN_INTERVAL
    }
}

/// Rechecks a lock at once if it is awaited and another library has changed it.
pub(super) fn recheck_foreign(context: &Context, table: &mut Table, keys: &Keys) {
    // `is_foreign` means that the last reply named a foreign holder. Any other holder makes a hand-over on release.
    if let Some(lock) = table.waiters.get_mut(keys).filter(|lock| lock.is_foreign) {
        let now = context.now();
        // `lost_races` detects a series of quick changes. The waiter then sends requests without a pause for a short
        // time, so that one of them finds the lock free.
        lock.lost_races.record_change(now);
        // A reply that is still on its way may predate the change, and must not postpone the recheck.
        table.waiters.missed_push(keys, now);
        if table.waiters.recheck_by(keys, now) {
            context.wake_recheck.notify_one();
        }
    }
}

/// Makes sure that a lock that may become free in `remaining` is rechecked then, if it has waiters.
pub(crate) fn recheck_within(context: &Context, table: &mut Table, keys: &Keys, remaining: Duration) {
    // A short delay gets no jitter, which could be several times as long as the delay itself. An example is the 50 ms
    // for which a release leaves the lock free for Redisson's waiters, which are not in the queue. Passing `is_short`
    // as `first_in_queue` turns the jitter off.
    let is_short = remaining <= MIN_INTERVAL;
    let delay = RecheckPolicy::of(context, table, keys).delay(remaining, is_short, &context.rng);
    if table.waiters.recheck_by(keys, context.now() + delay) {
        context.wake_recheck.notify_one();
    }
}

/// Rechecks a lock that has been released, but can be handed over only after `delay`.
pub(crate) fn recheck_after_release(context: &Context, keys: &Keys, delay: Duration) {
    let mut table = context.table();
    // A reply on another connection may predate the release, and would postpone the recheck by the old holder's lease.
    table.waiters.mark_replies_stale(keys, context.now());
    recheck_within(context, &mut table, keys, delay);
}

/// Records that one of a lock's callers is running, and resumes the lock's rechecks if they were suspended.
pub(crate) fn note_running_caller(context: &Context, table: &mut Table, keys: &Keys) {
    if table.waiters.get_mut(keys).is_some_and(|lock| lock.callers.note_running())
        && table.waiters.recheck_by(keys, context.now())
    {
        context.wake_recheck.notify_one();
    }
}

/// Rechecks the awaited locks that match `filter`, one after another, because a message may have been missed.
pub(crate) fn recheck_now(context: &Context, filter: impl Fn(&Keys) -> bool) {
    let now = context.now();
    let mut table = context.table();
    let locks: Vec<Keys> = table.waiters.locks().filter(|keys| filter(keys)).cloned().collect();
    for (index, keys) in (0..).zip(&locks) {
        // The reply to a request that is in flight may predate the missed message, and must not postpone the recheck.
        table.waiters.missed_push(keys, now);
        let due = now + RECHECK_SPACING * index + context.rng.below(RECHECK_SPACING);
        if table.waiters.recheck_by(keys, due) {
            context.wake_recheck.notify_one();
        }
    }
}

#[cfg(test)]
mod tests;
