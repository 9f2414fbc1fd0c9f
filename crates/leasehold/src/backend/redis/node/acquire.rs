//! Sends the requests that can give a new hold, and has that hold acknowledged.
//!
//! With replicas, a first request travels with its `WAIT`. A request that will probably be refused uses a command
//! connection, so that it does not wait for them. If it acquires the lock after all, a second script waits.

use std::time::Duration;

use tokio::time::Instant;

use super::acknowledge::Lookup;
use super::acknowledge::calls::{self, Write};
use super::acknowledge::earlier::{Origin, read_holds};
use super::acknowledge::job::Touch;
use super::route::Route;
use super::state::NodeState;
use super::{acknowledge, batch, gate};
use crate::backend::api::{
    Acquire, AcquireAll, AcquireAllReply, AcquireReply, BackendError, BackendErrorKind, Claim, Mode,
    Ownership, Push, Reply, Result, Timeout,
};
use crate::backend::redis::codec::reply::Batched;
use crate::backend::redis::codec::{Args, BatchAcquire, BatchOp, reply, request};
use crate::backend::redis::conn::Link;
use crate::backend::redis::scripts::SCRIPTS;
use crate::base::{Keys, Kind, OwnerId};
use crate::types::Topology;

/// The reply to an acquisition.
struct Sent {
    reply: Reply<AcquireReply>,
    /// When the request's last script was sent.
    at: Instant,
    /// The script has travelled with its `WAIT`.
    has_waited: bool,
}

/// Sends `request`, which `encode` turns into the script's arguments. Also returns when its last script was sent.
pub(super) async fn acquire(
    state: &NodeState,
    request: Acquire<'_>,
    timeout: Duration,
    encode: impl Fn(&Acquire<'_>) -> Args + Sync,
) -> Result<(Reply<AcquireReply>, Instant)> {
    let Acquire { keys, owner, share, .. } = request;
    let link = state.links.nearest();
    let origin = Origin::new(state, || Touch::Lock(keys.clone()));
    gate::check_request(state, link, timeout).await?;

    let in_flight = state.batch_queue(link).start_op(batch::hash_slot(state, keys));
    let Sent { mut reply, at, has_waited } = match choose_route(state, &request, link, in_flight.under_load) {
        Route::Command => send(state, &request, false, timeout, &encode).await?,
        Route::WithWait => {
            let _unacknowledged = state.admission.count_unacknowledged(link);
            send(state, &request, true, timeout, &encode).await?
        }
        Route::Batch { waits } => send_in_batch(state, request, link, waits, timeout, &encode).await?,
    };
    drop(in_flight);
    gate::check_reply(state)?;
    if acknowledge::is_required(state) == Some(true) {
        state.routes.note_reply(keys, !matches!(reply.body, AcquireReply::Held { .. }));
    }

    // A grant is acknowledged with its claim.
    if share.is_hold() && matches!(reply.body, AcquireReply::Held { unclaimed: false, .. }) {
        let ownership = if has_waited {
            read_again_behind_proxy(state, &mut reply, (keys, owner), timeout).await?
        } else {
            let _unacknowledged =
                (!origin.is_exempt(state)).then(|| state.admission.count_unacknowledged(link));
            acknowledge_hold(state, origin, &mut reply, (keys, owner), timeout).await?
        };
        if let Some((token, remaining, number)) = ownership.map(still_held).transpose()? {
            reply.body = AcquireReply::Held { token, remaining, unclaimed: false, number };
        }
    }
    Ok((reply, at))
}

fn choose_route(state: &NodeState, request: &Acquire<'_>, link: Link, is_under_load: bool) -> Route {
    // A waiter's later request is usually refused, and the batch script knows no tickets.
    let is_first = request.share.is_hold() && matches!(request.mode, Mode::Try | Mode::Wait(None));
    if !is_first {
        return Route::Command;
    }
    // The batch script issues clock tokens only.
    let may_batch =
        is_under_load && !state.config.fence_ttl.is_zero() && batch::accepts(state, link, request.keys);
    state.routes.choose(request.keys, acknowledge::is_prompt(state), may_batch)
}

/// Sends a request in a batch, and again on a command connection if the batch script skips it.
async fn send_in_batch(
    state: &NodeState,
    request: Acquire<'_>,
    link: Link,
    waits: bool,
    timeout: Duration,
    encode: &(impl Fn(&Acquire<'_>) -> Args + Sync),
) -> Result<Sent> {
    let Acquire { keys, owner, share, lease, mode, .. } = request;
    let at = Instant::now();
    let unacknowledged = waits.then(|| state.admission.count_unacknowledged(link));
    let acquire = BatchAcquire { share, lease, holder_info: request.holder_info.to_owned() };
    let op = BatchOp { keys: keys.clone(), owner, acquire: Some(acquire) };
    let mode = match batch::submit(state, link, op, waits, timeout).await? {
        Batched::Applied(time) => {
            return Ok(Sent { reply: reply::acquired_at(time, lease), at, has_waited: waits });
        }
        // Later calls are no longer batched, and would overtake this one if it had no ticket. A ticket would
        // exempt it from `max_waiters`.
        Batched::Skipped(ticket) if mode != Mode::Try && request.max_waiters == 0 => Mode::Wait(ticket),
        Batched::Skipped(_) => mode,
    };
    gate::check_reply(state)?;
    state.admission.force(link);
    drop(unacknowledged);
    send(state, &Acquire { mode, ..request }, false, timeout, encode).await
}

/// Sends one request on its own.
async fn send(
    state: &NodeState,
    request: &Acquire<'_>,
    waits: bool,
    timeout: Duration,
    encode: &(impl Fn(&Acquire<'_>) -> Args + Sync),
) -> Result<Sent> {
    let keys = request.keys;
    let at = Instant::now();
    let call = Write::new(state, &SCRIPTS.of(keys.kind()).acquire, keys, timeout);
    // Any request of a party can open the barrier, or report that it has opened.
    let is_party = keys.kind() == Kind::Barrier;
    let waits = waits || (is_party && acknowledge::decide(state, keys, call.link, timeout).await?);
    let answer = calls::send(state, call, waits, || encode(request)).await?;
    let (mut reply, acknowledged) = answer.decode_all(state, |value| reply::acquire(value, request))?;
    if let AcquireReply::Held { unclaimed, .. } = &mut reply.body {
        // The party needs no further request.
        *unclaimed &= !(is_party && waits);
        if let (false, Err(error)) = (*unclaimed, acknowledged) {
            state.pushes.notify(Push::Grants(reply.grants));
            return Err(error);
        }
    }
    Ok(Sent { reply, at, has_waited: waits })
}

/// Turns a grant into a hold.
pub(super) async fn claim(
    state: &NodeState,
    request: Claim<'_>,
    timeout: Timeout,
    lookup: Lookup,
) -> Result<Reply<Ownership>> {
    let Claim { keys, owner, .. } = request;
    let call = Write { lookup, ..Write::new(state, &SCRIPTS.of(keys.kind()).claim, keys, timeout) };
    let may_wait = acknowledge::is_required(state) != Some(false);
    let mut reply =
        calls::write_hold(state, call, || request::claim(&request, lookup != Lookup::Normal)).await?;
    if may_wait
        && matches!(reply.body, Ownership::Held { .. })
        && let Some(ownership) =
            read_again_behind_proxy(state, &mut reply, (keys, owner), timeout.overdue_after).await?
    {
        reply.body = ownership;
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
    let acknowledged = Box::pin(origin.acknowledge_holds(state, holds, timeout)).await?;
    if acknowledged.is_some() && is_behind_proxy(state) {
        return Box::pin(read_holds(state, holds, timeout)).await.map(Some);
    }
    Ok(acknowledged)
}

/// A proxy can move a connection to another primary between a script and its `WAIT`, which then proves nothing. A later request
/// follows that move, and so finds out whether that primary has the hold.
fn is_behind_proxy(state: &NodeState) -> bool {
    state.config.topology == Topology::Proxy
}

/// Returns what remains of the acknowledged hold in `reply`, or `None` if the user has not declared a proxy.
async fn read_again_behind_proxy<T>(
    state: &NodeState,
    reply: &mut Reply<T>,
    hold: (&Keys, OwnerId),
    timeout: Duration,
) -> Result<Option<Ownership>> {
    if !is_behind_proxy(state) {
        return Ok(None);
    }
    // The reply is discarded if this fails, so its grants are delivered now.
    state.pushes.notify(Push::Grants(std::mem::take(&mut reply.grants)));
    Ok(Box::pin(read_holds(state, &[hold], timeout)).await?.pop())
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
