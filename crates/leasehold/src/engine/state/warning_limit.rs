//! Limits how often a warning is logged.

use std::time::Duration;

use crate::base::Moment;

const INTERVAL: Duration = Duration::from_secs(60);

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
        if now < self.next_warning {
            return None;
        }
        self.next_warning = now + INTERVAL;
        Some(std::mem::take(&mut self.events))
    }
}
