//! The interface through which a fence uses the connections of a lock client.

use std::time::Duration;

use fred::bytes::Bytes;
use fred::error::Error;
use fred::types::Value;
use futures_util::future::BoxFuture;

/// Sends the commands of a [`RedisFence`](crate::RedisFence). Only the `leasehold` crate implements it, and it is not
/// a part of the stable API.
#[doc(hidden)]
pub trait Transport: Send + Sync {
    /// Sends `command` to the server that has `key`, so that it runs at most once. `arguments` must include the key.
    ///
    /// The call ends within `timeout`. `None` selects the client's default. An error reply keeps its kind and its
    /// leading text. A reply for which `has_effect` returns `true` is returned only once the replicas have that effect.
    fn send<'a>(
        &'a self,
        command: &'static str,
        key: &'a [u8],
        arguments: Vec<Bytes>,
        timeout: Option<Duration>,
        has_effect: fn(&Value) -> bool,
    ) -> BoxFuture<'a, Result<Value, Error>>;
}
