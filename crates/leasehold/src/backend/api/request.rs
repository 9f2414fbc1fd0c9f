//! The requests to a backend.

use std::sync::Arc;
use std::time::Duration;

use crate::base::{Arrival, Keys, OwnerId};
use crate::types::limits::RW_CAPACITY;

/// How long a tombstone lasts. It must outlast any request that is delayed in the network.
pub(crate) const TOMBSTONE_TTL: Duration = Duration::from_secs(60);

/// A waiter's position in the queue. A waiter that was removed presents it to regain that position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Ticket(pub(crate) u64);

/// The part of a primitive's capacity that an owner requests. It is granted if `count` and the counts of the
/// other holders add up to at most the capacity.
///
/// An exclusive lock and a writer take the whole capacity, and a reader takes one unit. Waiters for a latch or a
/// barrier take nothing: a latch admits them when its count is zero, and a barrier when their number reaches
/// the capacity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Share {
    pub(crate) count: u64,
    pub(crate) capacity: u64,
}

impl Share {
    pub(crate) const LOCK: Self = Self { count: 1, capacity: 1 };
    pub(crate) const READER: Self = Self { count: 1, capacity: RW_CAPACITY };
    pub(crate) const WRITER: Self = Self { count: RW_CAPACITY, capacity: RW_CAPACITY };
    pub(crate) const NOTHING: Self = Self { count: 0, capacity: 0 };
    /// Waits until an exclusive lock is free, without taking it.
    pub(crate) const UNTIL_FREE: Self = Self { count: 0, capacity: 1 };

    /// Returns `false` for a waiter that only passes: a latch, a barrier, or a lock that is free.
    pub(crate) fn is_hold(self) -> bool {
        self.count > 0
    }
}

/// Asks for room in the window of the server that stores a lock.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Admit<'a> {
    pub(crate) keys: &'a Keys,
    pub(crate) priority: Priority,
    pub(crate) arrival: Arrival,
}

/// Decides which request is admitted first while a window is full.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Priority {
    /// A recheck, a withdrawal, a cleanup, or a later step of work that has been admitted.
    Continuation,
    /// The first request of a call.
    New,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Acquire<'a> {
    pub(crate) keys: &'a Keys,
    pub(crate) share: Share,
    pub(crate) owner: OwnerId,
    pub(crate) lease: Duration,
    /// How long a grant lasts unless it is claimed.
    pub(crate) claim_lease: Duration,
    pub(crate) mode: Mode,
    /// The longest time until this client checks the lock again.
    pub(crate) max_recheck_delay: Duration,
    /// An owner without a ticket joins the queue only if it is shorter than this. Zero means no limit.
    pub(crate) max_waiters: u32,
    /// The label, host and process that other clients see. Starts with a letter, and has at most 64 bytes.
    pub(crate) holder_info: &'a str,
    pub(crate) last_contact: LastContact,
    /// The client has not subscribed yet, so the waiter joins as one that polls.
    pub(crate) is_unsubscribed: bool,
}

/// What a waiter at a latch or barrier knows from its earlier requests, in case it has missed its release.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum LastContact {
    /// No earlier request can have queued the waiter.
    #[default]
    None,
    /// The waiter was still queued at this server time, in microseconds.
    QueuedAt(u64),
    /// A request that may have queued the waiter was sent this long ago, and no reply has reported a ticket.
    Unanswered(Duration),
    /// The waiter has queued at a latch whose time limit ends at this server time, in microseconds.
    OpensAt(u64),
}

/// What an acquisition does if the lock is held.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    /// Reports the holder.
    Try,
    /// Joins the queue at the ticket's position, or at the end.
    Wait(Option<Ticket>),
}

#[derive(Debug, Clone)]
pub(crate) struct AcquireAll<'a> {
    /// Every client must list the locks in the same order.
    pub(crate) locks: Vec<(&'a Keys, OwnerId)>,
    pub(crate) lease: Duration,
    pub(crate) holder_info: &'a str,
}

/// A request for one server's vote. It owns its data, because late replies are awaited in the background.
#[derive(Debug)]
pub(crate) struct Vote {
    pub(crate) keys: Keys,
    /// The key that records since when the server's process has had its data.
    pub(crate) start_key: Arc<str>,
    pub(crate) owner: OwnerId,
    pub(crate) lease: Duration,
    pub(crate) holder_info: Arc<str>,
    /// The smallest token that the server may issue.
    pub(crate) min_token: u64,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Claim<'a> {
    pub(crate) keys: &'a Keys,
    pub(crate) owner: OwnerId,
    pub(crate) lease: Duration,
    /// The lease counts from the grant instead of from the claim.
    pub(crate) fixed: bool,
    pub(crate) holder_info: &'a str,
}

#[derive(Debug, Clone)]
pub(crate) struct Renew {
    pub(crate) keys: Keys,
    pub(crate) owner: OwnerId,
    pub(crate) lease: Duration,
    /// The lease has grown, so it replaces the one that other clients see.
    pub(crate) records_lease: bool,
    /// Requests a notification of the record's next change, if the backend supports that.
    pub(crate) track: bool,
}

impl Renew {
    const NO_EXTENSION: Duration = Duration::from_millis(1);

    /// Returns a renewal that only confirms the hold.
    pub(crate) fn without_extension(keys: &Keys, owner: OwnerId) -> Self {
        Self { keys: keys.clone(), owner, lease: Self::NO_EXTENSION, records_lease: false, track: false }
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Release<'a> {
    pub(crate) keys: &'a Keys,
    pub(crate) target: Target<'a>,
    /// How long the server rejects late acquire requests of this owner. `None` if none can be in flight.
    pub(crate) tombstone: Option<Duration>,
    /// The lock stays blocked until this long after it was acquired.
    pub(crate) min_hold: Duration,
}

impl Release<'_> {
    /// Returns `true` if an owner releases its own hold, with no tombstone and no minimum hold time.
    pub(crate) fn is_plain(&self) -> bool {
        matches!(self.target, Target::Own(_)) && self.tombstone.is_none() && self.min_hold.is_zero()
    }
}

/// What a release removes.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Target<'a> {
    /// The hold or queue entry of one of this client's owners.
    Own(OwnerId),
    /// Only the queue entry of one of this client's owners. If the owner has a hold, it is reported as a grant.
    Waiter(OwnerId),
    /// Any client's hold, if it still matches an earlier inspection.
    Inspected { owner: &'a str, token: u64 },
    /// A foreign value, if it still matches an earlier inspection.
    Foreign { kind: &'a str, fingerprint: &'a str },
}

/// Asks the holder of any kind of hold to finish.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RequestStop<'a> {
    pub(crate) keys: &'a Keys,
    pub(crate) owner: OwnerId,
    pub(crate) reason: &'a str,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Adopt<'a> {
    pub(crate) keys: &'a Keys,
    /// The owner that handed the hold off.
    pub(crate) previous_owner: OwnerId,
    pub(crate) previous_token: u64,
    /// The owner that takes the hold over.
    pub(crate) owner: OwnerId,
    pub(crate) lease: Duration,
    /// The most time that the hold may keep from its previous owner. It is at least `lease`.
    pub(crate) cap: Option<Duration>,
    /// How long the server rejects late acquire requests of the previous owner.
    pub(crate) tombstone: Duration,
    pub(crate) holder_info: &'a str,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct RaiseToken<'a> {
    pub(crate) keys: &'a Keys,
    pub(crate) owner: OwnerId,
    /// The new token must be greater than this.
    pub(crate) above: u64,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Change<'a> {
    pub(crate) keys: &'a Keys,
    /// For [`ChangeOp::Share`], the holder. Otherwise an owner used only for this change, which makes it idempotent.
    pub(crate) owner: OwnerId,
    pub(crate) op: ChangeOp,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ChangeOp {
    /// Sets a hold's share, if the other holders leave enough capacity. The second value is a sequence number, so
    /// that a delayed request cannot undo a later one.
    Share(Share, u64),
    /// Stores a semaphore's capacity for all clients. With `None`, each client uses its own again.
    Resize(Option<u64>),
    /// Closes an open latch with this count and an optional expiry.
    Close(u64, Option<Duration>),
    /// Counts a latch down by this amount.
    CountDown(u64),
}
