//! The client, from which all locks are made.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use crate::base::key::{Keys, Kind};
use crate::client::builder::ClientBuilder;
use crate::engine::{self, Driver};
use crate::guard::single::Guard;
use crate::primitives::latch::{Barrier, Latch};
use crate::primitives::lock::Lock;
use crate::primitives::multi::AllLocks;
use crate::primitives::rw_lock::RwLock;
use crate::primitives::semaphore::Semaphore;
use crate::types::error::Error;
use crate::types::hand_off::HandOff;

/// A client of one Redis or Valkey server. Cheap to clone; all clones share connections and tasks.
///
/// Renewals, deadlines and cleanup run on a background thread that all clients of the process share, so a hold does
/// not depend on the caller's runtime. A client can be used from any tokio runtime, and can outlive the one that
/// connected it.
///
/// When the last clone, lock and guard is dropped, pending releases are sent in the background and the connections
/// are closed. To wait for that, call [`close_within`](Self::close_within).
#[derive(Clone)]
pub struct Client {
    driver: Arc<Driver>,
    defaults: Arc<Defaults>,
}

/// What locks begin with.
#[derive(Debug)]
pub(crate) struct Defaults {
    pub(crate) prefix: String,
    pub(crate) label: String,
    pub(crate) lease: Duration,
}

impl Client {
    pub(crate) fn new(driver: Arc<Driver>, defaults: Defaults) -> Self {
        Self { driver, defaults: Arc::new(defaults) }
    }

    /// Connects with the default options. See [`ClientBuilder`] for what a URL can be.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) for a URL that is not understood or not
    /// supported; otherwise the server cannot be reached, does not answer, or refuses the login.
    ///
    /// # Cancel safety
    ///
    /// Safe: a dropped future leaves nothing behind.
    pub async fn connect(url: &str) -> Result<Self, Error> {
        Self::builder(url).connect().await
    }

    /// Options for a client of the server at `url`.
    pub fn builder(url: &str) -> ClientBuilder {
        ClientBuilder::from_url(url)
    }

    /// Options for a client of the server that a user's own fred client is configured for: its
    /// address, login, TLS and database are read, and nothing else. The connections are this
    /// library's own, so that neither delays the other; the given client need not be connected.
    pub fn builder_from_fred(client: &fred::clients::Client) -> ClientBuilder {
        ClientBuilder::from_fred(client)
    }

    /// A handle on the lock `name`, behind the client's prefix. Sends nothing.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) for a name that is empty, longer than 512
    /// bytes with its prefix, has unbalanced or empty braces, is wholly a hash tag (`{a}`), or is a
    /// side key of another lock (`{a}:queue`).
    pub fn lock(&self, name: &str) -> Result<Lock, Error> {
        self.named(name, Kind::Lock)
    }

    fn named(&self, name: &str, kind: Kind) -> Result<Lock, Error> {
        let Defaults { prefix, label, lease } = &*self.defaults;
        let keys = Keys::new(prefix, name).map_err(|bad| Error::invalid(bad.to_string()).with_lock(name))?;
        Ok(Lock::new(self.driver.clone(), keys.of_kind(kind), *lease, label))
    }

    /// A handle on the read-write lock `name`: many readers, or one writer. Sends nothing.
    ///
    /// # Errors
    ///
    /// As [`lock`](Self::lock).
    pub fn rw_lock(&self, name: &str) -> Result<RwLock, Error> {
        Ok(RwLock::new(&self.named(name, Kind::RwLock)?))
    }

    /// A handle on the semaphore `name` with `size` permits. Sends nothing.
    ///
    /// # Errors
    ///
    /// As [`lock`](Self::lock); and [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) for a size of zero.
    pub fn semaphore(&self, name: &str, size: u32) -> Result<Semaphore, Error> {
        Semaphore::new(&self.named(name, Kind::Semaphore)?, size)
    }

    /// A handle on the latch `name`. Sends nothing.
    ///
    /// # Errors
    ///
    /// As [`lock`](Self::lock).
    pub fn latch(&self, name: &str) -> Result<Latch, Error> {
        Ok(Latch::new(&self.named(name, Kind::Latch)?))
    }

    /// A handle on the barrier `name`, which lets `parties` through together. Sends nothing.
    ///
    /// # Errors
    ///
    /// As [`lock`](Self::lock); and [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) for no parties.
    pub fn barrier(&self, name: &str, parties: u32) -> Result<Barrier, Error> {
        Barrier::new(&self.named(name, Kind::Barrier)?, parties)
    }

    /// Several locks as one: all of them are held, or none. Sends nothing.
    ///
    /// The order of the names does not matter: whoever takes some of the same never waits for somebody who waits
    /// for him.
    ///
    /// # Errors
    ///
    /// As [`lock`](Self::lock); and [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) for no name, more than 64, or
    /// one that comes twice.
    pub fn all<N: AsRef<str>>(&self, names: impl IntoIterator<Item = N>) -> Result<AllLocks, Error> {
        let locks: Result<Vec<Lock>, Error> =
            names.into_iter().map(|name| self.named(name.as_ref(), Kind::Lock)).collect();
        AllLocks::new(locks?)
    }

    /// Takes over a hold that another process [handed off](crate::Guard::hand_off), with this client's
    /// options. The lock is the hand-off's, whatever this client's prefix. For other options:
    /// [`Lock::adopt`].
    ///
    /// # Errors
    ///
    /// As [`Lock::adopt`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::adopt`].
    pub async fn adopt(&self, given: &HandOff) -> Result<Guard, Error> {
        let Defaults { label, lease, .. } = &*self.defaults;
        Lock::new(self.driver.clone(), given.keys().clone(), *lease, label).adopt(given).await
    }

    /// The server's host and port, or its socket's path.
    #[must_use]
    pub fn address(&self) -> &str {
        self.driver.context.backend.address()
    }

    /// Closes the client: refuses new acquisitions, takes its waiters out of their queues, releases
    /// its holds, gives back grants that still arrive, and ends its connections and tasks. Waits end
    /// with [`ErrorKind::Closed`](crate::ErrorKind::Closed), live guards are lost with
    /// [`LostReason::Closed`](crate::LostReason::Closed).
    ///
    /// Takes `within` at the most; leases end what could not be released by then. Every clone is
    /// closed with it.
    ///
    /// On `SIGTERM`: stop taking new work, let running work finish or cancel it, then call this with
    /// what is left of the grace period.
    ///
    /// # Cancel safety
    ///
    /// The client is closed to new acquisitions from the first poll on. Call it again to finish.
    pub async fn close_within(&self, within: Duration) {
        engine::close(&self.driver, within).await;
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client")
            .field("address", &self.address())
            .field("defaults", &self.defaults)
            .finish_non_exhaustive()
    }
}
