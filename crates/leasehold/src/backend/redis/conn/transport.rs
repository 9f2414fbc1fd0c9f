//! The interface between the client and the network. fred implements it, and so does the simulation.
//!
//! The traits describe fred's behaviour, and use its types for values and errors.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use fred::bytes::Bytes;
use fred::error::Error;
use fred::types::client::Invalidation;
use fred::types::config::{Config, Server};
use fred::types::{Message, Value};
use futures_util::future::BoxFuture;
use tokio::sync::broadcast::Receiver;
use tokio_util::task::AbortOnDropHandle;

/// The capacity of a transport's broadcast channels. fred allocates nine of them in full for each connection.
pub(crate) const CHANNEL_CAPACITY: usize = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Commands,
    Push,
    /// Asks a cluster node or a Sentinel where the primaries are.
    Discovery,
}

/// How a host has answered a plain TCP connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Answer {
    Accepted,
    Refused,
}

/// A command and its arguments.
pub(crate) type Command = (&'static str, Vec<Bytes>);

/// A handle for sending on a connection.
pub(crate) type Client = Arc<dyn Transport>;

/// The task that reads and writes a connection. It ends with the connection, and dropping it closes the connection.
pub(crate) type TransportTask = AbortOnDropHandle<Result<(), Error>>;

pub(crate) type Request<'a, T> = BoxFuture<'a, Result<T, Error>>;

/// Opens connections.
pub(crate) trait Dialer: Send + Sync {
    /// Connects and logs in. `limit` applies to each step.
    fn dial<'a>(&'a self, config: &'a Config, limit: Duration) -> Request<'a, (Client, TransportTask)>;

    /// Returns the addresses of the server's host name. Dropping the future does not stop the lookup.
    fn look_up<'a>(&'a self, server: &'a Server) -> BoxFuture<'a, io::Result<Vec<SocketAddr>>>;

    /// Opens a TCP connection and closes it without sending anything. Returns `None` if the host has not answered within
    /// `limit`, which excludes the lookup of its name.
    fn probe<'a>(&'a self, server: &'a Server, limit: Duration) -> BoxFuture<'a, Option<Answer>>;

    /// Returns `true` if the server works but closes every connection at `CLIENT ID`, as twemproxy does.
    fn closes_at_client_id<'a>(&'a self, config: &'a Config) -> BoxFuture<'a, bool>;
}

/// One open connection. It neither resends nor reconnects.
///
/// A request that is made after the connection's task has ended may never complete.
pub(crate) trait Transport: Send + Sync {
    /// Sends one command, at most once. Without a `limit`, waits indefinitely for the reply. A command that has not
    /// been written within the limit is discarded.
    fn send(
        &self,
        command: &'static str,
        arguments: Vec<Bytes>,
        limit: Option<Duration>,
    ) -> Request<'_, Value>;

    /// Sends commands with no others in between, and returns one reply per command.
    fn send_pipeline(
        &self,
        commands: Vec<Command>,
        limit: Duration,
    ) -> Request<'_, Vec<Result<Value, Error>>>;

    /// Completes when `SUBSCRIBE` is written. A refusal arrives as the reply to the next command.
    fn subscribe(&self, channels: Vec<String>) -> Request<'_, ()>;

    /// Completes when the server has confirmed the subscription.
    fn subscribe_shard(&self, channel: String) -> Request<'_, ()>;

    /// Completes when `SUNSUBSCRIBE` is written. A refusal arrives as the reply to the next command.
    fn unsubscribe_shard(&self, channel: String) -> Request<'_, ()>;

    /// Returns the messages that arrive from now on. A burst can exceed the channel's capacity before a task runs.
    fn messages(&self) -> Receiver<Message>;

    /// Returns the invalidations that arrive from now on.
    fn invalidations(&self) -> Receiver<Invalidation>;

    /// Returns the address that the connection leads to, if it was opened through a host name.
    fn resolved_address(&self) -> Option<SocketAddr>;

    /// Closes the connection after the outstanding replies.
    fn quit(&self) -> Request<'_, ()>;
}
