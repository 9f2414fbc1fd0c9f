//! Redis and Valkey behind the seam, through fred: the only folder that names it.
//!
//! A client has up to two command connections ([`links`]) and one push connection ([`push`]). Each command link
//! has a supervisor ([`supervise`]) and a batcher ([`gather`]), and one more task has renewed keys tracked
//! ([`tracking`]). The tasks hold [`Shared`], never the server value, and end when that is closed or dropped.
//!
//! Order: calls on one connection run in the order of their first poll, except that a call answered with
//! `NOSCRIPT` is sent again, and only while its future is alive. A call that is dropped while it waits for a
//! connection or for the batcher is never sent. Calls on different connections can overtake each other.

mod codec;
mod conn;
mod node;
mod scripts;
#[cfg(test)]
mod tests;

pub(crate) use conn::config::NodeConfig;
pub(crate) use conn::endpoint::{BadEndpoint, Endpoint};
pub(crate) use node::connector::Connector;
#[cfg(test)]
use node::connector::RedisServer;
