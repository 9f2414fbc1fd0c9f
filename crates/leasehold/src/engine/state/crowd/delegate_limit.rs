//! How many delegates a crowd keeps in the server's queue: as few as keep the lock busy.
//!
//! Each further delegate makes all other clients wait longer for their turns.

use std::time::Duration;

use crate::backend::api::Share;

/// Adjacent readers are served together, so more of them delay nobody.
const MIN_FOR_READERS: u64 = 64;

/// Requests for a few permits get several delegates. With one, each would alternate with the requests for many permits,
/// which would then use nearly all of the semaphore.
const MIN_FOR_SMALL_REQUESTS: u64 = 4;

const MAX: u64 = 1_024;

/// A delegate that has waited this much longer than a few round trips was not needed so early.
const NEEDLESS_WAIT: Duration = Duration::from_millis(10);

pub(super) struct DelegateLimit {
    limit: u64,
    min: u64,
    max: u64,
}

impl DelegateLimit {
    pub(super) fn new(share: Share) -> Self {
        let half_of_the_holders = share.capacity / share.count.max(1) / 2;
        let min = if share == Share::READER {
            MIN_FOR_READERS
        } else {
            half_of_the_holders.clamp(1, MIN_FOR_SMALL_REQUESTS)
        };
        // One is enough for an exclusive hold. The next delegate joins as the hold begins, and so before its release.
        let max = if share.count == share.capacity { 1 } else { MAX };
        Self { limit: min, min, max }
    }

    pub(super) fn get(&self) -> u64 {
        self.limit
    }

    /// Records that a delegate has got its hold after `waited`. `found_room` means that it did not have to queue.
    pub(super) fn note_hold(&mut self, found_room: bool, waited: Duration, round_trip: Duration) {
        // A distant client's delegate spends most of its time in transit, even if it has to queue.
        if found_room || waited <= round_trip * 2 {
            self.limit = self.max.min(self.limit + 1);
        } else if waited > round_trip * 3 + NEEDLESS_WAIT {
            self.limit = self.min.max(self.limit - 1);
        }
    }
}
