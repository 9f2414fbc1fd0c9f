//! A model of a Redis 7.0 server, with the commands that the leasehold client and its scripts use.
//!
//! A [`Server`] does no I/O and reads no clock. Its caller passes it requests and the time, and delivers its
//! [output](Server::take_output) and its [changes](Server::take_changes). The same inputs always give the same outputs.
//!
//! Scripts run in Lua 5.1. Random programs in `tests/system/model`, and the recorded requests of two simulation seeds,
//! run on the model and on Redis 7.0 with a frozen clock, and their replies, messages and keys must agree. Unlike Redis,
//! the model expires keys at once, keeps the fields of large hashes in order, and does not forward published messages to
//! other nodes.
//!
//! `WAIT` behaves as from Redis 7.2, where it covers nothing after a command that wrote nothing. Only the comparison
//! with a real server switches to the behaviour of 7.0.

mod arguments;
mod cluster;
mod commands;
pub mod compare;
mod connections;
mod keyspace;
mod replication;
mod scripts;
mod sentinel;
mod server;
mod state;
mod step;

pub use cluster::{ClusterView, SlotRange};
pub use connections::{ClientId, Output};
pub use keyspace::Entry;
pub use leasehold_testkit::Reply;
pub use replication::Change;
pub use sentinel::Monitored;
pub use server::Server;
pub use state::Mode;

/// A key, a value or an argument.
pub type Bytes = Vec<u8>;
