//! The interface through which a fence and an issuer send their commands.

use std::time::Duration;

use fred::bytes::Bytes;
use fred::error::Error;
use fred::types::Value;
use futures_util::future::BoxFuture;

/// Sends the commands of a `RedisFence` or an `Issuer`. It is not a part of the stable API.
#[doc(hidden)]
pub trait Transport: Send + Sync {
    /// Sends `command` to the server that has `key`. `arguments` must include the key. The transport of a fence must run
    /// the command at most once.
    ///
    /// The call ends within `timeout`. `None` selects the client's default. An error reply keeps its kind and its
    /// leading text. Any other error must come from [`redis_error::with_outcome`](crate::redis_error::with_outcome).
    ///
    /// If `has_effect` returns `true` for the reply, the transport of a lock client first waits for the replicas.
    ///
    /// The transport replaces the argument at the index `policy_at` with `noeviction` if it knows that the server which
    /// receives the command has that policy.
    fn send<'a>(
        &'a self,
        command: &'static str,
        key: &'a [u8],
        arguments: Vec<Bytes>,
        policy_at: Option<usize>,
        timeout: Option<Duration>,
        has_effect: fn(&Value) -> bool,
    ) -> BoxFuture<'a, Result<Value, Error>>;

    /// Returns `true` if the replicas that acknowledge a write may be those of another primary, which lacks it.
    fn may_switch_primary(&self) -> bool {
        false
    }
}
