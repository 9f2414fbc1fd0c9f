//! Every transition of a pending owner and of its lock's timer, in the order of a wait.
//!
//! Any event can concern an owner that has left, because its call was dropped or its client closed.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::{Poll, Waker};
use std::time::Duration;

use super::awaited::{AwaitedLock, AwaitedLocks, position};
use super::callers::Callers;
use super::long_wait::{Blocker, BlockingHold, HoldId, ReportedHolds};
use super::pending::{
    Failure, FullLease, Joined, PendingAcquire, Purpose, RequestEnd, ServerResidue, Stage, WaitEnd, Win,
};
use super::recheck::{Conditions, FALLBACK_DELAY, MIN_INTERVAL, RECHECK_SPACING, RecheckPolicy};
use super::request::{Request, foreign_data_error, shows_lost_queue};
use super::vacated::VacatedTickets;
use crate::backend::api::{AcquireReply, BackendError, Grant, Mode, Reply, Ticket};
use crate::base::{Keys, Kind, Moment, OwnerId, Rng};
use crate::engine::state::cleanup_queue::{LeaveCause, ReleaseJob, ReleaseKind};
use crate::engine::state::crowd::{Crowd, have_same_terms};
use crate::engine::state::lifecycle::Lifecycle;
use crate::engine::state::sighting::Sighting;
use crate::engine::state::spec::Spec;
use crate::lease::{self, EarlyStart, GrantSource, GrantedLease};
use crate::types::Busy;

#[derive(Default)]
pub(crate) struct Waitlist {
    /// Indexed by the counter in the owner ID.
    pub(super) owners: BTreeMap<u64, Box<PendingAcquire>>,
    pub(super) locks: AwaitedLocks,
    vacated: VacatedTickets,
    reported_holds: ReportedHolds,
    /// The transitions since the invariants were last checked.
    #[cfg(test)]
    pub(super) unchecked_transitions: std::cell::Cell<usize>,
}

/// What must follow a transition, once the table is unlocked.
#[derive(Default)]
#[must_use = "a caller or a recheck is lost unless the effects are applied"]
pub(crate) struct Effects {
    /// The recheck task has work before it plans to wake.
    pub(crate) wake_recheck: bool,
    /// A job for the cleanup task.
    pub(crate) release: Option<ReleaseJob>,
    pub(crate) wakers: Vec<Waker>,
    /// A crowd whose delegate has got a reply.
    pub(crate) crowd: Option<Arc<Crowd>>,
    /// A waiter has got a grant, and not a copy of an earlier one.
    pub(crate) is_new_grant: bool,
}

impl Effects {
    fn recheck(wake_recheck: bool) -> Self {
        Self { wake_recheck, ..Self::default() }
    }

    fn wake(wakers: impl IntoIterator<Item = Waker>) -> Self {
        Self { wakers: wakers.into_iter().collect(), ..Self::default() }
    }
}

/// Which other waiters must repeat their requests after a reply.
#[derive(Clone, Copy)]
pub(crate) enum Requeue {
    /// The server may have lost the queue.
    All,
    /// The first queued waiter behind this ticket, whose reply shows whether the server has dropped the others.
    ProbeAfter(Ticket),
}

/// Joining the queue.
impl Waitlist {
    pub(crate) fn insert(&mut self, owner: u64, mut pending: PendingAcquire, is_from_work: bool) {
        let is_waiter = pending.is_waiter();
        pending.is_from_work = is_from_work;
        self.owners.insert(owner, Box::new(pending));
        if is_waiter {
            self.make_waiter(owner);
        }
    }

    /// Gives a new owner the ticket that an earlier call has [vacated](Self::vacate_ticket), if any.
    pub(crate) fn inherit_ticket(&mut self, owner: u64, now: Moment) -> Option<Ticket> {
        let ticket = self.vacated.take(&self.owners.get(&owner)?.spec, now)?;
        self.update(owner, |pending| pending.ticket = Some(ticket));
        Some(ticket)
    }

    /// Adds an owner to its lock's waiters, which get grants and rechecks. A second call changes nothing.
    pub(crate) fn make_waiter(&mut self, owner: u64) {
        let Some(pending) = self.owners.get(&owner) else { return };
        self.locks.insert(
            &pending.spec.keys,
            position(pending.ticket, owner),
            lease::claim_time(pending.spec.uncapped_lease),
        );
        self.update(owner, PendingAcquire::become_waiter);
    }

    /// Records an acquire request as in flight. Its result must be passed to [`on_reply`](Self::on_reply).
    ///
    /// Returns `None` if the owner has a result to handle, or a request in flight, whose reply serves just as well. It
    /// also refuses a recheck if the owner has stopped waiting while that recheck was waiting for room in the window.
    pub(crate) fn begin_request(
        &mut self,
        owner: OwnerId,
        purpose: Purpose,
        conditions: &Conditions<'_>,
    ) -> Option<Request> {
        let Conditions { now, shard, .. } = *conditions;
        let may_send =
            if purpose == Purpose::Recheck { PendingAcquire::can_recheck } else { PendingAcquire::is_idle };
        let pending = self.owners.get_mut(&owner.count).filter(|pending| may_send(pending))?;
        let policy = RecheckPolicy::of(self.locks.get(&pending.spec.keys), shard.delivery);
        Some(Request {
            owner,
            spec: pending.spec.clone(),
            mode: if purpose == Purpose::Try { Mode::Try } else { Mode::Wait(pending.ticket) },
            policy,
            first_sent: pending.begin_request(purpose, now),
            events_before: self.locks.events,
            run_id: shard.run_id,
            round_trip: shard.round_trip,
            was_queued: pending.is_queued(),
            last_contact: pending.last_contact(now),
            is_unsubscribed: purpose == Purpose::WaitUnsubscribed,
        })
    }

    /// Applies the result of a request to its owner and its lock. The reply's grants to other owners must be applied
    /// next, and only then the [`Requeue`], because a waiter with a grant need not rejoin.
    pub(crate) fn on_reply(
        &mut self,
        request: &Request,
        result: Result<&Reply<AcquireReply>, &BackendError>,
        conditions: &Conditions<'_>,
    ) -> (Effects, Option<Requeue>) {
        let keys = &request.spec.keys;
        let owner = request.owner.count;
        let is_queue_lost =
            request.was_queued && result.is_ok_and(|reply| shows_lost_queue(&reply.body, keys.kind()));
        let long_waiter =
            result.ok().and_then(|reply| self.observe_holder(request, &reply.body, conditions.now));
        let mut effects = Effects::wake(long_waiter);
        let pending = self.owners.get_mut(&owner);
        if let Some(lock) = self.locks.get_mut(keys) {
            // An anchor is valid for one server process's clock, so none is stored if that process is unknown.
            if !lock.is_stale(request.first_sent)
                && let Some(run_id) = request.run_id
                && let Some(anchor) = result.ok().and_then(|reply| request.anchor(reply))
            {
                lock.anchors.insert(run_id, anchor);
            }
            // An owner that has left starts no requeue. A failed request may have put its owner back in a lost queue, so
            // that later replies look normal.
            lock.queue_uncertain |=
                (is_queue_lost && pending.is_none()) || (request.was_queued && result.is_err());
        }
        let Some(pending) = pending else { return (effects, None) };
        pending.end_request(result.err());
        effects.wakers.extend(pending.waker.take());
        let recheck_at = match result {
            Ok(reply) => self.apply_reply(request, reply, conditions),
            Err(error) => self.apply_error(request, error, conditions),
        };
        effects.wake_recheck = recheck_at
            .is_some_and(|due| self.locks.recheck_after_reply(keys, owner, request.events_before, due));
        effects.crowd = self.get(owner).and_then(|pending| pending.report_to_crowd(!request.was_queued));

        let Ok(Reply { body, .. }) = result else { return (effects, None) };
        self.expect_caller(owner, conditions.now);
        let was_uncertain = matches!(body, AcquireReply::Queued { .. })
            && self.locks.get_mut(keys).is_some_and(|lock| std::mem::take(&mut lock.queue_uncertain));
        let probe = request.rejoined_ticket(body).map(Requeue::ProbeAfter);
        (effects, if is_queue_lost || was_uncertain { Some(Requeue::All) } else { probe })
    }

    /// Updates the owner's stage and ticket. Returns when the lock must be rechecked, if the owner is queued.
    fn apply_reply(
        &mut self,
        request: &Request,
        reply: &Reply<AcquireReply>,
        conditions: &Conditions<'_>,
    ) -> Option<Moment> {
        let Request { owner, ref spec, first_sent: sent, .. } = *request;
        if request.is_unsubscribed && matches!(reply.body, AcquireReply::Queued { .. }) {
            // A call that has not subscribed usually finds the lock free, so it becomes a waiter only now.
            self.make_waiter(owner.count);
        }
        let pending = self.owners.get_mut(&owner.count)?;
        let has_passed = |ticket| {
            !spec.share.is_hold()
                && self.locks.get(&spec.keys).is_some_and(|lock| lock.passed >= Some(ticket))
        };
        let result = match reply.body {
            AcquireReply::Held { token, remaining, unclaimed: true, .. } => {
                let source = GrantSource::Reply { sent };
                Ok(Win::Granted(GrantedLease { token, remaining, source }))
            }
            AcquireReply::Held { token, remaining, number, .. } => {
                Ok(Win::Acquired(FullLease { sent, token, remaining, number }))
            }
            AcquireReply::Free { .. } => Ok(Win::Passed),
            // Push messages use another connection. The message that lets this ticket pass can therefore arrive before
            // the reply that assigns the ticket, and it is not sent again.
            AcquireReply::Queued { ticket, .. } if has_passed(ticket) => Ok(Win::Passed),
            AcquireReply::Queued { ticket, position: waiters_ahead, ref contention, opens_at, .. } => {
                let place = waiters_ahead + 1;
                // A grant or a withdrawal may have overtaken this reply. The owner then no longer counts as queued.
                pending.set_queued(pending.is_waiting());
                pending.joined.get_or_insert_with(|| Joined::new(place, self.locks.count(&spec.keys)));
                if spec.keys.kind() == Kind::Latch {
                    pending.server_time = opens_at.map_or(0, |time| time.0);
                }
                if pending.wants_busy {
                    pending.note_busy(owner, Busy { place: Some(place), ..contention.clone() }, sent);
                }
                self.update(owner.count, |pending| pending.ticket = Some(ticket));
                if spec.keys.kind() == Kind::Barrier {
                    self.confirm_queued(&spec.keys, owner.count, reply.at.0);
                }
                if let Some(message) = foreign_data_error(contention) {
                    self.set_stage(owner.count, Stage::Ready(Err(Failure::Foreign(message))));
                }
                let lock = self.locks.get_mut(&spec.keys)?;
                lock.is_foreign = contention.is_foreign();
                let Request { first_sent, policy, .. } = *request;
                return Some(conditions.recheck_after_reply(
                    lock,
                    first_sent,
                    policy,
                    contention,
                    waiters_ahead,
                ));
            }
            AcquireReply::Busy(ref contention) => {
                pending.wrote_nothing();
                pending.note_busy(owner, contention.clone(), sent);
                // Behind an ordinary holder, the owner stays in `Waiting`.
                let message = foreign_data_error(contention)?;
                Err(Failure::Foreign(message))
            }
            AcquireReply::QueueFull(ref contention) => {
                pending.wrote_nothing();
                pending.note_busy(owner, Busy { queue_full: true, ..contention.clone() }, sent);
                Err(Failure::QueueFull)
            }
            AcquireReply::OwnerEnded => Err(Failure::Tombstoned),
        };
        self.set_stage(owner.count, Stage::Ready(result.map(WaitEnd::Won)));
        None
    }

    /// Passes an error to the caller, or returns when the recheck task must retry.
    fn apply_error(
        &mut self,
        request: &Request,
        error: &BackendError,
        conditions: &Conditions<'_>,
    ) -> Option<Moment> {
        let pending = self.get(request.owner.count)?;
        // A grant may have arrived, or a withdrawal may have begun, while the request was in flight. The error must not
        // replace that stage.
        if pending.keeps_waiting_after(error) || !pending.is_waiting() {
            return Some(conditions.now + conditions.retry_delay.max(MIN_INTERVAL));
        }
        self.set_stage(request.owner.count, Stage::Ready(Err(Failure::Request(error.clone()))));
        None
    }

    /// Records that a barrier party was still queued at the server's `time`. Its later requests carry that time,
    /// because the server remembers a pass for only a minute, and fails a missing party that was last seen before that.
    fn confirm_queued(&mut self, keys: &Keys, owner: u64, time: u64) {
        // Parties pass in ticket order, so the reply to the first shows that no other has passed either. A party without
        // a ticket is not known to have joined the queue.
        let lock = self.locks.get(keys).filter(|lock| lock.waiting().next() == Some(owner));
        for owner in lock.into_iter().flat_map(AwaitedLock::with_ticket).chain([owner]) {
            self.owners.entry(owner).and_modify(|pending| pending.server_time = time);
        }
    }
}

/// Sleeping and winning.
impl Waitlist {
    /// Returns the owner's result, or stores the caller's waker. Returns `None` if the owner has left.
    pub(crate) fn poll_wait(&mut self, owner: u64, waker: &Waker) -> Option<Poll<Result<WaitEnd, Failure>>> {
        let pending = self.owners.get_mut(&owner)?;
        match &pending.stage {
            Stage::Waiting | Stage::Withdrawing => {}
            // The reply may give the grant a safe deadline, so that the hold can start without waiting for a claim.
            Stage::Ready(Ok(WaitEnd::Won(Win::Granted(_)))) if pending.in_flight.is_some() => {}
            Stage::Ready(result) => return Some(Poll::Ready(result.clone())),
        }
        pending.waker = Some(waker.clone());
        Some(Poll::Pending)
    }

    /// Stores the caller's waker. Is ready once the owner has left, or `condition` no longer holds.
    pub(crate) fn poll_while(
        &mut self,
        owner: u64,
        waker: &Waker,
        condition: fn(&PendingAcquire) -> bool,
    ) -> Poll<()> {
        let Some(pending) = self.owners.get_mut(&owner) else { return Poll::Ready(()) };
        pending.waker = Some(waker.clone());
        if condition(pending) { Poll::Pending } else { Poll::Ready(()) }
    }

    /// Records that one of a lock's callers is running, and resumes the lock's rechecks if they were suspended.
    pub(crate) fn on_caller_running(&mut self, keys: &Keys, now: Moment) -> Effects {
        let was_stalled = self.locks.get_mut(keys).is_some_and(|lock| lock.callers.note_running());
        Effects::recheck(was_stalled && self.locks.recheck_by(keys, now))
    }

    /// Gives a grant to its waiter.
    pub(crate) fn on_grant(
        &mut self,
        grant: &Grant,
        source: GrantSource,
        conditions: &Conditions<'_>,
    ) -> Effects {
        let Grant { owner, token, remaining, .. } = *grant;
        let Some(pending) = self.owners.get_mut(&owner.count) else { return Effects::default() };
        let keys = pending.spec.keys.clone();
        let is_for_waiter = pending.is_waiter() && keys.name() == grant.lock && keys.kind() == grant.kind;
        // The same grant can arrive in a push message and in several replies. A copy must neither replace a result, nor
        // revive a grant whose claim has failed.
        let is_copy = matches!(pending.stage, Stage::Ready(_)) || pending.granted_token == Some(token);
        if !is_for_waiter || is_copy {
            return Effects::default();
        }
        pending.granted_token = Some(token);
        pending.set_queued(false);
        let win = Win::Granted(GrantedLease { token, remaining, source });
        let wakers = self.end_wait(owner.count, WaitEnd::Won(win)).into_iter().collect();
        self.expect_caller(owner.count, conditions.now);
        // If the grant is never claimed, the lock's other waiters must notice when it expires.
        Effects { wakers, is_new_grant: true, ..self.recheck_within(&keys, remaining, conditions) }
    }

    /// If the owner has won a hold, starts the time in which one of the lock's [`Callers`] must run.
    fn expect_caller(&mut self, owner: u64, now: Moment) {
        if let Some(pending) = self.owners.get(&owner)
            && pending.is_waiter()
            && pending.win().is_some_and(Win::is_hold)
            && let Some(lock) = self.locks.get_mut(&pending.spec.keys)
        {
            lock.callers.note_grant(now + lease::claim_time(pending.spec.uncapped_lease) / 2);
        }
    }

    /// Ends the waits that ask for no hold and whose ticket is at most `passed`.
    pub(crate) fn on_passed(&mut self, keys: &Keys, passed: Ticket) -> Effects {
        let Some(lock) = self.locks.get_mut(keys) else { return Effects::default() };
        lock.passed = lock.passed.max(Some(passed));
        let mut owners: Vec<u64> = lock.waiting_up_to(passed).collect();
        owners.retain(|owner| self.get(*owner).is_some_and(|pending| !pending.spec.share.is_hold()));
        Effects::wake(owners.into_iter().filter_map(|owner| self.end_wait(owner, WaitEnd::Won(Win::Passed))))
    }

    /// Returns the deadline of a grant that is used before its claim, if the lock's anchors give a safe one.
    pub(crate) fn early_start(
        &mut self,
        spec: &Spec,
        grant: &GrantedLease,
        now: Moment,
        margin: Duration,
    ) -> Option<EarlyStart> {
        self.locks.get_mut(&spec.keys)?.anchors.early_start(
            grant,
            lease::claim_time(spec.uncapped_lease),
            now,
            margin,
        )
    }

    /// Returns an owner to `Waiting`, after a failure or a win that its caller could not use.
    pub(crate) fn resume(&mut self, owner: u64) {
        self.set_stage(owner, Stage::Waiting);
    }

    /// Returns a party that has got a grant to `Waiting`. If a failover has undone that grant, it accepts another one.
    pub(crate) fn doubt_pass(&mut self, owner: u64) {
        self.owners.entry(owner).and_modify(|pending| pending.granted_token = None);
        self.resume(owner);
    }
}

/// Warning of a long wait.
impl Waitlist {
    /// Records the holder in a reply. If a warning is due, returns the waker of a caller that can log it.
    fn observe_holder(&mut self, request: &Request, reply: &AcquireReply, now: Moment) -> Option<Waker> {
        let AcquireReply::Queued { contention, holds, .. } = reply else { return None };
        let holds = holds.as_deref();
        let lock = self.locks.get_mut(&request.spec.keys)?;
        let hold = lock.blocking_hold.observe(HoldId::of(contention, holds), now)?;
        // The first waiter sends the rechecks. A search after each new call's reply would take quadratic time.
        let is_first = lock.waiting().next() == Some(request.owner.count);
        if !is_first || self.reported_holds.contains(hold) {
            return None;
        }
        // A future that is no longer polled has no waker after its first wake-up, so it is skipped from then on.
        let waker = lock.waiting().find_map(|owner| {
            let pending = self.owners.get_mut(&owner).filter(|pending| pending.warns_of_long_wait)?;
            pending.waker.take()
        })?;
        let sighting = (Blocker::new(contention, holds), request.first_sent);
        lock.blocking_hold = BlockingHold::Due(hold, Box::new(sighting));
        Some(waker)
    }

    /// Returns the holder of which the caller of `owner` must warn now, if any. The call has begun at `started`.
    ///
    /// `may_warn` is the rate limit. If it refuses, the warning stays due.
    pub(crate) fn take_long_wait(
        &mut self,
        owner: u64,
        started: Moment,
        may_warn: impl FnOnce() -> bool,
    ) -> Option<Blocker> {
        let pending =
            self.owners.get(&owner).filter(|pending| pending.warns_of_long_wait && pending.is_waiting())?;
        let lock = self.locks.get_mut(&pending.spec.keys)?;
        let (hold, blocker) = lock.blocking_hold.due_for(started).filter(|_| may_warn())?;
        let blocker = blocker.clone();
        lock.blocking_hold = BlockingHold::Reported(hold);
        self.reported_holds.insert(hold);
        Some(blocker)
    }
}

/// Giving up.
impl Waitlist {
    /// Withdraws a waiter whose time limit has passed, unless it has a result to handle.
    ///
    /// In a long queue, the first waiter is always about to give up. If it left with a release, its grant would go to the
    /// next waiter, which is about to give up too, and no hold would ever start. A withdrawal instead removes the owner
    /// only if it has no grant. It never changes a hold, so it does no harm if it arrives late.
    pub(crate) fn withdraw(&mut self, owner: OwnerId) -> Effects {
        let mut effects = Effects::default();
        if let Some(pending) = self.owners.get_mut(&owner.count).filter(|pending| pending.is_waiting()) {
            if pending.can_withdraw() {
                pending.begin_withdrawal();
                effects.release = Some(ReleaseJob::new(&pending.spec.keys, owner, ReleaseKind::Withdrawal));
                self.set_stage(owner.count, Stage::Withdrawing);
            } else {
                self.set_stage(owner.count, Stage::Ready(Ok(WaitEnd::Withdrawn)));
            }
        }
        effects
    }

    /// Records what blocks an owner, which its call reports if it ends without the lock. This comes from the reply to a
    /// withdrawal or to a request for several locks, or from a crowd. Without a `blocker`, an earlier sighting is out of date.
    pub(crate) fn on_blocker(&mut self, owner: OwnerId, blocker: Option<Sighting>) {
        let Some(pending) = self.owners.get_mut(&owner.count) else { return };
        match blocker {
            Some(Sighting { busy, at }) => pending.note_busy(owner, busy, at),
            None => pending.sighting = None,
        }
    }

    /// Ends a withdrawal for the cleanup task, unless its reply or a push message has brought a grant.
    pub(crate) fn on_withdrawn(&mut self, owner: u64, has_left_queue: bool) -> Effects {
        let Some(pending) = self.owners.get_mut(&owner) else { return Effects::default() };
        let Stage::Withdrawing = pending.stage else { return Effects::default() };
        pending.end_withdrawal(has_left_queue);
        Effects::wake(self.end_wait(owner, WaitEnd::Withdrawn))
    }

    /// Keeps the owner's ticket for the next call with the same lock and share.
    pub(crate) fn vacate_ticket(&mut self, owner: u64, now: Moment) {
        if let Some(pending) = self.owners.get(&owner)
            && let Some(ticket) = pending.ticket
        {
            self.vacated.insert(&pending.spec, ticket, now);
        }
    }

    /// Turns a waiter that has withdrawn or was recalled into an owner that gets no grants or rechecks.
    pub(crate) fn stop_waiting(&mut self, owner: u64) {
        if let Some(pending) = self.remove(owner) {
            self.owners.insert(owner, Box::new(pending.into_try()));
        }
    }

    /// Removes an owner, and releases whatever it may have left on the server. Also returns its last state.
    pub(crate) fn leave(
        &mut self,
        owner: OwnerId,
        cause: LeaveCause,
    ) -> Option<(Effects, Box<PendingAcquire>)> {
        let pending = self.remove(owner.count)?;
        Some((Effects { release: pending.cleanup(owner, cause), ..Effects::default() }, pending))
    }

    /// Makes an owner leave because the client is stopping. Its caller fails with `Closed`.
    pub(crate) fn cancel(&mut self, owner: OwnerId) -> Effects {
        let Some((mut effects, pending)) = self.leave(owner, LeaveCause::Other) else {
            return Effects::default();
        };
        effects.wakers.extend(pending.waker);
        effects
    }

    /// Removes an owner without a release, because it has become a holder or has nothing on the server.
    pub(crate) fn remove(&mut self, owner: u64) -> Option<Box<PendingAcquire>> {
        let pending = self.owners.remove(&owner)?;
        if pending.is_waiter() {
            let claim_time = lease::claim_time(pending.spec.uncapped_lease);
            self.locks.remove(&pending.spec.keys, position(pending.ticket, owner), claim_time);
        }
        Some(pending)
    }
}

/// Rechecks.
impl Waitlist {
    /// Makes sure that a lock that may become free in `remaining` is rechecked then.
    pub(crate) fn recheck_within(
        &mut self,
        keys: &Keys,
        remaining: Duration,
        conditions: &Conditions<'_>,
    ) -> Effects {
        let due = conditions.recheck_after_event(self.locks.get(keys), remaining);
        Effects::recheck(self.locks.recheck_by(keys, due))
    }

    /// Rechecks a lock that has been released, but can be handed over only after `delay`.
    pub(crate) fn on_released(
        &mut self,
        keys: &Keys,
        delay: Duration,
        conditions: &Conditions<'_>,
    ) -> Effects {
        self.locks.mark_replies_stale(keys, conditions.now);
        self.recheck_within(keys, delay, conditions)
    }

    /// Records that one of this client's releases of the lock has been answered.
    pub(crate) fn on_own_release(&mut self, keys: &Keys, now: Moment) {
        if let Some(lock) = self.locks.get_mut(keys) {
            lock.released_at = now;
        }
    }

    /// Rechecks those of the changed locks that another library holds, because it makes no hand-over.
    pub(crate) fn on_invalidation(&mut self, changed: impl Iterator<Item = Keys>, now: Moment) -> Effects {
        let mut effects = Effects::default();
        for keys in changed {
            let Some(lock) = self.locks.get_mut(&keys).filter(|lock| lock.is_foreign) else { continue };
            lock.lost_races.record_change(now);
            self.locks.missed_push(&keys, now);
            effects.wake_recheck |= self.locks.recheck_by(&keys, now);
        }
        effects
    }

    /// Rechecks the locks that match `filter`, one after another, because a push message may have been missed.
    pub(crate) fn on_missed_push(
        &mut self,
        filter: impl Fn(&Keys) -> bool,
        now: Moment,
        rng: &Rng,
    ) -> Effects {
        let mut effects = Effects::default();
        let locks: Vec<Keys> = self.locks.locks().filter(|keys| filter(keys)).cloned().collect();
        for (index, keys) in (0..).zip(&locks) {
            self.locks.missed_push(keys, now);
            let due = now + RECHECK_SPACING * index + rng.below(RECHECK_SPACING);
            effects.wake_recheck |= self.locks.recheck_by(keys, due);
        }
        effects
    }

    /// Returns and remembers the time until which the recheck task sleeps.
    pub(crate) fn next_wakeup(&mut self) -> Moment {
        self.locks.next_wakeup()
    }

    /// Returns a waiter that must repeat its request because its lock's timer is due.
    pub(crate) fn on_timer(&mut self, now: Moment) -> (Effects, Option<u64>) {
        let mut effects = Effects::default();
        while let Some(keys) = self.locks.pop_due(now, now + FALLBACK_DELAY)
            && let Some(lock) = self.locks.get_mut(&keys)
        {
            if lock.callers.detect_stall(now) {
                let take_waker = |owner| self.owners.get_mut(&owner)?.waker.take();
                effects.wakers.extend(lock.waiting().filter_map(take_waker));
            }
            if lock.callers == Callers::Stalled {
                continue;
            }
            // The caller of a waiter without a ticket is still joining the queue.
            let is_idle = |owner: &u64| self.owners.get(owner).is_some_and(|pending| pending.is_idle());
            let owner = lock.with_ticket().find(is_idle);
            lock.has_skipped_recheck = owner.is_none();
            if owner.is_some() {
                return (effects, owner);
            }
        }
        (effects, None)
    }

    /// Schedules the requests of other waiters that the reply to `request` has called for.
    pub(crate) fn start_requeue(&mut self, request: &Request, requeue: Requeue) -> Effects {
        let Some(lock) = self.locks.get_mut(&request.spec.keys) else { return Effects::default() };
        Effects::recheck(match requeue {
            Requeue::All => lock.start_requeue(request.owner.count),
            Requeue::ProbeAfter(ticket) => {
                let is_queued =
                    |owner: &u64| self.owners.get(owner).is_some_and(|pending| pending.is_queued());
                let later = lock.waiting.range(position(Some(ticket), u64::MAX)..);
                let next = later.map(|(_, owner)| *owner).find(is_queued);
                lock.probe = next.or(lock.probe);
                next.is_some()
            }
        })
    }

    /// Returns the next waiter that must rejoin this lock's queue, or else its probe. An owner is skipped if it has
    /// stopped waiting, has a result, or has a request in flight that can queue it.
    pub(crate) fn next_requeue(&mut self, keys: &Keys) -> Option<u64> {
        let lock = self.locks.get_mut(keys)?;
        let mut owners = std::iter::from_fn(|| lock.requeue.pop().or_else(|| lock.probe.take()));
        owners.find(|owner| self.owners.get(owner).is_some_and(|pending| pending.can_recheck()))
    }

    pub(crate) fn cancel_requeues(&mut self, filter: impl Fn(&Keys) -> bool) {
        self.locks.cancel_requeues(filter);
    }

    /// Marks the outcome of all rechecks in flight as unknown, after the recheck task has panicked.
    pub(crate) fn abandon_rechecks(&mut self) -> Effects {
        let mut effects = Effects::default();
        for pending in self.owners.values_mut().filter(|pending| pending.in_flight == Some(Purpose::Recheck))
        {
            pending.in_flight = None;
            pending.residue = ServerResidue::Unknown;
            if let Some(lock) = self.locks.get_mut(&pending.spec.keys) {
                // The lost reply may have shown a lost queue.
                lock.queue_uncertain = true;
            }
            effects.wakers.extend(pending.waker.take());
        }
        effects
    }
}

/// Crowds.
impl Waitlist {
    /// Recalls the waiters that have sent nothing, and have the terms of `spec`.
    pub(crate) fn recall(&mut self, spec: &Spec) -> Effects {
        let Some(lock) = self.locks.get(&spec.keys) else { return Effects::default() };
        let is_unsent_call = |pending: &PendingAcquire| {
            pending.is_new()
                && pending.is_idle()
                && !pending.is_delegate()
                && have_same_terms(&pending.spec, spec)
        };
        let owners: Vec<u64> =
            lock.without_ticket().filter(|owner| self.get(*owner).is_some_and(is_unsent_call)).collect();
        Effects::wake(owners.into_iter().filter_map(|owner| self.end_wait(owner, WaitEnd::Recalled)))
    }

    /// Returns a delegate of `crowd` that can repeat its request. The search starts at the end of the queue, because the
    /// calls from before the crowd are at its head.
    pub(crate) fn idle_delegate(&self, keys: &Keys, crowd: &Arc<Crowd>) -> Option<u64> {
        let is_idle_delegate = |pending: &PendingAcquire| {
            let is_of_crowd = pending.crowd.as_ref().is_some_and(|own| Arc::ptr_eq(own, crowd));
            is_of_crowd && pending.is_queued() && pending.is_idle()
        };
        self.locks.get(keys)?.with_ticket().rfind(|owner| self.get(*owner).is_some_and(is_idle_delegate))
    }

    /// Replaces a call's `owner`, which has sent nothing, by a delegate that has won. Returns the delegate's win and options.
    pub(crate) fn take_over(&mut self, owner: u64, delegate: u64) -> Option<(Win, Arc<Spec>)> {
        let win = self.get(delegate).filter(|pending| pending.is_delegate())?.win()?;
        let call = self.remove(owner)?;
        let pending = self.owners.get_mut(&delegate)?;
        pending.crowd = None;
        pending.joined = None;
        pending.wants_busy = call.wants_busy;
        pending.warns_of_long_wait = call.warns_of_long_wait;
        pending.is_from_work = call.is_from_work;
        Some((win, std::mem::replace(&mut pending.spec, call.spec)))
    }
}

/// Requests that join no queue.
impl Waitlist {
    /// Records an adoption, or a request for several locks, as in flight. Returns the time from which its lease counts.
    pub(crate) fn begin_other_request(&mut self, owner: u64, now: Moment) -> Option<Moment> {
        Some(self.owners.get_mut(&owner)?.begin_request(Purpose::Try, now))
    }

    pub(crate) fn end_other_request(&mut self, owner: u64, end: RequestEnd<'_>) -> Option<()> {
        let pending = self.owners.get_mut(&owner)?;
        pending.end_request(if let RequestEnd::Failed(error) = end { Some(error) } else { None });
        if let RequestEnd::Rejected = end {
            pending.wrote_nothing();
        }
        Some(())
    }

    /// Records the failure of a claim, or of the request of a call's delegate. The call reports it at its time limit.
    pub(crate) fn on_error(&mut self, owner: u64, error: BackendError) -> Option<()> {
        self.owners.get_mut(&owner).map(|pending| pending.error = Some(Box::new(error)))
    }
}

/// Queries, and the index of each lock's waiters.
impl Waitlist {
    pub(crate) fn get(&self, owner: u64) -> Option<&PendingAcquire> {
        self.owners.get(&owner).map(Box::as_ref)
    }

    /// Returns the owners that a client in this state must cancel.
    pub(crate) fn refused_by(&self, lifecycle: Lifecycle) -> Vec<u64> {
        let refused = self.owners.iter().filter(|(_, pending)| !lifecycle.admits(pending.is_from_work));
        refused.map(|(owner, _)| *owner).collect()
    }

    pub(crate) fn owners_with_keys(&self) -> Vec<(u64, Keys)> {
        self.owners.iter().map(|(owner, pending)| (*owner, pending.spec.keys.clone())).collect()
    }

    pub(crate) fn locks(&self) -> &AwaitedLocks {
        &self.locks
    }

    /// Gives an owner its result, and returns the waker of its caller.
    fn end_wait(&mut self, owner: u64, end: WaitEnd) -> Option<Waker> {
        self.set_stage(owner, Stage::Ready(Ok(end)));
        self.owners.get_mut(&owner)?.waker.take()
    }

    pub(super) fn set_stage(&mut self, owner: u64, stage: Stage) {
        self.update(owner, |pending| pending.stage = stage);
    }

    /// Changes an owner's stage or ticket, and updates its position among the lock's waiters.
    pub(super) fn update(&mut self, owner: u64, update: impl FnOnce(&mut PendingAcquire)) {
        let Some(pending) = self.owners.get_mut(&owner) else { return };
        let old_position = position(pending.ticket, owner);
        update(pending);
        if pending.is_waiter()
            && let Some(lock) = self.locks.get_mut(&pending.spec.keys)
        {
            lock.waiting.remove(&old_position);
            if pending.is_waiting() {
                lock.waiting.insert(position(pending.ticket, owner));
            }
        }
    }
}
