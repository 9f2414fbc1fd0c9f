//! The backend for Redis and Valkey, built on the fred client.
//!
//! Each layer uses only those after it: [`routing`], [`node`], [`conn`], [`codec`], [`scripts`].

mod codec;
mod conn;
mod node;
mod routing;
mod scripts;
#[cfg(test)]
mod tests;

pub(crate) use codec::error::{Failure, advice_for_non_local_key};
pub(crate) use conn::config::NodeConfig;
pub(crate) use conn::endpoint::Endpoint;
pub(crate) use conn::endpoint_error::EndpointError;
pub(crate) use conn::provider::Provider;
pub(crate) use conn::route::Route;
#[cfg(test)]
pub(crate) use conn::transport;
#[cfg(test)]
use node::backend::RedisNode;
pub(crate) use node::connector::{Connector, Environment};
pub(crate) use routing::{MapAddress, Router};
#[cfg(test)]
pub(crate) use scripts::lookup::find_script;
