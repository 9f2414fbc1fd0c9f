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

use super::acknowledge::calls::{self, Write};
use super::acknowledge::earlier::Origin;
use super::acknowledge::job::Touch;
use super::acknowledge::{Lookup, batches};
use super::fence::FenceConnection;
use super::push_state::PushStatus;
use super::state::NodeState;
use super::{acquire, batch, gate, inspect, observe, scan, tracking};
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
use crate::backend::redis::codec::{Args, BatchOp, reply, request, slot};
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
    /// Calls a script that only reads, over the link of the current task.
    async fn read(
        &self,
        script: &Script,
        timeout: Duration,
        args: impl FnMut() -> Args + Send,
    ) -> Result<Value> {
        let reply = self.state.call_unacknowledged(self.state.links.nearest(), script, timeout, args).await;
        reply.map_err(BackendError::without_effect)
    }

    pub(crate) async fn claim_at(
        &self,
        request: Claim<'_>,
        timeout: Timeout,
        lookup: Lookup,
    ) -> Result<Reply<Ownership>> {
        acquire::claim(&self.state, request, timeout, lookup).await
    }

    pub(crate) async fn proclaim_at(
        &self,
        request: Proclaim<'_>,
        timeout: Duration,
        lookup: Lookup,
    ) -> Result<Reply<Ownership>> {
        let args = || request::proclaim(&request);
        let call = Write::new(&self.state, &SCRIPTS.proclaim, request.keys, timeout);
        calls::write_hold(&self.state, Write { lookup, ..call }, args).await
    }

    pub(crate) async fn renew_at(
        &self,
        batch: &[Renew],
        timeout: Timeout,
        lookup: Lookup,
    ) -> Result<Vec<Result<Ownership>>> {
        calls::renew(&self.state, batch, timeout, lookup).await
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

    /// Returns for how long the server has been [down](super::downtime), unless the node is closed.
    pub(crate) fn down_for(&self) -> Option<Duration> {
        let NodeState { links, clock, closed, downtime, .. } = &*self.state;
        // The foreground link can seem open after the server has gone, because its runtime may be idle.
        let is_connected = links.is_open(Link::Background) || self.is_usable();
        downtime
            .since()
            .filter(|_| !is_connected && !closed.is_cancelled())
            .map(|since| clock.now().since(since))
    }

    /// See [`ShardStatus::replicas`].
    pub(crate) fn required_replicas(&self) -> Option<u32> {
        let replicas = &self.state.process().replicas;
        let count = match self.state.config.ack {
            AckPolicy::Off => Some(0),
            AckPolicy::Fixed(ack) => Some(ack.replicas),
            AckPolicy::Counted => replicas.latest_count(),
        };
        count.filter(|count| *count > 0 || replicas.is_replicated())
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
    async fn acquire(&self, request: Acquire<'_>, timeout: Duration) -> Result<Reply<AcquireReply>> {
        let state = &*self.state;
        let Acquire { keys, is_unsubscribed, .. } = request;
        if request.mode != Mode::Try && !is_unsubscribed {
            state.push.note_needed(Duration::ZERO);
        }
        let encode =
            |request: &Acquire<'_>| state.encoder.acquire(request, is_unsubscribed || self.polls(keys));
        let (reply, sent) = acquire::acquire(state, request, timeout, encode).await?;
        self.keep_waiter_informed(keys, &reply.body, is_unsubscribed, sent);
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
            && !state.routes.is_contended(keys)
        {
            let op = BatchOp { keys: keys.clone(), owner, acquire: None };
            if let Batched::Applied(_) = batch::submit(state, link, op, false, timeout).await? {
                return Ok(Reply::new(ServerTime(0), ReleaseReply::RELEASED));
            }
        }
        let args = || state.encoder.release(&request, state.process().channel_id);
        let touch = || Touch::Lock(keys.clone());
        let origin = (!request.min_hold.is_zero()).then(|| Origin::new(state, touch));
        let (value, session) =
            state.call_with_session(link, &SCRIPTS.of(keys.kind()).release, timeout, args).await?;
        let reply =
            reply::release(value, keys).inspect_err(|error| state.close_if_shifted(&session, error))?;
        if batchable && matches!(reply.body, ReleaseReply::Released { .. }) {
            // The reply has the server's time only if a batch would have skipped the release.
            state.routes.set_contended(keys, reply.at != ServerTime(0));
        }
        if let Some(origin) = origin.filter(|origin| reply.starts_min_hold() && !origin.is_exempt(state)) {
            // A replica without this release would free the lock when the lease ends, which can be sooner.
            let acknowledged = Box::pin(origin.acknowledge(state, &session, touch(), None)).await;
            acknowledged.map_err(|error| {
                BackendError::maybe_applied(BackendErrorKind::Unacknowledged, error.message)
            })?;
        }
        Ok(reply)
    }

    async fn raise_token(&self, request: RaiseToken<'_>, timeout: Duration) -> Result<Reply<Ownership>> {
        let call = Write::new(&self.state, &SCRIPTS.of(request.keys.kind()).raise, request.keys, timeout);
        let answer = calls::write(&self.state, call, || self.state.encoder.raise_token(&request)).await?;
        answer.decode(reply::ownership, |reply| matches!(reply.body, Ownership::Held { .. }))
    }

    async fn inspect(&self, keys: &Keys, timeout: Duration) -> Result<Seen> {
        let value = self.read(&SCRIPTS.inspect, timeout, || request::inspect(keys)).await?;
        reply::inspect(value).map_err(BackendError::without_effect)
    }

    async fn request_stop(&self, request: RequestStop<'_>, timeout: Duration) -> Result<bool> {
        let state = &*self.state;
        let args = || state.encoder.request_stop(&request, state.process().channel_id);
        let answer =
            calls::write(state, Write::new(state, &SCRIPTS.stop, request.keys, timeout), args).await?;
        answer.decode(|value| Ok(value.as_u64() == Some(1)), |is_stored| *is_stored)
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
            .call_unacknowledged(state.links.nearest(), &SCRIPTS.untrack, timeout, || request::untrack(keys))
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
        if state.links.pick(link).is_some() && gate::check_open(state).is_ok() {
            return None;
        }
        Some(Box::pin(gate::wait(state, link, timeout)))
    }

    fn downtime(&self, _: &Keys) -> Option<Duration> {
        self.down_for()
    }

    fn hurry_reconnects(&self) {
        self.state.downtime.hurry();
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
            first_pause_end: process.first_pause_end,
            needs_no_ack,
            has_restarted: process.pause().is_some(),
            replicas: self.required_replicas(),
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
        // The connections wait for outstanding replies, which a silent server does not send.
        let timeout = if self.is_usable() { timeout } else { Duration::ZERO };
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
        acquire::acquire_all(&self.state, request, timeout).await
    }

    async fn adopt(&self, request: Adopt<'_>, timeout: Duration) -> Result<Reply<Ownership>> {
        let state = &*self.state;
        let Adopt { keys, owner, .. } = request;
        let origin = Origin::new(state, || Touch::Lock(keys.clone()));
        // Uses the same connection as cleanup. If cleanup overtook a cancelled adoption, the previous owner would
        // keep the hold until its lease ends.
        let args = || state.encoder.adopt(&request);
        let mut reply = reply::ownership(
            state.call_unacknowledged(Link::Background, &SCRIPTS.adopt, timeout, args).await?,
        )?;
        if matches!(reply.body, Ownership::Held { .. }) {
            let remaining =
                acquire::acknowledge_hold(state, origin, &mut reply, (keys, owner), timeout).await?;
            reply.body = remaining.unwrap_or(reply.body);
        }
        Ok(reply)
    }

    async fn proclaim(&self, request: Proclaim<'_>, timeout: Duration) -> Result<Reply<Ownership>> {
        self.proclaim_at(request, timeout, Lookup::Normal).await
    }

    async fn change(&self, request: Change<'_>, timeout: Duration) -> Result<Reply<ChangeReply>> {
        let state = &*self.state;
        let is_upgrade = matches!(request.op, ChangeOp::Share(Share::WRITER, _));
        if is_upgrade {
            gate::wait(state, Link::Background, timeout).await?;
        }
        // Without replicas, this uses the same connection as rechecks, which should see the effect of a cancelled change.
        let call =
            Write { link: Link::Background, ..Write::new(state, &SCRIPTS.change, request.keys, timeout) };
        let args = || state.encoder.change(&request);
        let decode = |value| reply::change(value, request.keys);
        if matches!(request.op, ChangeOp::Share(..)) && !is_upgrade {
            // A lost downgrade is harmless, because the client already uses the smaller share.
            return decode(state.call_unacknowledged(call.link, call.script, timeout, args).await?);
        }
        let answer = calls::write(state, call, args).await?;
        answer.decode(decode, |reply| matches!(reply.body, ChangeReply::Applied(_)))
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
        let call = Write::new(&self.state, script, request.keys, timeout);
        match request.op {
            SlotOp::Read(_) => {
                slot::reply(self.read(script, timeout, args).await?).map_err(BackendError::without_effect)
            }
            // A scheduler repeats its registration, so a failover cannot lose it for long.
            SlotOp::Register { .. } => {
                slot::reply(self.state.call_unacknowledged(call.link, script, timeout, args).await?)
            }
            _ => {
                let answer = calls::write(&self.state, call, args).await?;
                answer.decode(slot::reply, |reply| matches!(reply, SlotReply::Records(_)))
            }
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
        self.state.call_checked(self.state.links.nearest(), &SCRIPTS.vote, timeout, args, decode).await
    }

    async fn unvote(&self, keys: &Keys, owner: OwnerId, timeout: Duration) -> Result<bool> {
        let args = || request::unvote(keys, owner);
        let value = self
            .state
            .call_unacknowledged(self.state.links.nearest(), &SCRIPTS.unvote, timeout, args)
            .await?;
        Ok(value.as_u64() == Some(1))
    }
}
