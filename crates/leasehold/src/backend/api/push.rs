//! Notifications that a backend delivers without a request.

use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use super::reply::Grant;
use crate::base::{Keys, OwnerId};

/// A notification from the server. Any of them can be lost.
///
/// A grant with a [`stamp`](Grant::stamp) may be used before it is claimed. A request to stop is passed to the holder.
/// `Evicted` and `Free` take effect without a check. So do a grant to a waiter that wants no hold, and `Expired` in
/// tests. Every other notification only prompts the engine to check with the server.
#[derive(Debug, Clone)]
pub(crate) enum Push {
    /// The grants that one script made to this client.
    Grants(Vec<Grant>),
    /// A hold of this client was released by force.
    Evicted { lock: String, owner: OwnerId, token: u64 },
    /// Another client has asked this owner to finish. Every renewal of the hold repeats this.
    StopRequested { lock: String, owner: OwnerId, reason: String },
    /// A test has ended the lease of this owner.
    #[cfg(feature = "memory")]
    Expired(OwnerId),
    /// The lock is free, but its fencing counter is unusable. The waiter's next request returns the error.
    CounterBroken { lock: String, owner: OwnerId },
    /// The server needs a recheck after `remaining` to hand the lock over. The lock is reserved for the rest of its
    /// `min_hold`, or is left free for Redisson's waiters, or a grant to this client has expired.
    RecheckAfter { lock: String, remaining: Duration },
    /// The waiters that only wait until the lock is free have passed, up to this ticket.
    Free { lock: String, passed: super::request::Ticket },
    /// Another client or the server changed the records of these locks, or of all locks if the list is empty.
    /// Sent at most once per renewal of an exclusive lock, check of a shared hold, tracked observation, or reply that
    /// names a foreign holder.
    Changed(Vec<String>),
    /// This client may have changed the lock itself, which `Changed` does not always report. For an exclusive
    /// lock, it is sent only to a client that has watched a lock.
    Written(Keys),
    /// Notifications may have been lost, because a connection was reopened, the push buffer overflowed, or a server of a
    /// quorum has stopped replying.
    Missed,
    /// The same, but only for some locks.
    MissedFor(Locks),
    /// These locks have a new primary, which may have lost their holds and waiters.
    Moved(Locks),
}

/// A set of locks, given by a test. The test may run while the engine's table is locked.
#[derive(Clone)]
pub(crate) struct Locks(Arc<dyn Fn(&Keys) -> bool + Send + Sync>);

impl Locks {
    pub(crate) fn new(contains: impl Fn(&Keys) -> bool + Send + Sync + 'static) -> Self {
        Self(Arc::new(contains))
    }

    pub(crate) fn contains(&self, keys: &Keys) -> bool {
        self.0(keys)
    }
}

impl fmt::Debug for Locks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Locks")
    }
}

/// The receiver of pushes. It runs in the task that reads them, which saves a wake-up per hand-over.
#[derive(Clone, Default)]
pub(crate) struct PushHandler(Arc<Callbacks>);

#[derive(Default)]
struct Callbacks {
    handle: OnceLock<Box<dyn Fn(Push) + Send + Sync>>,
    has_waiters: OnceLock<Box<dyn Fn() -> bool + Send + Sync>>,
}

impl PushHandler {
    /// Sets the push handler. Later calls are ignored, and earlier pushes are dropped.
    ///
    /// The handler must not block or panic, because other pushes wait for it.
    pub(crate) fn set(&self, handler: impl Fn(Push) + Send + Sync + 'static) {
        let _ = self.0.handle.set(Box::new(handler));
    }

    pub(crate) fn notify(&self, push: Push) {
        if let Some(handler) = self.0.handle.get() {
            handler(push);
        }
    }

    /// Sets the function that answers [`has_waiters`](Self::has_waiters). Later calls are ignored.
    pub(crate) fn set_has_waiters(&self, has_waiters: impl Fn() -> bool + Send + Sync + 'static) {
        let _ = self.0.has_waiters.set(Box::new(has_waiters));
    }

    /// Returns whether any call of the client is waiting in a queue. This locks the engine's table.
    pub(crate) fn has_waiters(&self) -> bool {
        self.0.has_waiters.get().is_some_and(|has_waiters| has_waiters())
    }
}
