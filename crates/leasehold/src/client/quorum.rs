//! The client of a quorum of independent servers.

use std::time::Duration;

use crate::base::Kind;
use crate::client::builder::ClientBuilder;
use crate::client::handles::Handles;
use crate::client::listing::{self, Listing};
use crate::client::scan;
use crate::engine;
use crate::primitives::Lock;
use crate::types::{Error, Health, Inspection};

/// A client whose locks are held on a majority of independent servers: the Redlock algorithm, with a queue, renewal
/// and fencing tokens. Cheap to clone.
///
/// A lock survives the failure or data loss of any minority of the servers, at the cost of a command to each of them.
/// `docs/reference/quorum.md` explains when to use it and what it guarantees. [`AnyClient`](crate::AnyClient) lets one
/// code path serve both kinds of client.
///
/// It offers exclusive locks only. It supports `stall_after`, `health`, `list`, `watch`, which polls, and
/// `request_stop`, which arrives with the next renewal. It does not support [`hand_off`](crate::Guard::hand_off),
/// elections, `once`, or forced release of foreign values.
///
/// An unresponsive server is skipped for 5 s if enough others remain. If refusals leave no majority, calls return that
/// error instead of retrying.
///
/// # Costs
///
/// On N servers, acquire and release cost 2N script calls, and a hand-over at least 2N + 2.
///
/// The client requests votes from all servers. A bare majority would need fewer requests, but the hold would then end
/// as soon as one server lost its record.
///
/// Each vote reads the server's run ID with `INFO`. That is a large part of its cost, but without it a restart from an
/// old snapshot could produce two holders. Each server keeps a permanent key, `<prefix>leasehold:born`, with its run ID
/// and the time of the first vote request since it started.
///
/// # Examples
///
/// ```no_run
/// # async fn doc() -> Result<(), leasehold::Error> {
/// let client = leasehold::QuorumClient::connect(["redis://a", "redis://b", "redis://c"]).await?;
/// let guard = client.lock("lock:daily-report")?.acquire().await?;
/// # Ok(()) }
/// ```
#[doc(alias("Redlock", "RedissonRedLock"))]
#[derive(Debug, Clone)]
pub struct QuorumClient(pub(super) Handles);

impl QuorumClient {
    pub(super) fn new(handles: Handles) -> Self {
        Self(handles)
    }

    /// Connects with the default options. See [`builder`](Self::builder) for how to choose the servers.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) for an invalid or duplicate URL, or fewer than three. It also
    /// fails if no majority can be reached and accepts the login.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn connect<U: AsRef<str>>(urls: impl IntoIterator<Item = U>) -> Result<Self, Error> {
        Self::builder(urls).connect().await
    }

    /// Returns a builder for a client of three or more servers, preferably an odd number.
    ///
    /// An even number tolerates no more failures than the odd number below it. No server may be a replica of another,
    /// and all clients of a lock must use the same servers.
    pub fn builder<U: AsRef<str>>(urls: impl IntoIterator<Item = U>) -> ClientBuilder<Self> {
        ClientBuilder::from_urls(urls)
    }

    /// Returns a handle to the lock `name`, with the prefix prepended. Sends nothing.
    ///
    /// # Errors
    ///
    /// See [`Client::lock`](crate::Client::lock).
    pub fn lock(&self, name: &str) -> Result<Lock, Error> {
        self.0.named(name, Kind::Lock)
    }

    /// Asks work to stop, waits for it, releases all locks and disconnects, taking at most `within`.
    ///
    /// # Cancel safety
    ///
    /// See [`Client::close_within`](crate::Client::close_within).
    pub async fn close_within(&self, within: Duration) {
        engine::close(&self.0.driver, within).await;
    }

    /// Checks that a majority of the servers replies and accepts writes. See [`Client::health`](crate::Client::health).
    ///
    /// It does not detect servers that have no vote yet because they are still
    /// [settling](crate::ClientBuilder::settle).
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn health(&self) -> Health {
        self.0.health().await
    }

    /// Reads the holder and the waiters of a name. See [`Client::inspect`](crate::Client::inspect).
    #[doc = behaves_like!("Lock::inspect")]
    pub async fn inspect(&self, name: &str) -> Result<Inspection, Error> {
        scan::inspect(&self.0, name).await
    }

    /// Returns a stream of the locks that a majority has, even while a minority is down. See
    /// [`Client::list`](crate::Client::list).
    pub fn list(&self, pattern: Option<&str>) -> Listing<Inspection> {
        listing::locks(&self.0, pattern)
    }

    /// Returns the servers' hosts and ports.
    #[must_use]
    pub fn addresses(&self) -> &str {
        self.0.address()
    }
}
