//! Storage backends. The engine sees only [`api`]; the client's builder chooses an implementation.

pub(crate) mod api;
#[cfg(feature = "memory")]
mod memory;
mod quorum;
mod redis;

#[cfg(feature = "memory")]
pub(crate) use memory::{ADDRESS as MEMORY_ADDRESS, Connection as MemoryConnection, Memory};
pub(crate) use quorum::Quorum;
pub(crate) use redis::{
    Connector, Endpoint, EndpointError, Environment, Failure, MapAddress, NodeConfig, Provider, Route,
    Router, advice_for_non_local_key,
};
#[cfg(test)]
pub(crate) use redis::{find_script, transport};
