//! The invariants of the waitlist. This crate's tests check them whenever effects are applied.

use std::collections::{BTreeMap, BTreeSet};

use super::super::awaited::position;
use super::Waitlist;
use crate::lease::claim_time;

/// A table of up to this many owners is checked after every transition.
const SMALL_TABLE: usize = 12;

impl Waitlist {
    /// The check reads every owner, which would make the tests of long queues quadratic. A large table is therefore
    /// checked once in as many transitions as it has owners.
    pub(crate) fn check_invariants(&self) {
        // Destructors make transitions too. A second panic would abort the process, and hide the results of all tests.
        if std::thread::panicking() {
            return;
        }
        let transitions = self.unchecked_transitions.take() + 1;
        if self.owners.len() > SMALL_TABLE.max(transitions) {
            self.unchecked_transitions.set(transitions);
            return;
        }
        let mut expected = BTreeMap::<_, Vec<_>>::new();
        for (owner, pending) in self.owners.iter().filter(|(_, pending)| pending.is_waiter()) {
            expected.entry(&pending.spec.keys).or_default().push((*owner, pending));
        }
        assert!(self.locks.locks().eq(expected.keys().copied()), "a lock is awaited while it has waiters");
        let mut timers = BTreeSet::new();
        for (keys, waiters) in expected {
            let lock = self.locks.get(keys).unwrap();
            let claim_times =
                waiters.iter().map(|(owner, pending)| (claim_time(pending.spec.uncapped_lease), *owner));
            assert_eq!(lock.claim_times, claim_times.collect(), "a lock knows all its waiters");
            let waiting = waiters.iter().filter(|(_, pending)| pending.is_waiting());
            let positions = waiting.map(|(owner, pending)| position(pending.ticket, *owner));
            assert_eq!(lock.waiting, positions.collect(), "a lock orders its waiters that have no result");
            let has_queued_waiter = waiters.iter().any(|(_, pending)| pending.is_queued());
            assert!(
                lock.recheck_at.is_some() || !has_queued_waiter,
                "a lock with a queued waiter has a timer"
            );
            timers.extend(lock.recheck_at.map(|due| (due, keys.clone())));
        }
        assert_eq!(self.locks.timers, timers, "each timer is in the index once");
    }
}
