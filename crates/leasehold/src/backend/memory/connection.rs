//! One client's connection to a store, which implements the backend traits.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Poll;
use std::time::Duration;

use async_trait::async_trait;
use uuid::Uuid;

use super::entry::Entry;
use super::link::Link;
use super::state::{Client, Memory, Shared, State};
use super::{listing, ops, slots};
use crate::backend::api::{
    Acquire, AcquireAll, AcquireAllReply, AcquireReply, Adopt, Backend, BackendError, BackendErrorKind, Call,
    Change, ChangeReply, Claim, Describe, ExtendedOps, Key, Observation, Observe, Ownership, Page, Proclaim,
    PushHandler, RaiseToken, Release, ReleaseReply, Renew, Reply, RequestStop, Result, ScanStep, ServerTime,
    ShardStatus, ShareState, SlotReply, SlotRequest, Target, Timeout,
};
use crate::base::{Clock, Keys, Moment};
use crate::types::{Inspection, Seen, SeenShares};

/// The address of every store, for messages.
pub(crate) const ADDRESS: &str = "memory";

pub(crate) struct Connection {
    store: Memory,
    client: Uuid,
    link: Arc<Link>,
}

impl Connection {
    /// Adds a client to the store, which follows that client's clock from now on.
    pub(crate) fn new(
        store: Memory,
        client: Uuid,
        pushes: PushHandler,
        clock: &Clock,
        plain_tokens: bool,
    ) -> Self {
        let link = Arc::new(Link { pushes, plain_tokens, ..Link::default() });
        store.step(|State { shared, .. }| {
            shared.follow(clock);
            link.unreachable.store(shared.is_down, Ordering::SeqCst);
            let entry = Client { link: link.clone(), disconnected: false, unreachable_since: shared.now };
            shared.clients.insert(client, entry);
        });
        Self { store, client, link }
    }

    /// Fails if a request cannot be sent now.
    pub(crate) fn check(&self) -> Result<()> {
        if self.link.is_connected() {
            Ok(())
        } else if self.link.is_closed() {
            Err(BackendError::closed())
        } else {
            let message = "the client is disconnected from the in-memory store";
            Err(BackendError::not_applied(BackendErrorKind::Unavailable, message))
        }
    }

    fn is_disconnected(&self) -> bool {
        !self.link.is_connected() && !self.link.is_closed()
    }

    /// Waits for at most `limit` until the client is connected.
    async fn connected(&self, limit: Duration) -> Result<()> {
        // Created before the check, so that a reconnect in between is not missed.
        let changed = self.link.changed.notified();
        if self.is_disconnected() {
            let _ = tokio::time::timeout(limit, changed).await;
        }
        self.check()
    }

    async fn call<T>(
        &self,
        limit: Duration,
        request: impl FnOnce(&mut State) -> Result<T>,
    ) -> Result<Reply<T>> {
        self.connected(limit).await?;
        let reply = self.store.step(|state| {
            self.check()?;
            state.shared.requests += 1;
            Ok(Reply::new(ServerTime(state.shared.now.as_micros()), request(state)?))
        });
        // Like a round trip, this lets other tasks run, and lets a caller be cancelled after its request took effect.
        yield_once().await;
        reply
    }

    async fn call_on<T>(
        &self,
        keys: &Keys,
        limit: Duration,
        request: impl FnOnce(&mut Entry, &mut Shared) -> Result<T>,
    ) -> Result<Reply<T>> {
        self.call(limit, |state| state.with_entry(keys, request)).await
    }

    fn leave(&self) {
        self.store.step(|state| {
            if !self.link.closed.swap(true, Ordering::SeqCst) {
                state.shared.clients.remove(&self.client);
                state.remove_waiters_of(self.client);
            }
        });
        self.link.changed.notify_waiters();
    }
}

/// Yields to the executor. tokio's `yield_now` leaves the wake-up to the current runtime, which never gets to it if the
/// blocking API is called from one of its tasks.
async fn yield_once() {
    let mut has_yielded = false;
    poll_fn(|task| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        task.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

/// A client whose runtime shuts down is never closed.
impl Drop for Connection {
    fn drop(&mut self) {
        self.leave();
    }
}

#[async_trait]
impl Backend for Connection {
    fn needs_runtime(&self) -> bool {
        self.is_disconnected()
    }

    #[cfg(feature = "schedule")]
    fn shares_clock(&self) -> bool {
        true
    }

    async fn acquire(&self, request: Acquire<'_>, timeout: Duration) -> Result<Reply<AcquireReply>> {
        self.call_on(request.keys, timeout, |entry, shared| ops::acquire(entry, shared, &self.link, &request))
            .await
    }

    async fn claim(&self, request: Claim<'_>, timeout: Timeout) -> Result<Reply<Ownership>> {
        let limit = timeout.overdue_after;
        self.call_on(request.keys, limit, |entry, shared| Ok(ops::claim(entry, shared.now, &request))).await
    }

    async fn renew(&self, batch: &[Renew], timeout: Timeout) -> Result<Vec<Result<Ownership>>> {
        let renew_all = |state: &mut State| {
            let renew =
                |hold: &Renew| state.with_entry(&hold.keys, |entry, shared| ops::renew(entry, shared, hold));
            Ok(batch.iter().map(renew).map(Ok).collect())
        };
        Ok(self.call(timeout.overdue_after, renew_all).await?.body)
    }

    async fn release(&self, request: Release<'_>, timeout: Duration) -> Result<Reply<ReleaseReply>> {
        let mut blocker = None;
        let release = |entry: &mut Entry, shared: &mut Shared| {
            let Target::Waiter(owner) = request.target else { return ops::release(entry, shared, &request) };
            let waiter = entry.position(owner).map(|position| (position, entry.queue[position].1.share));
            let reply = ops::release(entry, shared, &request);
            blocker = waiter.and_then(|(position, share)| entry.blocker_of(share, position, shared.now));
            reply
        };
        let reply = self.call_on(request.keys, timeout, release).await?;
        Ok(Reply { blocker: blocker.map(Box::new), ..reply })
    }

    async fn raise_token(&self, request: RaiseToken<'_>, timeout: Duration) -> Result<Reply<Ownership>> {
        self.call_on(request.keys, timeout, |entry, shared| {
            ops::raise_token(entry, shared, &self.link, &request)
        })
        .await
    }

    async fn inspect(&self, keys: &Keys, timeout: Duration) -> Result<Seen> {
        Ok(self.call_on(keys, timeout, |entry, shared| Ok(ops::inspect(entry, shared.now))).await?.body)
    }

    async fn request_stop(&self, request: RequestStop<'_>, timeout: Duration) -> Result<bool> {
        let ask = |entry: &mut Entry, shared: &mut Shared| Ok(ops::request_stop(entry, shared, &request));
        Ok(self.call_on(request.keys, timeout, ask).await?.body)
    }

    async fn describe(&self, request: Describe<'_>, timeout: Duration) -> Result<Inspection> {
        let Key::Lock(keys) = request.key else { return Ok(Inspection::free()) };
        let describe = |entry: &mut Entry, shared: &mut Shared| {
            listing::describe(entry, shared.now, request.max_waiters)
        };
        Ok(self.call_on(keys, timeout, describe).await?.body)
    }

    async fn scan(&self, step: ScanStep<'_>, timeout: Duration) -> Result<Page> {
        Ok(self.call(timeout, |state| Ok(listing::scan(state, step.search))).await?.body)
    }

    async fn observe(&self, request: Observe<'_>, timeout: Duration) -> Result<Vec<Observation>> {
        let watcher = request.track.then_some(self.client);
        let observe_all = |state: &mut State| {
            let observe =
                |keys| state.with_entry(keys, |entry, shared| ops::observe(entry, shared.now, watcher));
            Ok(request.locks.iter().map(observe).collect())
        };
        Ok(self.call(timeout, observe_all).await?.body)
    }

    fn ready<'a>(&'a self, _: &'a Keys, timeout: Duration) -> Option<Call<'a, ()>> {
        if self.link.is_connected() { None } else { Some(Box::pin(self.connected(timeout))) }
    }

    fn downtime(&self, _: &Keys) -> Option<Duration> {
        self.store.step(|State { shared, .. }| {
            let client = shared.clients.get(&self.client).filter(|_| self.is_disconnected())?;
            Some(shared.now.since(client.unreachable_since))
        })
    }

    fn subscribe<'a>(&'a self, _: &'a Keys, _: Duration) -> Option<Call<'a, ()>> {
        None
    }

    fn next_reply_due(&self, _: &Keys) -> Option<Moment> {
        // The store replies at once or not at all, so no reply is ever late.
        None
    }

    fn status(&self, _: &Keys) -> ShardStatus {
        ShardStatus {
            tracks_changes: true,
            can_mix_hash_tags: true,
            needs_no_ack: true,
            ..ShardStatus::default()
        }
    }

    fn extended(&self) -> Option<&dyn ExtendedOps> {
        Some(self)
    }

    fn address(&self) -> &'static str {
        ADDRESS
    }

    async fn close(&self, _: Duration) {
        self.leave();
    }
}

#[async_trait]
impl ExtendedOps for Connection {
    async fn acquire_all(
        &self,
        request: AcquireAll<'_>,
        timeout: Duration,
    ) -> Result<Reply<AcquireAllReply>> {
        self.call(timeout, |state| Ok(ops::acquire_all(state, &self.link, &request))).await
    }

    async fn adopt(&self, request: Adopt<'_>, timeout: Duration) -> Result<Reply<Ownership>> {
        self.call_on(request.keys, timeout, |entry, shared| {
            Ok(ops::adopt(entry, shared, &self.link, &request))
        })
        .await
    }

    async fn proclaim(&self, request: Proclaim<'_>, timeout: Duration) -> Result<Reply<Ownership>> {
        self.call_on(request.keys, timeout, |entry, shared| Ok(ops::proclaim(entry, shared.now, &request)))
            .await
    }

    async fn change(&self, request: Change<'_>, timeout: Duration) -> Result<Reply<ChangeReply>> {
        self.call_on(request.keys, timeout, |entry, shared| ops::change(entry, shared, &request)).await
    }

    async fn check_shares(&self, batch: &[Renew], timeout: Duration) -> Result<Vec<ShareState>> {
        let check_all = |state: &mut State| {
            let check = |hold: &Renew| {
                state.with_entry(&hold.keys, |entry, _| match entry.hold(hold.owner) {
                    Some(hold) if hold.stop_reason.is_some() => ShareState::AskedToStop,
                    Some(_) => ShareState::Held,
                    None => ShareState::Gone,
                })
            };
            Ok(batch.iter().map(check).collect())
        };
        Ok(self.call(timeout, check_all).await?.body)
    }

    async fn slot(&self, request: SlotRequest<'_>, timeout: Duration) -> Result<SlotReply> {
        let apply = |entry: &mut Entry, shared: &mut Shared| Ok(slots::apply(entry, shared, &request));
        Ok(self.call_on(request.keys, timeout, apply).await?.body)
    }

    async fn inspect_shared(&self, keys: &Keys, timeout: Duration) -> Result<SeenShares> {
        let inspect =
            |entry: &mut Entry, shared: &mut Shared| ops::inspect_shared(entry, shared.now, keys.kind());
        Ok(self.call_on(keys, timeout, inspect).await?.body)
    }
}
