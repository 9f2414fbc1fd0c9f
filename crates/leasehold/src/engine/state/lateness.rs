//! Measures how late the client's timers fire. A new deadline is at least that long before the end of its lease, so
//! that a late timer still reports the loss in time.

use std::time::Duration;

use crate::base::Moment;

/// Delays are collected in periods of this length, so that an old delay stops affecting deadlines.
const WINDOW: Duration = Duration::from_secs(30);

/// The greatest timer delay in the current and the previous window.
#[derive(Debug, Default)]
pub(crate) struct Lateness {
    window_start: Moment,
    current: Duration,
    /// Kept so that a delay is not forgotten as soon as a new window starts.
    previous: Duration,
}

impl Lateness {
    /// Records that a timer that was set for `due` has fired at `now`.
    pub(crate) fn record(&mut self, due: Moment, now: Moment) {
        self.advance(now);
        self.current = self.current.max(now.since(due));
    }

    /// Returns the greatest recent delay.
    pub(crate) fn max(&mut self, now: Moment) -> Duration {
        self.advance(now);
        self.current.max(self.previous)
    }

    /// Starts a new window if the current one has ended.
    fn advance(&mut self, now: Moment) {
        let age = now.since(self.window_start);
        if age >= WINDOW {
            // After two windows, the delay in `current` is too old to count as recent.
            let previous = if age < WINDOW * 2 { self.current } else { Duration::ZERO };
            *self = Self { window_start: now, current: Duration::ZERO, previous };
        }
    }
}
