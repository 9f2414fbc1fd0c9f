//! The fenced calls that are waiting for their replies on one connection.

use std::collections::BTreeSet;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::sleep;

use crate::base::{Clock, Moment};

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The longest time for which calls with a long timeout keep a dead connection from being replaced.
const MAX_WAIT: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct CallsInFlight(Mutex<Calls>);

#[derive(Default)]
struct Calls {
    /// The deadline and the number of each call.
    deadlines: BTreeSet<(Moment, u64)>,
    next_number: u64,
}

/// Counts a call as in flight until it is dropped.
pub(super) struct CallGuard<'a> {
    calls: &'a CallsInFlight,
    entry: (Moment, u64),
}

impl CallsInFlight {
    pub(super) fn insert(&self, deadline: Moment) -> CallGuard<'_> {
        let mut calls = self.0.lock();
        let entry = (deadline, calls.next_number);
        calls.next_number += 1;
        calls.deadlines.insert(entry);
        CallGuard { calls: self, entry }
    }

    /// Waits until every call has ended, for at most [`MAX_WAIT`]. A call that is no longer polled counts only until its
    /// deadline.
    pub(super) async fn until_ended(&self, clock: &Clock) {
        let limit = clock.now() + MAX_WAIT;
        while self.0.lock().deadlines.last().is_some_and(|(deadline, _)| clock.now() < limit.min(*deadline)) {
            sleep(POLL_INTERVAL).await;
        }
    }
}

impl Drop for CallGuard<'_> {
    fn drop(&mut self) {
        self.calls.0.lock().deadlines.remove(&self.entry);
    }
}
