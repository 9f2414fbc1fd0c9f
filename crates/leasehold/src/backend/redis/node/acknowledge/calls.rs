//! Sends a script together with its `WAIT`. Every script that reports a change uses [`write`], unless it is exempt.
//!
//! Claims and renewals also follow a key into a slot migration.

use std::sync::Arc;
use std::time::Duration;

use fred::types::Value;

use super::job::{Touch, Writes};
use super::{Lookup, batches, decide};
use crate::backend::api::{BackendError, Ownership, Renew, Reply, Result, Timeout};
use crate::backend::redis::codec::{Args, reply, request};
use crate::backend::redis::conn::{Link, Session};
use crate::backend::redis::node::state::NodeState;
use crate::backend::redis::node::tracking;
use crate::backend::redis::scripts::{SCRIPTS, Script};
use crate::base::{Keys, Kind, metrics};

/// A call of a script that writes.
#[derive(Clone, Copy)]
pub(crate) struct Write<'a> {
    pub(crate) script: &'a Script,
    pub(crate) keys: &'a Keys,
    pub(crate) limit: Timeout,
    /// The connection, if no replica has to acknowledge the call.
    pub(crate) link: Link,
    pub(crate) lookup: Lookup,
    /// Each success of the script is a write, even if the request is repeated. It then needs no touch.
    pub(crate) always_writes: bool,
}

impl<'a> Write<'a> {
    pub(crate) fn new(
        state: &NodeState,
        script: &'a Script,
        keys: &'a Keys,
        limit: impl Into<Timeout>,
    ) -> Self {
        let link = state.links.nearest();
        Self { script, keys, limit: limit.into(), link, lookup: Lookup::Normal, always_writes: false }
    }
}

/// A script's reply, which reports a change only if the replicas have it.
pub(crate) struct Answer {
    value: Value,
    acknowledged: Result<()>,
    /// The connection that has carried the reply, unless the call was a part of a pipeline.
    session: Option<Arc<Session>>,
}

impl Answer {
    /// Decodes the reply. Fails if it `reports_change`, and the replicas have not acknowledged that.
    pub(crate) fn decode<T>(
        self,
        decode: impl FnOnce(Value) -> Result<T>,
        reports_change: impl FnOnce(&T) -> bool,
    ) -> Result<T> {
        let reply = decode(self.value)?;
        if reports_change(&reply) { self.acknowledged.map(|()| reply) } else { Ok(reply) }
    }

    /// Decodes a reply with several results, and also returns whether the replicas have acknowledged them.
    pub(crate) fn decode_all<T>(
        self,
        state: &NodeState,
        decode: impl FnOnce(Value) -> Result<T>,
    ) -> Result<(T, Result<()>)> {
        // A pipeline needs no such check, because it times out if a reply is missing.
        let close_if_shifted =
            |error: &_| self.session.iter().for_each(|it| state.close_if_shifted(it, error));
        Ok((decode(self.value).inspect_err(close_if_shifted)?, self.acknowledged))
    }
}

/// Calls a script, and waits for the replicas that the client requires.
pub(crate) async fn write(
    state: &NodeState,
    call: Write<'_>,
    args: impl FnMut() -> Args + Send,
) -> Result<Answer> {
    let waits = decide(state, call.keys, call.link, call.limit.overdue_after).await?;
    send(state, call, waits, args).await
}

/// Does the same for a script that writes to a hold, such as a claim, and replies with its ownership.
pub(crate) async fn write_hold(
    state: &NodeState,
    call: Write<'_>,
    args: impl FnMut() -> Args + Send,
) -> Result<Reply<Ownership>> {
    let answer = write(state, Write { always_writes: true, ..call }, args).await?;
    answer.decode(reply::ownership, |reply| is_held(&reply.body))
}

pub(crate) async fn renew(
    state: &NodeState,
    batch: &[Renew],
    timeout: Timeout,
    lookup: Lookup,
) -> Result<Vec<Result<Ownership>>> {
    let Some(first) = batch.first() else { return Ok(Vec::new()) };
    let updates_order = first.keys.kind() == Kind::NumberedPermits && lookup == Lookup::Normal;
    let args = || if updates_order { request::renew_numbered(batch) } else { request::renew(batch) };
    let call = Write::new(state, &SCRIPTS.of(first.keys.kind()).renew, &first.keys, timeout);
    // Uses the connection that tracks the keys, so that the server does not report the renewal as a change.
    let answer =
        write(state, Write { link: Link::Background, lookup, always_writes: true, ..call }, args).await?;
    for request in reply::stop_requests(&answer.value, batch) {
        state.pushes.notify(request);
    }
    let (results, acknowledged) =
        answer.decode_all(state, |value| reply::renew(value, batch, |error| state.caught(error)))?;
    if lookup != Lookup::Target {
        tracking::track(state, batch, &results);
    }
    // A loss needs no acknowledgement.
    let require = |ownership| {
        if is_held(&ownership) { acknowledged.clone().map(|()| ownership) } else { Ok(ownership) }
    };
    Ok(results.into_iter().map(|result| result.and_then(require)).collect())
}

/// Fails if the server would refuse a write, or the replicas would not acknowledge one.
pub(crate) async fn probe(state: &NodeState, keys: &Keys, timeout: Duration) -> Result<()> {
    let call = Write { always_writes: true, ..Write::new(state, &SCRIPTS.probe, keys, timeout) };
    let waits = decide(state, keys, call.link, timeout).await?;
    send(state, call, waits, || request::probe(keys, waits)).await?.acknowledged
}

fn is_held(ownership: &Ownership) -> bool {
    matches!(ownership, Ownership::Held { .. })
}

/// Calls a script, with `WAIT` if it `waits`. The caller decides that once, because the count can change during the call.
pub(crate) async fn send(
    state: &NodeState,
    Write { script, keys, limit, link, lookup, always_writes }: Write<'_>,
    waits: bool,
    mut args: impl FnMut() -> Args + Send,
) -> Result<Answer> {
    let needs_asking = lookup == Lookup::Target;
    if !waits && !needs_asking {
        let (value, session) = state.call_with_session(link, script, limit, args).await?;
        return Ok(Answer { value, acknowledged: Ok(()), session: Some(session) });
    }
    // The target of a migration may be new, with an empty script cache.
    let mut with_source = needs_asking;
    loop {
        let mut commands = Vec::from_iter(needs_asking.then(|| ("ASKING", Vec::new())));
        commands.push(args().into_command(script, with_source));
        let (mut replies, acknowledged) = if waits {
            let writes =
                if always_writes { Writes::Always } else { Writes::Maybe(Touch::Lock(keys.clone())) };
            let sent =
                Box::pin(batches::submit(state, commands, writes, limit.overdue_after + limit.grace)).await?;
            (sent.values, sent.acknowledged)
        } else {
            let session = Box::pin(state.session(link, limit.overdue_after)).await?;
            let sent = session.client.send_pipeline(commands, state.adapt(limit.overdue_after)).await;
            (sent.map_err(|error| state.failed(&error))?, Ok(()))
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
