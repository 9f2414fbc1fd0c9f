//! The holds whose keys the server tracks, so that it reports changes to them.
//!
//! An invalidation of an exclusive hold causes a renewal. For a shared hold, that renewal would change the shared
//! record, and make all other holders renew in turn. An invalidation of a shared record therefore marks the client's
//! holds in it for a check.

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::time::Duration;

use crate::base::{Keys, Kind};

/// Tracking starts with a hold's first renewal, which is therefore brought forward to this age. Most holds would
/// otherwise never be tracked, because they end before the usual renewal at a third of their lease. A shorter delay
/// would add a request to the many short holds.
pub(crate) const TRACKING_DELAY: Duration = Duration::from_secs(1);

/// The most holds that one client tracks. All clients share the server's tracking table, which has a million keys
/// by default, and tracking makes a renewal over 50% more expensive for the client.
pub(super) const MAX_TRACKED: usize = 10_000;

/// The owners of tracked holds.
#[derive(Default)]
pub(crate) struct Tracked {
    /// Ordered by group, so that the name in an invalidation leads to its holds.
    owners: BTreeSet<(Group, u64)>,
    /// The groups that are marked for a check. A whole group is marked at once, because a client can have thousands of
    /// holds in one record, and each of its acquisitions and releases changes that record.
    changed: BTreeSet<Group>,
    hasher: BuildHasherDefault<DefaultHasher>,
}

/// The exclusive or the shared holds of a name. A collision of the hash only causes an extra renewal or check.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    name_hash: u64,
    is_shared: bool,
}

impl Tracked {
    pub(crate) fn has_room(&self) -> bool {
        self.owners.len() < MAX_TRACKED
    }

    /// Returns `false` if the limit is reached. A loss of this hold is then detected by its next renewal.
    pub(super) fn insert(&mut self, keys: &Keys, owner: u64) -> bool {
        self.has_room() && self.owners.insert((self.group_of(keys), owner))
    }

    pub(super) fn remove(&mut self, keys: &Keys, owner: u64) {
        self.owners.remove(&(self.group_of(keys), owner));
    }

    pub(crate) fn owners(&self) -> impl Iterator<Item = u64> {
        self.owners.iter().map(|(_, owner)| *owner)
    }

    pub(crate) fn exclusive_owners_of(&self, name: &str) -> impl Iterator<Item = u64> {
        self.members(Group { name_hash: self.hasher.hash_one(name), is_shared: false })
    }

    /// Marks the shared holds of this name, after an invalidation or a failed check. Returns `false` if none is
    /// tracked.
    pub(crate) fn mark_shares_changed(&mut self, name: &str) -> bool {
        let group = Group { name_hash: self.hasher.hash_one(name), is_shared: true };
        let has_holds = self.members(group).next().is_some();
        if has_holds {
            self.changed.insert(group);
        }
        has_holds
    }

    /// Returns the owners of the shared holds that need a check, and clears their marks.
    pub(super) fn take_changed_shares(&mut self) -> Vec<u64> {
        std::mem::take(&mut self.changed).into_iter().flat_map(|group| self.members(group)).collect()
    }

    fn group_of(&self, keys: &Keys) -> Group {
        // The kind of primitive decides, not the share, so the writer of a read-write lock counts as shared too.
        Group { name_hash: self.hasher.hash_one(keys.name()), is_shared: keys.kind() != Kind::Lock }
    }

    /// Returns the owners of the tracked holds in `group`.
    fn members(&self, group: Group) -> impl Iterator<Item = u64> {
        self.owners.range((group, 0)..=(group, u64::MAX)).map(|(_, owner)| *owner)
    }
}
