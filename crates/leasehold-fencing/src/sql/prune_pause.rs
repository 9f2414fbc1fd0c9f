//! Pauses the automatic pruning of a fence after a batch has failed.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// How long a fence runs no batch after one has failed, as it does for a role without `DELETE`.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_hours(1);

/// When the last batch of a fence or its clones has failed.
#[derive(Default)]
pub(super) struct LastFailure(Mutex<Option<Instant>>);

impl LastFailure {
    pub(super) fn is_recent(&self, now: Instant) -> bool {
        let failed_at = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        failed_at.is_some_and(|time| now.duration_since(time) < PAUSE_AFTER_FAILURE)
    }

    pub(super) fn record(&self, now: Instant) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pause_after_a_failure_ends_after_an_hour() {
        let failure = LastFailure::default();
        let now = Instant::now();
        failure.record(now);
        assert_eq!(
            [59, 60].map(|minutes| failure.is_recent(now + Duration::from_mins(minutes))),
            [true, false]
        );
    }
}
