//! The background releases that have not been attempted yet.
//!
//! A new request for the same name waits for them, so that it does not find a hold that its caller has dropped. A
//! runtime that shuts down does too, or the process would exit before they are sent.
//!
//! A *departure* is the release of a call that ended without a guard, such as a cancelled wait.
//!
//! A release counts as *attempted*, or finished, once its sender has dropped its `PendingRelease`. It need not have
//! succeeded.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tokio_util::sync::CancellationToken;

use crate::base::{Keys, Kind};

#[derive(Default)]
pub(crate) struct PendingReleases {
    state: Mutex<State>,
    /// Wakes the threads in `block_until_attempted` whenever a release finishes.
    finished: Condvar,
}

#[derive(Default)]
struct State {
    /// IDs rise in the order of registration, so they tell earlier releases from later ones.
    next_id: u64,
    /// The IDs of the releases, of any name, that have not been attempted yet.
    unfinished: BTreeSet<u64>,
    /// The same for the releases that are delayed on purpose. New requests do not wait for those.
    delayed: BTreeSet<u64>,
    /// Oldest first. An entry stays until it and all earlier ones of its name have finished. The kind of lock is
    /// ignored, because a hold of one kind also blocks the others.
    by_name: HashMap<Arc<str>, VecDeque<Entry>>,
}

struct Entry {
    id: u64,
    /// For a departure, the kind of its lock, so that `attempted_except_departures` can skip it.
    departure: Option<Kind>,
    /// Cancelled when the entry is removed. Created by the first task that waits for it.
    removed: Option<CancellationToken>,
}

/// One pending release. Dropping it marks the release as attempted.
pub(crate) struct PendingRelease {
    /// The list from which the release removes itself when it is dropped.
    all: Arc<PendingReleases>,
    /// `None` for a delayed release.
    name: Option<Arc<str>>,
    id: u64,
}

/// Whether a wait includes the delayed releases.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Delayed {
    Await,
    #[cfg(feature = "blocking")]
    Ignore,
}

impl PendingReleases {
    /// Adds a release for this name. It is pending until the result is dropped.
    pub(crate) fn register(self: &Arc<Self>, keys: &Keys) -> PendingRelease {
        self.push(keys, None)
    }

    /// Registers the release of a call that has ended without a guard.
    pub(crate) fn register_departure(self: &Arc<Self>, keys: &Keys) -> PendingRelease {
        self.push(keys, Some(keys.kind()))
    }

    /// Registers a release that only a shutdown waits for.
    pub(crate) fn register_delayed(self: &Arc<Self>) -> PendingRelease {
        let mut state = self.state.lock();
        let id = state.next_id;
        state.next_id += 1;
        state.delayed.insert(id);
        PendingRelease { all: Arc::clone(self), name: None, id }
    }

    pub(crate) fn has_delayed(&self) -> bool {
        !self.state.lock().delayed.is_empty()
    }

    fn push(self: &Arc<Self>, keys: &Keys, departure: Option<Kind>) -> PendingRelease {
        let mut state = self.state.lock();
        let id = state.next_id;
        state.next_id += 1;
        state.unfinished.insert(id);
        state.by_name.entry(keys.shared_name()).or_default().push_back(Entry {
            id,
            departure,
            removed: None,
        });
        PendingRelease { all: Arc::clone(self), name: Some(keys.shared_name()), id }
    }

    /// Returns a token that is cancelled when the releases now pending for this name have been attempted, or `None`
    /// if there are none. Later releases do not delay it.
    pub(crate) fn attempted(&self, keys: &Keys) -> Option<CancellationToken> {
        let mut state = self.state.lock();
        let newest = state.by_name.get_mut(keys.name())?.back_mut()?;
        Some(newest.removed.get_or_insert_default().clone())
    }

    /// Like `attempted`, but ignores departures from a lock of the same kind, unless another release was registered
    /// after them. Such a departure usually removes only a queue entry, which does not stop a new wait from joining the
    /// queue. The other releases must come first: the wait would queue behind the hold of a dropped guard, or be
    /// refused because of a waiter of another kind.
    pub(crate) fn attempted_except_departures(&self, keys: &Keys) -> Option<CancellationToken> {
        let mut state = self.state.lock();
        let entries = state.by_name.get_mut(keys.name())?;
        let newest = entries.iter_mut().rfind(|entry| entry.departure != Some(keys.kind()))?;
        Some(newest.removed.get_or_insert_default().clone())
    }

    /// Blocks the thread until all releases now pending have been attempted, for at most `limit`.
    pub(crate) fn block_until_attempted(&self, limit: Duration, delayed: Delayed) {
        let mut state = self.state.lock();
        let end = state.next_id;
        let has_earlier = |ids: &BTreeSet<u64>| ids.first().is_some_and(|oldest| *oldest < end);
        let pending = |state: &mut State| {
            has_earlier(&state.unfinished) || (delayed == Delayed::Await && has_earlier(&state.delayed))
        };
        self.finished.wait_while_for(&mut state, pending, limit);
    }
}

impl Drop for PendingRelease {
    fn drop(&mut self) {
        let mut state = self.all.state.lock();
        let State { unfinished, delayed, by_name, .. } = &mut *state;
        unfinished.remove(&self.id);
        delayed.remove(&self.id);
        let mut removed = Vec::new();
        if let Some(name) = &self.name
            && let Some(entries) = by_name.get_mut(name)
        {
            // Requests can finish out of order. A task waits only on the newest entry that concerns it, so an entry
            // must stay until all earlier ones have finished.
            let finished = entries.iter().take_while(|entry| !unfinished.contains(&entry.id)).count();
            removed.extend(entries.drain(..finished).filter_map(|entry| entry.removed));
            if entries.is_empty() {
                by_name.remove(name);
            }
        }
        // Cancelling a token wakes tasks, so the mutex is unlocked first.
        drop(state);
        removed.iter().for_each(CancellationToken::cancel);
        self.all.finished.notify_all();
    }
}
