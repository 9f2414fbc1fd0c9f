//! Records which task acquired which lock, so that a task that waits for its own lock can be warned.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::time::Duration;

use crate::base::{Keys, Moment};

/// A task may give its guards to other tasks and wait again, in a loop. That is correct and looks the same, so
/// the warning is not repeated for one name within this time.
pub(super) const WARN_INTERVAL: Duration = Duration::from_secs(60);

/// The most names that are warned about within that time.
pub(super) const MAX_WARNINGS: usize = 8;

/// A hash of a lock's name and a task. A collision only causes a spurious warning.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct HolderKey(u32);

impl HolderKey {
    /// Returns the key of the current task, or of the current thread outside a task, as in `block_on`.
    pub(crate) fn current(keys: &Keys) -> Self {
        let caller = tokio::task::try_id().ok_or_else(|| std::thread::current().id());
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one((caller, keys.name()));
        Self((hash >> 32) as u32)
    }
}

/// The number of live holds for each key.
#[derive(Default)]
pub(crate) struct Holders {
    /// A count is needed because a task can have several holds of one name, such as semaphore permits.
    counts: HashMap<HolderKey, u32>,
    /// The locks that were warned about within `WARN_INTERVAL`, and when. It limits the rate of warnings.
    recent_warnings: Vec<(Keys, Moment)>,
}

impl Holders {
    pub(crate) fn is_empty(&self) -> bool {
        self.counts.is_empty()
    }

    pub(super) fn insert(&mut self, key: HolderKey) {
        *self.counts.entry(key).or_default() += 1;
    }

    pub(super) fn remove(&mut self, key: HolderKey) {
        if let Entry::Occupied(count) = self.counts.entry(key).and_modify(|count| *count -= 1)
            && *count.get() == 0
        {
            count.remove();
        }
    }

    /// Returns `true`, and counts a warning, if the current task holds the lock that it is about to wait for. The
    /// limits of [`count_warning`](Self::count_warning) apply.
    pub(crate) fn should_warn(&mut self, keys: &Keys, now: Moment) -> bool {
        self.counts.contains_key(&HolderKey::current(keys)) && self.count_warning(keys, now)
    }

    /// Returns `true`, and counts a warning, unless there were too many recent warnings or one for this lock.
    pub(crate) fn count_warning(&mut self, keys: &Keys, now: Moment) -> bool {
        self.recent_warnings.retain(|(_, at)| now.since(*at) < WARN_INTERVAL);
        let warn = self.recent_warnings.len() < MAX_WARNINGS
            && self.recent_warnings.iter().all(|(name, _)| name != keys);
        if warn {
            self.recent_warnings.push((keys.clone(), now));
        }
        warn
    }
}
