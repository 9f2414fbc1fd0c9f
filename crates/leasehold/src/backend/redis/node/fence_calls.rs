//! The fenced calls on one connection, which decide when its supervisor opens another.

use std::collections::BTreeSet;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::sleep;

use crate::backend::redis::conn::Session;
use crate::base::{Clock, Moment, Observable};

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The longest time for which calls with a long timeout keep a dead connection from being replaced.
const MAX_WAIT: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct FenceCalls {
    /// The number of calls that are waiting to be sent.
    waiting: Observable<usize>,
    in_flight: Mutex<InFlight>,
}

#[derive(Default)]
struct InFlight {
    /// The deadline and the number of each call.
    deadlines: BTreeSet<(Moment, u64)>,
    next_number: u64,
}

/// Counts a call as waiting until it is dropped.
pub(super) struct WaitGuard<'a>(&'a FenceCalls);

/// Counts a call as in flight until it is dropped.
pub(super) struct CallGuard<'a> {
    calls: &'a FenceCalls,
    entry: (Moment, u64),
}

impl FenceCalls {
    pub(super) fn note_waiting(&self) -> WaitGuard<'_> {
        self.waiting.update(|count| *count += 1);
        WaitGuard(self)
    }

    pub(super) async fn until_one_waits(&self) {
        self.waiting.wait_for(|count| *count > 0).await;
    }

    pub(super) fn note_sent(&self, deadline: Moment) -> CallGuard<'_> {
        let mut calls = self.in_flight.lock();
        let entry = (deadline, calls.next_number);
        calls.next_number += 1;
        calls.deadlines.insert(entry);
        CallGuard { calls: self, entry }
    }

    /// Waits until every call in flight has ended, or until [`MAX_WAIT`] passes without a reply on `session`. A call that
    /// is no longer polled counts only until its deadline.
    pub(super) async fn until_ended(&self, session: &Session, clock: &Clock) {
        let started = clock.now();
        let limit = || started.max(session.last_reply()) + MAX_WAIT;
        let last_deadline = || self.in_flight.lock().deadlines.last().map(|(deadline, _)| *deadline);
        while last_deadline().is_some_and(|deadline| clock.now() < deadline.min(limit())) {
            sleep(POLL_INTERVAL).await;
        }
    }
}

impl Drop for WaitGuard<'_> {
    fn drop(&mut self) {
        self.0.waiting.update(|count| *count -= 1);
    }
}

impl Drop for CallGuard<'_> {
    fn drop(&mut self) {
        self.calls.in_flight.lock().deadlines.remove(&self.entry);
    }
}
