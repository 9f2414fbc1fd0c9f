//! The wake-up times of all holds, grouped into buckets so that holds due together are renewed together.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use crate::base::Moment;

/// The most holds in one renewal request. Each blocks the server for about 10 µs. Smaller batches would block it
/// more briefly but more often, and each request costs the client about 50 µs.
pub(crate) const MAX_BATCH: usize = 256;

/// The width of a bucket, about 8 ms.
const BUCKET_MICROS: u64 = 8_192;

#[derive(Default)]
pub(super) struct RenewalQueue {
    /// Indexed by [`bucket_end`]. No bucket is empty.
    buckets: BTreeMap<Moment, Bucket>,
}

struct Bucket {
    /// When the renewal task must wake for this bucket. It is only a lower bound, because removing an owner does not
    /// raise it.
    earliest: Moment,
    owners: BTreeSet<u64>,
}

/// Returns the last moment of the bucket that contains `time`.
pub(super) fn bucket_end(time: Moment) -> Moment {
    // The width is a power of two, so setting the low bits rounds up to the bucket's last microsecond.
    Moment::from_micros(time.as_micros() | (BUCKET_MICROS - 1))
}

impl RenewalQueue {
    pub(super) fn insert(&mut self, due: Moment, owner: u64) {
        let bucket = Bucket { earliest: due, owners: BTreeSet::new() };
        let bucket = self.buckets.entry(bucket_end(due)).or_insert(bucket);
        bucket.earliest = bucket.earliest.min(due);
        bucket.owners.insert(owner);
    }

    /// Removes an owner. `due` must be the time with which it was inserted, because that identifies its bucket.
    pub(super) fn remove(&mut self, due: Moment, owner: u64) {
        if let Entry::Occupied(mut bucket) = self.buckets.entry(bucket_end(due)) {
            bucket.get_mut().owners.remove(&owner);
            if bucket.get().owners.is_empty() {
                bucket.remove();
            }
        }
    }

    /// Moves an owner's wake-up from `old` to `new`.
    pub(super) fn reschedule(&mut self, old: Moment, new: Moment, owner: u64) {
        if bucket_end(old) != bucket_end(new) {
            self.remove(old, owner);
        }
        self.insert(new, owner);
    }

    /// Returns a time that is no later than the earliest wake-up.
    pub(super) fn next_due(&self) -> Option<Moment> {
        self.buckets.values().next().map(|bucket| bucket.earliest)
    }

    /// Returns the owners of every bucket that has a wake-up by `time`.
    pub(super) fn peek_due(&self, time: Moment) -> impl Iterator<Item = u64> {
        let buckets = self.buckets.values().take_while(move |bucket| bucket.earliest <= time);
        buckets.flat_map(|bucket| bucket.owners.iter().copied())
    }

    /// Removes every bucket that has a wake-up by `time`, and returns its owners.
    pub(super) fn take_due(&mut self, time: Moment) -> Vec<u64> {
        let mut owners = Vec::new();
        while let Some(bucket) = self.buckets.first_entry().filter(|bucket| bucket.get().earliest <= time) {
            owners.extend(bucket.remove().owners);
        }
        owners
    }
}
