//! Groups the holds that one script call can renew or check.
//!
//! A key's *hash tag* is the part of it that chooses its shard.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use parking_lot::Mutex;

use crate::backend::api::Renew;
use crate::base::{Keys, Kind};
use crate::engine::context::Context;
use crate::engine::state::MAX_BATCH;

/// The shortest time after which a reply is overdue, so that a short lease does not make ordinary replies overdue.
pub(super) const MIN_TIMEOUT: Duration = Duration::from_millis(50);

/// Returns when a renewal's reply is overdue: after a tenth of the lease, which leaves time for several retries.
pub(super) fn reply_timeout(request: &Renew, command_timeout: Duration) -> Duration {
    (request.lease / 10).max(MIN_TIMEOUT).min(command_timeout)
}

/// Splits `holds` into batches that each fit one script call on this client's backend.
pub(super) fn batches(context: &Context, holds: Vec<Renew>) -> Vec<Vec<Renew>> {
    let unsent = Unsent::new(context.settings.command_timeout);
    unsent.add(context, holds).iter().map(|ticket| unsent.take(ticket)).collect()
}

/// The batches that wait to be sent.
///
/// A batch accepts further holds until it is taken. In a cluster, holds that are due together rarely share a hash slot,
/// so most batches begin with one hold. If the client or a server falls behind, the batches grow, and each renewal
/// costs less.
pub(super) struct Unsent {
    command_timeout: Duration,
    /// The batches of each group, oldest first. No list and no batch is empty.
    groups: Mutex<BTreeMap<Group, VecDeque<Vec<Renew>>>>,
}

/// Stands for one batch in [`Unsent`].
pub(super) struct Ticket {
    /// A lock on the batch's server.
    pub(super) keys: Keys,
    group: Group,
}

/// What the holds of one batch have in common.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    /// This comes first, so that the holds with the shortest leases are sent first.
    timeout: Duration,
    /// Exclusive locks, numbered permits and the other shared holds are renewed by three different calls.
    is_exclusive: bool,
    is_numbered: bool,
    scope: Scope,
}

/// The keys that may share a script call.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Scope {
    /// The server is known to be a single process.
    Server,
    HashSlot(usize),
    /// The server may be a proxy with an unknown hash function.
    HashTag(String),
    /// This owner's hold is sent alone.
    Owner(u64),
}

impl Unsent {
    pub(super) fn new(command_timeout: Duration) -> Self {
        Self { command_timeout, groups: Mutex::default() }
    }

    /// Adds holds, and returns a ticket for each batch that they have begun, in the order for sending.
    pub(super) fn add(&self, context: &Context, holds: Vec<Renew>) -> Vec<Ticket> {
        // A server that is a single process has all keys, so asking about one is enough.
        let can_mix = holds.first().is_some_and(|one| context.backend.status(&one.keys).can_mix_hash_tags);
        self.add_by(holds, |Renew { keys, .. }| {
            if can_mix {
                return Scope::Server;
            }
            let hash_tag = || Scope::HashTag(keys.hashed_part().to_owned());
            context.backend.hash_slot(keys).map_or_else(hash_tag, Scope::HashSlot)
        })
    }

    /// Like [`add`](Self::add), but gives each hold a batch of its own.
    pub(super) fn add_singly(&self, holds: Vec<Renew>) -> Vec<Ticket> {
        self.add_by(holds, |hold| Scope::Owner(hold.owner.count))
    }

    fn add_by(&self, holds: Vec<Renew>, scope: impl Fn(&Renew) -> Scope) -> Vec<Ticket> {
        let mut tickets = Vec::new();
        let mut groups = self.groups.lock();
        for hold in holds {
            let group = Group {
                timeout: reply_timeout(&hold, self.command_timeout),
                is_exclusive: hold.keys.kind() == Kind::Lock,
                is_numbered: hold.keys.kind() == Kind::NumberedPermits,
                scope: scope(&hold),
            };
            let batches = groups.entry(group.clone()).or_default();
            if let Some(newest) = batches.back_mut().filter(|batch| batch.len() < MAX_BATCH) {
                newest.push(hold);
            } else {
                tickets.push(Ticket { keys: hold.keys.clone(), group });
                batches.push_back(vec![hold]);
            }
        }
        tickets.sort_by(|a, b| a.group.cmp(&b.group));
        tickets
    }

    /// Removes the oldest batch of the ticket's group.
    pub(super) fn take(&self, ticket: &Ticket) -> Vec<Renew> {
        let mut groups = self.groups.lock();
        let Some(batches) = groups.get_mut(&ticket.group) else { return Vec::new() };
        let batch = batches.pop_front().unwrap_or_default();
        if batches.is_empty() {
            groups.remove(&ticket.group);
        }
        batch
    }
}

#[cfg(test)]
mod tests;
