//! The records of jobs and slots, which expire like keys on a server.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::Arc;

use crate::base::ServerTime;
use crate::job_records::attempt::Attempts;
use crate::job_records::fixed_slot::SlotId;
use crate::job_records::{JobStatus, Success};

type Name = Arc<str>;

#[derive(Default)]
pub(super) struct Jobs {
    pub(super) statuses: Expiring<Name, JobStatus>,
    pub(super) last_successes: Expiring<Name, Success>,
    pub(super) successes: Expiring<(Name, SlotId), Success>,
    pub(super) attempts: Expiring<(Name, SlotId), Attempts>,
}

impl Jobs {
    pub(super) fn len(&self) -> usize {
        self.statuses.0.len() + self.last_successes.0.len() + self.successes.0.len() + self.attempts.0.len()
    }

    /// Returns the keys of the locks that have or had a job.
    pub(super) fn keys(&self) -> impl Iterator<Item = &Name> {
        self.statuses.0.keys().chain(self.last_successes.0.keys())
    }

    pub(super) fn sweep(&mut self, now: ServerTime) {
        self.statuses.sweep(now);
        self.last_successes.sweep(now);
        self.successes.sweep(now);
        self.attempts.sweep(now);
    }
}

/// Values, each with the time at which it expires.
pub(super) struct Expiring<K, V>(HashMap<K, (V, ServerTime)>);

impl<K, V> Default for Expiring<K, V> {
    fn default() -> Self {
        Self(HashMap::new())
    }
}

impl<K: Hash + Eq, V> Expiring<K, V> {
    pub(super) fn get(&self, key: &K, now: ServerTime) -> Option<&V> {
        self.0.get(key).filter(|(_, end)| *end > now).map(|(value, _)| value)
    }

    /// Returns when the value expires, or zero if there is none.
    pub(super) fn end(&self, key: &K) -> ServerTime {
        self.0.get(key).map(|(_, end)| *end).unwrap_or_default()
    }

    pub(super) fn insert(&mut self, key: K, value: V, end: ServerTime) {
        self.0.insert(key, (value, end));
    }

    pub(super) fn remove(&mut self, key: &K) {
        self.0.remove(key);
    }

    /// Returns the value, which is created if it is absent and is kept at least until `end`.
    pub(super) fn update(&mut self, key: K, now: ServerTime, end: ServerTime) -> &mut V
    where
        V: Default,
    {
        let entry = self.0.entry(key).or_default();
        if entry.1 <= now {
            entry.0 = V::default();
        }
        entry.1 = entry.1.max(end);
        &mut entry.0
    }

    fn sweep(&mut self, now: ServerTime) {
        self.0.retain(|_, (_, end)| *end > now);
    }
}
