//! The backend traits.
//!
//! # Contract
//!
//! - A call is sent at most once, unless the first transmission is known to have changed nothing (the script was
//!   not cached, or a batch skipped this request). Retrying is up to the engine, which knows the order of an
//!   owner's requests and when the first attempt was sent.
//! - [`BackendError::may_have_run`] is `false` only if the request certainly had no effect.
//! - Once a call has been polled, its request may run even if the future is dropped. A later call can overtake it
//!   on another connection, so an owner that ends with a request outstanding must leave a tombstone.

use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::{BoxFuture, try_join_all};

use super::error::{BackendError, Result};
use super::listing::{Describe, Page, Position, ScanStep};
use super::observe::{Observation, Observe, Proclaim};
use super::reply::{
    AcquireAllReply, AcquireReply, ChangeReply, Ownership, ReleaseReply, Reply, ShareState, VoteReply,
};
use super::request::{
    Acquire, AcquireAll, Admit, Adopt, Change, Claim, Priority, RaiseToken, Release, Renew, RequestStop, Vote,
};
use super::slot::{SlotReply, SlotRequest};
use super::status::{Capabilities, ShardStatus};
use crate::base::{Keys, Moment, OwnerId};
use crate::types::{Inspection, Seen, SeenShares};

/// A pending backend call.
pub(crate) type Call<'a, T> = BoxFuture<'a, Result<T>>;

/// How long a call waits for its reply.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Timeout {
    /// After this time the reply is overdue, and the connection is checked.
    pub(crate) overdue_after: Duration,
    /// An overdue reply is still accepted for this much longer.
    pub(crate) grace: Duration,
}

impl From<Duration> for Timeout {
    fn from(timeout: Duration) -> Self {
        Self { overdue_after: timeout, grace: Duration::ZERO }
    }
}

/// The operations that every backend supports.
#[async_trait]
pub(crate) trait Backend: Send + Sync + 'static {
    /// Acquires the lock, joins its queue, or reports the current holder.
    async fn acquire(&self, request: Acquire<'_>, timeout: Duration) -> Result<Reply<AcquireReply>>;

    /// Turns a grant into a hold with its full lease. Never acquires.
    async fn claim(&self, request: Claim<'_>, timeout: Timeout) -> Result<Reply<Ownership>>;

    /// Extends holds, and never shortens one. Returns one result per hold, in order; the outer error applies to
    /// the whole request. A batch contains either exclusive or shared holds, not both.
    async fn renew(&self, batch: &[Renew], timeout: Timeout) -> Result<Vec<Result<Ownership>>>;

    /// Ends a hold or removes a waiter, then hands the lock over to the next waiter.
    async fn release(&self, request: Release<'_>, timeout: Duration) -> Result<Reply<ReleaseReply>>;

    /// Gives the holder a new token above the requested value, without extending the lease.
    async fn raise_token(&self, request: RaiseToken<'_>, timeout: Duration) -> Result<Reply<Ownership>>;

    /// Reads the holder and the queue length of an exclusive lock.
    async fn inspect(&self, keys: &Keys, timeout: Duration) -> Result<Seen>;

    /// Stores a request to stop with a hold, and notifies its client. Returns `false` if the owner has no hold.
    async fn request_stop(&self, request: RequestStop<'_>, timeout: Duration) -> Result<bool>;

    /// Reads a key of any kind, and its first waiters. The caller fills in the name and the key.
    async fn describe(&self, request: Describe<'_>, timeout: Duration) -> Result<Inspection>;

    /// Returns the addresses of the servers that together have all keys, each with the start of its scan.
    async fn servers(&self) -> Result<Vec<(String, Position)>> {
        Ok(vec![(self.address().to_owned(), Position::default())])
    }

    /// Continues a scan of one of the [`servers`](Self::servers) by a bounded amount of work.
    async fn scan(&self, step: ScanStep<'_>, timeout: Duration) -> Result<Page>;

    /// Reads exclusive locks for their watchers, and returns one observation per lock, in order. The default suits a
    /// backend without elections and change tracking.
    async fn observe(&self, request: Observe<'_>, timeout: Duration) -> Result<Vec<Observation>> {
        let seen = try_join_all(request.locks.iter().map(|keys| self.inspect(keys, timeout))).await?;
        let untracked = |seen| Observation { seen, value: None, wrong_kind: None, tracked: false };
        Ok(seen.into_iter().map(untracked).collect())
    }

    /// Returns for how long the holder that has a majority of a quorum has held the lock. Returns `None` if there is no
    /// such holder, and on any other backend.
    async fn age_of_majority_hold(&self, _keys: &Keys, _timeout: Duration) -> Result<Option<Duration>> {
        Ok(None)
    }

    /// Fails if the shard of this lock could not give a hold now: it refuses writes, is full, has just restarted, or
    /// lacks the replicas that the client requires. Stores nothing.
    async fn probe(&self, _keys: &Keys, _timeout: Duration) -> Result<()> {
        Ok(())
    }

    /// Frees what the server stores to track a free lock that this client no longer watches.
    async fn untrack(&self, _keys: &Keys, _timeout: Duration) -> Result<()> {
        Ok(())
    }

    /// Returns `None` if requests for this lock can be sent now. During an outage, returns a call that completes
    /// when they can.
    fn ready<'a>(&'a self, keys: &'a Keys, timeout: Duration) -> Option<Call<'a, ()>>;

    /// Like [`ready`](Self::ready), for a request that can give a new hold. The call also waits for the end of the pause
    /// after a restart, and fails while the server evicts locks.
    fn ready_to_acquire<'a>(&'a self, keys: &'a Keys, timeout: Duration) -> Option<Call<'a, ()>> {
        self.ready(keys, timeout)
    }

    /// Returns for how long the lock's server has had no connection, and has accepted none. Returns `None` if the client
    /// knows of a replica that could replace it, or if the backend is closed.
    fn downtime(&self, keys: &Keys) -> Option<Duration>;

    /// Shortens the delays between attempts to connect to a server that is down, because the client is closing.
    fn hurry_reconnects(&self) {}

    /// Counts one request against the window of the lock's server, and returns `true`, if the window has room. The
    /// current task must then send its request at once. The default suits a backend that cannot be overloaded.
    fn try_admit(&self, _keys: &Keys, _priority: Priority) -> bool {
        true
    }

    /// Like [`try_admit`](Self::try_admit), but waits for room. Fails if the server stops replying.
    async fn admit(&self, _request: Admit<'_>) -> Result<()> {
        Ok(())
    }

    /// Returns when the lock's server would reply to a request that was sent at its latest reply, and took as long. On a
    /// quorum, returns when a majority would have replied.
    fn next_reply_due(&self, keys: &Keys) -> Option<Moment>;

    /// Returns `None` if a waiter for this lock can receive messages or has to poll, and keeps an idle subscription open for it.
    /// Otherwise returns a call that opens the subscription when polled, and completes once the server has
    /// confirmed it or the backend has fallen back to polling.
    fn subscribe<'a>(&'a self, keys: &'a Keys, timeout: Duration) -> Option<Call<'a, ()>>;

    /// Returns the state of the shard that stores this lock.
    fn status(&self, keys: &Keys) -> ShardStatus;

    /// Receives the lease of a hold that will be renewed, to warn if a failover would outlast it.
    fn note_renewed_lease(&self, _keys: &Keys, _lease: Duration, _may_grow: bool) {}

    /// Returns `true` if the lock's server can fail over, and that may take too long for the default lease.
    fn needs_grown_lease(&self, _keys: &Keys) -> bool {
        false
    }

    /// Reports that the server has lost a hold before its deadline, possibly to an eviction.
    fn note_vanished_hold(&self, _keys: &Keys) {}

    /// Returns one of `names` for each shard that stores any of them.
    fn one_per_shard(&self, names: &mut dyn Iterator<Item = Keys>) -> Vec<Keys> {
        names.take(1).collect()
    }

    fn capabilities(&self) -> Capabilities {
        Capabilities::default()
    }

    /// Returns `true` if a request would now set a timer, and must therefore be polled in a tokio runtime.
    fn needs_runtime(&self) -> bool {
        true
    }

    /// Returns `true` if the server's clock is the client's, so that it can neither drift nor be set.
    #[cfg(feature = "schedule")]
    fn shares_clock(&self) -> bool {
        false
    }

    /// Returns the optional operations, if this backend supports them.
    fn extended(&self) -> Option<&dyn ExtendedOps> {
        None
    }

    /// Returns the address of the server or servers, for messages. Never contains a password.
    fn address(&self) -> &str;

    /// Returns the address of the server that stores this lock, or [`address`](Self::address) if that is not known.
    fn address_of(&self, _keys: &Keys) -> String {
        self.address().to_owned()
    }

    /// Returns the lock's hash slot if its server is known to be part of a cluster. One script may use all keys of a slot.
    fn hash_slot(&self, _keys: &Keys) -> Option<usize> {
        None
    }

    /// Closes all connections and stops their tasks. Later calls fail.
    async fn close(&self, timeout: Duration);
}

/// Operations that need one server to decide atomically, which a quorum cannot offer.
#[async_trait]
pub(crate) trait ExtendedOps: Send + Sync {
    /// Acquires all of the locks or none. Never joins a queue.
    async fn acquire_all(&self, request: AcquireAll<'_>, timeout: Duration)
    -> Result<Reply<AcquireAllReply>>;

    /// Takes over a hold that was handed off, and extends it to the new lease.
    async fn adopt(&self, request: Adopt<'_>, timeout: Duration) -> Result<Reply<Ownership>>;

    /// Attaches a value to a hold, without extending the lease. Changes nothing if the owner is not the holder.
    async fn proclaim(&self, request: Proclaim<'_>, timeout: Duration) -> Result<Reply<Ownership>>;

    /// Changes a hold's share or a primitive's capacity, then grants the waiters that now fit.
    async fn change(&self, request: Change<'_>, timeout: Duration) -> Result<Reply<ChangeReply>>;

    /// Reads the holders and the queue length of a read-write lock, semaphore, latch or barrier.
    async fn inspect_shared(&self, keys: &Keys, timeout: Duration) -> Result<SeenShares>;

    /// Requests a notification of the next change to the records of these shared holds, and then returns the state of
    /// each hold. Writes nothing.
    async fn check_shares(&self, batch: &[Renew], timeout: Duration) -> Result<Vec<ShareState>>;

    /// Reads or changes the records of a job and of one of its slots.
    async fn slot(&self, request: SlotRequest<'_>, timeout: Duration) -> Result<SlotReply>;
}

impl dyn Backend {
    /// Returns the optional operations, or an error if this backend does not support them.
    pub(crate) fn require_extended(&self) -> Result<&dyn ExtendedOps> {
        self.extended().ok_or_else(BackendError::unsupported)
    }
}

/// A backend that can be a member of a quorum.
#[async_trait]
pub(crate) trait Voter: Backend {
    /// Acquires the lock on this server, or reports its holder. Never joins the queue.
    async fn vote(&self, request: &Vote, timeout: Duration) -> Result<Reply<VoteReply>>;

    /// Withdraws a vote if the lock has no waiters. Returns `false` if a full [`Backend::release`] is needed.
    async fn unvote(&self, keys: &Keys, owner: OwnerId, timeout: Duration) -> Result<bool>;
}
