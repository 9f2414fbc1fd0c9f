//! Test support for leasehold: temporary Redis and Valkey servers, a relay and a proxy that inject network faults, and
//! checkers for recorded histories of lock operations.
//!
//! ```no_run
//! # async fn example() {
//! use leasehold_testkit::{Relay, Server};
//!
//! let server = Server::start().await; // has its own process, port and directory; stops when dropped
//! let mut admin = server.admin().await; // unrestricted, unlike the client under test
//! assert_eq!(admin.call(&["DBSIZE"]).await.int(), 0);
//!
//! let relay = Relay::to(&server); // connect the client to `relay.url()` instead of `server.url()`
//! relay.cut();
//! # }
//! ```
//!
//! The source of the servers is selected once per test process and printed. [`source`] describes the search order and
//! the environment variables that override it.
//!
//! [`topology`] starts replicas, Sentinel groups and clusters. [`TestTopology`] runs tests that were written for one
//! server on such a deployment.
//!
//! The client under test logs in as a restricted user, limited to keys under [`Server::prefix`] and to the commands of
//! the documented ACL rule. If that rule lacks a command, the tests that need the command fail.
//!
//! Setup failures panic with a message that names what is missing. Methods named `try_…` return the error instead.

mod admin;
mod aof;
mod builder;
#[cfg(feature = "history")]
pub mod checkers;
mod clock;
mod clock_shim;
mod config;
mod deploy;
mod detour;
mod error;
#[cfg(feature = "history")]
mod history;
mod inspect;
mod notice;
mod os;
mod port;
mod process;
mod proxy;
mod random;
pub mod redisson;
mod relay;
mod reply;
mod runtime;
mod server;
mod simulator;
mod slot;
pub mod source;
mod start;
mod temp_dir;
mod tls;
pub mod topology;
mod user;
mod version;
mod wait;
mod watchdog;

pub use admin::Admin;
pub use aof::AofPosition;
pub use builder::Builder;
pub use clock::Clock;
pub use config::ACL_RULE;
pub use deploy::TestTopology;
pub use detour::Detour;
pub use error::Error;
#[cfg(feature = "history")]
pub use history::{Event, History, Hold, Line, Recorder, Write};
pub use inspect::{Stats, keys, stats};
pub use notice::{print_notice, skip_missing, skip_optional};
pub use port::free_port;
pub use proxy::{Fault, Proxy, ProxyCounts, Push, PushFault, Request, Restriction, ShardingProxy};
pub use relay::{Conn, Direction, Relay};
pub use reply::Reply;
pub use server::Server;
pub use simulator::Simulator;
pub use slot::slot_of;
pub use topology::{Cluster, ClusterBuilder, Failover, Migration, Replicated, Sentinel, VirtualCluster};
pub use wait::{eventually, scale_timeout};
