//! Sends an acquire request and applies its reply, for callers and for the recheck task.

use std::sync::Arc;
use std::time::Duration;

use tracing::{debug, trace};

use super::timers::{self, MIN_INTERVAL, RecheckPolicy};
use super::{grant, passing};
use crate::backend::api::{
    Acquire, AcquireReply, BackendError, BackendErrorKind, Call, LastContact, Mode, Reply, ShardStatus,
    Ticket,
};
use crate::base::{Kind, Moment, OwnerId};
use crate::engine::context::Context;
use crate::engine::state::{FullLease, Joined, Purpose, ReleaseJob, Spec, Stage, Table, Win};
use crate::lease::{self, Anchor, GrantSource, GrantedLease, RunId};
use crate::types::{Busy, Holder, Remaining};

/// An acquire request that is recorded in the table as in flight.
pub(crate) struct AcquireCall {
    owner: OwnerId,
    /// What the caller asked for, such as the lock, the share and the lease.
    spec: Arc<Spec>,
    /// Whether the owner joins the queue if the lock is held.
    mode: Mode,
    /// The time within which this client promises its next recheck. After it, a hand-over may skip the client's waiters
    /// as dead.
    liveness_interval: Duration,
    /// When this request was sent, or the first of the earlier ones whose outcome is still unknown. A lease in the
    /// reply may have begun with any of them, so its deadline counts from this time.
    first_sent: Moment,
    /// The server process that will reply. The reply's clock anchor is stored for it, and applies only to the grants
    /// that it pushes. If this still names an earlier process, the anchor is of no use, and grants from the new process
    /// are claimed before they are used.
    run_id: Option<RunId>,
    /// The measured round-trip time, which the claim time must allow for.
    round_trip: Duration,
    /// The server had reported the owner as queued before this request was sent. Only then can the reply show that the
    /// server has lost the queue.
    was_queued: bool,
    /// Since when a waiter at a latch or barrier may have missed the message that lets it pass.
    last_contact: LastContact,
    /// The client has not subscribed to its channel for push messages yet. The waiter therefore joins the queue as one
    /// that polls, because a hand-over skips a waiter that neither polls nor can be notified.
    is_unsubscribed: bool,
}

impl AcquireCall {
    /// Records a request as in flight. `purpose` says whether it is a try, a caller's wait or a recheck.
    ///
    /// Returns `None` if the owner has finished, has a result to handle, or already has a request in flight, whose
    /// reply serves just as well.
    pub(crate) fn begin(
        context: &Context,
        table: &mut Table,
        owner: OwnerId,
        purpose: Purpose,
    ) -> Option<Self> {
        let pending = table.pending(owner.count).filter(|pending| pending.is_idle())?;
        let now = context.now();
        let first_sent = pending.begin_request(purpose, now);
        let last_contact = pending.last_contact(now);
        // `Try` only reports the holder. `Wait` joins the queue at the ticket, or at the end if there is none yet.
        let mode = if purpose == Purpose::Try { Mode::Try } else { Mode::Wait(pending.ticket) };
        let spec = pending.spec.clone();
        let was_queued = pending.is_queued();
        let liveness_interval = RecheckPolicy::of(context, table, &spec.keys).liveness_interval();
        let ShardStatus { run_id, round_trip, .. } = context.backend.status(&spec.keys);
        Some(Self {
            owner,
            spec,
            mode,
            liveness_interval,
            first_sent,
            run_id,
            round_trip,
            was_queued,
            last_contact,
            is_unsubscribed: purpose == Purpose::WaitUnsubscribed,
        })
    }

    /// Sends the request. The caller must pass the result to `finish`.
    pub(crate) fn send<'a>(&'a self, context: &'a Context) -> Call<'a, Reply<AcquireReply>> {
        context.backend.acquire(self.request(), context.settings.command_timeout)
    }

    fn request(&self) -> Acquire<'_> {
        let spec = &*self.spec;
        Acquire {
            keys: &spec.keys,
            share: spec.share,
            owner: self.owner,
            lease: spec.lease,
            // The length of a grant to this owner. It is longer for a distant server, to leave time for the claim.
            claim_lease: lease::claim_time_at(spec.lease, self.round_trip),
            mode: self.mode,
            max_recheck_delay: self.liveness_interval,
            max_waiters: spec.max_waiters,
            holder_info: &spec.holder_info,
            last_contact: self.last_contact,
            is_unsubscribed: self.is_unsubscribed,
        }
    }

    /// Applies the result of the request and wakes the owner's task.
    pub(crate) fn finish(&self, context: &Context, result: Result<Reply<AcquireReply>, BackendError>) {
        let keys = &self.spec.keys;
        let owner = self.owner.count;
        let mut table = context.table();
        let is_pending = table.pending(owner).is_some();
        let queue_lost =
            self.was_queued && result.as_ref().is_ok_and(|reply| shows_lost_queue(&reply.body, keys.kind()));
        let mut is_stale = false;
        if let Some(lock) = table.waiters.get_mut(keys) {
            // If the client has reconnected or the lock has changed since the request was sent, the reply may describe
            // an earlier state or another server. It is then not used as a clock anchor.
            is_stale = lock.is_stale(self.first_sent);
            // An anchor is valid for one server process's clock, so none is stored if that process is unknown.
            if !is_stale && let Some((run_id, anchor)) = self.run_id.zip(self.anchor(&result)) {
                lock.anchors.insert(run_id, anchor);
            }
            // Normally a reply that shows a lost queue starts a requeue below. That is not certain if the owner has
            // left, or if the request has failed: it may have put the owner back in the queue, so that later replies
            // look normal. In both cases, this flag makes the next `Queued` reply start the requeue.
            lock.queue_uncertain |= (queue_lost && !is_pending) || (self.was_queued && result.is_err());
        }
        // While the request was in flight, the call may have been dropped, or the client may have been closed.
        let Some(pending) = table.pending(owner) else {
            // An owner that is still in the table is held, abandoned or being released, and is cleaned up from there.
            let is_finished = table.get(owner).is_none();
            drop(table);
            if is_finished && matches!(result, Ok(Reply { body: AcquireReply::Held { .. }, .. })) {
                // The owner left during the request, which has acquired the lock. The release that it queued on leaving
                // normally frees the lock. This one is a safeguard: if that release has failed, the lock would stay
                // taken for a whole lease.
                context.queue_release(ReleaseJob {
                    tombstone: true,
                    ..ReleaseJob::for_unused_win(keys, self.owner)
                });
            }
            return;
        };
        // Records what the request may have left on the server, which decides whether leaving needs a release.
        pending.end_request(result.as_ref().err());
        match &result {
            Ok(reply) => self.apply_reply(context, &mut table, reply, is_stale),
            Err(error) => self.apply_error(context, &mut table, error),
        }
        // Only a `Queued` reply acts on `queue_uncertain`, and clears it.
        let is_queued = matches!(result, Ok(Reply { body: AcquireReply::Queued { .. }, .. }));
        let was_uncertain = is_queued
            && table.waiters.get_mut(keys).is_some_and(|lock| std::mem::take(&mut lock.queue_uncertain));
        let waker = table.pending(owner).and_then(|pending| pending.waker.take());
        let crowd = table.pending(owner).and_then(|pending| pending.report_to_crowd(!self.was_queued));
        // The woken task locks the table, and so do the handlers below.
        drop(table);
        if let Some(waker) = waker {
            waker.wake();
        }
        if let Some(crowd) = crowd {
            crowd.news.notify_waiters();
        }
        let rejoined = result.as_ref().ok().and_then(|reply| self.rejoined_ticket(&reply.body));
        if let Ok(reply) = result {
            // A reply also lists the grants to this client's other owners, and the ticket up to which waiters pass.
            grant::handle_reply_grants(context, keys, &reply, self.first_sent);
            if let AcquireReply::Free { passed } = reply.body {
                passing::handle(context, keys, passed);
            }
        }
        // If the server has lost the queue, the client's other waiters must rejoin it. This comes after the grants,
        // because a waiter that has a grant does not need to rejoin. `start_requeue` leaves out `owner`, and returns
        // `false` if there is no other waiter or a requeue is already in progress.
        let has_requests = if queue_lost || was_uncertain {
            context.table().waiters.get_mut(keys).is_some_and(|lock| lock.start_requeue(owner))
        } else {
            rejoined.is_some_and(|ticket| context.table().probe_waiter_after(keys, ticket))
        };
        if has_requests {
            context.wake_recheck.notify_one();
        }
    }

    /// Returns the ticket of an owner that has asked again after it left the queue, as it does after a missed grant. A long
    /// queue drops the client's other waiters in that case, which this reply cannot show.
    fn rejoined_ticket(&self, reply: &AcquireReply) -> Option<Ticket> {
        let Mode::Wait(ticket) = self.mode else { return None };
        let has_rejoined =
            matches!(reply, AcquireReply::Queued { requeued: true, .. } | AcquireReply::Held { .. });
        ticket.filter(|_| has_rejoined && !self.was_queued)
    }

    /// Updates the owner's stage and ticket, and the lock's recheck timer, from a successful reply.
    ///
    /// `is_stale` means that a push message may have been missed since the request was sent.
    fn apply_reply(&self, context: &Context, table: &mut Table, reply: &Reply<AcquireReply>, is_stale: bool) {
        let keys = &self.spec.keys;
        let owner = self.owner.count;
        let sent = self.first_sent;
        if self.is_unsubscribed && matches!(reply.body, AcquireReply::Queued { .. }) {
            // A call that has not subscribed usually finds the lock free, so it is added to the lock's waiters, which
            // get grants and rechecks, only now.
            table.make_waiter(owner);
        }
        // The highest ticket that is known to have passed, if any has.
        let passed = table.waiters.get(keys).and_then(|lock| lock.passed);
        // An owner that asked for a hold never passes, whatever its ticket. `Some(_) <= None` is false.
        let has_passed = |ticket| !self.spec.share.is_hold() && Some(ticket) <= passed;
        let own_waiters = table.waiters.count(keys);
        let Some(pending) = table.pending(owner) else { return };
        trace!(lock = keys.name(), owner = %self.owner, body = ?reply.body, "acquire reply");
        let stage = match &reply.body {
            // `unclaimed` means that the owner has only a grant from a hand-over, which it must still claim.
            &AcquireReply::Held { token, remaining, unclaimed, number } => Some(Stage::Won(if unclaimed {
                Win::Granted(GrantedLease { token, remaining, source: GrantSource::Reply { sent } })
            } else {
                Win::Acquired(FullLease { sent, token, remaining, number })
            })),
            AcquireReply::Free { .. } => Some(Stage::Won(Win::Passed)),
            // Push messages use another connection. The message that lets this ticket pass can therefore arrive before
            // the reply that assigns the ticket, and it is not sent again.
            AcquireReply::Queued { ticket, .. } if has_passed(*ticket) => Some(Stage::Won(Win::Passed)),
            AcquireReply::Queued { ticket, position, contention, .. } => {
                // A grant or a withdrawal may have overtaken this reply. The owner then no longer counts as queued.
                pending.set_queued(matches!(pending.stage, Stage::Waiting));
                pending.joined.get_or_insert(Joined::new(position + 1, own_waiters));
                // Stores the holder and the position for a caller that may report them. `position` counts the waiters
                // ahead, whereas `place` starts at 1.
                if pending.wants_busy {
                    pending.note_busy(
                        self.owner,
                        Busy { place: Some(position + 1), ..contention.clone() },
                        sent,
                    );
                }
                table.set_ticket(owner, *ticket);
                if keys.kind() == Kind::Barrier {
                    // Stores the server time at which the party was still queued. Later requests send it as
                    // `last_contact`, so that the server can tell whether the party has passed since.
                    table.confirm_queued(keys, owner, reply.at.0);
                }
                // The lease in a stale reply may have ended already, so the lock is rechecked soon.
                let delay = if is_stale {
                    MIN_INTERVAL
                } else {
                    // The recheck is due when the holder's lease ends, or earlier if the client polls.
                    let remaining = timers::time_until_free(keys, contention.remaining);
                    RecheckPolicy::of(context, table, keys).delay(remaining, *position == 0, &context.rng)
                };
                // Another library does not respect the queue. If its clients keep taking the lock first, the waiter
                // sends a *burst* of requests without a pause, during which `continue_burst` returns `true`. The first
                // waiter in the queue joins every burst. The others join only some, in case the first has crashed.
                // `is_foreign` is stored so that an invalidation of the key causes a recheck.
                let in_burst = table.waiters.get_mut(keys).is_some_and(|lock| {
                    lock.is_foreign = contention.is_foreign();
                    lock.is_foreign && lock.lost_races.continue_burst(context.now(), *position == 0)
                });
                // A foreign holder makes no hand-over when it releases the lock, so the lock is rechecked more often.
                let delay = if in_burst {
                    Duration::ZERO
                } else if contention.is_foreign() {
                    delay.min(timers::foreign_interval(context, keys, *position == 0))
                } else {
                    delay
                };
                self.schedule_recheck(context, table, delay);
                foreign_data_error(contention).map(Stage::Foreign)
            }
            // In this reply and the next, the owner has not joined the queue. `wrote_nothing` saves its release, and
            // `note_busy` stores the holder for the caller's result.
            AcquireReply::Busy(contention) => {
                pending.wrote_nothing();
                pending.note_busy(self.owner, contention.clone(), sent);
                foreign_data_error(contention).map(Stage::Foreign)
            }
            AcquireReply::QueueFull(contention) => {
                pending.wrote_nothing();
                pending.note_busy(self.owner, Busy { queue_full: true, ..contention.clone() }, sent);
                Some(Stage::QueueFull)
            }
            AcquireReply::OwnerEnded => Some(Stage::Tombstoned),
        };
        // Without a new stage, the owner stays as it is, which is usually `Waiting`.
        if let Some(stage) = stage {
            table.set_stage(owner, stage);
        }
    }

    /// Handles a failed request: either the recheck task retries it, or the caller gets the error as `Stage::Failed`.
    fn apply_error(&self, context: &Context, table: &mut Table, error: &BackendError) {
        let Some(pending) = table.pending(self.owner.count) else { return };
        // A waiter keeps its ticket through an outage, and while the server is out of memory. An owner without a ticket
        // is never rechecked, so its caller must handle the error.
        let keeps_waiting = match error.kind {
            // Too few replicas have confirmed the hold, so a failover could lose it. It may exist on the primary, so
            // the owner's task must see the error and release it.
            BackendErrorKind::Unacknowledged => false,
            kind => {
                pending.ticket.is_some() && (error.is_temporary() || kind == BackendErrorKind::OutOfMemory)
            }
        };
        // A grant may have arrived, or a withdrawal may have begun, while the request was in flight. The error must not
        // replace that stage.
        if keeps_waiting || !matches!(pending.stage, Stage::Waiting) {
            debug!(lock = self.spec.keys.name(), owner = %self.owner, fault = %error, "a recheck failed");
            // The retry comes after the longest backoff delay.
            self.schedule_recheck(context, table, context.settings.backoff.cap.max(MIN_INTERVAL));
        } else {
            table.set_stage(self.owner.count, Stage::Failed(error.clone()));
        }
    }

    /// Sets the lock's recheck timer to `delay` from now, and wakes the recheck task if it would sleep past that.
    fn schedule_recheck(&self, context: &Context, table: &mut Table, delay: Duration) {
        // Only a reply to the client's first waiter can postpone the timer, because that waiter's rechecks detect a
        // lost queue. Otherwise a stream of new waiters could postpone them indefinitely.
        if table.waiters.recheck_after_reply(&self.spec.keys, self.owner.count, context.now() + delay) {
            context.wake_recheck.notify_one();
        }
    }

    /// Returns a clock anchor for later grants, if the reply names the holder.
    fn anchor(&self, result: &Result<Reply<AcquireReply>, BackendError>) -> Option<Anchor> {
        let Reply { at, body, .. } = result.as_ref().ok()?;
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
fn shows_lost_queue(reply: &AcquireReply, kind: Kind) -> bool {
    match reply {
        // `requeued` means that the request had a ticket, but the owner was no longer in the queue. A waiter normally
        // passes through a push message, and not through its own request.
        AcquireReply::Queued { requeued: true, .. }
        | AcquireReply::Free { .. }
        | AcquireReply::Held { unclaimed: false, .. } => true,
        // At a barrier, this reply means that the server no longer knows whether the owner has passed. Elsewhere it
        // only reports the owner's tombstone.
        AcquireReply::OwnerEnded => kind == Kind::Barrier,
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
        (Some(Holder::Foreign { .. }), Remaining::NoExpiry) => {
            Some("the key holds another program's value with no expiry; use another name or a prefix")
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests;
