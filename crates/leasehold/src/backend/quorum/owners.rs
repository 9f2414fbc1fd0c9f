//! What the client knows about each owner's state on each server.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime;

use crate::base::OwnerId;

/// A set of server indices below 64.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ServerSet(u64);

impl ServerSet {
    pub(super) fn insert(&mut self, server: usize) {
        self.0 |= 1 << server;
    }

    pub(super) fn remove(&mut self, server: usize) {
        self.0 &= !(1 << server);
    }

    pub(super) fn contains(self, server: usize) -> bool {
        self.0 & 1 << server != 0
    }

    pub(super) fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    pub(super) fn iter(self) -> impl Iterator<Item = usize> {
        (0..64).filter(move |server| self.contains(*server))
    }
}

#[derive(Debug, Clone, Default)]
pub(super) struct OwnerState {
    /// The server on which the owner queued.
    pub(super) leader: usize,
    /// Servers that may have a hold or a queue entry of the owner.
    pub(super) contacted: ServerSet,
    /// Servers where a vote failed but may still run. They get a tombstone now, and no further vote requests.
    pub(super) barred: ServerSet,
    /// Servers where another request failed but may still run. They get a tombstone when the owner ends.
    pub(super) unconfirmed: ServerSet,
    /// Servers where a background release is in progress. It would also remove any new vote.
    pub(super) releasing: ServerSet,
    /// Servers that reported in a renewal that they have no record of the hold.
    pub(super) missing: ServerSet,
    /// Votes are being withdrawn. This stays set if that call is dropped, because its requests could remove new votes.
    pub(super) is_withdrawing: bool,
    /// The server of each vote request that has had no reply.
    unanswered: Vec<usize>,
    /// The runtime that requested the votes. Requests from any other runtime use another connection.
    runtime: Option<runtime::Id>,
    pub(super) holder_info: Option<Arc<str>>,
    /// The longest time for which a vote may last.
    pub(super) lease: Duration,
}

impl OwnerState {
    pub(super) fn note_vote_sent(&mut self, server: usize) {
        if self.runtime != current_runtime() {
            self.unanswered.iter().for_each(|server| self.unconfirmed.insert(*server));
        }
        self.contacted.insert(server);
        self.unanswered.push(server);
        self.runtime = current_runtime();
    }

    pub(super) fn note_vote_answered(&mut self, server: usize) {
        if let Some(position) = self.unanswered.iter().position(|unanswered| *unanswered == server) {
            self.unanswered.swap_remove(position);
        }
    }

    /// Returns `true` if an earlier request may reach `server` after a release sent from the current task.
    pub(super) fn needs_tombstone(&self, server: usize) -> bool {
        let may_overtake_vote = self.unanswered.contains(&server) && self.runtime != current_runtime();
        may_overtake_vote || self.barred.contains(server) || self.unconfirmed.contains(server)
    }
}

fn current_runtime() -> Option<runtime::Id> {
    runtime::Handle::try_current().ok().map(|runtime| runtime.id())
}

/// The states of this client's live owners.
#[derive(Default)]
pub(super) struct Owners(Mutex<HashMap<u64, OwnerState>>);

impl Owners {
    pub(super) fn get(&self, owner: OwnerId) -> OwnerState {
        self.0.lock().get(&owner.count).cloned().unwrap_or_default()
    }

    /// Changes an owner's state, creating it if necessary.
    pub(super) fn update(&self, owner: OwnerId, change: impl FnOnce(&mut OwnerState)) {
        change(self.0.lock().entry(owner.count).or_default());
    }

    /// Changes an owner's state. Returns `None` if the owner has ended.
    pub(super) fn update_live<T>(
        &self,
        owner: OwnerId,
        change: impl FnOnce(&mut OwnerState) -> T,
    ) -> Option<T> {
        self.0.lock().get_mut(&owner.count).map(change)
    }

    pub(super) fn remove(&self, owner: OwnerId) -> Option<OwnerState> {
        self.0.lock().remove(&owner.count)
    }
}
