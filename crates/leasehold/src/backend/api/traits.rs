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

use futures_util::future::BoxFuture;

use super::error::BackendError;
use super::reply::{
    AcquireAllReply, AcquireReply, ChangeReply, LockSnapshot, Ownership, ReleaseReply, Reply, SharedSnapshot,
    VoteReply,
};
use super::request::{Acquire, AcquireAll, Adopt, Change, Claim, RaiseToken, Release, Renew, Vote};
use super::status::{Capabilities, ShardStatus};
use crate::base::key::Keys;
use crate::base::owner::OwnerId;

/// A pending backend call.
pub(crate) type Call<'a, T> = BoxFuture<'a, Result<T, BackendError>>;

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
pub(crate) trait Backend: Send + Sync + 'static {
    /// Acquires the lock, joins its queue, or reports the current holder.
    fn acquire<'a>(&'a self, request: Acquire<'a>, timeout: Duration) -> Call<'a, Reply<AcquireReply>>;

    /// Turns a grant into a hold with its full lease. Never acquires.
    fn claim<'a>(&'a self, request: Claim<'a>, timeout: Timeout) -> Call<'a, Reply<Ownership>>;

    /// Extends holds, and never shortens one. Returns one result per hold, in order; the outer error applies to
    /// the whole request. A batch contains either exclusive or shared holds, not both.
    fn renew<'a>(
        &'a self,
        batch: &'a [Renew],
        timeout: Timeout,
    ) -> Call<'a, Vec<Result<Ownership, BackendError>>>;

    /// Ends a hold or removes a waiter, then hands the lock over to the next waiter.
    fn release<'a>(&'a self, request: Release<'a>, timeout: Duration) -> Call<'a, Reply<ReleaseReply>>;

    /// Gives the holder a new token above the requested value, without extending the lease.
    fn raise_token<'a>(&'a self, request: RaiseToken<'a>, timeout: Duration) -> Call<'a, Reply<Ownership>>;

    /// Reads the holder and the queue length of an exclusive lock.
    fn inspect<'a>(&'a self, keys: &'a Keys, timeout: Duration) -> Call<'a, LockSnapshot>;

    /// Returns `None` if requests for this lock can be sent now. During an outage, returns a call that completes
    /// when they can.
    fn ready<'a>(&'a self, keys: &'a Keys, timeout: Duration) -> Option<Call<'a, ()>>;

    /// Returns `None` if a waiter for this lock can join the queue now, and keeps an idle subscription open for it.
    /// Otherwise returns a call that opens the subscription when polled, and completes once the server has
    /// confirmed it or the backend has fallen back to polling.
    fn subscribe<'a>(&'a self, keys: &'a Keys, timeout: Duration) -> Option<Call<'a, ()>>;

    /// Returns the state of the shard that stores this lock.
    fn status(&self, keys: &Keys) -> ShardStatus;

    fn capabilities(&self) -> Capabilities {
        Capabilities::default()
    }

    /// Returns the optional operations, if this backend supports them.
    fn extended(&self) -> Option<&dyn ExtendedOps> {
        None
    }

    /// Returns the address of the server or servers, for messages. Never contains a password.
    fn address(&self) -> &str;

    /// Closes all connections and stops their tasks. Later calls fail.
    fn close(&self, timeout: Duration) -> BoxFuture<'_, ()>;
}

/// Operations that need one server to decide atomically, which a quorum cannot offer.
pub(crate) trait ExtendedOps: Send + Sync {
    /// Acquires all of the locks or none. Never joins a queue.
    fn acquire_all<'a>(
        &'a self,
        request: AcquireAll<'a>,
        timeout: Duration,
    ) -> Call<'a, Reply<AcquireAllReply>>;

    /// Takes over a hold that was handed off, and extends it to the new lease.
    fn adopt<'a>(&'a self, request: Adopt<'a>, timeout: Duration) -> Call<'a, Reply<Ownership>>;

    /// Changes a hold's share or a primitive's capacity, then grants the waiters that now fit.
    fn change<'a>(&'a self, request: Change<'a>, timeout: Duration) -> Call<'a, Reply<ChangeReply>>;

    /// Reads the holders and the queue length of a read-write lock, semaphore, latch or barrier.
    fn inspect_shared<'a>(&'a self, keys: &'a Keys, timeout: Duration) -> Call<'a, SharedSnapshot>;
}

impl dyn Backend {
    /// Returns the optional operations, or an error if this backend does not support them.
    pub(crate) fn require_extended(&self) -> Result<&dyn ExtendedOps, BackendError> {
        self.extended().ok_or_else(BackendError::unsupported)
    }
}

/// A backend that can be a member of a quorum.
pub(crate) trait Voter: Backend {
    /// Acquires the lock on this server, or reports its holder. Never joins the queue.
    fn vote<'a>(&'a self, request: &'a Vote, timeout: Duration) -> Call<'a, Reply<VoteReply>>;

    /// Withdraws a vote if the lock has no waiters. Returns `false` if a full [`Backend::release`] is needed.
    fn unvote<'a>(&'a self, keys: &'a Keys, owner: OwnerId, timeout: Duration) -> Call<'a, bool>;
}
