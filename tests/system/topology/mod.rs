//! How a client reaches its servers: connections, authentication and quorums.

mod acl;
mod bad_links;
mod connection;
mod error_messages;
mod eviction;
mod info;
mod kvrocks;
mod proxies;
pub(crate) mod quorum;
mod restarts;
mod sharding_proxy;
mod vendors;
