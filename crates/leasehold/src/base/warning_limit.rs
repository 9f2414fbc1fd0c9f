//! Limits how often a warning is logged.

use std::time::Duration;

use super::{Keys, Moment};

pub(crate) const INTERVAL: Duration = Duration::from_secs(60);

/// Allows one warning per minute.
#[derive(Debug, Default)]
pub(crate) struct WarningLimit {
    /// Events before this time are only counted.
    next_warning: Moment,
    /// The number of events since the last warning.
    events: u64,
}

impl WarningLimit {
    /// Counts an event. If a warning is due, returns the number of events since the last one.
    pub(crate) fn count(&mut self, now: Moment) -> Option<u64> {
        self.events += 1;
        self.take_due(now)
    }

    /// Returns the number of events since the last warning, if there are any and another warning is allowed.
    pub(crate) fn take_due(&mut self, now: Moment) -> Option<u64> {
        if self.events == 0 || now < self.next_warning {
            return None;
        }
        self.next_warning = now + INTERVAL;
        Some(std::mem::take(&mut self.events))
    }
}

/// Allows one warning per minute about each lock, for a few locks.
#[derive(Default)]
pub(crate) struct LockWarningLimit {
    /// The locks that were warned about in the last minute, and when.
    recent: Vec<(Keys, Moment)>,
}

impl LockWarningLimit {
    pub(crate) const MAX_LOCKS: usize = 8;

    /// Returns `true`, and counts a warning, unless there were too many recent warnings or one for this lock.
    pub(crate) fn count(&mut self, keys: &Keys, now: Moment) -> bool {
        self.recent.retain(|(_, at)| now.since(*at) < INTERVAL);
        let is_allowed =
            self.recent.len() < Self::MAX_LOCKS && self.recent.iter().all(|(name, _)| name != keys);
        if is_allowed {
            self.recent.push((keys.clone(), now));
        }
        is_allowed
    }
}

/// Allows a few warnings per minute, of which the last shows the size of a burst of events.
#[derive(Debug, Default)]
pub(crate) struct BurstLimit {
    interval_end: Moment,
    events: u64,
    /// The number of events at the last warning.
    reported: u64,
}

impl BurstLimit {
    /// Each of the first events gets its own warning.
    const SINGLE_EVENTS: u64 = 3;
    /// Another warning is due when the number of events has grown by this factor.
    const GROWTH: u64 = 4;

    /// Counts an event. If a warning is due, returns the number of events in the current minute.
    pub(crate) fn count(&mut self, now: Moment) -> Option<u64> {
        if now >= self.interval_end {
            *self = Self { interval_end: now + INTERVAL, ..Self::default() };
        }
        self.events += 1;
        if self.events > Self::SINGLE_EVENTS && self.events < self.reported * Self::GROWTH {
            return None;
        }
        self.reported = self.events;
        Some(self.events)
    }
}
