//! Decides which names have a crowd: requests that keep arriving faster than their calls are served.
//!
//! Each name has a leaky bucket. A request adds one, a call that is served takes one out, and one leaks out in each
//! [`GROUP_INTERVAL`]. The number of waiters would be a worse measure. It misses the calls that `max_waiters` or a short
//! limit refuses, and it counts a long queue that is served as fast as it grows.

use std::collections::HashMap;

use super::groups::GROUP_INTERVAL;
use crate::base::{Keys, Moment};

/// A name has a crowd while its bucket holds more than this. A smaller burst of calls is sent at once.
pub(crate) const CROWD_SIZE: u32 = 128;

/// The most that a bucket holds, so that a crowd ends soon after its last request.
const CAPACITY: u32 = 2 * CROWD_SIZE;

/// The fewest buckets at which the empty ones are removed.
const MIN_SWEEP_SIZE: usize = 64;

#[derive(Default)]
pub(crate) struct Demand {
    buckets: HashMap<Keys, Bucket>,
    /// The number of buckets that the last sweep has left.
    swept_size: usize,
}

#[derive(Default)]
pub(crate) struct Bucket {
    empty_at: Moment,
    /// The owner of the latest request that was sent outside a group.
    pub(crate) last_single: Option<u64>,
}

impl Bucket {
    pub(crate) fn has_crowd(&self, now: Moment) -> bool {
        self.empty_at.since(now) > GROUP_INTERVAL * CROWD_SIZE
    }
}

impl Demand {
    /// Counts a request, and returns the bucket of its name.
    pub(crate) fn note_request(&mut self, keys: &Keys, now: Moment) -> &mut Bucket {
        if self.buckets.len() >= MIN_SWEEP_SIZE.max(2 * self.swept_size) {
            self.buckets.retain(|_, bucket| bucket.empty_at > now);
            self.swept_size = self.buckets.len();
        }
        let bucket = self.buckets.entry(keys.clone()).or_default();
        bucket.empty_at = (bucket.empty_at.max(now) + GROUP_INTERVAL).min(now + GROUP_INTERVAL * CAPACITY);
        bucket
    }

    /// Counts a call that has got its hold, or has passed.
    pub(crate) fn note_served(&mut self, keys: &Keys, now: Moment) {
        // Most buckets have only this call's request, so the bucket is removed first and put back if it has more.
        let Some((keys, mut bucket)) = self.buckets.remove_entry(keys) else { return };
        let left = bucket.empty_at.since(now).saturating_sub(GROUP_INTERVAL);
        if !left.is_zero() {
            bucket.empty_at = now + left;
            self.buckets.insert(keys, bucket);
        }
    }
}
