//! Tests of the testkit against real servers.
#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod downloads;
mod process;
mod proxy;
mod relay;
mod server;
#[cfg(all(feature = "containers", feature = "tls"))]
mod sources;
mod topologies;
