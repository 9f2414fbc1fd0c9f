//! The calls that wait for replicas. Claims and renewals also follow a key into a slot migration.

use std::sync::Arc;
use std::time::Duration;

use fred::types::Value;

use super::{Lookup, batches, decide};
use crate::backend::api::{
    BackendError, Change, ChangeReply, Ownership, Renew, Reply, Result, SlotReply, SlotRequest, Timeout,
};
use crate::backend::redis::codec::{Args, reply, request, slot};
use crate::backend::redis::conn::{Link, Session};
use crate::backend::redis::node::state::NodeState;
use crate::backend::redis::node::tracking;
use crate::backend::redis::scripts::{SCRIPTS, Script};
use crate::base::{Keys, Kind, metrics};

/// How a call is sent. It is decided once, because the count of replicas can change during the call.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Path {
    Direct(Link),
    Acknowledged,
}

impl Path {
    async fn choose(state: &NodeState, keys: &Keys, link: Link, limit: Timeout) -> Result<Self> {
        let waits = decide(state, keys, link, limit.overdue_after).await?;
        Ok(if waits { Self::Acknowledged } else { Self::Direct(link) })
    }
}

/// The result of [`call`].
struct Answer {
    value: Value,
    /// Whether the replicas that the client requires have the script's writes.
    acknowledged: Result<()>,
    /// The connection that has carried the reply, unless the call was a part of a pipeline.
    session: Option<Arc<Session>>,
}

/// Runs a script that writes to a hold, such as a claim, and replies with its ownership.
pub(crate) async fn write_hold(
    state: &NodeState,
    (script, keys): (&Script, &Keys),
    timeout: Timeout,
    lookup: Lookup,
    args: impl FnMut() -> Args + Send,
) -> Result<Reply<Ownership>> {
    let path = Path::choose(state, keys, state.links.nearest(), timeout).await?;
    let Answer { value, acknowledged, .. } = call(state, path, script, timeout, lookup, args).await?;
    let reply = reply::ownership(value)?;
    require(&acknowledged, reply.body).map(|_| reply)
}

pub(crate) async fn renew(
    state: &NodeState,
    batch: &[Renew],
    timeout: Timeout,
    lookup: Lookup,
) -> Result<Vec<Result<Ownership>>> {
    let Some(first) = batch.first() else { return Ok(Vec::new()) };
    let script = &SCRIPTS.of(first.keys.kind()).renew;
    let updates_order = first.keys.kind() == Kind::NumberedPermits && lookup == Lookup::Normal;
    let args = || if updates_order { request::renew_numbered(batch) } else { request::renew(batch) };
    // Uses the connection that tracks the keys, so that the server does not report the renewal as a change.
    let path = Path::choose(state, &first.keys, Link::Background, timeout).await?;
    let Answer { value, acknowledged, session } = call(state, path, script, timeout, lookup, args).await?;
    for request in reply::stop_requests(&value, batch) {
        state.pushes.notify(request);
    }
    let results = reply::renew(value, batch, |error| state.caught(error)).inspect_err(|error| {
        // The background connection can be busy with renewals alone.
        if let Some(session) = &session {
            state.close_if_shifted(session, error);
        }
    })?;
    if lookup != Lookup::Target {
        tracking::track(state, batch, &results);
    }
    Ok(results.into_iter().map(|result| require(&acknowledged, result?)).collect())
}

/// Enlarges a share, and waits for the replicas.
///
/// A later renewal could not acknowledge it, because a new primary may have the hold with its old share. The change
/// therefore runs on the same connection as `WAIT`. A repeated change writes nothing, so a renewal follows it.
pub(crate) async fn upgrade(
    state: &NodeState,
    request: Change<'_>,
    limit: Duration,
) -> Result<Reply<ChangeReply>> {
    let renewal = [Renew::without_extension(request.keys, request.owner)];
    let commands = vec![
        state.encoder.change(&request).into_command(&SCRIPTS.change, true),
        request::renew(&renewal).into_command(&SCRIPTS.of(request.keys.kind()).renew, true),
    ];
    let sent = batches::submit(state, commands, true, limit).await?;
    let [changed, renewed] =
        <[_; 2]>::try_from(sent.replies).map_err(|_| BackendError::unexpected_reply("change"))?;
    metrics::script_call(SCRIPTS.change.name, changed.is_ok());
    let mut reply = reply::change(changed.map_err(|error| state.failed(&error))?, request.keys)?;
    if matches!(reply.body, ChangeReply::Applied(_)) {
        let renewed = renewed.map_err(|error| BackendError { may_have_run: true, ..state.failed(&error) })?;
        let ownership = reply::renew(renewed, &renewal, BackendError::unexpected_reply)?.pop().transpose()?;
        match ownership {
            Some(Ownership::Held { .. }) => sent.acknowledged?,
            _ => reply.body = ChangeReply::NotHeld,
        }
    }
    Ok(reply)
}

/// Counts an attempt or closes a slot. A later renewal could not acknowledge the record, because a new primary may have
/// the hold without it.
pub(crate) async fn slot(
    state: &NodeState,
    request: SlotRequest<'_>,
    timeout: Duration,
) -> Result<SlotReply> {
    let script = slot::script(request.op);
    let args = || slot::args(&request);
    let path = Path::choose(state, request.keys, state.links.nearest(), timeout.into()).await?;
    let Answer { value, acknowledged, .. } =
        call(state, path, script, timeout.into(), Lookup::Normal, args).await?;
    let reply = slot::reply(value)?;
    if matches!(reply, SlotReply::Records(_)) {
        acknowledged?;
    }
    Ok(reply)
}

/// Fails if the server would refuse a write. With acknowledgement, success also shows that the replicas have every
/// earlier write of this server.
pub(crate) async fn probe(state: &NodeState, keys: &Keys, timeout: Duration) -> Result<()> {
    let path = Path::choose(state, keys, state.links.nearest(), timeout.into()).await?;
    let args = || request::probe(keys, path == Path::Acknowledged);
    call(state, path, &SCRIPTS.probe, timeout.into(), Lookup::Normal, args).await?.acknowledged
}

/// A hold counts only if it was acknowledged. A loss needs no acknowledgement.
fn require(acknowledged: &Result<()>, ownership: Ownership) -> Result<Ownership> {
    match (ownership, acknowledged) {
        (Ownership::Held { .. }, Err(error)) => Err(error.clone()),
        _ => Ok(ownership),
    }
}

/// Calls a script, and waits for the replicas that the client requires.
async fn call(
    state: &NodeState,
    path: Path,
    script: &Script,
    limit: Timeout,
    lookup: Lookup,
    mut args: impl FnMut() -> Args + Send,
) -> Result<Answer> {
    let needs_asking = lookup == Lookup::Target;
    if let Path::Direct(link) = path
        && !needs_asking
    {
        let (value, session) = state.call_with_session(link, script, limit, args).await?;
        return Ok(Answer { value, acknowledged: Ok(()), session: Some(session) });
    }
    // The target of a migration may be new, with an empty script cache.
    let mut with_source = needs_asking;
    loop {
        let mut commands = Vec::from_iter(needs_asking.then(|| ("ASKING", Vec::new())));
        commands.push(args().into_command(script, with_source));
        let (mut replies, acknowledged) = if let Path::Direct(link) = path {
            let session = Box::pin(state.session(link, limit.overdue_after)).await?;
            let sent = session.client.send_pipeline(commands, state.adapt(limit.overdue_after)).await;
            (sent.map_err(|error| state.failed(&error))?, Ok(()))
        } else {
            let sent = batches::submit(state, commands, true, limit.overdue_after + limit.grace).await?;
            (sent.replies, sent.acknowledged)
        };
        let result = replies.pop().ok_or_else(|| BackendError::unexpected_reply(script.name))?;
        if !with_source && result.as_ref().is_err_and(|error| error.details().starts_with("NOSCRIPT")) {
            with_source = true;
            continue;
        }
        metrics::script_call(script.name, result.is_ok());
        if let Some(Err(denied)) = replies.pop() {
            // Without `ASKING`, the target only redirects the script back to the source.
            return Err(state.failed(&denied));
        }
        let value = result.map_err(|error| state.failed(&error))?;
        return Ok(Answer { value, acknowledged, session: None });
    }
}
