//! The state of an owner that does not hold its lock yet.
//!
//! `share.is_hold()` is `false` for a waiter that asks for no hold. To *try* is to ask for the lock without joining its
//! queue.

use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use crate::backend::api::{BackendError, BackendErrorKind, LastContact, Ticket};
use crate::base::{Kind, Moment, OwnerId};
use crate::engine::state::cleanup_queue::{LeaveCause, ReleaseJob, ReleaseKind};
use crate::engine::state::crowd::{Crowd, Weight};
use crate::engine::state::sighting::Sighting;
use crate::engine::state::spec::Spec;
use crate::lease::GrantedLease;
use crate::types::Busy;

/// How many of a call's earlier owners it remembers. The releases of older ones have had that many retries to arrive.
const MAX_FORMER_OWNERS: usize = 16;

/// An owner that is acquiring a lock.
pub(crate) struct PendingAcquire {
    /// The lock and the options of the call.
    pub(super) spec: Arc<Spec>,
    membership: Membership,
    pub(super) stage: Stage,
    /// Sent with each request to join the queue, so that the waiter keeps its position. `None` until it has one.
    pub(super) ticket: Option<Ticket>,
    /// The request that has no result yet. An owner has at most one.
    pub(super) in_flight: Option<Purpose>,
    pub(super) residue: ServerResidue,
    /// When the current request was first sent, which is the earliest time at which its lease can have begun. Kept
    /// across retries while its outcome is unknown.
    first_sent: Option<Moment>,
    /// A server time for `last_contact`, or zero. At a barrier, it is the latest time at which the party is known to have
    /// been queued. At a latch, it is the end of the time limit.
    pub(super) server_time: u64,
    /// When the first request with an unknown outcome was sent, or `Moment::NEVER`. Used by `last_contact`.
    unanswered_since: Moment,
    /// The token of the latest grant, used to ignore duplicate messages.
    pub(super) granted_token: Option<u64>,
    /// Wakes the caller's task when another task has produced a result for it.
    pub(super) waker: Option<Waker>,
    /// The latest information about the holder, which the call reports if it ends without the lock.
    pub(super) sighting: Option<Box<Sighting>>,
    /// The numbers of the owners that this call has used before, latest first. Their holds may not be released yet.
    former_owners: Box<[u64]>,
    /// Whether to store a sighting while queued. Most waiters never read it, and there may be many of them.
    pub(super) wants_busy: bool,
    /// Whether the call logs a warning if one hold blocks it for long.
    pub(super) warns_of_long_wait: bool,
    /// The error of the latest request, if it failed. A call that times out reports it instead of a busy lock.
    pub(super) error: Option<Box<BackendError>>,
    /// Set while the owner is a delegate, which waits for the calls of this crowd.
    pub(super) crowd: Option<Arc<Crowd>>,
    /// What the call found when it joined the queue, which shows the load if it gives up.
    pub(super) joined: Option<Joined>,
    /// The call is a part of work, so it continues while a closing client waits for that work.
    pub(super) is_from_work: bool,
}

/// The queue at the time when a call joined it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Joined {
    place: u32,
    own_waiters: u32,
}

impl Joined {
    pub(crate) fn new(place: u64, own_waiters: u64) -> Self {
        let [place, own_waiters] = [place, own_waiters].map(|count| count.try_into().unwrap_or(u32::MAX));
        Self { place, own_waiters }
    }

    pub(crate) fn queue_length(self) -> u64 {
        self.place.into()
    }

    /// Returns the weight of a call that leaves from `place`, while its client has `own_waiters`.
    pub(crate) fn weight(self, place: Option<u64>, own_waiters: u64) -> Weight {
        Weight::Measured {
            advanced: place.map_or(0, |place| self.queue_length().saturating_sub(place)),
            // The first calls of a burst join before the client has counted the others.
            own_waiters: own_waiters.max(self.own_waiters.into()),
        }
    }
}

/// How far an owner has got with joining the lock's queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Membership {
    /// The owner only tries the lock, so no grant can be meant for it.
    Outside,
    /// The owner is among the client's waiters, but the server has not queued it yet, or has already made its grant.
    Waiter,
    /// The server has reported the owner as queued, and no grant has arrived since.
    Queued,
}

/// Why a request is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The caller tries to become the holder without joining the queue.
    Try,
    /// The caller acquires the lock or joins the queue.
    Wait,
    /// Like `Wait`, but the client has not subscribed to push messages yet, so it cannot be told of a grant. The server
    /// queues the owner as one that polls, and the caller repeats the request after subscribing.
    WaitUnsubscribed,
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

/// How a request has ended that is not an acquire request, such as an adoption.
#[derive(Clone, Copy)]
pub(crate) enum RequestEnd<'a> {
    Applied,
    /// The server has written nothing.
    Rejected,
    Failed(&'a BackendError),
}

/// The progress of a pending acquisition.
#[derive(Debug, Clone)]
pub(crate) enum Stage {
    /// There is no result yet.
    Waiting,
    /// The time limit has passed, but a grant is still accepted until the server replies to the withdrawal.
    Withdrawing,
    /// The caller's task must handle this result.
    Ready(Result<WaitEnd, Failure>),
}

/// What ends a wait in the server's queue.
#[derive(Debug, Clone, Copy)]
pub(crate) enum WaitEnd {
    Won(Win),
    /// The time limit has passed without a grant.
    Withdrawn,
    /// The owner was still waiting for room in the window when its lock got a crowd. The call waits in that crowd instead.
    Recalled,
}

/// Why a request has neither acquired the lock nor queued the owner.
#[derive(Debug, Clone)]
pub(crate) enum Failure {
    /// The request failed, and the recheck task will not retry it.
    Request(BackendError),
    /// The server has a tombstone for this owner, so it can never acquire the lock. At a barrier, this means instead
    /// that the server no longer knows whether the owner has passed, because it remembers a pass for only a minute.
    /// At a latch, it means that the latch has vanished without opening.
    Tombstoned,
    /// The key holds another program's value that is not a lock or never expires, so waiting would not help. Contains
    /// the error message.
    Foreign(&'static str),
    /// The queue has reached `max_waiters`, so the owner did not join it.
    QueueFull,
}

/// How the server made an owner the holder.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Win {
    Acquired(FullLease),
    /// A hand-over gave the owner a short lease, which must be claimed.
    Granted(GrantedLease),
    /// The owner has asked for no hold, and the server has let it pass.
    Passed,
}

/// A lease that needs no claim.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FullLease {
    /// When its request was first sent.
    pub(crate) sent: Moment,
    pub(crate) token: u64,
    /// What the server has reported as left.
    pub(crate) remaining: Duration,
    /// The number of a numbered permit.
    pub(crate) number: Option<u16>,
}

impl Win {
    /// Returns `true` if the server stores a hold for the owner. The server may report a pass in the form of a grant,
    /// whose token is then 0.
    pub(crate) fn is_hold(self) -> bool {
        match self {
            Self::Acquired(FullLease { token, .. }) | Self::Granted(GrantedLease { token, .. }) => token > 0,
            Self::Passed => false,
        }
    }
}

impl PendingAcquire {
    pub(crate) fn new(spec: Arc<Spec>) -> Self {
        Self {
            spec,
            membership: Membership::Outside,
            stage: Stage::Waiting,
            ticket: None,
            in_flight: None,
            residue: ServerResidue::None,
            first_sent: None,
            server_time: 0,
            unanswered_since: Moment::NEVER,
            granted_token: None,
            waker: None,
            sighting: None,
            former_owners: Box::default(),
            wants_busy: true,
            warns_of_long_wait: false,
            error: None,
            crowd: None,
            joined: None,
            is_from_work: false,
        }
    }

    /// Returns an owner that does not store who holds the lock while it is queued. Its caller never learns of the
    /// holder, so it warns of a long wait, unless it is a standby.
    pub(crate) fn without_sightings(spec: Arc<Spec>) -> Self {
        Self { wants_busy: false, warns_of_long_wait: !spec.is_standby, ..Self::new(spec) }
    }

    pub(crate) fn delegate(spec: Arc<Spec>, crowd: Arc<Crowd>) -> Self {
        Self { crowd: Some(crowd), ..Self::new(spec) }
    }

    /// Returns the state of a new owner that replaces this one, whose number is `owner`. It remains a waiter with the same
    /// ticket, and keeps the latest holder and error in case the caller times out before the next reply.
    pub(crate) fn successor(&self, owner: u64) -> Self {
        let earlier = self.former_owners.iter().copied().take(MAX_FORMER_OWNERS - 1);
        Self {
            membership: if self.is_waiter() { Membership::Waiter } else { Membership::Outside },
            ticket: self.ticket,
            sighting: self.sighting.clone(),
            former_owners: std::iter::once(owner).chain(earlier).collect(),
            wants_busy: self.wants_busy,
            warns_of_long_wait: self.warns_of_long_wait,
            error: self.error.clone(),
            is_from_work: self.is_from_work,
            crowd: self.crowd.clone(),
            joined: self.joined,
            ..Self::new(self.spec.clone())
        }
    }

    pub(crate) fn without_ticket(self) -> Self {
        Self { ticket: None, ..self }
    }

    /// Returns the state with which a waiter that has reached its time limit tries the lock once more.
    pub(super) fn into_try(self) -> Self {
        // The owner is still queued if its withdrawal has failed. `Known` becomes `Unknown`, because `wrote_nothing`
        // would otherwise cancel the release if the try finds the lock busy.
        let residue = if self.residue == ServerResidue::None { self.residue } else { ServerResidue::Unknown };
        let Self { spec, is_from_work, former_owners, joined, warns_of_long_wait, .. } = self;
        Self { residue, former_owners, warns_of_long_wait, joined, is_from_work, ..Self::new(spec) }
    }

    pub(crate) fn spec(&self) -> &Arc<Spec> {
        &self.spec
    }

    pub(crate) fn stage(&self) -> &Stage {
        &self.stage
    }

    pub(crate) fn is_waiting(&self) -> bool {
        matches!(self.stage, Stage::Waiting)
    }

    pub(crate) fn win(&self) -> Option<Win> {
        if let Stage::Ready(Ok(WaitEnd::Won(win))) = self.stage { Some(win) } else { None }
    }

    pub(crate) fn has_ticket(&self) -> bool {
        self.ticket.is_some()
    }

    pub(crate) fn has_request_in_flight(&self) -> bool {
        self.in_flight.is_some()
    }

    pub(crate) fn is_delegate(&self) -> bool {
        self.crowd.is_some()
    }

    pub(crate) fn joined(&self) -> Option<Joined> {
        self.joined
    }

    pub(crate) fn sighting(&self) -> Option<&Sighting> {
        self.sighting.as_deref()
    }

    pub(crate) fn error(&self) -> Option<&BackendError> {
        self.error.as_deref()
    }

    /// Whether the owner is in the queue or about to join it. Only then can a grant be meant for it.
    pub(super) fn is_waiter(&self) -> bool {
        self.membership != Membership::Outside
    }

    /// Whether the server has reported the owner as queued, and no grant has arrived since.
    pub(crate) fn is_queued(&self) -> bool {
        self.membership == Membership::Queued
    }

    pub(super) fn become_waiter(&mut self) {
        if !self.is_waiter() {
            self.membership = Membership::Waiter;
        }
    }

    /// Records whether the server has the owner in its queue. The owner must already be a waiter.
    pub(super) fn set_queued(&mut self, is_queued: bool) {
        self.membership = if is_queued { Membership::Queued } else { Membership::Waiter };
    }

    pub(crate) fn former_owners(&self) -> &[u64] {
        &self.former_owners
    }

    pub(crate) fn busy(&self) -> Option<&Busy> {
        self.sighting.as_ref().map(|sighting| &sighting.busy)
    }

    /// Records what the reply to a request of `owner` that was sent at `sent` has shown of the holder. The time of its
    /// arrival proves nothing, because the network may have delayed it.
    ///
    /// A call does not block itself, so a reply that names one of its own owners leaves it without a sighting. That can be a
    /// grant that has crossed a withdrawal, or a hold or a vote whose release has not arrived.
    ///
    /// Every `Busy` that comes from the server passes through here. The calls of a crowd share their delegate's, which is
    /// compared only with the owners of that delegate.
    pub(super) fn note_busy(&mut self, owner: OwnerId, busy: Busy, sent: Moment) {
        let is_own = busy.holder_id().is_some_and(|OwnerId { client, count }| {
            client == owner.client && (count == owner.count || self.former_owners.contains(&count))
        });
        let busy = busy.with_lock(self.spec.keys.full_name());
        self.sighting = (!is_own).then(|| Box::new(Sighting { busy, at: sent }));
    }

    /// If this owner is a delegate, tells its crowd the result of its latest request, and returns that crowd.
    pub(super) fn report_to_crowd(&self, has_joined: bool) -> Option<Arc<Crowd>> {
        let crowd = self.crowd.as_ref()?;
        let mut state = crowd.state();
        state.note_result(self.error.clone());
        if let Some(sighting) = self.sighting.as_deref().filter(|_| self.error.is_none()) {
            state.note_sighting(sighting, self.is_queued(), has_joined);
        }
        Some(crowd.clone())
    }

    /// Whether this owner has no ticket, no error and nothing on the server, as before its first request.
    pub(crate) fn is_new(&self) -> bool {
        self.ticket.is_none() && self.error.is_none() && self.residue == ServerResidue::None
    }

    /// Returns `true` if a withdrawal is useful, because the server may make a grant just as the owner leaves. That
    /// requires an owner that is queued and asks for a hold. After a failed request, the server is not
    /// expected to answer a withdrawal either.
    pub(super) fn can_withdraw(&self) -> bool {
        self.is_queued() && self.error.is_none() && self.spec.share.is_hold()
    }

    /// Records that a withdrawal is about to be sent.
    pub(super) fn begin_withdrawal(&mut self) {
        // A recheck in flight could run after the withdrawal and queue the owner again, so a tombstone is needed.
        if self.in_flight.is_some() {
            self.residue = ServerResidue::Unknown;
        }
    }

    /// Records the result of a withdrawal. If the server has `removed` the queue entry, no release is needed, unless
    /// another request has an unknown outcome.
    pub(super) fn end_withdrawal(&mut self, removed: bool) {
        if removed && self.residue == ServerResidue::Known {
            self.residue = ServerResidue::None;
        }
    }

    /// Whether an acquire request may be sent: none is in flight, and there is no result to handle.
    pub(super) fn is_idle(&self) -> bool {
        self.in_flight.is_none() && self.is_waiting()
    }

    /// Whether the recheck task may send a request for this owner. That would queue an owner that has stopped waiting,
    /// whose caller no longer reads a grant.
    pub(super) fn can_recheck(&self) -> bool {
        self.is_waiter() && self.is_idle()
    }

    /// Records that a request is being sent, and returns the time of its first transmission.
    pub(super) fn begin_request(&mut self, purpose: Purpose, now: Moment) -> Moment {
        self.in_flight = Some(purpose);
        *self.first_sent.get_or_insert(now)
    }

    /// Records that a request was answered or failed.
    pub(super) fn end_request(&mut self, error: Option<&BackendError>) {
        self.in_flight = None;
        // After an error such as a timeout, the server may have run the request. `first_sent` is then kept, because a
        // retry may report a lease that began with the first transmission.
        if error.is_some_and(|error| error.may_have_run) {
            self.residue = ServerResidue::Unknown;
            self.unanswered_since = self.unanswered_since.min(self.first_sent.unwrap_or(Moment::NEVER));
        } else {
            self.first_sent = None;
        }
        // A successful request is assumed to have left a hold or a queue entry, until `wrote_nothing` says otherwise.
        // `max` keeps `Unknown`, because an earlier request may still arrive.
        if error.is_none() {
            self.residue = self.residue.max(ServerResidue::Known);
        }
        self.error = error.cloned().map(Box::new);
    }

    /// Records that the latest request wrote nothing. Unless an earlier one may have, no release is needed.
    pub(super) fn wrote_nothing(&mut self) {
        // An owner with a ticket may have a queue entry from an earlier request.
        if self.ticket.is_none() && self.residue == ServerResidue::Known {
            self.residue = ServerResidue::None;
        }
    }

    /// Returns what the next request tells the server, in case this owner has missed the message that lets it pass. From
    /// it, the server decides whether a party may have passed too long ago to be remembered, and whether a missing latch
    /// has reached its time limit.
    pub(super) fn last_contact(&self, now: Moment) -> LastContact {
        match self.spec.keys.kind() {
            Kind::Latch if self.server_time > 0 => LastContact::OpensAt(self.server_time),
            Kind::Barrier if self.server_time > 0 => LastContact::QueuedAt(self.server_time),
            // A request whose reply was lost may have queued the party, so its age stands in for the time of arrival.
            // `unanswered_since` is `NEVER` if no reply was lost.
            Kind::Barrier if self.ticket.is_none() && self.unanswered_since <= now => {
                LastContact::Unanswered(now.since(self.unanswered_since))
            }
            _ => LastContact::None,
        }
    }

    /// Returns `true` if the recheck task retries after `error`. A waiter keeps its ticket through an outage, and while
    /// the server is out of memory. An owner without a ticket is never rechecked.
    pub(super) fn keeps_waiting_after(&self, error: &BackendError) -> bool {
        // An unacknowledged hold may exist on the primary, so the caller must see the error and release it.
        self.ticket.is_some()
            && error.kind != BackendErrorKind::Unacknowledged
            && (error.is_temporary() || error.kind == BackendErrorKind::OutOfMemory)
    }

    /// Whether a request may still reach the server after this owner's release.
    pub(crate) fn needs_tombstone(&self) -> bool {
        self.in_flight.is_some() || self.residue == ServerResidue::Unknown
    }

    /// Returns the release that must follow if the owner leaves now, unless it has left nothing on the server.
    pub(super) fn cleanup(&self, owner: OwnerId, cause: LeaveCause) -> Option<ReleaseJob> {
        let needs_release = self.in_flight.is_some() || self.residue != ServerResidue::None;
        needs_release.then(|| {
            // A crowd would not help a call that gives up its grant because the replicas are missing.
            let is_unacknowledged = cause != LeaveCause::Dropped
                && self.error().is_some_and(|error| error.kind == BackendErrorKind::Unacknowledged);
            let may_waste_grant = self.ticket.is_some() && self.crowd.is_none() && !is_unacknowledged;
            let waiter = may_waste_grant.then(|| self.spec.clone());
            let kind = ReleaseKind::Departure { has_won: self.win().is_some(), waiter, cause };
            let tombstone = self.needs_tombstone();
            let may_have_acquired = tombstone && self.spec.share.is_hold() && !self.is_queued();
            ReleaseJob { tombstone, may_have_acquired, ..ReleaseJob::new(&self.spec.keys, owner, kind) }
        })
    }
}
