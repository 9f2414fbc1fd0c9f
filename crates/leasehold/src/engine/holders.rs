//! Which task acquired which hold, so that a task that waits for its own lock can be warned.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::time::Duration;

use crate::base::clock::Moment;
use crate::base::key::Keys;

/// A task may hand its guards to other tasks and wait again, in a loop. That is correct and looks the same, so
/// the warning is not repeated for one name within this time.
const WARN_INTERVAL: Duration = Duration::from_secs(60);

/// The most names that are warned about within that time.
const MAX_WARNINGS: usize = 8;

/// A hash of a lock's name and a task. A collision only causes a spurious warning.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(crate) struct HolderKey(u32);

impl HolderKey {
    /// The key of the current task, or of the current thread outside a task, as in `block_on`.
    pub(crate) fn current(keys: &Keys) -> Self {
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        let hash = match tokio::task::try_id() {
            Some(task) => hasher.hash_one((true, task)),
            None => hasher.hash_one((false, std::thread::current().id())),
        };
        Self((hash >> 32) as u32 ^ keys.digest())
    }
}

/// The number of live holds for each key.
#[derive(Default)]
pub(crate) struct Holders {
    counts: HashMap<HolderKey, u32>,
    recent_warnings: Vec<(Keys, Moment)>,
}

impl Holders {
    pub(crate) fn is_empty(&self) -> bool {
        self.counts.is_empty()
    }

    pub(crate) fn insert(&mut self, key: HolderKey) {
        *self.counts.entry(key).or_default() += 1;
    }

    pub(crate) fn remove(&mut self, key: HolderKey) {
        if let Entry::Occupied(mut count) = self.counts.entry(key) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }

    /// Whether to warn the current task, which is about to wait for `keys`.
    pub(crate) fn should_warn(&mut self, keys: &Keys, now: Moment) -> bool {
        self.recent_warnings.retain(|(_, at)| now.since(*at) < WARN_INTERVAL);
        let warn = self.counts.contains_key(&HolderKey::current(keys))
            && self.recent_warnings.len() < MAX_WARNINGS
            && self.recent_warnings.iter().all(|(name, _)| name != keys);
        if warn {
            self.recent_warnings.push((keys.clone(), now));
        }
        warn
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_are_limited_for_each_name_and_in_total() {
        let names: Vec<_> = (0..20).map(|n| Keys::new("", &n.to_string()).unwrap()).collect();
        let mut holders = Holders::default();
        for name in &names {
            holders.insert(HolderKey::current(name));
        }
        let mut warnings =
            |names: &[Keys], now| names.iter().filter(|name| holders.should_warn(name, now)).count();
        let start = Moment::default();
        assert_eq!([warnings(&names[..2], start), warnings(&names[..2], start)], [2, 0]);
        assert_eq!(warnings(&names, start), MAX_WARNINGS - 2);
        assert_eq!(warnings(&names[..2], start + WARN_INTERVAL), 2);
    }
}
