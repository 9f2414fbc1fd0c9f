//! Decides whether to warn a call that waits for its own lock.
//!
//! A guard is tied to the task that acquired it. The hold of a call that runs work is tied to no task, because one task
//! often runs such calls side by side. A call inside that work reports its [`Nesting`] instead.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use super::spec::Spec;
use crate::base::warning_limit::LockWarningLimit;
use crate::base::{Keys, Moment};

/// Where a call was made, as the current scope shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Nesting {
    /// Inside work that has the same lock on the same client.
    InsideOwnWork,
    Elsewhere,
}

/// A hash of a lock's name and a task. A collision only causes a spurious warning.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct HolderKey(u32);

impl HolderKey {
    /// The key of a hold behind which no task is warned.
    pub(super) const NO_TASK: Self = Self(0);

    /// Returns the key of a hold that the current task has just acquired.
    pub(crate) fn of_new_hold(spec: &Spec) -> Self {
        if spec.is_for_work { Self::NO_TASK } else { Self::current(&spec.keys) }
    }

    /// Returns the key of the current task, or of the current thread outside a task, as in `block_on`.
    pub(super) fn current(keys: &Keys) -> Self {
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
    /// Limits the warnings about deadlocks. A task may give its guards to other tasks and wait again, in a loop. That is
    /// correct and looks the same.
    pub(crate) warnings: LockWarningLimit,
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

    /// Returns `true`, and counts a warning, if the enclosing work or the current task holds the lock that a call is about to
    /// wait for, and the rate limit allows it.
    pub(crate) fn should_warn(&mut self, keys: &Keys, nesting: Nesting, now: Moment) -> bool {
        let waits_for_itself =
            nesting == Nesting::InsideOwnWork || self.counts.contains_key(&HolderKey::current(keys));
        waits_for_itself && self.warnings.count(keys, now)
    }
}
