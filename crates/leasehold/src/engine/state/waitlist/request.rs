//! An acquire request in flight, and what its reply shows.

use std::sync::Arc;
use std::time::Duration;

use super::awaited::EventCount;
use super::recheck::RecheckPolicy;
use crate::backend::api::{Acquire, AcquireReply, LastContact, Mode, Reply, Ticket};
use crate::base::{Kind, Moment, OwnerId};
use crate::engine::state::spec::Spec;
use crate::lease::{self, Anchor, RunId};
use crate::types::{Busy, Holder, Remaining};

/// An acquire request that the waitlist has recorded as in flight.
pub(crate) struct Request {
    pub(crate) owner: OwnerId,
    /// What the caller asked for, such as the lock, the share and the lease.
    pub(crate) spec: Arc<Spec>,
    /// Whether the owner joins the queue if the lock is held.
    pub(super) mode: Mode,
    /// Decides the time within which this request promises the next recheck.
    pub(super) policy: RecheckPolicy,
    /// When this request was sent, or the first of the earlier ones whose outcome is still unknown. A lease in the
    /// reply may have begun with any of them, so its deadline counts from this time.
    pub(crate) first_sent: Moment,
    pub(super) events_before: EventCount,
    /// The server process that will reply. The reply's clock anchor is stored for it, and applies only to the grants
    /// that it pushes. If this still names an earlier process, the anchor is of no use, and grants from the new process
    /// are claimed before they are used.
    pub(super) run_id: Option<RunId>,
    /// The measured round-trip time, which the claim time must allow for.
    pub(super) round_trip: Duration,
    /// The server had reported the owner as queued before this request was sent. Only then can the reply show that the
    /// server has lost the queue.
    pub(super) was_queued: bool,
    /// What a waiter at a latch or barrier knows, in case it has missed the message that lets it pass.
    pub(super) last_contact: LastContact,
    /// The client has not subscribed to its channel for push messages yet. The waiter therefore joins the queue as one
    /// that polls, because a hand-over skips a waiter that neither polls nor can be notified.
    pub(super) is_unsubscribed: bool,
}

impl Request {
    pub(crate) fn to_acquire(&self) -> Acquire<'_> {
        let spec = &*self.spec;
        Acquire {
            keys: &spec.keys,
            share: spec.share,
            owner: self.owner,
            lease: spec.lease,
            // The length of a grant to this owner. It is longer for a distant server, to leave time for the claim.
            claim_lease: lease::claim_time_at(spec.uncapped_lease, self.round_trip),
            mode: self.mode,
            max_recheck_delay: self.policy.liveness_interval(),
            max_waiters: spec.max_waiters,
            holder_info: &spec.holder_info,
            last_contact: self.last_contact,
            is_unsubscribed: self.is_unsubscribed,
        }
    }

    /// Returns the ticket of an owner that has asked again after it left the queue, as it does after a missed grant. A long
    /// queue drops the client's other waiters in that case, which this reply cannot show.
    pub(super) fn rejoined_ticket(&self, reply: &AcquireReply) -> Option<Ticket> {
        let Mode::Wait(ticket) = self.mode else { return None };
        let has_rejoined =
            matches!(reply, AcquireReply::Queued { requeued: true, .. } | AcquireReply::Held { .. });
        ticket.filter(|_| has_rejoined && !self.was_queued)
    }

    /// Returns a clock anchor for later grants, if the reply names the holder.
    pub(super) fn anchor(&self, Reply { at, body, .. }: &Reply<AcquireReply>) -> Option<Anchor> {
        let (AcquireReply::Queued { contention, .. } | AcquireReply::Busy(contention)) = body else {
            return None;
        };
        // An anchor must predate the grant that it is used for. The holder's token proves that for every grant with a
        // higher token. This includes a `Resting` holder, which has released the lock but keeps it reserved for its
        // `min_hold`. Unreadable metadata yields token 0, which proves nothing, although every grant's token is higher.
        let (Holder::Client(holder) | Holder::Resting(holder)) = contention.holder()? else { return None };
        (holder.token > 0).then_some(Anchor { sent: self.first_sent, server_time: at.0, token: holder.token })
    }
}

/// Returns `true` if the reply to a queued owner suggests that the server has lost the queue, or that the client has
/// missed the owner's grant. Either may affect the client's other waiters too.
///
/// After a normal hand-over, the server reports the hold as unclaimed. A queued owner that gets a full lease instead
/// has therefore not received the lock through a grant that is still valid.
pub(super) fn shows_lost_queue(reply: &AcquireReply, kind: Kind) -> bool {
    match reply {
        // `requeued` means that the request had a ticket, but the owner was no longer in the queue. A waiter normally
        // passes through a push message, and not through its own request.
        AcquireReply::Queued { requeued: true, .. }
        | AcquireReply::Free { .. }
        | AcquireReply::Held { unclaimed: false, .. } => true,
        // At a barrier, this reply means that the server no longer knows whether the owner has passed. At a latch,
        // the latch has vanished. Elsewhere it only reports the owner's tombstone.
        AcquireReply::OwnerEnded => matches!(kind, Kind::Barrier | Kind::Latch),
        _ => false,
    }
}

/// Returns an error message if the key holds foreign data that is not worth waiting for: a value that is not a
/// lock, or one that never expires. Redisson's locks are hashes, and `SET NX` locks are strings.
pub(crate) fn foreign_data_error(contention: &Busy) -> Option<&'static str> {
    match (&contention.holder, contention.remaining) {
        (Some(Holder::Foreign { kind }), _) if kind != "hash" && kind != "string" => {
            Some("the key holds a value that is not a lock; use another name or a prefix")
        }
        (Some(Holder::Foreign { .. }), remaining) if never_expires(remaining) => {
            Some("the key holds another program's value with no expiry; use another name or a prefix")
        }
        _ => None,
    }
}

/// A release that may not use `PERSIST` gives the foreign fields that it keeps an expiry of 100 years instead.
fn never_expires(remaining: Remaining) -> bool {
    const FIFTY_YEARS: Duration = Duration::from_hours(50 * 365 * 24);
    remaining == Remaining::NoExpiry || matches!(remaining, Remaining::For(left) if left > FIFTY_YEARS)
}

#[cfg(test)]
mod tests;
