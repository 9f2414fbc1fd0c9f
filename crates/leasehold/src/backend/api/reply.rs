//! The replies of a backend.

use std::time::Duration;

use super::error::BackendError;
use super::request::Ticket;
use crate::base::{Kind, OwnerId, ServerTime};
use crate::lease::Stamp;
use crate::types::{Busy, ClientHolder};

/// The reply to a request that can change a lock.
#[derive(Debug, Clone)]
pub(crate) struct Reply<T> {
    /// When the request ran. Zero for a release that did not need to read the clock.
    pub(crate) at: ServerTime,
    /// Grants to *other* owners of this client. They replace a push, or repeat one that may have been lost.
    pub(crate) grants: Vec<Grant>,
    /// The script reached its grant limit. Any release continues with the remaining waiters.
    pub(crate) more_to_grant: bool,
    /// What blocked a waiter at the moment of its withdrawal. `None` if nothing did, and for other requests.
    pub(crate) blocker: Option<Box<Busy>>,
    pub(crate) body: T,
}

impl<T> Reply<T> {
    /// Creates a reply without grants.
    pub(crate) fn new(at: ServerTime, body: T) -> Self {
        Self { at, grants: Vec::new(), more_to_grant: false, blocker: None, body }
    }
}

#[derive(Debug, Clone)]
pub(crate) enum AcquireReply {
    /// The owner holds the lock. If `unclaimed`, it was handed over and has only the short claim lease.
    /// `number` is set for a numbered permit that needs no claim.
    Held { token: u64, remaining: Duration, unclaimed: bool, number: Option<u16> },
    /// The owner only waits until the lock is free, and may pass. So may all such waiters with tickets up to `passed`.
    Free { passed: Ticket },
    /// The owner is in the queue.
    Queued {
        ticket: Ticket,
        /// The number of waiters ahead of it.
        position: u64,
        /// The request had a ticket, but the owner was no longer in the queue.
        requeued: bool,
        /// The subscribers to this client's channel on that server, if the script could count them.
        subscribers: Option<u64>,
        /// When the time limit of a latch ends.
        opens_at: Option<ServerTime>,
        contention: Busy,
        /// Set if a shared primitive has several holds, and the server has read them.
        holds: Option<Box<HoldSummary>>,
    },
    /// The lock is held, and the request does not wait.
    Busy(Busy),
    /// The lock is held, and the queue has reached `max_waiters`. The owner did not join it.
    QueueFull(Busy),
    /// The owner has a tombstone, so it can never hold the lock. At a barrier, the server no longer knows whether the
    /// owner has passed. At a latch, the latch has vanished without opening.
    OwnerEnded,
}

/// Describes the holds of a shared primitive. It changes when a hold begins or ends, but not with a renewal.
#[derive(Debug, Clone)]
pub(crate) struct HoldSummary {
    pub(crate) count: usize,
    pub(crate) newest_token: u64,
    pub(crate) oldest: ClientHolder,
}

#[derive(Debug, Clone)]
pub(crate) enum AcquireAllReply {
    /// The token and the remaining lease of each lock.
    Held(Vec<(u64, Duration)>),
    /// Nothing was acquired, because the lock at this index is held.
    Busy(usize, Busy),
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
    Busy(Busy),
    /// The owner has a tombstone on this server.
    OwnerEnded,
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
    /// The owner holds the lock with this token, and `remaining` was left when the script ran. `number` is set for a
    /// numbered permit.
    Held { token: u64, remaining: Duration, number: Option<u16> },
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
        /// Another program has added fields to the lock's key. They were kept, so the lock cannot be acquired.
        has_foreign_fields: bool,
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
    pub(crate) const RELEASED: Self =
        Self::Released { broken_key: None, min_hold_remaining: Duration::ZERO, has_foreign_fields: false };

    pub(crate) fn has_foreign_fields(&self) -> bool {
        matches!(self, Self::Released { has_foreign_fields: true, .. })
    }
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

impl Reply<ReleaseReply> {
    /// Returns `true` if this release, or an earlier copy of it, may have left the lock reserved.
    pub(crate) fn starts_min_hold(&self) -> bool {
        match self.body {
            ReleaseReply::Released { min_hold_remaining, .. } => !min_hold_remaining.is_zero(),
            ReleaseReply::NotHeld { already_released, found, .. } => {
                already_released && found == Found::Foreign
            }
        }
    }
}

/// What a check finds of a shared hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ShareState {
    Held,
    AskedToStop,
    Gone,
}
