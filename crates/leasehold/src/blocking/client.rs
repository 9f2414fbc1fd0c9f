//! Blocking clients.

use std::time::Duration;

use super::call::block_on;
use super::election::Election;
use super::guard::Guard;
use super::listing::{Listing, Scan};
use super::multi::AllLocks;
use super::numbered::NumberedPermits;
use super::primitives::{Barrier, Latch, Lock, RwLock, Semaphore};
use crate::client::connect::start_background;
use crate::{ClientBuilder, Error, HandOff, Health, Inspection, JobStatus, Topology};

/// A blocking client of a server, cluster or Sentinel group. Cheap to clone. See [`Client`](crate::Client).
#[derive(Debug, Clone)]
pub struct Client(crate::Client);

/// Shares the connections and holds of an async client, for example with the closure of a `spawn_blocking`.
///
/// An in-memory client still runs its tasks on the runtime that created it, so do not block that runtime's only thread.
impl From<crate::Client> for Client {
    fn from(client: crate::Client) -> Self {
        Self(client)
    }
}

impl ClientBuilder<Client> {
    /// Connects to the server.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) names the option that is out of bounds. Otherwise the
    /// server cannot be reached, does not reply in time, or refuses the login.
    pub fn connect(self) -> Result<Client, Error> {
        let _thread = start_background()?;
        block_on(self.cast::<crate::Client>().connect()).map(Client)
    }

    /// Creates the client without waiting for the server, and connects in the background.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) names the option that is out of bounds.
    pub fn connect_lazy(self) -> Result<Client, Error> {
        let _thread = start_background()?;
        block_on(async { self.cast::<crate::Client>().connect_lazy() }).map(Client)
    }
}

#[cfg(feature = "memory")]
#[cfg_attr(docsrs, doc(cfg(all(feature = "blocking", feature = "memory"))))]
impl crate::memory::Store {
    /// Returns a builder for a blocking client of this store, which uses the background thread and real time.
    pub fn blocking_builder(&self) -> ClientBuilder<Client> {
        self.builder().cast()
    }
}

impl Client {
    /// Connects with the default options. See [`ClientBuilder`] for the URL's format.
    ///
    /// # Errors
    ///
    /// See [`Client::connect`](crate::Client::connect).
    pub fn connect(url: &str) -> Result<Self, Error> {
        Self::builder(url).connect()
    }

    /// Returns a builder for a client of the server at `url`.
    pub fn builder(url: &str) -> ClientBuilder<Self> {
        crate::Client::builder(url).cast()
    }

    forward! { Client:
        /// Returns a handle to the lock `name`. Sends nothing.
        handle fn lock(name: &str) -> Lock;
        /// Returns a handle to the election `name`. Sends nothing.
        handle fn election(name: &str) -> Election;
        /// Returns a handle to the read-write lock `name`. Sends nothing.
        handle fn rw_lock(name: &str) -> RwLock;
        /// Returns a handle to the semaphore `name`, which has `size` permits. Sends nothing.
        handle fn semaphore(name: &str, size: u32) -> Semaphore;
        /// Returns a handle to the numbered permits `name`, which are the numbers below `size`. Sends nothing.
        handle fn numbered_permits(name: &str, size: u32) -> NumberedPermits;
        /// Returns a handle to the latch `name`. Sends nothing.
        handle fn latch(name: &str) -> Latch;
        /// Returns a handle to the barrier `name`, which lets `parties` through together. Sends nothing.
        handle fn barrier(name: &str, parties: u32) -> Barrier;
        /// Takes over a hold that another process has handed off.
        wait fn adopt(hand_off: &HandOff) -> Guard;
        /// Reads a name's holders and waiters.
        wait fn inspect(name: &str) -> Inspection;
        /// Returns the server's host and port, or its socket's path.
        get fn address() -> &str;
        /// Returns the topology that was set or detected.
        get fn topology() -> Topology;
    }

    /// Stops the work of all threads, releases their locks and disconnects, taking at most `within`. It waits for that work,
    /// so do not call it from work under a lock. See [`Client::close_within`](crate::Client::close_within).
    pub fn close_within(&self, within: Duration) {
        block_on(self.0.close_within(within));
    }

    /// Checks that the server replies. See [`Client::health`](crate::Client::health).
    pub fn health(&self) -> Health {
        block_on(self.0.health())
    }

    /// Returns a handle to several locks that are held together or not at all. Sends nothing.
    ///
    /// # Errors
    ///
    /// See [`Client::all`](crate::Client::all).
    pub fn all<N: AsRef<str>>(&self, names: impl IntoIterator<Item = N>) -> Result<AllLocks, Error> {
        self.0.all(names).map(AllLocks)
    }

    /// Returns an iterator over the names in use. See [`Client::list`](crate::Client::list).
    pub fn list(&self, pattern: Option<&str>) -> Listing<Inspection> {
        Listing(self.0.list(pattern))
    }

    /// Returns an iterator over the jobs. See [`Client::list_jobs`](crate::Client::list_jobs).
    pub fn list_jobs(&self, pattern: Option<&str>) -> Listing<(String, JobStatus)> {
        Listing(self.0.list_jobs(pattern))
    }

    /// Returns a builder that copies the address, login and TLS settings of a fred client.
    pub fn builder_from_fred(client: &fred::clients::Client) -> ClientBuilder<Self> {
        crate::Client::builder_from_fred(client).cast()
    }

    /// Returns the async view of this client, which shares its connections and holds.
    #[must_use]
    pub fn as_async(&self) -> &crate::Client {
        &self.0
    }

    /// Returns the scan behind [`list`](Self::list). See [`Client::scan`](crate::Client::scan).
    #[must_use]
    pub fn scan(&self, pattern: Option<&str>) -> Scan {
        Scan(self.0.scan(pattern))
    }
}

/// A blocking client whose locks are held on a majority of independent servers. Cheap to clone. See
/// [`QuorumClient`](crate::QuorumClient).
#[derive(Debug, Clone)]
pub struct QuorumClient(crate::QuorumClient);

/// Shares the connections and holds of an async client.
impl From<crate::QuorumClient> for QuorumClient {
    fn from(client: crate::QuorumClient) -> Self {
        Self(client)
    }
}

impl ClientBuilder<QuorumClient> {
    /// Sets how long a server that is new, restarted or empty has no vote. It must cover the longest lease of any
    /// client. Default: 30 s, or the [lease](Self::lease) if that is longer.
    pub fn settle(self, settle: Duration) -> Self {
        self.cast::<crate::QuorumClient>().settle(settle).cast()
    }

    /// Connects to the servers. A minority of them may be unreachable.
    ///
    /// # Errors
    ///
    /// See [`QuorumClient::connect`](crate::QuorumClient::connect).
    pub fn connect(self) -> Result<QuorumClient, Error> {
        let _thread = start_background()?;
        block_on(self.cast::<crate::QuorumClient>().connect()).map(QuorumClient)
    }
}

impl QuorumClient {
    /// Connects with the default options.
    ///
    /// # Errors
    ///
    /// See [`QuorumClient::connect`](crate::QuorumClient::connect).
    pub fn connect<U: AsRef<str>>(urls: impl IntoIterator<Item = U>) -> Result<Self, Error> {
        Self::builder(urls).connect()
    }

    /// Returns a builder for a client of three or more independent servers.
    pub fn builder<U: AsRef<str>>(urls: impl IntoIterator<Item = U>) -> ClientBuilder<Self> {
        crate::QuorumClient::builder(urls).cast()
    }

    /// Returns the async view of this client, which shares its connections and holds.
    #[must_use]
    pub fn as_async(&self) -> &crate::QuorumClient {
        &self.0
    }

    forward! { QuorumClient:
        /// Returns a handle to the lock `name`. Sends nothing.
        handle fn lock(name: &str) -> Lock;
        /// Reads a name's holders and waiters.
        wait fn inspect(name: &str) -> Inspection;
        /// Returns the servers' hosts and ports.
        get fn addresses() -> &str;
    }

    /// Returns an iterator over the names in use. See [`QuorumClient::list`](crate::QuorumClient::list).
    pub fn list(&self, pattern: Option<&str>) -> Listing<Inspection> {
        Listing(self.0.list(pattern))
    }

    /// Checks that a majority of the servers replies. See [`Client::health`](crate::Client::health).
    pub fn health(&self) -> Health {
        block_on(self.0.health())
    }

    /// Closes the client. See [`Client::close_within`].
    pub fn close_within(&self, within: Duration) {
        block_on(self.0.close_within(within));
    }
}

/// Either a [`Client`] or a [`QuorumClient`]. Cheap to clone. See [`AnyClient`](crate::AnyClient).
#[derive(Debug, Clone)]
pub struct AnyClient(crate::AnyClient);

impl AnyClient {
    forward! { AnyClient:
        /// Returns a handle to the lock `name`. Sends nothing.
        handle fn lock(name: &str) -> Lock;
        /// Reads a name's holders and waiters.
        wait fn inspect(name: &str) -> Inspection;
        /// Returns the hosts and ports of the servers.
        get fn address() -> &str;
    }

    /// Returns an iterator over the names in use. See [`AnyClient::list`](crate::AnyClient::list).
    pub fn list(&self, pattern: Option<&str>) -> Listing<Inspection> {
        Listing(self.0.list(pattern))
    }

    /// Checks that locks can be acquired. See [`AnyClient::health`](crate::AnyClient::health).
    pub fn health(&self) -> Health {
        block_on(self.0.health())
    }

    /// Closes the client. See [`Client::close_within`].
    pub fn close_within(&self, within: Duration) {
        block_on(self.0.close_within(within));
    }
}

impl From<crate::AnyClient> for AnyClient {
    fn from(client: crate::AnyClient) -> Self {
        Self(client)
    }
}

impl From<Client> for AnyClient {
    fn from(client: Client) -> Self {
        Self(client.0.into())
    }
}

impl From<QuorumClient> for AnyClient {
    fn from(client: QuorumClient) -> Self {
        Self(client.0.into())
    }
}
