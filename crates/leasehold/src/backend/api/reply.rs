//! The replies of a backend.

use std::time::Duration;

use super::error::BackendError;
use super::request::Ticket;
use crate::base::key::Kind;
use crate::base::owner::OwnerId;
use crate::lease::Stamp;

/// The server's clock, in microseconds since the Unix epoch. Never compared with the client's clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) struct ServerTime(pub(crate) u64);

/// The reply to a request that can change a lock.
#[derive(Debug, Clone)]
pub(crate) struct Reply<T> {
    /// When the request ran. Zero for a release that did not need to read the clock.
    pub(crate) at: ServerTime,
    /// Grants to *other* owners of this client. They replace a push, or repeat one that may have been lost.
    pub(crate) grants: Vec<Grant>,
    /// The script reached its grant limit. Any release continues with the remaining waiters.
    pub(crate) more_to_grant: bool,
    pub(crate) body: T,
}

impl<T> Reply<T> {
    /// Creates a reply without grants.
    pub(crate) fn new(at: ServerTime, body: T) -> Self {
        Self { at, grants: Vec::new(), more_to_grant: false, body }
    }
}

#[derive(Debug, Clone)]
pub(crate) enum AcquireReply {
    /// The owner holds the lock. If `unclaimed`, it was handed over and has only the short claim lease.
    Held { token: u64, remaining: Duration, unclaimed: bool },
    /// The owner is in the queue.
    Queued {
        ticket: Ticket,
        /// The number of waiters ahead of it.
        position: u64,
        /// The request had a ticket, but the owner was no longer in the queue.
        requeued: bool,
        subscribers: Subscribers,
        contention: Contention,
    },
    /// The lock is held, and the request does not wait.
    Busy(Contention),
    /// The lock is held, and the queue has reached `max_waiters`. The owner did not join it.
    QueueFull(Contention),
    /// The owner has a tombstone, so it can never hold the lock.
    OwnerEnded,
}

#[derive(Debug, Clone)]
pub(crate) enum AcquireAllReply {
    /// The token and the remaining lease of each lock.
    Held(Vec<(u64, Duration)>),
    /// Nothing was acquired, because the lock at this index is held.
    Busy(usize, Contention),
    /// Nothing was acquired, because the name at this index is in use by another kind of primitive.
    Refused(usize, BackendError),
    /// One of the owners has a tombstone.
    OwnerEnded,
}

#[derive(Debug, Clone)]
pub(crate) enum VoteReply {
    /// The owner holds the lock on this server, whose process has had its data for `age`.
    Yes { token: u64, remaining: Duration, age: Duration },
    /// Another owner holds the lock on this server.
    Busy(Contention),
    /// The owner has a tombstone on this server.
    OwnerEnded,
}

/// The number of subscribers to this client's channel, as seen by the server that ran the request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Subscribers {
    Count(u64),
    /// The script could not count them.
    Unknown,
}

/// The holder that blocks an acquisition, and the time left on its lease.
#[derive(Debug, Clone)]
pub(crate) struct Contention {
    pub(crate) remaining: Remaining,
    pub(crate) holder: Option<Holder>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Remaining {
    For(Duration),
    /// The record has no expiry, so only a release ends it.
    NoExpiry,
    /// The lock is free, but the script reached its limit while skipping unreachable waiters. Try again.
    Undecided,
}

/// The record stored under a lock's name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Holder {
    /// A record of this library, possibly of another version. Missing or unreadable metadata is `None`.
    Leasehold {
        owner: String,
        token: u64,
        since: Option<ServerTime>,
        lease: Option<Duration>,
        holder_info: String,
        /// The holder has released the lock, which stays blocked until the minimum hold time ends.
        min_hold_pending: bool,
    },
    /// A value that another program wrote. Only an inspection fills in the preview and the fingerprint.
    Foreign {
        /// The Redis type name.
        kind: String,
        /// A short excerpt of the value.
        preview: String,
        fingerprint: String,
    },
    /// Several shared holders, which the script did not list.
    Several,
}

/// A hold that the server created for a waiter, which must claim it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Grant {
    /// The lock's key, including the prefix.
    pub(crate) lock: String,
    pub(crate) kind: Kind,
    pub(crate) owner: OwnerId,
    pub(crate) token: u64,
    /// The lease that remained when the grant was written (in a push) or read (in a reply).
    pub(crate) remaining: Duration,
    /// When the grant was written. Set only for a push from a known server process.
    pub(crate) stamp: Option<Stamp>,
}

/// The result of a claim, an adoption, a renewal or a token raise.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ownership {
    /// The owner holds the lock with this token, and `remaining` was left when the script ran.
    Held { token: u64, remaining: Duration },
    /// The owner does not hold the lock.
    NotHeld(Found),
}

/// What a script found in place of the owner's hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Found {
    Absent,
    Other,
    Foreign,
}

#[derive(Debug, Clone)]
pub(crate) enum ReleaseReply {
    /// The target held the lock and has released it.
    Released {
        /// A side key of the wrong type, or a denied channel, that prevented the hand-over.
        broken_key: Option<String>,
        /// How long the lock stays blocked.
        min_hold_remaining: Duration,
    },
    /// The target did not hold the lock.
    NotHeld {
        /// The target was in the queue.
        queued: bool,
        /// The target was the last owner to release the lock.
        already_released: bool,
        found: Found,
    },
}

impl ReleaseReply {
    /// A release with nothing else to report.
    pub(crate) const RELEASED: Self = Self::Released { broken_key: None, min_hold_remaining: Duration::ZERO };
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ChangeReply {
    /// The change was made. For a latch, the value is the remaining count.
    Applied(u64),
    /// Other holders leave too little capacity, or the latch is already closed.
    Busy,
    /// The owner no longer has a hold.
    NotHeld,
}

#[derive(Debug, Clone)]
pub(crate) struct LockSnapshot {
    pub(crate) at: ServerTime,
    /// `None` if the lock is free.
    pub(crate) holder: Option<Holder>,
    pub(crate) remaining: Remaining,
    pub(crate) waiters: u64,
}

/// The state of a read-write lock, semaphore, latch or barrier.
#[derive(Debug, Clone)]
pub(crate) struct SharedSnapshot {
    pub(crate) at: ServerTime,
    /// The capacity in use. For a latch, the remaining count.
    pub(crate) used: u64,
    /// The capacity stored on the server, which overrides that of each client.
    pub(crate) capacity: Option<u64>,
    pub(crate) waiters: u64,
    /// At most 1,000 of the holds.
    pub(crate) holds: Vec<ShareHold>,
}

#[derive(Debug, Clone)]
pub(crate) struct ShareHold {
    pub(crate) share: u64,
    pub(crate) remaining: Duration,
    pub(crate) holder: Holder,
}
