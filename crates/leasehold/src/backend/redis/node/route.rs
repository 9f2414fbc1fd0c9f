//! Chooses how an acquisition travels, from what the node remembers about its lock.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::OnceLock;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32};

use crate::base::Keys;

const HASH_BITS: u32 = 12;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Route {
    /// On a command connection, so that a refusal does not wait for the replicas. A hold is acknowledged afterwards.
    Command,
    /// On the acknowledgement connection, together with its `WAIT`.
    WithWait,
    /// In a call of the batch script, which `waits` for the replicas or uses a command connection.
    Batch { waits: bool },
}

/// Names are hashed to the entries of two tables. A collision only makes a request take a slower route.
pub(super) struct Routes {
    /// The lock has recently had a holder or waiters, so the batch script would skip it.
    contended: Box<[AtomicBool]>,
    /// Allocated only for a server with replicas.
    replicated: OnceLock<Box<[Replicated]>>,
    /// The number of the latest batch of the acknowledgement task that has taken its jobs from the queue.
    begun: AtomicU32,
    /// The number of the latest such batch that has been sent, or has failed.
    sent: AtomicU32,
}

/// What decides whether a lock's request travels with its `WAIT`.
#[derive(Default)]
struct Replicated {
    /// The latest reply has refused this client.
    is_refused: AtomicBool,
    /// The acknowledgement task's batch that has the latest request with `WAIT`.
    batch: AtomicU32,
}

impl Default for Routes {
    fn default() -> Self {
        let replicated = OnceLock::new();
        Self { contended: new_table(), replicated, begun: AtomicU32::new(0), sent: AtomicU32::new(0) }
    }
}

impl Routes {
    /// Returns the route of an owner's first request, which the caller must send at once.
    pub(super) fn choose(&self, keys: &Keys, may_wait: bool, may_batch: bool) -> Route {
        match (may_batch && !self.is_contended(keys), may_wait && self.choose_wait(keys)) {
            (true, waits) => Route::Batch { waits },
            (false, true) => Route::WithWait,
            (false, false) => Route::Command,
        }
    }

    /// Returns `true` if the request must join the acknowledgement task's next batch.
    fn choose_wait(&self, keys: &Keys) -> bool {
        let entry = self.replicated(keys);
        // On a command connection, the request would overtake one that is in the current or the next batch.
        let follows_unsent = matches!(entry.batch.load(Relaxed).wrapping_sub(self.sent.load(Relaxed)), 1 | 2);
        let waits = follows_unsent || !entry.is_refused.load(Relaxed);
        if waits {
            entry.batch.store(self.begun.load(Relaxed).wrapping_add(1), Relaxed);
        }
        waits
    }

    pub(super) fn is_contended(&self, keys: &Keys) -> bool {
        self.contended[index(keys)].load(Relaxed)
    }

    pub(super) fn set_contended(&self, keys: &Keys, is_contended: bool) {
        self.contended[index(keys)].store(is_contended, Relaxed);
    }

    /// Records a reply of a server with replicas.
    pub(super) fn note_reply(&self, keys: &Keys, is_refused: bool) {
        self.replicated(keys).is_refused.store(is_refused, Relaxed);
    }

    pub(super) fn note_batch_begun(&self) {
        self.begun.fetch_add(1, Relaxed);
    }

    pub(super) fn note_batch_sent(&self) {
        self.sent.store(self.begun.load(Relaxed), Relaxed);
    }

    fn replicated(&self, keys: &Keys) -> &Replicated {
        &self.replicated.get_or_init(new_table)[index(keys)]
    }
}

fn new_table<T: Default>() -> Box<[T]> {
    std::iter::repeat_with(T::default).take(1 << HASH_BITS).collect()
}

fn index(keys: &Keys) -> usize {
    let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(keys.name());
    (hash >> (u64::BITS - HASH_BITS)) as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_without_replicas_needs_no_table_for_them() {
        let keys = Keys::new("", "a").unwrap();
        let routes = Routes::default();
        assert_eq!(routes.choose(&keys, false, true), Route::Batch { waits: false });
        routes.set_contended(&keys, true);
        assert!(routes.replicated.get().is_none());
    }

    #[test]
    fn contended_locks_rarely_collide_with_others() {
        let locks: Vec<_> = (0..4_000).map(|n| Keys::new("", &n.to_string()).unwrap()).collect();
        let (busy, idle) = locks.split_at(40);
        let routes = Routes::default();
        for keys in busy {
            routes.set_contended(keys, true);
        }
        assert!(busy.iter().all(|keys| routes.is_contended(keys)));
        let collisions = idle.iter().filter(|keys| routes.is_contended(keys)).count();
        assert!(collisions < 200, "{collisions} collisions; about 40 are expected");
        for keys in busy {
            routes.set_contended(keys, false);
        }
        assert!(!locks.iter().any(|keys| routes.is_contended(keys)));
    }
}
