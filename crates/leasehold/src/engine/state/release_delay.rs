//! Decides whether the release after dropped work is delayed, so that a write of that work can arrive first.
//!
//! Under overload, calls with a timeout get a lock just before they are dropped. A delay for each would turn that overload
//! into an outage, and a limit per client would not prevent that for many clients. Each of them sees its own waits dropped,
//! though, and then stops delaying that lock. A lock that a client calls often, or that has a queue, is also delayed rarely.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use crate::base::{Keys, Moment};

const DELAY: Duration = Duration::from_secs(1);

/// Events are remembered for the rest of their period, and for the next one.
const PERIOD: Duration = Duration::from_secs(30);

/// A lock is overloaded once this many of its waits were dropped.
const DROPPED_WAITS: u32 = 3;

/// A lock is hot once the client starts this many calls for it within one [`DELAY`].
const HOT_CALLS: u32 = 8;

/// The most locks that are remembered in one period. A further lock is delayed only if its hold has not waited.
const MAX_LOCKS: usize = 4_096;

/// Returns the delay for a handle with this `max_wait`. Other callers probably have the same limit, and a delay must leave
/// them time to get the lock.
pub(super) fn for_max_wait(max_wait: Option<Duration>) -> Duration {
    max_wait.map_or(DELAY, |limit| DELAY.min(limit / 2))
}

#[derive(Default)]
pub(crate) struct ReleaseDelays {
    current: HashMap<Arc<str>, Events>,
    previous: HashMap<Arc<str>, Events>,
    period_end: Moment,
}

#[derive(Default, Clone, Copy)]
struct Events {
    dropped_waits: u32,
    /// The client has delayed the release of a hold that had waited for the lock.
    has_delayed_queue: bool,
    is_hot: bool,
    /// The calls in the span of one [`DELAY`] that ends at `span_end`.
    calls: u32,
    span_end: Moment,
}

impl ReleaseDelays {
    pub(crate) fn note_dropped_wait(&mut self, keys: &Keys, now: Moment) {
        if let Some(events) = self.events(keys, now) {
            events.dropped_waits = events.dropped_waits.saturating_add(1);
        }
    }

    /// Counts a call if its lock already has an event, so that other calls allocate nothing.
    pub(crate) fn note_call(&mut self, keys: &Keys, now: Moment) {
        let name = keys.name();
        let is_followed =
            self.current.contains_key(name) || self.previous.get(name).is_some_and(|events| events.is_hot);
        if is_followed && let Some(events) = self.events(keys, now) {
            if now >= events.span_end {
                events.calls = 0;
                events.span_end = now + DELAY;
            }
            events.calls = events.calls.saturating_add(1);
            events.is_hot |= events.calls >= HOT_CALLS;
        }
    }

    /// Returns whether to delay the release of a hold whose work was dropped.
    pub(crate) fn allows_delay(&mut self, keys: &Keys, has_waited: bool, now: Moment) -> bool {
        self.advance(now);
        let [current, previous] = [&self.current, &self.previous]
            .map(|period| period.get(keys.name()).copied().unwrap_or_default());
        let is_overloaded = current.dropped_waits.saturating_add(previous.dropped_waits) >= DROPPED_WAITS;
        if is_overloaded || current.is_hot || previous.is_hot {
            return false;
        }
        // From now on, the lock's calls are counted.
        let events = self.events(keys, now);
        // A lock with a queue loses a second of throughput with each delay, even if no wait is dropped.
        if has_waited {
            let Some(events) = events else { return false };
            if current.has_delayed_queue || previous.has_delayed_queue {
                return false;
            }
            events.has_delayed_queue = true;
        }
        true
    }

    /// Returns a lock's events in the current period, or `None` if there is no room for them.
    fn events(&mut self, keys: &Keys, now: Moment) -> Option<&mut Events> {
        self.advance(now);
        let has_room = self.current.len() < MAX_LOCKS || self.current.contains_key(keys.name());
        has_room.then(|| self.current.entry(keys.shared_name()).or_default())
    }

    fn advance(&mut self, now: Moment) {
        if now >= self.period_end {
            let ended = std::mem::take(&mut self.current);
            self.previous = if now < self.period_end + PERIOD { ended } else { HashMap::new() };
            self.period_end = now + PERIOD;
        }
    }
}
