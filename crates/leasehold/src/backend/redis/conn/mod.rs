//! Connections to one server.

pub(super) mod config;
pub(super) mod connection;
pub(super) mod endpoint;
pub(super) mod links;
pub(super) mod session;
#[cfg(feature = "tls")]
pub(super) mod tls;
