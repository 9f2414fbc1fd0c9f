//! Holds that may have changed hands: the server says that their keys did.

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, RandomState};
use std::time::Duration;

use tracing::debug;

use super::context::Context;
use super::renew::BATCH;
use super::table::{State, Table};
use crate::base::clock::{self, Moment};
use crate::base::key::Keys;

/// The age at which a hold is asked about first, if the server watches what was renewed: else it would not for the
/// first third of the lease, which is the whole life of most holds. Sooner, and the many short ones would pay for it.
pub(super) const FIRST: Duration = Duration::from_secs(1);

/// Between two batches, when all holds are asked about at once: a flush must not stall the server that has just got
/// it over. 10,000 holds take 80 ms.
const PACE: Duration = Duration::from_millis(2);

/// So many holds of a client are watched at once. All clients share one table on the server, with a million keys by
/// default, and the renewals of those that are watched cost this side more than half as much again.
const MOST: usize = 10_000;

/// Owners of holds that are watched, found by the name of their lock. Names are hashed: two that meet ask once too
/// often.
#[derive(Default)]
pub(crate) struct Watched {
    owners: BTreeSet<(u64, u64)>,
    hasher: RandomState,
}

impl Watched {
    pub(crate) fn has_room(&self) -> bool {
        self.owners.len() < MOST
    }

    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.owners.len()
    }

    /// False when there are enough: this one's loss is found by its next renewal.
    pub(crate) fn insert(&mut self, name: &str, owner: u64) -> bool {
        self.has_room() && self.owners.insert((self.hasher.hash_one(name), owner))
    }

    pub(crate) fn remove(&mut self, name: &str, owner: u64) {
        self.owners.remove(&(self.hasher.hash_one(name), owner));
    }

    fn of(&self, name: &str) -> Vec<u64> {
        let hash = self.hasher.hash_one(name);
        self.owners.range((hash, 0)..=(hash, u64::MAX)).map(|(_, owner)| *owner).collect()
    }
}

impl Table {
    fn doubt(&mut self, owner: u64, at: Moment) {
        self.reschedule(owner, |held| held.schedule.doubt(at));
    }
}

impl Context {
    /// The records of these locks changed, and not by this client: the watchdog asks about the holds at once.
    pub(crate) fn changed(&self, locks: &[String]) {
        if locks.is_empty() {
            return self.doubt_all(|_| true);
        }
        debug!(?locks, "somebody changed the record of a lock that is held");
        let now = clock::now();
        let mut table = self.table();
        for owner in locks.iter().flat_map(|lock| table.watched.of(lock)).collect::<Vec<_>>() {
            table.doubt(owner, now);
        }
        drop(table);
        self.renewals.notify_one();
    }

    /// Any of them may have changed.
    pub(crate) fn doubt_all(&self, affected: impl Fn(&Keys) -> bool) {
        let now = clock::now();
        let mut table = self.table();
        let owners: Vec<u64> = table
            .watched
            .owners
            .iter()
            .map(|(_, owner)| *owner)
            .filter(|owner| matches!(table.get(*owner), Some(State::Held(record)) if affected(&record.keys)))
            .collect();
        debug!(holds = owners.len(), "all holds are asked about");
        for (n, batch) in (0..).zip(owners.chunks(BATCH)) {
            for owner in batch {
                table.doubt(*owner, now + PACE * n);
            }
        }
        drop(table);
        self.renewals.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn there_is_an_end_to_what_is_watched() {
        let mut watched = Watched::default();
        for owner in 0..MOST as u64 {
            assert!(watched.insert("a", owner));
        }
        assert!(!watched.insert("b", 0), "its renewals tell");
        assert!(watched.of("b").is_empty());
        assert_eq!(watched.len(), MOST);
        watched.remove("a", 7);
        assert!(watched.insert("b", 0), "there is room again");
        assert_eq!(watched.of("b"), [0]);
    }
}
