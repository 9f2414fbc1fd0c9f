//! A client of many independent servers.

use std::fmt;
use std::time::Duration;

use crate::client::builder::ClientBuilder;
use crate::client::single::Client;
use crate::primitives::lock::Lock;
use crate::types::error::Error;

/// A client whose locks are held on a majority of independent servers: the Redlock algorithm, with a queue, renewal
/// and fencing tokens. Cheap to clone.
///
/// The lock survives the loss of any minority of the servers, and of their data: that is all it has over a
/// [`Client`] of one server, and it costs a command for each of them. Whether you need it, what it promises and what
/// not: `docs/quorum.md`. Its locks and guards are those of the other client, but for
/// [`hand_off`](crate::Guard::hand_off).
///
/// ```no_run
/// # async fn doc() -> Result<(), leasehold::Error> {
/// let client = leasehold::QuorumClient::connect(["redis://a", "redis://b", "redis://c"]).await?;
/// let guard = client.lock("lock:daily-report")?.acquire().await?;
/// # drop(guard); Ok(()) }
/// ```
#[derive(Clone)]
pub struct QuorumClient(Client);

impl QuorumClient {
    pub(crate) fn new(client: Client) -> Self {
        Self(client)
    }

    /// Connects with the default options. See [`QuorumClient::builder`].
    ///
    /// # Errors
    ///
    /// As `connect` of [`QuorumClient::builder`].
    ///
    /// # Cancel safety
    ///
    /// Safe: a dropped future leaves nothing behind.
    pub async fn connect<U: AsRef<str>>(urls: impl IntoIterator<Item = U>) -> Result<Self, Error> {
        Self::builder(urls).connect().await
    }

    /// Options for a client of these servers: three or more, better an odd number, and none a replica of another.
    /// All clients of a lock must name the same ones.
    pub fn builder<U: AsRef<str>>(urls: impl IntoIterator<Item = U>) -> ClientBuilder<Self> {
        ClientBuilder::of_many(urls)
    }

    /// A handle on the lock `name`, behind the client's prefix. Sends nothing.
    ///
    /// # Errors
    ///
    /// As [`Client::lock`].
    pub fn lock(&self, name: &str) -> Result<Lock, Error> {
        self.0.lock(name)
    }

    /// The servers' hosts and ports.
    #[must_use]
    pub fn addresses(&self) -> &str {
        self.0.address()
    }

    /// Closes the client. As [`Client::close_within`].
    ///
    /// # Cancel safety
    ///
    /// As [`Client::close_within`].
    pub async fn close_within(&self, within: Duration) {
        self.0.close_within(within).await;
    }
}

impl fmt::Debug for QuorumClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("QuorumClient").field(&self.0).finish()
    }
}
