//! Connections to one server: their address and settings, the handshake, and their health.

mod addresses;
pub(super) mod config;
pub(super) mod connection;
pub(super) mod endpoint;
pub(super) mod endpoint_error;
pub(super) mod fred_transport;
pub(super) mod hang_up;
pub(super) mod links;
mod login;
mod lookup;
mod parse_url;
pub(super) mod provider;
pub(super) mod redial;
pub(super) mod route;
pub(super) mod session;
#[cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))]
mod tls;
pub(crate) mod transport;
#[cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))]
mod verifier;

pub(super) use config::NodeConfig;
pub(super) use connection::{Connection, Handshake, Identity};
pub(super) use endpoint::Endpoint;
pub(super) use links::{Link, Links};
pub(super) use route::Address;
pub(super) use session::Session;
pub(super) use transport::{Client, Purpose};
