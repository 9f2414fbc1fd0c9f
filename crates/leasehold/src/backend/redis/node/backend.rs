//! Implements the backend traits, with one script call per operation.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use fred::types::Value;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::task::JoinHandle;

use super::push_state::PushStatus;
use super::state::NodeState;
use super::{batch, tracking};
use crate::backend::api::{
    Acquire, AcquireAll, AcquireAllReply, AcquireReply, Adopt, Backend, BackendError, Call, Change,
    ChangeReply, Claim, Delivery, ExtendedOps, LockSnapshot, Mode, Ownership, RaiseToken, Release,
    ReleaseReply, Renew, Reply, ServerTime, ShardStatus, SharedSnapshot, Subscribers, Target, Timeout, Vote,
    VoteReply, Voter,
};
use crate::backend::redis::codec::args::Args;
use crate::backend::redis::codec::reply;
use crate::backend::redis::codec::request::{self, BatchOp};
use crate::backend::redis::conn::links::Link;
use crate::backend::redis::scripts::{SCRIPTS, Script};
use crate::base::key::{Keys, Kind};
use crate::base::owner::OwnerId;

/// The backend for one server. Dropping it ends its tasks and closes its connections.
pub(crate) struct RedisNode {
    pub(super) state: Arc<NodeState>,
    pub(super) tasks: Mutex<Vec<JoinHandle<()>>>,
}

impl RedisNode {
    /// Calls a script over the link of the current task.
    async fn call(
        &self,
        script: &Script,
        timeout: impl Into<Timeout>,
        args: impl FnMut() -> Args + Send,
    ) -> Result<Value, BackendError> {
        self.state.call(self.state.links.nearest(), script, timeout, args).await
    }

    /// Asks the subscriber to replace the push connection.
    pub(crate) fn reopen_push(&self) {
        self.state.push.reopen.notify_one();
    }
}

impl Drop for RedisNode {
    fn drop(&mut self) {
        self.state.closed.cancel();
    }
}

impl Backend for RedisNode {
    fn acquire<'a>(&'a self, request: Acquire<'a>, timeout: Duration) -> Call<'a, Reply<AcquireReply>> {
        let (state, Acquire { keys, owner, lease, mode, .. }) = (&*self.state, request);
        Box::pin(async move {
            if mode != Mode::Try {
                state.push.note_needed(Duration::ZERO);
            }
            let link = state.links.nearest();
            let in_flight = state.batch_queue(link).start_op();
            // The batch script issues clock tokens only, and knows no tickets.
            if in_flight.under_load
                && keys.kind() == Kind::Lock
                && matches!(mode, Mode::Try | Mode::Wait(None))
                && !state.config.fence_ttl.is_zero()
                && batch::accepts(state, link, keys)
            {
                let op = BatchOp {
                    keys: keys.clone(),
                    owner,
                    acquire: Some((lease, request.holder_info.to_owned())),
                };
                if let Some(at) = Box::pin(batch::submit(state, link, op, timeout)).await? {
                    return Ok(reply::acquired_at(at, lease));
                }
            }
            let args = || state.encoder.acquire(&request, state.push.status().polls());
            let value = state.call(link, &SCRIPTS.of(keys.kind()).acquire, timeout, args).await?;
            let reply = reply::acquire(value, &request)?;
            if matches!(reply.body, AcquireReply::Queued { subscribers: Subscribers::Count(0), .. })
                && state.push.was_requested.load(Ordering::Relaxed)
            {
                // The server does not see this client's subscription, so grants would be lost.
                self.reopen_push();
            }
            Ok(reply)
        })
    }

    fn claim<'a>(&'a self, request: Claim<'a>, timeout: Timeout) -> Call<'a, Reply<Ownership>> {
        Box::pin(async move {
            let script = &SCRIPTS.of(request.keys.kind()).claim;
            reply::ownership(self.call(script, timeout, || request::claim(&request)).await?)
        })
    }

    fn renew<'a>(
        &'a self,
        batch: &'a [Renew],
        timeout: Timeout,
    ) -> Call<'a, Vec<Result<Ownership, BackendError>>> {
        let state = &*self.state;
        Box::pin(async move {
            let Some(first) = batch.first() else { return Ok(Vec::new()) };
            let script = &SCRIPTS.of(first.keys.kind()).renew;
            // Uses the connection that tracks the keys, so that the server does not report the renewal as a change.
            let value = state.call(Link::Background, script, timeout, || request::renew(batch)).await?;
            let results = reply::renew(value, batch, |error| {
                state.check_demotion(error);
                state.errors.reply(error).unwrap_or_else(|| BackendError::unexpected_reply(error))
            })?;
            tracking::track(state, batch, &results);
            Ok(results)
        })
    }

    fn release<'a>(&'a self, request: Release<'a>, timeout: Duration) -> Call<'a, Reply<ReleaseReply>> {
        let (state, keys) = (&*self.state, request.keys);
        Box::pin(async move {
            let link = state.links.nearest();
            let in_flight = state.batch_queue(link).start_op();
            let batchable = in_flight.under_load && request.is_plain();
            if let Target::Own(owner) = request.target
                && batchable
                && batch::accepts(state, link, keys)
            {
                let op = BatchOp { keys: keys.clone(), owner, acquire: None };
                if Box::pin(batch::submit(state, link, op, timeout)).await?.is_some() {
                    return Ok(Reply::new(ServerTime(0), ReleaseReply::RELEASED));
                }
            }
            let args = || state.encoder.release(&request, state.links.run_id());
            let value = state.call(link, &SCRIPTS.of(keys.kind()).release, timeout, args).await?;
            let reply = reply::release(value, keys)?;
            if batchable && matches!(reply.body, ReleaseReply::Released { .. }) {
                // The script reads the clock only if the lock has or recently had waiters.
                state.batch_queue(link).contended.set(keys, reply.at != ServerTime(0));
            }
            Ok(reply)
        })
    }

    fn raise_token<'a>(&'a self, request: RaiseToken<'a>, timeout: Duration) -> Call<'a, Reply<Ownership>> {
        Box::pin(async move {
            let script = &SCRIPTS.of(request.keys.kind()).raise;
            reply::ownership(self.call(script, timeout, || self.state.encoder.raise_token(&request)).await?)
        })
    }

    fn inspect<'a>(&'a self, keys: &'a Keys, timeout: Duration) -> Call<'a, LockSnapshot> {
        Box::pin(async move {
            let value = self.call(&SCRIPTS.inspect, timeout, || request::inspect(keys)).await;
            value.and_then(reply::inspect).map_err(BackendError::without_effect)
        })
    }

    fn ready<'a>(&'a self, _: &'a Keys, timeout: Duration) -> Option<Call<'a, ()>> {
        let link = self.state.links.nearest();
        if self.state.links.pick(link).is_some() {
            return None;
        }
        Some(Box::pin(async move { self.state.session(link, timeout).await.map(drop) }))
    }

    fn subscribe<'a>(&'a self, _: &'a Keys, _: Duration) -> Option<Call<'a, ()>> {
        let NodeState { push, closed, .. } = &*self.state;
        push.note_needed(Duration::ZERO);
        push.was_requested.store(true, Ordering::Relaxed);
        if push.status() != PushStatus::Closed && !closed.is_cancelled() {
            return None;
        }
        Some(Box::pin(self.state.open_push(|status| status != PushStatus::Closed)))
    }

    fn status(&self, _: &Keys) -> ShardStatus {
        let NodeState { push, links, .. } = &*self.state;
        ShardStatus {
            delivery: match push.status() {
                PushStatus::Closed | PushStatus::Open => Delivery::Push,
                PushStatus::Opening => Delivery::Subscribing,
                PushStatus::Unavailable | PushStatus::Refused => Delivery::Polling,
            },
            tracks_changes: self.state.tracks_changes(),
            run_id: links.run_id(),
            round_trip: links.round_trip(),
            can_mix_hash_tags: links.is_single_process(),
        }
    }

    fn extended(&self) -> Option<&dyn ExtendedOps> {
        Some(self)
    }

    fn address(&self) -> &str {
        self.state.address()
    }

    fn close(&self, timeout: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.state.closed.cancel();
            let tasks = std::mem::take(&mut *self.tasks.lock());
            let deadline = tokio::time::Instant::now() + timeout;
            for mut task in tasks {
                // An aborted task drops its connection, which ends fred's task too.
                if tokio::time::timeout_at(deadline, &mut task).await.is_err() {
                    task.abort();
                }
            }
        })
    }
}

impl ExtendedOps for RedisNode {
    fn acquire_all<'a>(
        &'a self,
        request: AcquireAll<'a>,
        timeout: Duration,
    ) -> Call<'a, Reply<AcquireAllReply>> {
        Box::pin(async move {
            let args = || self.state.encoder.acquire_all(&request);
            reply::acquire_all(self.call(&SCRIPTS.acquire_all, timeout, args).await?, &request)
        })
    }

    fn adopt<'a>(&'a self, request: Adopt<'a>, timeout: Duration) -> Call<'a, Reply<Ownership>> {
        Box::pin(async move {
            // Uses the same connection as cleanup. If cleanup overtook a cancelled adoption, the previous owner would
            // keep the hold until its lease ends.
            let args = || self.state.encoder.adopt(&request);
            reply::ownership(self.state.call(Link::Background, &SCRIPTS.adopt, timeout, args).await?)
        })
    }

    fn change<'a>(&'a self, request: Change<'a>, timeout: Duration) -> Call<'a, Reply<ChangeReply>> {
        Box::pin(async move {
            // Uses the same connection as rechecks, which must see the effect of a cancelled change.
            let args = || self.state.encoder.change(&request);
            reply::change(
                self.state.call(Link::Background, &SCRIPTS.change, timeout, args).await?,
                request.keys,
            )
        })
    }

    fn inspect_shared<'a>(&'a self, keys: &'a Keys, timeout: Duration) -> Call<'a, SharedSnapshot> {
        Box::pin(async move {
            let value = self.call(&SCRIPTS.inspect_shared, timeout, || request::inspect_shared(keys)).await;
            value.and_then(|value| reply::inspect_shared(value, keys)).map_err(BackendError::without_effect)
        })
    }
}

impl Voter for RedisNode {
    fn vote<'a>(&'a self, request: &'a Vote, timeout: Duration) -> Call<'a, Reply<VoteReply>> {
        Box::pin(async move {
            reply::vote(
                self.call(&SCRIPTS.vote, timeout, || self.state.encoder.vote(request)).await?,
                request,
            )
        })
    }

    fn unvote<'a>(&'a self, keys: &'a Keys, owner: OwnerId, timeout: Duration) -> Call<'a, bool> {
        Box::pin(async move {
            let value = self.call(&SCRIPTS.unvote, timeout, || request::unvote(keys, owner)).await?;
            Ok(value.as_u64() == Some(1))
        })
    }
}
