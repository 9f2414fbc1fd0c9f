//! Detects that a waiter keeps losing a lock to another library's clients.
//!
//! A Redisson thread that locks again right after its unlock leaves the lock free for only one round trip. A waiter
//! that sends its request when it learns of the unlock can be too late every time. After a series of quick changes, the
//! waiter therefore sends a *burst* of requests without a pause, so that one of them arrives while the lock is free.

use std::time::Duration;

use crate::base::Moment;

/// The longest time between two changes of one series. Changes that are further apart are renewals or long holds, and a
/// burst would rarely coincide with the end of such a hold.
const MAX_PAUSE: Duration = Duration::from_millis(250);

/// How long the lock must keep changing before each burst.
const PATIENCE: Duration = Duration::from_millis(200);

/// A burst ends after this time or this many requests.
const BURST: Duration = Duration::from_millis(100);
const BURST_REQUESTS: u32 = 500;

/// A waiter that is not first in the queue joins only one in this many bursts, because each burst costs up to
/// `BURST_REQUESTS` requests. It cannot leave them all to the first, which may have crashed.
const LATER_WAITER_PERIOD: u32 = 4;

#[derive(Debug, Default)]
pub(super) struct LostRaces {
    /// When the current series of changes began, or when its latest burst ends. During a burst, this is in the future.
    since: Moment,
    /// When the latest change was reported, which decides whether the next one continues the series.
    last_change: Option<Moment>,
    /// How many more requests the current burst may send.
    requests_left: u32,
    /// The number of bursts in this series, which selects those that a later waiter joins.
    bursts: u32,
}

impl LostRaces {
    /// Records that another library has changed the lock, and starts a burst if the series has lasted long enough.
    pub(super) fn record_change(&mut self, now: Moment) {
        if self.last_change.replace(now).is_none_or(|last| now.since(last) > MAX_PAUSE) {
            // This is the first change, or the first after a pause, so a new series begins.
            self.since = now;
            self.requests_left = 0;
            self.bursts = 0;
        } else if now.since(self.since) >= PATIENCE {
            // Until the burst ends, `now.since(self.since)` is zero, so no further burst starts.
            self.since = now + BURST;
            self.requests_left = BURST_REQUESTS;
            self.bursts = self.bursts.wrapping_add(1);
        }
    }

    /// Returns whether to send the next request without a pause, and counts it.
    pub(super) fn continue_burst(&mut self, now: Moment, first_in_queue: bool) -> bool {
        let takes_part = first_in_queue || self.bursts.is_multiple_of(LATER_WAITER_PERIOD);
        // A burst lasts until `since`, or until its requests are used up.
        let continues = takes_part && now < self.since && self.requests_left > 0;
        self.requests_left -= u32::from(continues);
        continues
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the milliseconds of two seconds in which a request is sent without a pause.
    fn bursts(change_every: u64, first_in_queue: bool) -> Vec<u64> {
        let mut races = LostRaces::default();
        let in_burst = |millis: &u64| {
            let now = Moment::from_micros(millis * 1000);
            if millis.is_multiple_of(change_every) {
                races.record_change(now);
            }
            races.continue_burst(now, first_in_queue)
        };
        (0..2000).filter(in_burst).collect()
    }

    #[test]
    fn only_a_series_of_quick_changes_starts_bursts() {
        assert!(bursts(20, true).into_iter().eq((0..2000).filter(|millis| millis % 300 >= 200)));
        assert!(bursts(300, true).is_empty());
    }

    #[test]
    fn a_later_waiter_joins_every_fourth_burst() {
        assert!(bursts(20, false).into_iter().eq(1100..1200));
    }

    #[test]
    fn a_burst_has_a_limited_number_of_requests() {
        let mut races = LostRaces::default();
        let later = Moment::default() + PATIENCE;
        races.record_change(Moment::default());
        races.record_change(later);
        assert_eq!((0..1000).filter(|_| races.continue_burst(later, true)).count(), 500);
    }
}
