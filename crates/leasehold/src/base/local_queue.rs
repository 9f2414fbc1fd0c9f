//! A queue of calls that wait in the client, and the rule that chooses the next one.
//!
//! Calls are served oldest first. Under overload, however, the oldest call is always about to give up, and whatever it
//! gets is wasted. While calls are giving up, the queue therefore serves the newest. The exception is a call that has
//! outlived the one that gave up: it has a longer limit or none, and would otherwise starve.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::clock::Moment;

/// Calls with the same limit give up at slightly different ages, because timers are late.
const TIMER_SLACK: Duration = Duration::from_millis(10);

/// A call's position in a queue. A call that has to wait again keeps it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Arrival {
    pub(crate) at: Moment,
    /// Orders the calls that arrive at the same time.
    id: u64,
}

impl Arrival {
    /// Returns a position that no other call has.
    pub(crate) fn at(at: Moment) -> Self {
        static NEXT_ID: AtomicU64 = AtomicU64::new(0);
        Self { at, id: NEXT_ID.fetch_add(1, Ordering::Relaxed) }
    }
}

pub(crate) struct LocalQueue<T> {
    calls: BTreeMap<Arrival, T>,
    /// The latest call that has given up. It is forgotten when the queue runs empty.
    gave_up: Option<GaveUp>,
}

#[derive(Clone, Copy)]
struct GaveUp {
    at: Moment,
    age: Duration,
}

impl GaveUp {
    /// Returns `true` if a call that has arrived at `arrived` is likely to give up too.
    fn predicts(self, arrived: Moment, now: Moment) -> bool {
        let lifetime = self.age + self.age / 4 + TIMER_SLACK;
        let is_recent = now.since(self.at) <= lifetime;
        is_recent && now.since(arrived) <= lifetime
    }
}

impl<T> Default for LocalQueue<T> {
    fn default() -> Self {
        Self { calls: BTreeMap::new(), gave_up: None }
    }
}

impl<T> LocalQueue<T> {
    pub(crate) fn is_empty(&self) -> bool {
        self.calls.is_empty()
    }

    pub(crate) fn len(&self) -> usize {
        self.calls.len()
    }

    /// Returns when the oldest call has arrived.
    pub(crate) fn oldest(&self) -> Option<Moment> {
        self.calls.first_key_value().map(|(arrival, _)| arrival.at)
    }

    pub(crate) fn push(&mut self, arrival: Arrival, call: T) {
        if self.calls.is_empty() {
            self.gave_up = None;
        }
        self.calls.insert(arrival, call);
    }

    /// Removes a call without changing the order of the others.
    pub(crate) fn remove(&mut self, arrival: Arrival) -> Option<T> {
        self.calls.remove(&arrival)
    }

    /// Removes a call that has given up.
    pub(crate) fn give_up(&mut self, arrival: Arrival, now: Moment) -> Option<T> {
        let call = self.calls.remove(&arrival)?;
        self.gave_up = Some(GaveUp { at: now, age: now.since(arrival.at) });
        Some(call)
    }

    /// Removes and returns the call that is served next.
    pub(crate) fn pop(&mut self, now: Moment) -> Option<T> {
        let oldest = self.oldest()?;
        let oldest_will_give_up = self.gave_up.is_some_and(|gave_up| gave_up.predicts(oldest, now));
        let next = if oldest_will_give_up { self.calls.pop_last() } else { self.calls.pop_first() };
        next.map(|(_, call)| call)
    }
}
