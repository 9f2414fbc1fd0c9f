//! The time limit of a wait.
//!
//! The limit ends only the steps in which a call sleeps. A request that has been sent gets a grace period for its reply,
//! so that a healthy server is never reported as late and a grant is not wasted.

use std::pin::Pin;
use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use crate::base::{Keys, Moment};
use crate::engine::context::{Context, ensure_runtime};
use crate::engine::state::{LeaveCause, Unserved};
use crate::types::Error;

/// The fixed part of the grace period. It covers a new connection, and the delays of a busy machine.
const GRACE: Duration = Duration::from_millis(500);

/// The grace period is counted in ticks, the last of which have this length. A late tick counts for less, so the time in which the caller's
/// runtime is blocked or saturated, and cannot read a reply, does not count against the server.
const GRACE_TICK: Duration = Duration::from_millis(100);

/// The least that a late tick counts for, so that the grace period ends on any runtime.
const MIN_GRACE_TICK: Duration = Duration::from_millis(10);

/// A server counts as answering until its next reply is overdue by this time. It is shorter than the grace period, so a
/// server that has been silent since the limit does not extend the call.
const MAX_SILENCE: Duration = Duration::from_millis(400);

/// The most round trips that can follow the limit: this client's earlier releases, the acquire request, the withdrawal,
/// and the claim, which can take two on a quorum.
const GRACE_ROUND_TRIPS: u32 = 5;

/// How long the calls of a handle wait for their lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Patience {
    Unlimited,
    /// The call ends within this time and the grace period. With zero, it does not join the queue.
    Limited(Duration),
    /// The call does not join the queue. It has no time limit, so each request gets its full timeout and its retries.
    NoWait,
}

impl Patience {
    /// Returns how long a call may wait for other holders.
    pub(crate) fn max_wait(self) -> Option<Duration> {
        if self == Self::NoWait { Some(Duration::ZERO) } else { self.time_limit() }
    }

    /// Returns the time after which the grace period begins.
    pub(crate) fn time_limit(self) -> Option<Duration> {
        if let Self::Limited(limit) = self { Some(limit) } else { None }
    }
}

/// The instant at which a call stops waiting for its lock, or `None` if it has no limit.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct TimeLimit(Option<Instant>);

impl TimeLimit {
    /// Returns a limit that counts from now. A duration too long for the clock means no limit.
    pub(crate) fn after(within: Option<Duration>) -> Self {
        Self::at(within.and_then(|within| Instant::now().checked_add(within)))
    }

    /// Returns a limit that is later by `delay`.
    pub(super) fn postponed(self, delay: Duration) -> Self {
        Self::at(self.0.and_then(|limit| limit.checked_add(delay)))
    }

    fn at(limit: Option<Instant>) -> Self {
        // tokio rounds a deadline up to the next millisecond, which must not overflow. `GRACE` only serves as an ample
        // margin for that.
        Self(limit.filter(|limit| limit.checked_add(GRACE).is_some()))
    }

    /// Fails if the limit needs a timer, and the caller has no runtime.
    pub(crate) fn ensure_timer(self, keys: &Keys) -> Result<(), Error> {
        if self.is_set() {
            ensure_runtime().map_err(|error| error.with_lock(keys.full_name()))
        } else {
            Ok(())
        }
    }

    pub(super) fn is_set(self) -> bool {
        self.0.is_some()
    }

    pub(super) fn has_passed(self) -> bool {
        self.0.is_some_and(|limit| Instant::now() >= limit)
    }

    /// Describes a call with this limit that leaves a queue now. `cause` matters only before the limit.
    pub(super) fn unserved(self, queue_length: u64, cause: LeaveCause) -> Unserved {
        match cause {
            _ if self.has_passed() => Unserved::TimedOut { queue_length },
            LeaveCause::Dropped => Unserved::Dropped { queue_length },
            LeaveCause::Other => Unserved::Failed { queue_length },
        }
    }

    /// Runs `step`, and returns `None` if the limit passes first. `step` is polled at least once.
    pub(super) async fn run<F: Future>(self, step: F) -> Option<F::Output> {
        match self.0 {
            Some(limit) => timeout_at(limit, step).await.ok(),
            None => Some(step.await),
        }
    }

    /// Runs `call`, and returns `None` if the grace period ends first. The first pause of a new client postpones the limit.
    pub(crate) async fn run_with_grace<F: Future>(
        self,
        context: &Context,
        keys: &Keys,
        mut call: Pin<&mut F>,
    ) -> Option<F::Output> {
        let started = context.now();
        if let Some(output) = self.run(&mut call).await {
            return Some(output);
        }
        let out_of_time = async {
            grace_period(context, keys).await;
            // The pause is read only now, because the call may have opened the first connection.
            let pause = context.backend.status(keys).first_pause_between(started, Moment::NEVER);
            if !pause.is_zero() {
                sleep(pause).await;
            }
        };
        tokio::select! {
            biased;
            output = call => Some(output),
            () = out_of_time => None,
        }
    }
}

/// Sleeps for the three parts of the grace period: `GRACE`, the time for the remaining round trips, and up to one command
/// timeout while the server of `keys` answers other requests.
async fn grace_period(context: &Context, keys: &Keys) {
    let mut grace_left = GRACE;
    // Under overload, thousands of calls are in their grace period, and each tick wakes one. Most of the time is therefore
    // one tick.
    let mut tick = GRACE.saturating_sub(GRACE_TICK);
    while !grace_left.is_zero() {
        let due = Instant::now() + tick;
        sleep_until(due).await;
        grace_left = grace_left.saturating_sub(tick.saturating_sub(due.elapsed()).max(MIN_GRACE_TICK));
        tick = grace_left.min(GRACE_TICK);
    }
    // The round trip is read only now, because the call may have opened the first connection.
    let round_trips = context.backend.status(keys).round_trip * GRACE_ROUND_TRIPS;
    // `ack_timeout` is the time that the replicas may take. It is `None` unless the user has fixed their count.
    sleep(round_trips + context.backend.capabilities().ack_timeout.unwrap_or_default()).await;
    // A server that answers other requests is slow, but has no outage. The request then gets its whole timeout.
    let end = context.now() + context.settings.command_timeout;
    // `next_reply_due` is the time of the server's latest reply, plus the time which that reply took.
    while let Some(due) = context.backend.next_reply_due(keys).map(|due| end.min(due + MAX_SILENCE))
        && context.now() < due
    {
        context.clock.sleep_until(due).await;
    }
}
