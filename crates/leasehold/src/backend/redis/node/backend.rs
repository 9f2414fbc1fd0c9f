//! Implements the backend traits, with one script call for each operation or batch of operations.

use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use async_trait::async_trait;
use fred::types::Value;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::acknowledge::{self, Lookup, Origin, batches, calls, new_holds};
use super::fence::FenceConnection;
use super::push_state::PushStatus;
use super::state::NodeState;
use super::{batch, gate, inspect, observe, scan, tracking};
use crate::backend::api::{
    Acquire, AcquireAll, AcquireAllReply, AcquireReply, Adopt, Backend, BackendError, Call, Change, ChangeOp,
    ChangeReply, Claim, Delivery, ExtendedOps, Mode, Observation, Observe, Ownership, Proclaim, RaiseToken,
    Release, ReleaseReply, Renew, Reply, Result, ServerTime, ShardStatus, Share, ShareState, Target, Timeout,
    Vote, VoteReply, Voter,
};
use crate::backend::api::{
    Admit, BackendErrorKind, Describe, Page, Priority, RequestStop, ScanStep, SlotOp, SlotReply, SlotRequest,
};
use crate::backend::redis::codec::reply::Batched;
use crate::backend::redis::codec::{Args, BatchAcquire, BatchOp, reply, request, slot};
use crate::backend::redis::conn::Link;
use crate::backend::redis::scripts::{SCRIPTS, Script};
use crate::base::{Arrival, Keys, Moment, OwnerId};
use crate::types::{AckPolicy, Topology};
use crate::types::{Inspection, Seen, SeenShares};
use fred::bytes::Bytes;

/// The backend for one server. Dropping it ends its tasks and closes its connections.
pub(crate) struct RedisNode {
    pub(super) state: Arc<NodeState>,
    pub(super) tasks: Mutex<Vec<JoinHandle<()>>>,
    /// One connection per link, each opened by its first call.
    pub(super) fences: [OnceLock<Arc<FenceConnection>>; 2],
}

impl RedisNode {
    /// Calls a script over the link of the current task.
    async fn call(
        &self,
        script: &Script,
        timeout: impl Into<Timeout>,
        args: impl FnMut() -> Args + Send,
    ) -> Result<Value> {
        self.state.call(self.state.links.nearest(), script, timeout, args).await
    }

    /// Calls a script and decodes its reply. Closes the connection if the reply does not match the request.
    async fn call_checked<T>(
        &self,
        link: Link,
        script: &Script,
        timeout: Duration,
        args: impl FnMut() -> Args + Send,
        decode: impl FnOnce(Value) -> Result<T>,
    ) -> Result<T> {
        let (value, session) = self.state.call_with_session(link, script, timeout, args).await?;
        decode(value).inspect_err(|error| self.state.close_if_shifted(&session, error))
    }

    pub(crate) async fn claim_at(
        &self,
        request: Claim<'_>,
        timeout: Timeout,
        lookup: Lookup,
    ) -> Result<Reply<Ownership>> {
        let script = &SCRIPTS.of(request.keys.kind()).claim;
        let args = || request::claim(&request, lookup != Lookup::Normal);
        calls::write_hold(&self.state, (script, request.keys), timeout, lookup, args).await
    }

    pub(crate) async fn proclaim_at(
        &self,
        request: Proclaim<'_>,
        timeout: Duration,
        lookup: Lookup,
    ) -> Result<Reply<Ownership>> {
        let args = || request::proclaim(&request);
        calls::write_hold(&self.state, (&SCRIPTS.proclaim, request.keys), timeout.into(), lookup, args).await
    }

    pub(crate) async fn renew_at(
        &self,
        batch: &[Renew],
        timeout: Timeout,
        lookup: Lookup,
    ) -> Result<Vec<Result<Ownership>>> {
        calls::renew(&self.state, batch, timeout, lookup).await
    }

    pub(crate) async fn acknowledge_at(
        &self,
        hold: &Renew,
        timeout: Duration,
        lookup: Lookup,
    ) -> Result<Ownership> {
        new_holds::acknowledge(&self.state, hold, timeout, lookup).await
    }

    /// Returns the origin of the next call for `keys`, which decides whether its holds need acknowledgement.
    pub(crate) fn origin(&self, keys: &Keys) -> Origin {
        Origin::new(&self.state, keys)
    }

    pub(crate) async fn command(&self, command: &'static str, arguments: Vec<Bytes>) -> Result<Value> {
        self.state.command(command, arguments).await
    }

    /// Returns the connection for the fenced commands of the current task. `spawn` must start a task on the runtime that
    /// drives the current task's link.
    pub(crate) fn fence(
        &self,
        spawn: impl FnOnce(BoxFuture<'static, ()>) -> JoinHandle<()>,
    ) -> &FenceConnection {
        self.fences[self.state.links.nearest() as usize].get_or_init(|| {
            let fence = Arc::new(FenceConnection::new(Arc::clone(&self.state)));
            self.tasks.lock().push(spawn(Box::pin(Arc::clone(&fence).run())));
            fence
        })
    }

    pub(crate) async fn query_for_scan(
        &self,
        command: &'static str,
        argument: &str,
        timeout: Duration,
    ) -> Result<Value> {
        scan::query(&self.state, command, argument, timeout).await.map_err(BackendError::without_effect)
    }

    /// Waits for the first connection attempts, and fails if none has succeeded.
    pub(crate) async fn connected(&self) -> Result<()> {
        self.state.connected().await
    }

    pub(crate) async fn ever_connected(&self) {
        self.state.links.wait_for(|| self.state.links.was_connected().then_some(())).await;
    }

    /// Fails if the user has fixed the count of replicas, and the server cannot wait for them.
    pub(crate) async fn verify_ack(&self) -> Result<()> {
        let Some(ack) = self.state.config.ack.fixed() else { return Ok(()) };
        batches::verify_support(&self.state, ack).await
    }

    pub(crate) fn is_usable(&self) -> bool {
        self.state.links.pick(Link::Background).is_some()
    }

    pub(crate) fn is_cluster(&self) -> bool {
        self.state.encoder.is_cluster()
    }

    /// Replaces the node's connections, with a growing delay if they keep reaching the same server.
    pub(crate) fn note_demotion(&self) {
        self.state.links.note_demotion();
        self.fences.iter().filter_map(OnceLock::get).for_each(|fence| fence.note_demotion());
    }

    pub(crate) fn mark_cluster(&self) {
        self.state.encoder.mark_cluster();
        self.state.encoder.set_proxy(false);
    }

    pub(crate) fn mark_proxy(&self) {
        self.state.encoder.set_proxy(true);
    }

    /// Tells a standalone server from a proxy. Returns `Auto` until the node has connected.
    pub(crate) fn detected_topology(&self) -> Topology {
        match (self.state.links.was_connected(), self.state.is_standalone()) {
            (false, _) => Topology::Auto,
            (true, true) => Topology::Standalone,
            (true, false) => Topology::Proxy,
        }
    }

    /// Closes the node without waiting for its tasks.
    pub(crate) fn abort(&self) {
        self.state.closed.cancel();
    }

    /// Returns `true` if the waiters of this lock cannot receive pushes.
    fn polls(&self, keys: &Keys) -> bool {
        self.state.push.status().polls() || (self.is_cluster() && !self.state.encoder.has_shard_channel(keys))
    }

    /// If `reply` has queued a waiter, makes sure that the client hears of its grant, or of another library's release.
    fn keep_waiter_informed(&self, keys: &Keys, reply: &AcquireReply, is_unsubscribed: bool, sent: Instant) {
        let AcquireReply::Queued { subscribers, contention, .. } = reply else { return };
        if !is_unsubscribed {
            self.note_queued(keys, *subscribers, sent);
        }
        if contention.is_foreign() {
            tracking::track_foreign(&self.state, keys);
        }
    }

    /// Restores the subscription if the script that queued a waiter did not find it, since grants would be lost.
    fn note_queued(&self, keys: &Keys, subscribers: Option<u64>, sent: Instant) {
        let NodeState { push, channels, .. } = &*self.state;
        if !push.was_requested.load(Ordering::Relaxed) {
            return;
        }
        if self.is_cluster() && !self.polls(keys) {
            channels.note_queued(keys.hash_tag(), subscribers, sent);
        } else if !self.is_cluster() && subscribers == Some(0) {
            push.uncounted.store(true, Ordering::Relaxed);
            self.reopen_push();
        } else {
            push.counted.store(true, Ordering::Relaxed);
        }
        if push.status() == PushStatus::Closed {
            // The waiter has come from another primary.
            push.open.notify_one();
        }
    }

    /// Waits until the lock's shard channel is subscribed to, or its waiters have to poll.
    async fn subscribe_to_shard(&self, keys: &Keys) -> Result<()> {
        let NodeState { channels, closed, push, .. } = &*self.state;
        self.state.open_push(|status| status != PushStatus::Closed).await?;
        if !self.polls(keys) {
            channels.request(keys.hash_tag());
        }
        loop {
            let settled = channels.settled.notified();
            let changed = push.status.changed();
            match channels.is_subscribed(keys.hash_tag()) {
                _ if self.polls(keys) => return Ok(()),
                Some(true) => return Ok(()),
                Some(false) => {}
                None => {
                    let message =
                        format!("the subscription on {} ended; the slot may have moved", self.address());
                    return Err(BackendError::not_applied(BackendErrorKind::Unavailable, message));
                }
            }
            tokio::select! {
                biased;
                () = settled => {}
                () = changed => {}
                () = closed.cancelled() => return Err(BackendError::closed()),
            }
        }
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

#[async_trait]
impl Backend for RedisNode {
    async fn acquire(&self, mut request: Acquire<'_>, timeout: Duration) -> Result<Reply<AcquireReply>> {
        let state = &*self.state;
        let Acquire { keys, owner, lease, mode, .. } = request;

        if mode != Mode::Try && !request.is_unsubscribed {
            state.push.note_needed(Duration::ZERO);
        }
        let link = state.links.nearest();
        gate::check_request(state, link, timeout).await?;
        let in_flight = state.batch_queue(link).start_op(batch::hash_slot(state, keys));
        // The batch script issues clock tokens only, and knows no tickets.
        if in_flight.under_load
            && request.share.is_hold()
            && matches!(mode, Mode::Try | Mode::Wait(None))
            && !state.config.fence_ttl.is_zero()
            && batch::accepts(state, link, keys)
        {
            let op = BatchOp {
                keys: keys.clone(),
                owner,
                acquire: Some(BatchAcquire {
                    share: request.share,
                    lease,
                    holder_info: request.holder_info.to_owned(),
                }),
            };
            let batched = batch::submit(state, link, op, timeout).await?;
            gate::check_reply(state)?;
            match batched {
                Batched::Applied(at) => return Ok(reply::acquired_at(at, lease)),
                // Later calls are no longer batched, and would overtake this one if it had no ticket. A ticket would
                // exempt it from `max_waiters`.
                Batched::Skipped(ticket) if mode != Mode::Try && request.max_waiters == 0 => {
                    request.mode = Mode::Wait(ticket);
                }
                Batched::Skipped(_) => {}
            }
            state.admission.force(link);
        }
        let args = || state.encoder.acquire(&request, request.is_unsubscribed || self.polls(keys));
        let sent = Instant::now();
        let decode = |value| reply::acquire(value, &request);
        let reply = self.call_checked(link, &SCRIPTS.of(keys.kind()).acquire, timeout, args, decode).await?;
        gate::check_reply(state)?;
        self.keep_waiter_informed(keys, &reply.body, request.is_unsubscribed, sent);
        Ok(reply)
    }

    async fn claim(&self, request: Claim<'_>, timeout: Timeout) -> Result<Reply<Ownership>> {
        self.claim_at(request, timeout, Lookup::Normal).await
    }

    async fn renew(&self, batch: &[Renew], timeout: Timeout) -> Result<Vec<Result<Ownership>>> {
        self.renew_at(batch, timeout, Lookup::Normal).await
    }

    async fn release(&self, request: Release<'_>, timeout: Duration) -> Result<Reply<ReleaseReply>> {
        let state = &*self.state;
        let keys = request.keys;

        let link = state.links.nearest();
        let in_flight = state.batch_queue(link).start_op(batch::hash_slot(state, keys));
        let batchable = in_flight.under_load && request.is_plain();
        if let Target::Own(owner) = request.target
            && batchable
            && batch::accepts(state, link, keys)
        {
            let op = BatchOp { keys: keys.clone(), owner, acquire: None };
            if let Batched::Applied(_) = batch::submit(state, link, op, timeout).await? {
                return Ok(Reply::new(ServerTime(0), ReleaseReply::RELEASED));
            }
        }
        let args = || state.encoder.release(&request, state.process().channel_id);
        let decode = |value| reply::release(value, keys);
        let reply = self.call_checked(link, &SCRIPTS.of(keys.kind()).release, timeout, args, decode).await?;
        if batchable && matches!(reply.body, ReleaseReply::Released { .. }) {
            // The reply has the server's time only if a batch would have skipped the release.
            state.batch_queue(link).contended.set(keys, reply.at != ServerTime(0));
        }
        if !request.min_hold.is_zero()
            && reply.starts_min_hold()
            && acknowledge::is_required(state) != Some(false)
        {
            // A replica without this release would free the lock when the lease ends, which can be sooner.
            let acknowledged = Box::pin(calls::probe(state, keys, timeout)).await;
            acknowledged.map_err(|error| {
                BackendError::maybe_applied(BackendErrorKind::Unacknowledged, error.message)
            })?;
        }
        Ok(reply)
    }

    async fn raise_token(&self, request: RaiseToken<'_>, timeout: Duration) -> Result<Reply<Ownership>> {
        let script = &SCRIPTS.of(request.keys.kind()).raise;
        reply::ownership(self.call(script, timeout, || self.state.encoder.raise_token(&request)).await?)
    }

    async fn inspect(&self, keys: &Keys, timeout: Duration) -> Result<Seen> {
        let value = self.call(&SCRIPTS.inspect, timeout, || request::inspect(keys)).await;
        value.and_then(reply::inspect).map_err(BackendError::without_effect)
    }

    async fn request_stop(&self, request: RequestStop<'_>, timeout: Duration) -> Result<bool> {
        let args = || self.state.encoder.request_stop(&request, self.state.process().channel_id);
        Ok(self.call(&SCRIPTS.stop, timeout, args).await?.as_u64() == Some(1))
    }

    async fn describe(&self, request: Describe<'_>, timeout: Duration) -> Result<Inspection> {
        inspect::describe(&self.state, request, timeout).await.map_err(BackendError::without_effect)
    }

    async fn scan(&self, step: ScanStep<'_>, timeout: Duration) -> Result<Page> {
        scan::step(&self.state, step, timeout).await.map_err(BackendError::without_effect)
    }

    async fn observe(&self, request: Observe<'_>, timeout: Duration) -> Result<Vec<Observation>> {
        observe::observe(&self.state, request, timeout).await.map_err(BackendError::without_effect)
    }

    async fn probe(&self, keys: &Keys, timeout: Duration) -> Result<()> {
        calls::probe(&self.state, keys, timeout).await.map_err(BackendError::without_effect)?;
        gate::check(&self.state)
    }

    async fn untrack(&self, keys: &Keys, timeout: Duration) -> Result<()> {
        let state = &self.state;
        if !state.tracks_changes() {
            return Ok(());
        }
        state
            .call(state.links.nearest(), &SCRIPTS.untrack, timeout, || request::untrack(keys))
            .await
            .map(drop)
    }

    fn ready<'a>(&'a self, _: &'a Keys, timeout: Duration) -> Option<Call<'a, ()>> {
        let link = self.state.links.nearest();
        if self.state.links.pick(link).is_some() {
            return None;
        }
        Some(Box::pin(async move { self.state.session(link, timeout).await.map(drop) }))
    }

    fn ready_to_acquire<'a>(&'a self, _: &'a Keys, timeout: Duration) -> Option<Call<'a, ()>> {
        let state = &*self.state;
        let link = state.links.nearest();
        if state.links.pick(link).is_some() && gate::check(state).is_ok() {
            return None;
        }
        Some(Box::pin(gate::wait(state, link, timeout)))
    }

    fn try_admit(&self, _: &Keys, priority: Priority) -> bool {
        self.state.admission.try_admit(self.state.links.nearest(), priority)
    }

    async fn admit(&self, request: Admit<'_>) -> Result<()> {
        let NodeState { admission, links, closed, .. } = &*self.state;
        let admitted = closed.run_until_cancelled(admission.admit(links.nearest(), request)).await;
        admitted.unwrap_or_else(|| Err(BackendError::closed()))
    }

    fn subscribe<'a>(&'a self, keys: &'a Keys, _: Duration) -> Option<Call<'a, ()>> {
        let NodeState { push, closed, .. } = &*self.state;
        push.note_needed(Duration::ZERO);
        push.was_requested.store(true, Ordering::Relaxed);
        if self.is_cluster()
            && !self.polls(keys)
            && self.state.channels.is_subscribed(keys.hash_tag()) != Some(true)
        {
            return Some(Box::pin(self.subscribe_to_shard(keys)));
        } else if push.status() != PushStatus::Closed && !closed.is_cancelled() {
            return None;
        }
        Some(Box::pin(self.state.open_push(|status| status != PushStatus::Closed)))
    }

    fn next_reply_due(&self, _: &Keys) -> Option<Moment> {
        self.state.links.next_reply_due()
    }

    fn status(&self, keys: &Keys) -> ShardStatus {
        let NodeState { push, links, config, ack_delay, .. } = &*self.state;
        let is_standalone = self.state.is_standalone();
        let process = self.state.process();
        let replicas = &process.replicas;
        let count = match config.ack {
            AckPolicy::Off => Some(0),
            AckPolicy::Fixed(ack) => Some(ack.replicas),
            AckPolicy::Counted => replicas.latest_count(),
        };
        let needs_no_ack = config.ack == AckPolicy::Off || replicas.count() == Some(0);
        let ack_delay = if needs_no_ack { Duration::ZERO } else { *ack_delay.lock() };
        ShardStatus {
            delivery: match push.status() {
                PushStatus::Opening => Delivery::Subscribing,
                _ if self.polls(keys) => Delivery::Polling,
                _ => Delivery::Push,
            },
            tracks_changes: self.state.tracks_changes(),
            // Without it, a grant is claimed before use. A virtual node hides which process wrote the grant, and
            // only the claim waits for the replicas and at the gate.
            run_id: process
                .run_id
                .filter(|_| is_standalone && needs_no_ack && gate::check(&self.state).is_ok()),
            run_id_since: process.since,
            has_restarted: process.pause().is_some(),
            replicas: count.filter(|count| *count > 0 || replicas.is_replicated()),
            is_ack_overdue: replicas.is_overdue(),
            round_trip: ack_delay.max(links.round_trip()),
            answered_at: Some(links.answered_at()),
            overloaded_at: self.state.admission.overloaded_at(),
            can_mix_hash_tags: is_standalone,
        }
    }

    fn note_vanished_hold(&self, _: &Keys) {
        self.state.process().eviction.note_vanished_hold();
    }

    fn hash_slot(&self, keys: &Keys) -> Option<usize> {
        batch::hash_slot(&self.state, keys)
    }

    fn extended(&self) -> Option<&dyn ExtendedOps> {
        Some(self)
    }

    fn address(&self) -> &str {
        self.state.address()
    }

    async fn close(&self, timeout: Duration) {
        self.state.closed.cancel();
        let tasks = std::mem::take(&mut *self.tasks.lock());
        let deadline = tokio::time::Instant::now() + timeout;
        for mut task in tasks {
            // An aborted task drops its connection, which ends fred's task too.
            if tokio::time::timeout_at(deadline, &mut task).await.is_err() {
                task.abort();
            }
        }
    }
}

#[async_trait]
impl ExtendedOps for RedisNode {
    async fn acquire_all(
        &self,
        request: AcquireAll<'_>,
        timeout: Duration,
    ) -> Result<Reply<AcquireAllReply>> {
        let args = || self.state.encoder.acquire_all(&request);
        let decode = |value| reply::acquire_all(value, &request);
        let link = self.state.links.nearest();
        gate::check_request(&self.state, link, timeout).await?;
        let reply = self.call_checked(link, &SCRIPTS.acquire_all, timeout, args, decode).await?;
        gate::check_reply(&self.state).map(|()| reply)
    }

    async fn adopt(&self, request: Adopt<'_>, timeout: Duration) -> Result<Reply<Ownership>> {
        // Uses the same connection as cleanup. If cleanup overtook a cancelled adoption, the previous owner would
        // keep the hold until its lease ends.
        let args = || self.state.encoder.adopt(&request);
        reply::ownership(self.state.call(Link::Background, &SCRIPTS.adopt, timeout, args).await?)
    }

    async fn proclaim(&self, request: Proclaim<'_>, timeout: Duration) -> Result<Reply<Ownership>> {
        self.proclaim_at(request, timeout, Lookup::Normal).await
    }

    async fn change(&self, request: Change<'_>, timeout: Duration) -> Result<Reply<ChangeReply>> {
        let is_upgrade = matches!(request.op, ChangeOp::Share(Share::WRITER, _));
        if is_upgrade {
            gate::wait(&self.state, Link::Background, timeout).await?;
        }
        // A lost downgrade is harmless, because the client already uses the smaller share.
        if is_upgrade && acknowledge::decide(&self.state, request.keys, Link::Background, timeout).await? {
            return Box::pin(calls::upgrade(&self.state, request, timeout)).await;
        }
        // Uses the same connection as rechecks, which must see the effect of a cancelled change.
        let args = || self.state.encoder.change(&request);
        reply::change(self.state.call(Link::Background, &SCRIPTS.change, timeout, args).await?, request.keys)
    }

    async fn inspect_shared(&self, keys: &Keys, timeout: Duration) -> Result<SeenShares> {
        inspect::shared(&self.state, keys, timeout).await.map_err(BackendError::without_effect)
    }

    async fn check_shares(&self, batch: &[Renew], timeout: Duration) -> Result<Vec<ShareState>> {
        tracking::check_shares(&self.state, batch, timeout).await
    }

    async fn slot(&self, request: SlotRequest<'_>, timeout: Duration) -> Result<SlotReply> {
        let script = slot::script(request.op);
        let args = || slot::args(&request);
        match request.op {
            SlotOp::Start { .. } | SlotOp::Succeed { .. } => calls::slot(&self.state, request, timeout).await,
            SlotOp::Read(_) => self
                .call(script, timeout, args)
                .await
                .and_then(slot::reply)
                .map_err(BackendError::without_effect),
            _ => slot::reply(self.call(script, timeout, args).await?),
        }
    }
}

#[async_trait]
impl Voter for RedisNode {
    async fn vote(&self, request: &Vote, timeout: Duration) -> Result<Reply<VoteReply>> {
        gate::check(&self.state)?;
        // The quorum has admitted the call on one server. Each server also bounds the votes that it has not answered.
        if !self.try_admit(&request.keys, Priority::Continuation) {
            let arrival = Arrival::at(self.state.clock.now());
            let admit = self.admit(Admit { keys: &request.keys, priority: Priority::Continuation, arrival });
            let admitted = tokio::time::timeout(self.state.adapt(timeout), admit).await;
            admitted.map_err(|_| BackendError::overloaded(self.address()))??;
        }
        let args = || self.state.encoder.vote(request);
        let decode = |value| reply::vote(value, request);
        self.call_checked(self.state.links.nearest(), &SCRIPTS.vote, timeout, args, decode).await
    }

    async fn unvote(&self, keys: &Keys, owner: OwnerId, timeout: Duration) -> Result<bool> {
        let value = self.call(&SCRIPTS.unvote, timeout, || request::unvote(keys, owner)).await?;
        Ok(value.as_u64() == Some(1))
    }
}
