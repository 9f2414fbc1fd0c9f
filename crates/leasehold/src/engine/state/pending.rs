//! The state of an owner that does not hold its lock yet.

use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use super::cleanup_queue::ReleaseJob;
use super::spec::Spec;
use crate::backend::api::{BackendError, LastContact, Ticket};
use crate::base::{Moment, OwnerId};
use crate::lease::GrantedLease;
use crate::types::Busy;

/// An owner that is acquiring a lock.
pub(crate) struct PendingAcquire {
    pub(crate) spec: Arc<Spec>,
    /// The owner is in the queue or about to join it. Only then can a grant be meant for it.
    pub(crate) is_waiter: bool,
    pub(crate) stage: Stage,
    pub(crate) ticket: Option<Ticket>,
    /// The request that has no result yet. An owner has at most one.
    pub(crate) in_flight: Option<Purpose>,
    pub(super) residue: ServerResidue,
    /// When the current request was first sent. Kept across retries while its outcome is unknown.
    first_sent: Option<Moment>,
    /// The server reported the owner as queued, and no grant has arrived since.
    pub(crate) queued: bool,
    /// The latest server time at which a barrier party is known to have been queued, or zero.
    pub(crate) queued_at: u64,
    /// When the first request with an unknown outcome was sent, or [`Moment::NEVER`].
    unanswered_since: Moment,
    /// The token of the latest grant, used to ignore duplicate messages.
    pub(crate) granted_token: Option<u64>,
    pub(crate) waker: Option<Waker>,
    /// The latest information about the holder.
    pub(crate) busy: Option<Box<Busy>>,
    /// Whether to store `busy` while queued. Most waiters never read it, and there may be many of them.
    pub(crate) wants_busy: bool,
    /// The error of the latest request, if it failed.
    pub(crate) error: Option<BackendError>,
}

/// Why a request is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The caller tries to become the holder without joining the queue.
    Try,
    /// The caller acquires the lock or joins the queue.
    Wait,
    /// The recheck task repeats a waiter's request.
    Recheck,
}

/// What an owner's finished requests may have left on the server, which determines its cleanup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ServerResidue {
    /// Nothing, so no release is needed.
    None,
    /// A hold or a queue entry, which a release removes.
    Known,
    /// A request has an unknown outcome. It may still arrive, so the release needs a tombstone.
    Unknown,
}

/// The progress of a pending acquisition. Every stage except `Waiting` needs action from the caller's task.
#[derive(Debug, Clone)]
pub(crate) enum Stage {
    Waiting,
    Won(Win),
    /// A request failed, and the recheck task will not retry it.
    Failed(BackendError),
    /// The server has a tombstone for this owner, so it can never acquire the lock. At a barrier, the server no longer
    /// knows whether the owner has passed.
    Tombstoned,
    /// The key holds foreign data that is not worth waiting for. Contains the error message.
    Foreign(&'static str),
    /// The queue has reached `max_waiters`, so the owner did not join it.
    QueueFull,
}

/// How the server made an owner the holder.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Win {
    /// A request that was first sent at `sent` returned a full lease.
    Acquired { sent: Moment, token: u64, remaining: Duration, number: Option<u16> },
    /// A hand-over gave the owner a short lease, which must be claimed.
    Granted(GrantedLease),
}

impl PendingAcquire {
    pub(crate) fn new(spec: Arc<Spec>) -> Self {
        Self {
            spec,
            is_waiter: false,
            stage: Stage::Waiting,
            ticket: None,
            in_flight: None,
            residue: ServerResidue::None,
            first_sent: None,
            queued: false,
            queued_at: 0,
            unanswered_since: Moment::NEVER,
            granted_token: None,
            waker: None,
            busy: None,
            wants_busy: true,
            error: None,
        }
    }

    /// Returns the state of a new owner that replaces this one. It remains a waiter with the same ticket, and keeps
    /// the latest holder and error in case the caller times out before the next reply.
    pub(crate) fn into_successor(self) -> Self {
        let Self { spec, is_waiter, ticket, busy, wants_busy, error, .. } = self;
        Self { is_waiter, ticket, busy, wants_busy, error, ..Self::new(spec) }
    }

    /// Whether an acquire request may be sent: none is in flight, and there is no result to handle.
    pub(crate) fn is_idle(&self) -> bool {
        self.in_flight.is_none() && matches!(self.stage, Stage::Waiting)
    }

    /// Records that a request is being sent, and returns the time of its first transmission.
    pub(crate) fn begin_request(&mut self, purpose: Purpose, now: Moment) -> Moment {
        self.in_flight = Some(purpose);
        *self.first_sent.get_or_insert(now)
    }

    /// Records that a request was answered or failed.
    pub(crate) fn end_request(&mut self, error: Option<&BackendError>) {
        self.in_flight = None;
        if error.is_some_and(|error| error.may_have_run) {
            self.residue = ServerResidue::Unknown;
            self.unanswered_since = self.unanswered_since.min(self.first_sent.unwrap_or(Moment::NEVER));
        } else {
            self.first_sent = None;
        }
        if error.is_none() {
            self.residue = self.residue.max(ServerResidue::Known);
        }
        self.error = error.cloned();
    }

    /// Records that the latest request wrote nothing. Unless an earlier one may have, no release is needed.
    pub(crate) fn wrote_nothing(&mut self) {
        if self.ticket.is_none() && self.residue == ServerResidue::Known {
            self.residue = ServerResidue::None;
        }
    }

    /// Returns since when this owner may have missed its release from a latch or barrier.
    pub(crate) fn last_contact(&self, now: Moment) -> LastContact {
        if self.queued_at > 0 {
            LastContact::QueuedAt(self.queued_at)
        } else if self.spec.share.count == 0 && self.ticket.is_none() && self.unanswered_since <= now {
            LastContact::Unanswered(now.since(self.unanswered_since))
        } else {
            LastContact::None
        }
    }

    /// Whether a request may still reach the server after this owner's release.
    pub(crate) fn needs_tombstone(&self) -> bool {
        self.in_flight.is_some() || self.residue == ServerResidue::Unknown
    }

    /// Returns the release that must follow if the owner leaves now, unless it has left nothing on the server.
    pub(crate) fn cleanup(&self, owner: OwnerId) -> Option<ReleaseJob> {
        let needs_release = self.in_flight.is_some() || self.residue != ServerResidue::None;
        needs_release.then(|| ReleaseJob::for_owner(&self.spec.keys, owner, self.needs_tombstone()))
    }
}
