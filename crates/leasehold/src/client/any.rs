//! A client of any deployment, including a quorum.

use std::time::Duration;

use super::handles::Handles;
use super::listing::{self, Listing};
use super::quorum::QuorumClient;
use super::scan;
use super::single::Client;
use crate::base::Kind;
use crate::engine;
use crate::primitives::Lock;
use crate::types::{Error, Health, Inspection};

/// Either a [`Client`] or a [`QuorumClient`], for code that serves both. It has the methods that they share. Cheap to
/// clone.
///
/// ```no_run
/// use leasehold::{AnyClient, Client, Error, QuorumClient};
///
/// async fn connect(urls: &[&str]) -> Result<AnyClient, Error> {
///     Ok(match urls {
///         [url] => Client::connect(url).await?.into(),
///         _ => QuorumClient::connect(urls).await?.into(),
///     })
/// }
/// ```
#[derive(Debug, Clone)]
pub struct AnyClient(Handles);

impl AnyClient {
    /// Returns a handle to the lock `name`, with the prefix prepended. Sends nothing.
    ///
    /// A quorum refuses the lock's slots and hand-offs with [`ErrorKind::Invalid`](crate::ErrorKind::Invalid).
    ///
    /// # Errors
    ///
    /// See [`Client::lock`].
    pub fn lock(&self, name: &str) -> Result<Lock, Error> {
        self.0.named(name, Kind::Lock)
    }

    /// Asks work to stop, waits for it, releases all locks and disconnects, taking at most `within`. This also closes the
    /// client from which this one was converted.
    ///
    /// # Cancel safety
    ///
    /// See [`Client::close_within`].
    pub async fn close_within(&self, within: Duration) {
        engine::close(&self.0.driver, within).await;
    }

    /// Checks that locks can be acquired. See [`Client::health`] and [`QuorumClient::health`].
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn health(&self) -> Health {
        self.0.health().await
    }

    /// Reads the holder and the waiters of a name. See [`Client::inspect`].
    #[doc = behaves_like!("Lock::inspect")]
    pub async fn inspect(&self, name: &str) -> Result<Inspection, Error> {
        scan::inspect(&self.0, name).await
    }

    /// Returns a stream of the names in use. See [`Client::list`].
    pub fn list(&self, pattern: Option<&str>) -> Listing<Inspection> {
        listing::locks(&self.0, pattern)
    }

    /// Returns the hosts and ports of the servers, separated by commas.
    #[must_use]
    pub fn address(&self) -> &str {
        self.0.address()
    }
}

impl From<Client> for AnyClient {
    fn from(client: Client) -> Self {
        Self(client.handles)
    }
}

impl From<QuorumClient> for AnyClient {
    fn from(client: QuorumClient) -> Self {
        Self(client.0)
    }
}
