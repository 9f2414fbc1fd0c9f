//! Sends the requests that can give a new hold, and has that hold acknowledged.
//!
//! With replicas, a first request travels with its `WAIT`. A request that will probably be refused uses a command
//! connection, so that it does not wait for them. If it acquires the lock after all, a second script waits.

use std::time::Duration;

use tokio::time::Instant;

use super::acknowledge::calls::{self, Write};
use super::acknowledge::earlier::Origin;
use super::acknowledge::job::Touch;
use super::state::NodeState;
use super::{acknowledge, batch, gate};
use crate::backend::api::{
    Acquire, AcquireAll, AcquireAllReply, AcquireReply, BackendError, BackendErrorKind, Mode, Ownership,
    Push, Reply, Result,
};
use crate::backend::redis::codec::reply::Batched;
use crate::backend::redis::codec::{Args, BatchAcquire, BatchOp, reply};
use crate::backend::redis::scripts::SCRIPTS;
use crate::base::{Keys, Kind, OwnerId};

/// Sends `request`, which `encode` turns into the script's arguments. Also returns when its last script was sent.
pub(super) async fn acquire(
    state: &NodeState,
    mut request: Acquire<'_>,
    timeout: Duration,
    encode: impl Fn(&Acquire<'_>) -> Args + Sync,
) -> Result<(Reply<AcquireReply>, Instant)> {
    let Acquire { keys, owner, share, lease, mode, .. } = request;
    let link = state.links.nearest();
    let origin = Origin::new(state, || Touch::Lock(keys.clone()));
    gate::check_request(state, link, timeout).await?;
    let is_first = share.is_hold() && matches!(mode, Mode::Try | Mode::Wait(None));
    let mut waits = is_first && acknowledge::is_prompt(state) && state.routes.choose_wait(keys);
    let mut unacknowledged = waits.then(|| state.admission.count_unacknowledged(link));
    let in_flight = state.batch_queue(link).start_op(batch::hash_slot(state, keys));
    let mut sent = Instant::now();
    let mut reply = None;
    // The batch script issues clock tokens only, and knows no tickets.
    if in_flight.under_load
        && is_first
        && !state.config.fence_ttl.is_zero()
        && batch::accepts(state, link, keys)
    {
        let acquire = BatchAcquire { share, lease, holder_info: request.holder_info.to_owned() };
        let op = BatchOp { keys: keys.clone(), owner, acquire: Some(acquire) };
        match batch::submit(state, link, op, waits, timeout).await? {
            Batched::Applied(at) => reply = Some(reply::acquired_at(at, lease)),
            // Later calls are no longer batched, and would overtake this one if it had no ticket. A ticket would
            // exempt it from `max_waiters`.
            Batched::Skipped(ticket) if mode != Mode::Try && request.max_waiters == 0 => {
                request.mode = Mode::Wait(ticket);
            }
            Batched::Skipped(_) => {}
        }
        if reply.is_none() {
            gate::check_reply(state)?;
            state.admission.force(link);
            waits = false;
            unacknowledged = None;
            sent = Instant::now();
        }
    }
    let mut reply = match reply {
        Some(reply) => reply,
        None => send(state, &request, waits, timeout, || encode(&request)).await?,
    };
    drop((in_flight, unacknowledged));
    gate::check_reply(state)?;
    let is_held = matches!(reply.body, AcquireReply::Held { .. });
    state.routes.note_reply(keys, !is_held);
    // A grant is acknowledged with its claim.
    if share.is_hold() && !waits && matches!(reply.body, AcquireReply::Held { unclaimed: false, .. }) {
        let _unacknowledged = (!origin.is_exempt(state)).then(|| state.admission.count_unacknowledged(link));
        if let Some(ownership) = acknowledge_hold(state, origin, &mut reply, (keys, owner), timeout).await? {
            let (token, remaining, number) = still_held(ownership)?;
            reply.body = AcquireReply::Held { token, remaining, unclaimed: false, number };
        }
    }
    Ok((reply, sent))
}

/// Sends one request on its own.
async fn send(
    state: &NodeState,
    request: &Acquire<'_>,
    waits: bool,
    timeout: Duration,
    args: impl FnMut() -> Args + Send,
) -> Result<Reply<AcquireReply>> {
    let keys = request.keys;
    let call = Write::new(state, &SCRIPTS.of(keys.kind()).acquire, keys, timeout);
    // Any request of a party can open the barrier, or report that it has opened.
    let is_party = keys.kind() == Kind::Barrier;
    let waits = waits || (is_party && acknowledge::decide(state, keys, call.link, timeout).await?);
    let answer = calls::send(state, call, waits, args).await?;
    let (mut reply, acknowledged) = answer.decode_all(state, |value| reply::acquire(value, request))?;
    if let AcquireReply::Held { unclaimed, .. } = &mut reply.body {
        // The party needs no further request.
        *unclaimed &= !(is_party && waits);
        if let (false, Err(error)) = (*unclaimed, acknowledged) {
            state.pushes.notify(Push::Grants(reply.grants));
            return Err(error);
        }
    }
    Ok(reply)
}

pub(super) async fn acquire_all(
    state: &NodeState,
    request: AcquireAll<'_>,
    timeout: Duration,
) -> Result<Reply<AcquireAllReply>> {
    let &(first, _) = request.locks.first().ok_or_else(BackendError::unsupported)?;
    let origin = Origin::new(state, || Touch::Lock(first.clone()));
    let link = state.links.nearest();
    gate::check_request(state, link, timeout).await?;
    let args = || state.encoder.acquire_all(&request);
    let decode = |value| reply::acquire_all(value, &request);
    let mut reply = state.call_checked(link, &SCRIPTS.acquire_all, timeout, args, decode).await?;
    gate::check_reply(state)?;
    if matches!(reply.body, AcquireAllReply::Held(_))
        && let Some(ownerships) =
            acknowledge_holds(state, origin, &mut reply, &request.locks, timeout).await?
    {
        let hold = |ownership| still_held(ownership).map(|(token, remaining, _)| (token, remaining));
        reply.body = AcquireAllReply::Held(ownerships.into_iter().map(hold).collect::<Result<_>>()?);
    }
    Ok(reply)
}

/// Waits until the replicas have the hold in `reply`. Returns what remains of it, or `None` if it needs no acknowledgement.
pub(super) async fn acknowledge_hold<T>(
    state: &NodeState,
    origin: Origin,
    reply: &mut Reply<T>,
    hold: (&Keys, OwnerId),
    timeout: Duration,
) -> Result<Option<Ownership>> {
    Ok(acknowledge_holds(state, origin, reply, &[hold], timeout).await?.and_then(|mut all| all.pop()))
}

async fn acknowledge_holds<T>(
    state: &NodeState,
    origin: Origin,
    reply: &mut Reply<T>,
    holds: &[(&Keys, OwnerId)],
    timeout: Duration,
) -> Result<Option<Vec<Ownership>>> {
    if origin.is_exempt(state) {
        return Ok(None);
    }
    // The reply is discarded if this fails, so its grants are delivered now.
    state.pushes.notify(Push::Grants(std::mem::take(&mut reply.grants)));
    Box::pin(origin.acknowledge_holds(state, holds, timeout)).await
}

/// Returns the token, the remaining lease and the number of an acquisition that was to be acknowledged.
fn still_held(ownership: Ownership) -> Result<(u64, Duration, Option<u16>)> {
    let Ownership::Held { token, remaining, number } = ownership else {
        let message = "the hold ended before the replicas acknowledged it; try again";
        // The replicas are not late, so a call that does not wait may also try again, usually on a new primary.
        return Err(BackendError::maybe_applied(BackendErrorKind::Unavailable, message));
    };
    Ok((token, remaining, number))
}
