//! The requests, with one function for each script of the Redis backend.

use std::sync::Arc;
use std::time::Duration;

use leasehold_fencing::Token;
use uuid::Uuid;

use super::entry::{Entry, Hold, Latch, Waiter};
use super::link::Link;
use super::state::{Finished, Shared, State};
use crate::backend::api::{
    Acquire, AcquireAll, AcquireAllReply, AcquireReply, Adopt, BackendError, BackendErrorKind, Change,
    ChangeOp, ChangeReply, Claim, LastContact, Mode, Observation, Ownership, Proclaim, Push, RaiseToken,
    Release, ReleaseReply, Renew, RequestStop, Result, Share, Target,
};
use crate::base::{Keys, Kind, Moment, ServerTime};
use crate::types::{Seen, SeenForeign, SeenShares};

/// How far a store's token may be ahead of the counter and the clock: ten years in microseconds.
const MAX_RAISE: u64 = 10 * 366 * 86_400_000_000;

/// How long an observation asks for a push. A watcher reads again after half of this time at the latest.
const TRACKING_TTL: Duration = Duration::from_secs(60);

pub(super) fn acquire(
    entry: &mut Entry,
    shared: &mut Shared,
    link: &Arc<Link>,
    request: &Acquire<'_>,
) -> Result<AcquireReply> {
    let &Acquire { keys, owner, share, lease, claim_lease, .. } = request;
    let held = |entry: &mut Entry, (token, remaining), unclaimed| {
        Ok(AcquireReply::Held {
            token,
            remaining,
            unclaimed,
            number: entry.hold(owner).and_then(|hold| hold.number),
        })
    };
    match shared.finished(owner) {
        Some(Finished::Tombstone) => return Ok(AcquireReply::OwnerEnded),
        Some(Finished::PassedBarrier) => return held(entry, (0, lease), true),
        None => entry.use_as(keys.kind())?,
    }
    if let Some(hold) = entry.hold(owner) {
        let lease = (hold.token, hold.end.since(shared.now));
        let unclaimed = hold.unclaimed;
        return held(entry, lease, unclaimed);
    }
    if keys.kind() == Kind::Latch
        && let Some(reply) = check_latch(entry, shared.now, request)
    {
        return Ok(reply);
    }
    let since = entry.position(owner).map_or(shared.now, |position| entry.queue[position].1.since);
    let holder_info = request.holder_info.to_owned();
    let waiter = Waiter { owner, link: link.clone(), share, lease, claim_lease, holder_info, since };
    let is_barrier = keys.kind() == Kind::Barrier;
    let busy = |entry: &Entry, shared: &Shared| entry.busy(shared.now, request.max_recheck_delay);
    // The waiters may all need more than the size, so a caller whose share is free first tries without a place.
    let tries_first = request.max_waiters > 0 && share.is_hold() && entry.position(owner).is_none();
    if tries_first && entry.fits(share) && !shared.hand_over(entry, keys, None).blocked && entry.fits(share) {
        let lease = shared.start_hold(entry, &waiter, Some(request.holder_info));
        return held(entry, lease, false);
    }
    let ticket = match request.mode {
        Mode::Wait(ticket) if is_barrier || !entry.queue.is_empty() || !entry.fits(share) => ticket,
        _ => {
            let blocked = shared.hand_over(entry, keys, None).blocked;
            if blocked || is_barrier || !entry.fits(share) {
                return Ok(AcquireReply::Busy(busy(entry, shared)));
            }
            let lease = shared.start_hold(entry, &waiter, Some(request.holder_info));
            return held(entry, lease, false);
        }
    };

    let stored = entry.dequeue(owner);
    if ticket.or(stored).is_none() && request.max_waiters > 0 && (entry.has_record() || is_barrier) {
        let waiting = entry.queue.iter().filter(|(_, waiter)| waiter.link.is_connected()).count();
        if waiting >= request.max_waiters as usize {
            return Ok(AcquireReply::QueueFull(busy(entry, shared)));
        }
    }
    let requeued = ticket.is_some() && stored.is_none();
    let ticket = ticket.or(stored).unwrap_or_else(|| shared.new_ticket());
    let position = entry.queue.partition_point(|(other, _)| *other <= ticket);
    entry.queue.insert(position, (ticket, waiter));
    if let Some(grant) = shared.hand_over(entry, keys, Some(owner)).to_caller {
        return held(entry, grant, true);
    }
    let position = entry.queue.partition_point(|(other, _)| *other < ticket) as u64;
    let limit = entry.latch.as_ref().map(|latch| latch.end).filter(|end| *end != Moment::NEVER);
    Ok(AcquireReply::Queued {
        ticket,
        position,
        requeued,
        subscribers: Some(1),
        opens_at: limit.map(|end| ServerTime(end.as_micros())),
        contention: busy(entry, shared),
        holds: entry.hold_summary(shared.now).map(Box::new),
    })
}

/// Returns the reply for a new caller at an open latch, and for a waiter whose latch has vanished.
fn check_latch(entry: &mut Entry, now: Moment, request: &Acquire<'_>) -> Option<AcquireReply> {
    let Mode::Wait(Some(ticket)) = request.mode else {
        let passed =
            AcquireReply::Held { token: 0, remaining: request.lease, unclaimed: false, number: None };
        return (entry.latch.is_none() && entry.position(request.owner).is_none()).then_some(passed);
    };
    let has_expired = matches!(request.last_contact, LastContact::OpensAt(end) if end <= now.as_micros());
    if has_expired && entry.has_vanished_for(ticket) {
        entry.mark_opened(ticket, now);
    }
    entry.has_vanished_for(ticket).then_some(AcquireReply::OwnerEnded)
}

pub(super) fn acquire_all(state: &mut State, link: &Arc<Link>, request: &AcquireAll<'_>) -> AcquireAllReply {
    for (index, &(keys, owner)) in request.locks.iter().enumerate() {
        let refusal = state.with_entry(keys, |entry, shared| match entry.use_as(Kind::Lock) {
            _ if shared.finished(owner).is_some() => Some(AcquireAllReply::OwnerEnded),
            Err(error) => Some(AcquireAllReply::Refused(index, error)),
            Ok(()) => {
                entry.is_in_use().then(|| AcquireAllReply::Busy(index, entry.busy(shared.now, request.lease)))
            }
        });
        if let Some(refusal) = refusal {
            return refusal;
        }
    }
    let lease = request.lease;
    let holds = request.locks.iter().map(|&(keys, owner)| {
        let waiter = Waiter {
            owner,
            link: link.clone(),
            share: Share::LOCK,
            lease,
            claim_lease: lease,
            holder_info: String::new(),
            since: state.shared.now,
        };
        state.with_entry(keys, |entry, shared| shared.start_hold(entry, &waiter, Some(request.holder_info)))
    });
    AcquireAllReply::Held(holds.collect())
}

pub(super) fn claim(entry: &mut Entry, now: Moment, request: &Claim<'_>) -> Ownership {
    let Some(hold) = entry.hold(request.owner) else {
        return Ownership::NotHeld(entry.found(request.keys.kind()));
    };
    hold.unclaimed = false;
    request.holder_info.clone_into(&mut hold.holder_info);
    let start = if request.fixed { hold.since } else { now };
    hold.extend(start + request.lease, now)
}

pub(super) fn renew(entry: &mut Entry, shared: &mut Shared, request: &Renew) -> Ownership {
    let Some(hold) = entry.hold(request.owner) else {
        return Ownership::NotHeld(entry.found(request.keys.kind()));
    };
    push_stop_request(hold, shared, &request.keys);
    hold.extend(shared.now + request.lease, shared.now)
}

pub(super) fn request_stop(entry: &mut Entry, shared: &mut Shared, request: &RequestStop<'_>) -> bool {
    let Some(hold) = entry.hold(request.owner) else { return false };
    hold.stop_reason.get_or_insert_with(|| request.reason.to_owned());
    push_stop_request(hold, shared, request.keys);
    true
}

fn push_stop_request(hold: &Hold, shared: &mut Shared, keys: &Keys) {
    if let Some(reason) = hold.stop_reason.clone() {
        shared.push(
            hold.owner.client,
            Push::StopRequested { lock: keys.name().to_owned(), owner: hold.owner, reason },
        );
    }
}

pub(super) fn release(entry: &mut Entry, shared: &mut Shared, request: &Release<'_>) -> Result<ReleaseReply> {
    let keys = request.keys;
    let found = entry.found(request.keys.kind());
    let mut queued = false;
    let position = match request.target {
        Target::Own(owner) => {
            queued = entry.dequeue(owner).is_some();
            if let Some(remember_for) = request.tombstone {
                shared.finish(owner, Finished::Tombstone, remember_for);
            }
            entry.holds.iter().position(|hold| hold.owner == owner)
        }
        // A grant has been pushed already.
        Target::Waiter(owner) => {
            queued = entry.dequeue(owner).is_some();
            None
        }
        Target::Inspected { owner, token } => entry.holds.iter().position(|hold| {
            entry.kind == keys.kind() && hold.token == token && hold.owner.to_string() == owner
        }),
        // The only foreign values here are the records of other kinds.
        Target::Foreign { .. } => entry.use_as(keys.kind()).map(|()| None)?,
    };
    let Some(mut hold) = position.map(|position| entry.holds.remove(position)) else {
        // A cancelled waiter may have blocked others.
        shared.hand_over(entry, keys, None);
        return Ok(ReleaseReply::NotHeld { queued, already_released: false, found });
    };
    entry.numbers.free(hold.number, shared.now);
    let lock = keys.name().to_owned();
    if matches!(request.target, Target::Inspected { .. }) {
        shared.push(
            hold.owner.client,
            Push::Evicted { lock: lock.clone(), owner: hold.owner, token: hold.token },
        );
    }
    hold.end = hold.since + request.min_hold;
    let remaining = if keys.kind() == Kind::Lock { hold.end.since(shared.now) } else { Duration::ZERO };
    if remaining.is_zero() {
        shared.hand_over(entry, keys, None);
    } else {
        entry.resting = Some(hold);
        shared.push_to_waiters(entry, &Push::RecheckAfter { lock, remaining });
    }
    Ok(ReleaseReply::Released { broken_key: None, min_hold_remaining: remaining, has_foreign_fields: false })
}

pub(super) fn raise_token(
    entry: &mut Entry,
    shared: &mut Shared,
    link: &Link,
    &RaiseToken { keys, owner, above }: &RaiseToken<'_>,
) -> Result<Ownership> {
    let Some(index) = entry.holds.iter().position(|hold| hold.owner == owner) else {
        return Ok(Ownership::NotHeld(entry.found(keys.kind())));
    };
    if entry.holds[index].token <= above {
        let reached = entry.counter.last.max(if link.plain_tokens { 0 } else { shared.token_floor() });
        if above.saturating_sub(reached) > MAX_RAISE || above >= Token::MAX_SEQUENCE {
            let message = format!(
                "mark {above}: it is ten years ahead of the fence counter and of the server's clock; correct the \
                 token in the store"
            );
            return Err(BackendError::not_applied(BackendErrorKind::TokenOutOfRange, message));
        }
        entry.holds[index].token = shared.new_token(entry, link.plain_tokens, above);
    }
    Ok(entry.holds[index].extend(shared.now, shared.now))
}

pub(super) fn adopt(entry: &mut Entry, shared: &mut Shared, link: &Link, request: &Adopt<'_>) -> Ownership {
    let may_adopt = entry.kind == Kind::Lock && shared.finished(request.owner).is_none();
    // The token may exceed the giver's, if a raise was in flight during the hand-off.
    let previous = entry.hold(request.previous_owner).filter(|hold| hold.token >= request.previous_token);
    if !may_adopt || previous.is_none() {
        return Ownership::NotHeld(entry.found(Kind::Lock));
    }
    let token = shared.new_token(entry, link.plain_tokens, 0);
    shared.finish(request.previous_owner, Finished::Tombstone, request.tombstone);
    let hold = &mut entry.holds[0];
    hold.owner = request.owner;
    hold.token = token;
    hold.lease = request.lease;
    hold.unclaimed = false;
    request.holder_info.clone_into(&mut hold.holder_info);
    hold.value = None;
    if let Some(cap) = request.cap {
        hold.end = hold.end.min(shared.now + cap);
    }
    hold.extend(shared.now + request.lease, shared.now)
}

pub(super) fn change(entry: &mut Entry, shared: &mut Shared, request: &Change<'_>) -> Result<ChangeReply> {
    entry.use_as(request.keys.kind())?;
    match request.op {
        ChangeOp::Share(share, number) => {
            let used = entry.used();
            let capacity = entry.capacity(share);
            let Some(hold) = entry.hold(request.owner) else { return Ok(ChangeReply::NotHeld) };
            // A share can always shrink, even if a resize has left the total over the capacity.
            let fits = share.count <= hold.share || used - hold.share + share.count <= capacity;
            let is_latest = number > hold.share_change;
            hold.share_change = hold.share_change.max(number);
            if !fits || !is_latest {
                return Ok(ChangeReply::Busy);
            }
            hold.share = share.count;
        }
        ChangeOp::Resize(size) => entry.size = size,
        ChangeOp::Close(..) if entry.latch.is_some() => return Ok(ChangeReply::Busy),
        ChangeOp::Close(count, life) => {
            let end = life.map_or(Moment::NEVER, |life| shared.now + life);
            entry.latch = Some(Latch { count, closed_at: shared.new_ticket(), end });
        }
        ChangeOp::CountDown(amount) => {
            if let Some(latch) = &mut entry.latch {
                latch.count = latch.count.saturating_sub(amount);
            }
        }
    }
    if entry.latch.as_ref().is_some_and(|latch| latch.count == 0) {
        entry.open_latch(shared.now);
    }
    shared.hand_over(entry, request.keys, None);
    Ok(ChangeReply::Applied(entry.latch.as_ref().map_or(0, |latch| latch.count)))
}

pub(super) fn inspect(entry: &Entry, now: Moment) -> Seen {
    let waiters = entry.queue.len() as u64;
    match (entry.holds.first(), &entry.resting) {
        // On a server, the record of another kind is a hash that the lock's script does not recognise.
        _ if entry.kind != Kind::Lock && entry.has_record() => Seen::Foreign(SeenForeign {
            kind: "hash".to_owned(),
            preview: String::new(),
            fingerprint: String::new(),
            remaining: entry.busy(now, Duration::MAX).remaining,
            waiters,
        }),
        (Some(hold), _) => Seen::Held(entry.seen(hold, now)),
        (_, Some(hold)) => Seen::Resting(entry.seen(hold, now)),
        (None, None) => Seen::Free { waiters },
    }
}

/// Reads an exclusive lock. `watcher` is notified of its next change.
pub(super) fn observe(entry: &mut Entry, now: Moment, watcher: Option<Uuid>) -> Observation {
    if let Some(client) = watcher {
        entry.watchers.retain(|(other, _)| *other != client);
        entry.watchers.push((client, now + TRACKING_TTL));
    }
    Observation {
        wrong_kind: entry.use_as(Kind::Lock).err(),
        seen: inspect(entry, now),
        value: entry.holds.first().and_then(|hold| hold.value.as_deref()).map(str::to_owned),
        tracked: watcher.is_some(),
    }
}

pub(super) fn proclaim(entry: &mut Entry, now: Moment, request: &Proclaim<'_>) -> Ownership {
    let Some(hold) = entry.hold(request.owner) else { return Ownership::NotHeld(entry.found(Kind::Lock)) };
    hold.value = Some(request.value.into());
    hold.extend(now, now)
}

pub(super) fn inspect_shared(entry: &Entry, now: Moment, kind: Kind) -> Result<SeenShares> {
    if entry.kind != kind && entry.has_record() {
        return Err(BackendError::other_kind(entry.kind, kind));
    }
    Ok(SeenShares {
        used: entry.used(),
        size: entry.size.filter(|_| kind == Kind::Semaphore),
        requested_size: (matches!(kind, Kind::Semaphore | Kind::NumberedPermits) && entry.has_record())
            .then_some(entry.requested_size),
        waiters: entry.queue.len() as u64,
        holds: entry.holds.iter().map(|hold| entry.seen(hold, now)).collect(),
    })
}
