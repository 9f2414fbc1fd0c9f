//! Clients and their builder, which selects the backend.

pub(crate) mod connect;

mod any;
pub(crate) mod builder;
pub(crate) mod connection_info;
mod fence;
mod handles;
mod listing;
mod login;
#[cfg(feature = "memory")]
pub(crate) mod memory;
pub(crate) mod quorum;
mod scan;
pub(crate) mod single;
mod topology;

pub use any::AnyClient;
pub use builder::ClientBuilder;
pub use connection_info::ConnectionInfo;
pub use listing::Listing;
pub use quorum::QuorumClient;
pub use scan::{FoundKey, Scan};
pub use single::Client;
