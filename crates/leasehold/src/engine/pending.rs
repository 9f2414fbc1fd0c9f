//! Background releases that have not been attempted yet.
//!
//! Two things wait for them. A new acquisition of the same name does, or it would find the lock held by its own
//! client. A runtime that shuts down does too (`shutdown.rs`), or the process would exit before they are sent.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use crate::base::key::{ByKeys, Keys, Kind};

#[derive(Default)]
pub(crate) struct PendingReleases {
    state: Mutex<State>,
    finished: Condvar,
}

#[derive(Default)]
struct State {
    next_id: u64,
    unfinished: BTreeSet<u64>,
    /// Oldest first. An entry stays until it and all earlier ones of its name have finished.
    by_name: ByKeys<VecDeque<Entry>>,
}

struct Entry {
    id: u64,
    /// Cancelled when the entry is removed. Created by the first task that waits for it.
    removed: Option<CancellationToken>,
}

/// One pending release. Dropping it marks the release as attempted.
pub(crate) struct PendingRelease {
    all: Arc<PendingReleases>,
    name: Keys,
    id: u64,
}

/// A hold of one kind also blocks the other kinds, so only the name counts.
fn name_of(keys: &Keys) -> Keys {
    keys.clone().of_kind(Kind::Lock)
}

impl PendingReleases {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn register(self: &Arc<Self>, keys: &Keys) -> PendingRelease {
        let name = name_of(keys);
        let mut state = self.state();
        let id = state.next_id;
        state.next_id += 1;
        state.unfinished.insert(id);
        state.by_name.entry(name.clone()).or_default().push_back(Entry { id, removed: None });
        PendingRelease { all: Arc::clone(self), name, id }
    }

    /// A token that is cancelled when the releases now pending for this name have been attempted; `None` if
    /// there are none. Later releases do not delay it.
    pub(crate) fn of(&self, keys: &Keys) -> Option<CancellationToken> {
        let mut state = self.state();
        if state.by_name.is_empty() {
            return None;
        }
        let newest = state.by_name.get_mut(&name_of(keys))?.back_mut()?;
        Some(newest.removed.get_or_insert_default().clone())
    }

    /// Blocks the thread until all releases now pending have been attempted, for at most `limit`.
    pub(crate) fn block_until_attempted(&self, limit: Duration) {
        let state = self.state();
        let end = state.next_id;
        let pending = |state: &mut State| state.unfinished.first().is_some_and(|oldest| *oldest < end);
        drop(self.finished.wait_timeout_while(state, limit, pending));
    }
}

impl Drop for PendingRelease {
    fn drop(&mut self) {
        let mut state = self.all.state();
        let State { unfinished, by_name, .. } = &mut *state;
        unfinished.remove(&self.id);
        let mut removed = Vec::new();
        if let Some(entries) = by_name.get_mut(&self.name) {
            let finished = entries.iter().take_while(|entry| !unfinished.contains(&entry.id)).count();
            removed.extend(entries.drain(..finished).filter_map(|entry| entry.removed));
            if entries.is_empty() {
                by_name.remove(&self.name);
            }
        }
        drop(state);
        removed.iter().for_each(CancellationToken::cancel);
        self.all.finished.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_waiter_waits_for_all_earlier_releases_of_its_name_and_no_others() {
        let all = Arc::new(PendingReleases::default());
        let [a, b] = ["a", "b"].map(|name| Keys::new("", name).unwrap());
        let (first, second, _other) = (all.register(&a), all.register(&a), all.register(&b));
        let attempted = all.of(&a.clone().of_kind(Kind::Semaphore)).unwrap();
        let later = all.register(&a);
        drop(second);
        assert!(!attempted.is_cancelled());
        drop(first);
        assert!(attempted.is_cancelled());
        drop(later);
        assert!(all.of(&a).is_none());
    }
}
