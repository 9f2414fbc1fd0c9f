//! Decides whether a lock's first request travels with its `WAIT`, or on a command connection.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32};

use crate::base::Keys;

const HASH_BITS: u32 = 12;

/// Names are hashed to entries. A collision only makes a request take the slower route.
pub(crate) struct Routes {
    locks: Box<[Entry]>,
    /// The number of the latest batch that has taken its jobs from the queue.
    begun: AtomicU32,
    /// The number of the latest batch that has been sent, or has failed.
    sent: AtomicU32,
}

#[derive(Default)]
struct Entry {
    /// The latest reply has refused this client.
    is_refused: AtomicBool,
    /// The batch of the latest request with `WAIT`.
    batch: AtomicU32,
}

impl Default for Routes {
    fn default() -> Self {
        let locks = std::iter::repeat_with(Entry::default).take(1 << HASH_BITS).collect();
        Self { locks, begun: AtomicU32::new(0), sent: AtomicU32::new(0) }
    }
}

impl Routes {
    /// Returns `true` if the request must join the next batch.
    pub(crate) fn choose_wait(&self, keys: &Keys) -> bool {
        let entry = self.entry(keys);
        // On a command connection, the request would overtake one that is in the current or the next batch.
        let follows_unsent = matches!(entry.batch.load(Relaxed).wrapping_sub(self.sent.load(Relaxed)), 1 | 2);
        let waits = follows_unsent || !entry.is_refused.load(Relaxed);
        if waits {
            entry.batch.store(self.begun.load(Relaxed).wrapping_add(1), Relaxed);
        }
        waits
    }

    pub(crate) fn note_reply(&self, keys: &Keys, is_refused: bool) {
        self.entry(keys).is_refused.store(is_refused, Relaxed);
    }

    pub(super) fn note_batch_begun(&self) {
        self.begun.fetch_add(1, Relaxed);
    }

    pub(super) fn note_batch_sent(&self) {
        self.sent.store(self.begun.load(Relaxed), Relaxed);
    }

    fn entry(&self, keys: &Keys) -> &Entry {
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(keys.name());
        &self.locks[(hash >> (u64::BITS - HASH_BITS)) as usize]
    }
}
