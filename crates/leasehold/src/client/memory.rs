//! The public handle of an in-memory store.
//!
//! Its clients run their tasks on the runtime that created them, because paused time advances only when that runtime is
//! idle.

use std::fmt;
use std::time::Duration;

use leasehold_fencing::Token;

use super::builder::ClientBuilder;
use super::single::Client;
use crate::backend::Memory;
use crate::types::SeenHold;

/// An in-memory replacement for a server. Cheap to clone; all clones are the same store.
///
/// See the [module documentation](crate::memory) for an example.
///
/// A method that takes a `name` needs the full name, **including the client's prefix**, as
/// [`Lock::name`](crate::Lock::name) returns it. These methods also work while the store is disconnected.
///
/// Every store's tokens start at the same number, so a real fenced database can reject those of a second test as stale.
/// Before each test, empty its table `fence_mark`, or reset your `last_fence` column.
#[derive(Clone, Default)]
pub struct Store(Memory);

impl Store {
    /// Creates an empty store.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns a new client with the default options. Each client behaves like a separate process.
    ///
    /// # Panics
    ///
    /// Only outside a tokio runtime, if the operating system cannot start the background thread.
    /// [`ClientBuilder::connect_lazy`] returns that error instead.
    #[must_use]
    pub fn client(&self) -> Client {
        self.builder().connect_lazy().unwrap_or_else(|error| panic!("{error}"))
    }

    /// Returns a builder for a client of this store.
    ///
    /// Options that describe a connection or a deployment, such as credentials, TLS, the topology, acknowledgements
    /// and `without_push`, have no effect.
    pub fn builder(&self) -> ClientBuilder {
        ClientBuilder::from_memory(self.0.clone())
    }

    /// Ends the leases of all holds of `name` now, and hands it over to its waiters. It also ends a minimum hold
    /// time and opens a latch. Returns `false` if there was nothing to end.
    ///
    /// When this returns, connected holders are lost with [`LostReason::Expired`](crate::LostReason::Expired).
    /// A disconnected holder does not notice, so it can overlap with the next one, like a paused process.
    #[must_use = "the call may have had no effect"]
    pub fn expire(&self, name: &str) -> bool {
        self.0.expire(name)
    }

    /// Gives `name` to a holder labelled `thief`, which keeps it for `lease` or until [`expire`](Self::expire).
    /// It takes the write lock of a read-write lock, all permits of a semaphore, and the oldest numbered permit.
    /// Waiters stay queued.
    ///
    /// Returns the thief's token, which is larger than those of the previous holders, or `None` if `name` is not held.
    /// When this returns, connected holders are lost with [`LostReason::Taken`](crate::LostReason::Taken).
    #[must_use = "the call may have had no effect"]
    pub fn steal(&self, name: &str, lease: Duration) -> Option<Token> {
        self.0.steal(name, lease)
    }

    /// Deletes the record of `name`, like `DEL` on a server. Returns `false` if there was none.
    ///
    /// As with a server, holders and waiters find out later, at their next renewal or recheck at the latest. A holder
    /// is then lost with [`LostReason::Gone`](crate::LostReason::Gone), unless the lock has a new holder.
    #[must_use = "the call may have had no effect"]
    pub fn delete(&self, name: &str) -> bool {
        self.0.delete(name)
    }

    /// Deletes everything, like a server that restarts without its data. Waiters queue again with their tickets,
    /// except those of a latch, which fail with [`Lost`](crate::ErrorKind::Lost).
    pub fn clear(&self) {
        self.0.clear();
    }

    /// Cuts `client` and its clones off until [`reconnect`](Self::reconnect). Returns `false` if the client is closed
    /// or does not belong to this store.
    ///
    /// Its requests fail with [`ErrorKind::Unavailable`](crate::ErrorKind::Unavailable) after their timeouts, its holds
    /// become at risk and then expire, and its waiters are skipped. To other clients this looks like a crash.
    ///
    /// Its work continues until the hold expires, and may finish before that. To simulate a crash, disconnect the client and then
    /// drop the work: abort its task, and call [`close_within`](Client::close_within) with [`Duration::ZERO`]. Aborting does not drop
    /// the work of `run_spawned`, and closing does not stop the code under a guard from `acquire`.
    #[must_use = "the call may have had no effect"]
    pub fn disconnect(&self, client: &Client) -> bool {
        self.0.set_connected(client.id(), false)
    }

    /// Undoes [`disconnect`](Self::disconnect). Returns `false` if the client is closed or does not belong to this
    /// store.
    #[must_use = "the call may have had no effect"]
    pub fn reconnect(&self, client: &Client) -> bool {
        self.0.set_connected(client.id(), true)
    }

    /// Cuts off all present and future clients until [`reconnect_all`](Self::reconnect_all). The store keeps its data,
    /// and leases keep running.
    pub fn disconnect_all(&self) {
        self.0.set_down(true);
    }

    /// Undoes [`disconnect_all`](Self::disconnect_all). A client that was disconnected individually stays so.
    pub fn reconnect_all(&self) {
        self.0.set_down(false);
    }

    /// Returns the holds of `name`, whatever its kind.
    #[must_use]
    pub fn holds(&self, name: &str) -> Vec<SeenHold> {
        self.0.holds(name)
    }

    /// Returns the length of the queue of `name`, whatever its kind.
    #[must_use]
    pub fn waiters(&self, name: &str) -> usize {
        self.0.waiters(name)
    }

    /// Returns the number of requests that the store has served. On a server, each would be about one script call.
    #[must_use]
    pub fn requests(&self) -> u64 {
        self.0.requests()
    }

    /// Returns the sorted names that are held, awaited, reserved by a minimum hold time, or closed latches.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.0.names()
    }
}

impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store").field("names", &self.names()).finish_non_exhaustive()
    }
}
