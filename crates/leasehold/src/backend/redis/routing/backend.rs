//! Implements the backend traits by routing each call.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use tokio::sync::Semaphore;

use super::map::Routes;
use super::redirect::{Migration, classify, route};
use super::{scan, slow_failover};
use crate::backend::api::{
    Acquire, AcquireAll, AcquireAllReply, AcquireReply, Adopt, Backend, BackendError, BackendErrorKind, Call,
    Change, ChangeReply, Claim, ExtendedOps, Observation, Observe, Ownership, Proclaim, Push, RaiseToken,
    Redirect, Release, ReleaseReply, Renew, Reply, Result, ShardStatus, ShareState, Timeout,
};
use crate::backend::api::{
    Admit, Capabilities, Describe, Key, Page, Position, Priority, RequestStop, ScanStep, SlotReply,
    SlotRequest,
};
use crate::backend::redis::node::backend::RedisNode;
use crate::base::{Keys, Kind, Moment};
use crate::types::{Ack, Inspection, Seen, SeenShares};

/// The backend of a [`Client`](crate::Client). Dropping it ends its tasks and closes its connections.
pub(crate) struct Router {
    pub(super) routes: Arc<Routes>,
    /// The addresses that the user gave.
    pub(super) address: String,
    /// The client has watched a lock.
    pub(super) has_watched: AtomicBool,
    /// Bounds the fenced calls that wait for a primary after their first attempt.
    pub(super) waiting_fenced_calls: Semaphore,
}

/// Reports a call that may write to a lock when the call ends, however it ends. The server's tracking skips the writes
/// of the tracking connection, and then forgets the key.
struct ReportWrite<'a>(&'a Router, &'a Keys);

impl Drop for ReportWrite<'_> {
    fn drop(&mut self) {
        if self.1.kind() != Kind::Lock || self.0.has_watched.load(Ordering::SeqCst) {
            self.0.routes.connector.pushes.notify(Push::Written(self.1.clone()));
        }
    }
}

impl Router {
    /// Runs a call that needs several keys of the lock.
    fn call<'a, T: 'a, F: Future<Output = Result<T>> + 'a>(
        &'a self,
        keys: &'a Keys,
        timeout: Duration,
        call: impl Fn(Arc<RedisNode>) -> F + 'a,
    ) -> impl Future<Output = Result<T>> + 'a {
        route(&self.routes, keys.name().as_bytes(), timeout, Migration::Wait, move |node, _| call(node))
    }

    /// Returns the node that stores a lock, if it is known and open.
    fn opened(&self, keys: &Keys) -> Option<Arc<RedisNode>> {
        self.routes.map.borrow().owner(keys)?.opened().cloned()
    }

    /// Returns `true` if the client knows of a replica of the primary that stores `key`.
    fn has_replicas(&self, key: &[u8]) -> bool {
        let shard = self.routes.map.borrow().owner_of_key(key).cloned();
        let is_counted = shard.as_ref().and_then(|shard| shard.opened()?.required_replicas()).is_some();
        // A client that does not wait for replicas does not count them, but Sentinels and clusters list them.
        let in_cluster = shard.and_then(|shard| *shard.replicas.lock());
        is_counted || in_cluster.unwrap_or_else(|| self.routes.sentinels.borrow().most_replicas()) > 0
    }

    /// Returns the primary that stores `key`, if it has a [downtime](Backend::downtime), together with that time.
    pub(super) fn primary_if_down(&self, key: &[u8]) -> Option<(Arc<RedisNode>, Duration)> {
        let node = self.routes.map.borrow().owner_of_key(key)?.opened()?.clone();
        let downtime = node.down_for().filter(|_| !self.has_replicas(key))?;
        Some((node, downtime))
    }
}

impl Drop for Router {
    fn drop(&mut self) {
        self.routes.closed.cancel();
        self.routes.shards.lock().values().filter_map(|shard| shard.opened()).for_each(|node| node.abort());
    }
}

#[async_trait]
impl Backend for Router {
    async fn acquire(&self, request: Acquire<'_>, timeout: Duration) -> Result<Reply<AcquireReply>> {
        let _report = ReportWrite(self, request.keys);
        self.call(request.keys, timeout, |node| async move { node.acquire(request, timeout).await }).await
    }

    async fn claim(&self, request: Claim<'_>, timeout: Timeout) -> Result<Reply<Ownership>> {
        let _report = ReportWrite(self, request.keys);
        let call =
            |node: Arc<RedisNode>, lookup| async move { node.claim_at(request, timeout, lookup).await };
        route(&self.routes, request.keys.name().as_bytes(), timeout.overdue_after, Migration::Follow, call)
            .await
    }

    async fn renew(&self, batch: &[Renew], timeout: Timeout) -> Result<Vec<Result<Ownership>>> {
        let Some(first) = batch.first() else { return Ok(Vec::new()) };
        let _reports: Vec<_> = batch.iter().map(|hold| ReportWrite(self, &hold.keys)).collect();
        slow_failover::warn_of_short_lease(&self.routes, || self.status(&first.keys).replicas);
        let migration = if batch.len() == 1 { Migration::Follow } else { Migration::Report };
        let call = |node: Arc<RedisNode>, lookup| async move { node.renew_at(batch, timeout, lookup).await };
        match route(&self.routes, first.keys.name().as_bytes(), timeout.overdue_after, migration, call).await
        {
            // The keys are not all in one place, so each hold is renewed on its own.
            Err(BackendError { redirect: Some(redirect), .. })
                if batch.len() > 1
                    && matches!(*redirect, Redirect::Ask(_) | Redirect::TryAgain | Redirect::CrossSlot) =>
            {
                let singles = join_all(batch.chunks(1).map(|hold| self.renew(hold, timeout))).await;
                Ok(singles
                    .into_iter()
                    .flat_map(|result| result.unwrap_or_else(|error| vec![Err(error)]))
                    .collect())
            }
            result => result,
        }
    }

    async fn release(&self, request: Release<'_>, timeout: Duration) -> Result<Reply<ReleaseReply>> {
        let _report = ReportWrite(self, request.keys);
        self.call(request.keys, timeout, |node| async move { node.release(request, timeout).await }).await
    }

    async fn raise_token(&self, request: RaiseToken<'_>, timeout: Duration) -> Result<Reply<Ownership>> {
        let _report = ReportWrite(self, request.keys);
        self.call(request.keys, timeout, |node| async move { node.raise_token(request, timeout).await }).await
    }

    async fn inspect(&self, keys: &Keys, timeout: Duration) -> Result<Seen> {
        self.call(keys, timeout, |node| async move { node.inspect(keys, timeout).await }).await
    }

    async fn request_stop(&self, request: RequestStop<'_>, timeout: Duration) -> Result<bool> {
        let _report = ReportWrite(self, request.keys);
        self.call(request.keys, timeout, |node| async move { node.request_stop(request, timeout).await })
            .await
    }

    async fn describe(&self, request: Describe<'_>, timeout: Duration) -> Result<Inspection> {
        let key = match request.key {
            Key::Lock(keys) => keys.name().as_bytes(),
            Key::Raw(key) => key,
        };
        let call = |node: Arc<RedisNode>, _| async move { node.describe(request, timeout).await };
        route(&self.routes, key, timeout, Migration::Wait, call).await
    }

    async fn servers(&self) -> Result<Vec<(String, Position)>> {
        // This reloads a cluster's map, and fails if no primary is known.
        self.current_shards().await?;
        Ok(scan::starts(&self.routes.map.borrow()))
    }

    async fn scan(&self, step: ScanStep<'_>, timeout: Duration) -> Result<Page> {
        let primaries = self.routes.map.borrow().primaries();
        let Some(shard) = primaries.iter().find(|shard| shard.address.to_string() == step.server) else {
            let message = format!("{} is no longer a primary; try again", step.server);
            return Err(BackendError::not_applied(BackendErrorKind::Unavailable, message));
        };
        let node = self.routes.node(shard)?;
        let page = scan::step(&node, &shard.address, step, timeout).await;
        page.map_err(|error| classify(&self.routes, shard, error))
    }

    async fn observe(&self, request: Observe<'_>, timeout: Duration) -> Result<Vec<Observation>> {
        let Some(first) = request.locks.first() else { return Ok(Vec::new()) };
        self.has_watched.fetch_or(request.track, Ordering::SeqCst);
        self.call(first, timeout, |node| async move { node.observe(request, timeout).await }).await
    }

    async fn probe(&self, keys: &Keys, timeout: Duration) -> Result<()> {
        self.call(keys, timeout, |node| async move { node.probe(keys, timeout).await }).await
    }

    async fn untrack(&self, keys: &Keys, timeout: Duration) -> Result<()> {
        // A new watcher of this client must have the key tracked again.
        let _report = ReportWrite(self, keys);
        self.call(keys, timeout, |node| async move { node.untrack(keys, timeout).await }).await
    }

    fn ready<'a>(&'a self, keys: &'a Keys, timeout: Duration) -> Option<Call<'a, ()>> {
        if self.opened(keys).is_some_and(|node| node.ready(keys, timeout).is_none()) {
            return None;
        }
        Some(Box::pin(
            self.call(keys, timeout, move |node| async move { finish(node.ready(keys, timeout)).await }),
        ))
    }

    fn ready_to_acquire<'a>(&'a self, keys: &'a Keys, timeout: Duration) -> Option<Call<'a, ()>> {
        if self.opened(keys).is_some_and(|node| node.ready_to_acquire(keys, timeout).is_none()) {
            return None;
        }
        let call =
            move |node: Arc<RedisNode>| async move { finish(node.ready_to_acquire(keys, timeout)).await };
        Some(Box::pin(self.call(keys, timeout, call)))
    }

    fn try_admit(&self, keys: &Keys, priority: Priority) -> bool {
        let map = self.routes.map.borrow();
        let node = map.owner(keys).and_then(|shard| shard.opened());
        node.is_some_and(|node| node.try_admit(keys, priority))
    }

    async fn admit(&self, request: Admit<'_>) -> Result<()> {
        let timeout = self.routes.connector.config.command_timeout;
        self.call(request.keys, timeout, |node| async move { node.admit(request).await }).await
    }

    fn subscribe<'a>(&'a self, keys: &'a Keys, timeout: Duration) -> Option<Call<'a, ()>> {
        if self.opened(keys).is_some_and(|node| node.subscribe(keys, timeout).is_none()) {
            return None;
        }
        Some(Box::pin(
            self.call(keys, timeout, move |node| async move { finish(node.subscribe(keys, timeout)).await }),
        ))
    }

    fn next_reply_due(&self, keys: &Keys) -> Option<Moment> {
        let map = self.routes.map.borrow();
        map.owner(keys)?.opened()?.next_reply_due(keys)
    }

    fn status(&self, keys: &Keys) -> ShardStatus {
        let map = self.routes.map.borrow();
        map.owner(keys).and_then(|shard| Some(shard.opened()?.status(keys))).unwrap_or_default()
    }

    fn note_renewed_lease(&self, keys: &Keys, lease: Duration, may_grow: bool) {
        if may_grow && !self.routes.connector.config.redisson {
            self.routes.detection.note_growing_lease(keys);
        } else {
            self.routes.detection.note_lease(keys, lease);
        }
    }

    fn needs_grown_lease(&self, keys: &Keys) -> bool {
        let routes = &self.routes;
        !routes.connector.config.redisson
            && !slow_failover::is_known_to_be_fast(routes)
            && self.has_replicas(keys.name().as_bytes())
    }

    fn downtime(&self, keys: &Keys) -> Option<Duration> {
        self.primary_if_down(keys.name().as_bytes()).map(|(_, downtime)| downtime)
    }

    fn hurry_reconnects(&self) {
        self.routes.connector.hurried.cancel();
    }

    fn note_vanished_hold(&self, keys: &Keys) {
        if let Some(node) = self.opened(keys) {
            node.note_vanished_hold(keys);
        }
    }

    fn one_per_shard(&self, names: &mut dyn Iterator<Item = Keys>) -> Vec<Keys> {
        let map = self.routes.map.borrow();
        let mut seen = HashSet::new();
        let is_first = |keys: &Keys| seen.insert(map.owner(keys).map(Arc::as_ptr));
        names.filter(is_first).take(map.primaries().len().max(1)).collect()
    }

    fn capabilities(&self) -> Capabilities {
        Capabilities {
            ack_timeout: self.routes.connector.config.ack.fixed().map(Ack::limit),
            ..Capabilities::default()
        }
    }

    fn extended(&self) -> Option<&dyn ExtendedOps> {
        Some(self)
    }

    fn address(&self) -> &str {
        &self.address
    }

    fn address_of(&self, keys: &Keys) -> String {
        self.opened(keys).map_or_else(|| self.address.clone(), |node| node.address().to_owned())
    }

    fn hash_slot(&self, keys: &Keys) -> Option<usize> {
        self.opened(keys)?.hash_slot(keys)
    }

    async fn close(&self, timeout: Duration) {
        self.routes.closed.cancel();
        let nodes: Vec<_> =
            self.routes.shards.lock().values().filter_map(|shard| shard.opened().cloned()).collect();
        join_all(nodes.iter().map(|node| node.close(timeout))).await;
    }
}

async fn finish(call: Option<Call<'_, ()>>) -> Result<()> {
    let Some(call) = call else { return Ok(()) };
    call.await
}

#[async_trait]
impl ExtendedOps for Router {
    /// The locks must have one hash tag, unless the shard can mix them.
    async fn acquire_all(
        &self,
        request: AcquireAll<'_>,
        timeout: Duration,
    ) -> Result<Reply<AcquireAllReply>> {
        let Some(&(first, _)) = request.locks.first() else { return Err(BackendError::unsupported()) };
        let request = &request;
        let _reports: Vec<_> = request.locks.iter().map(|&(keys, _)| ReportWrite(self, keys)).collect();
        self.call(first, timeout, |node| async move { node.acquire_all(request.clone(), timeout).await })
            .await
    }

    async fn adopt(&self, request: Adopt<'_>, timeout: Duration) -> Result<Reply<Ownership>> {
        let _report = ReportWrite(self, request.keys);
        self.call(request.keys, timeout, |node| async move { node.adopt(request, timeout).await }).await
    }

    async fn proclaim(&self, request: Proclaim<'_>, timeout: Duration) -> Result<Reply<Ownership>> {
        let _report = ReportWrite(self, request.keys);
        let call =
            |node: Arc<RedisNode>, lookup| async move { node.proclaim_at(request, timeout, lookup).await };
        route(&self.routes, request.keys.name().as_bytes(), timeout, Migration::Follow, call).await
    }

    async fn change(&self, request: Change<'_>, timeout: Duration) -> Result<Reply<ChangeReply>> {
        let _report = ReportWrite(self, request.keys);
        self.call(request.keys, timeout, |node| async move { node.change(request, timeout).await }).await
    }

    async fn inspect_shared(&self, keys: &Keys, timeout: Duration) -> Result<SeenShares> {
        self.call(keys, timeout, |node| async move { node.inspect_shared(keys, timeout).await }).await
    }

    async fn check_shares(&self, batch: &[Renew], timeout: Duration) -> Result<Vec<ShareState>> {
        let Some(first) = batch.first() else { return Ok(Vec::new()) };
        self.call(&first.keys, timeout, |node| async move { node.check_shares(batch, timeout).await }).await
    }

    async fn slot(&self, request: SlotRequest<'_>, timeout: Duration) -> Result<SlotReply> {
        self.call(request.keys, timeout, |node| async move { node.slot(request, timeout).await }).await
    }
}
