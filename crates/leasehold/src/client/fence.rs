//! Lets a `RedisFence` and an `Issuer` use a client's routing and connections.

use std::sync::Arc;
use std::time::Duration;

use fred::bytes::Bytes;
use fred::error::{Error, ErrorKind};
use fred::types::Value;
use futures_util::future::BoxFuture;
use leasehold_fencing::redis_error::with_outcome;
use leasehold_fencing::{Issuer, Transport};

use crate::backend::api::{BackendError, BackendErrorKind};
use crate::backend::{Failure, Router, advice_for_non_local_key};
use crate::engine::{self, Driver};

/// The options by which a client's locks number their tokens.
#[derive(Clone, Copy)]
pub(super) struct Numbering {
    /// `None` for plain tokens.
    pub(super) keep_counters: Option<Duration>,
    pub(super) redisson: bool,
}

impl Numbering {
    /// Returns `true` if every token tells when it was issued. Redisson only increments a counter.
    pub(super) fn follows_clock(self) -> bool {
        self.keep_counters.is_some() && !self.redisson
    }

    pub(super) fn apply_to(self, issuer: Issuer) -> Issuer {
        let issuer = if self.redisson { issuer.redisson() } else { issuer };
        match self.keep_counters {
            Some(keep) => issuer.keep_counters(keep),
            None => issuer.plain(),
        }
    }
}

pub(super) struct FenceTransport {
    /// Keeps the client alive.
    pub(super) driver: Arc<Driver>,
    /// `None` for an in-memory client.
    pub(super) router: Option<Arc<Router>>,
}

impl Transport for FenceTransport {
    fn send<'a>(
        &'a self,
        command: &'static str,
        key: &'a [u8],
        arguments: Vec<Bytes>,
        policy_at: Option<usize>,
        timeout: Option<Duration>,
        has_effect: fn(&Value) -> bool,
    ) -> BoxFuture<'a, Result<Value, Error>> {
        Box::pin(async move {
            let Some(router) = &self.router else {
                let message = "an in-memory client has no Redis data to fence; connect to a server";
                return Err(with_outcome(ErrorKind::Config, message, false));
            };
            if let Err(error) = self.driver.context.ensure_not_forked() {
                return Err(with_outcome(ErrorKind::Canceled, error, false));
            }
            if tokio::runtime::Handle::try_current().is_err() {
                return Err(with_outcome(ErrorKind::Config, "a fenced call needs a tokio runtime", false));
            }
            let patience_left = |downtime| engine::patience_left(&self.driver.context, downtime);
            match router
                .send_fenced(command, key, &arguments, policy_at, timeout, has_effect, patience_left)
                .await
            {
                Ok(Err(reply)) if Failure::of(&reply) == Failure::SharedReply => {
                    Err(with_outcome(reply.kind().clone(), reply.details(), true))
                }
                Ok(reply) => reply.map_err(explain),
                Err(error) => Err(to_fred(&error)),
            }
        })
    }

    fn may_switch_primary(&self) -> bool {
        self.router.as_ref().is_some_and(|router| router.acknowledges_through_proxy())
    }
}

/// Adds the remedy to the error replies that a cluster causes.
fn explain(reply: Error) -> Error {
    let details = reply.details();
    let advice = if details.starts_with("CROSSSLOT") {
        "give the mark and the command's keys the same hash tag, as in mark:{42} and stock:{42}"
    } else if details.starts_with("MOVED") {
        "the server is a cluster node, so begin the URL with redis-cluster:// (rediss-cluster:// for TLS)"
    } else if let Some(advice) = advice_for_non_local_key(details) {
        advice
    } else {
        return reply;
    };
    Error::new(reply.kind().clone(), format!("{}; {advice}", details.trim_end_matches('.')))
}

/// Converts the error of a call that has got no reply or no acknowledgement. It is temporary if a lock's error would be.
fn to_fred(error: &BackendError) -> Error {
    let kind = match error.kind {
        BackendErrorKind::Unavailable | BackendErrorKind::Unacknowledged => ErrorKind::IO,
        BackendErrorKind::TimedOut => ErrorKind::Timeout,
        BackendErrorKind::Refusing => ErrorKind::Cluster,
        BackendErrorKind::Denied | BackendErrorKind::LoginRefused => ErrorKind::Auth,
        BackendErrorKind::Closed => ErrorKind::Canceled,
        BackendErrorKind::Unsupported => ErrorKind::Config,
        BackendErrorKind::Protocol => ErrorKind::Protocol,
        _ => ErrorKind::Unknown,
    };
    with_outcome(kind, error, error.may_have_run)
}
