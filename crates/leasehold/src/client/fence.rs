//! Lets a `RedisFence` use a client's routing and connections.

use std::sync::Arc;
use std::time::Duration;

use fred::bytes::Bytes;
use fred::error::{Error, ErrorKind};
use fred::types::Value;
use futures_util::future::BoxFuture;
use leasehold_fencing::Transport;

use crate::backend::api::{BackendError, BackendErrorKind};
use crate::backend::{Failure, Router};
use crate::engine::Driver;

pub(super) struct FenceTransport {
    /// Keeps the client alive.
    pub(super) driver: Arc<Driver>,
    pub(super) router: Arc<Router>,
}

impl Transport for FenceTransport {
    fn send<'a>(
        &'a self,
        command: &'static str,
        key: &'a [u8],
        arguments: Vec<Bytes>,
        timeout: Option<Duration>,
        has_effect: fn(&Value) -> bool,
    ) -> BoxFuture<'a, Result<Value, Error>> {
        Box::pin(async move {
            if let Err(error) = self.driver.context.ensure_not_forked() {
                return Err(Error::new(ErrorKind::Canceled, format!("{error}; {NOT_RUN}")));
            }
            if tokio::runtime::Handle::try_current().is_err() {
                return Err(Error::new(
                    ErrorKind::Config,
                    format!("a fenced call needs a tokio runtime; {NOT_RUN}"),
                ));
            }
            match self.router.send_fenced(command, key, &arguments, timeout, has_effect).await {
                Ok(Err(reply)) if Failure::of(&reply) == Failure::SharedReply => {
                    Err(Error::new(reply.kind().clone(), format!("{}; {MAY_HAVE_RUN}", reply.details())))
                }
                Ok(reply) => reply,
                Err(error) => Err(to_fred(&error)),
            }
        })
    }
}

const MAY_HAVE_RUN: &str = "the command may or may not have run";
const NOT_RUN: &str = "the command has not run";

/// Converts the error of a call that has got no reply.
fn to_fred(error: &BackendError) -> Error {
    let kind = match error.kind {
        BackendErrorKind::TimedOut => ErrorKind::Timeout,
        BackendErrorKind::Denied | BackendErrorKind::LoginRefused => ErrorKind::Auth,
        BackendErrorKind::Closed => ErrorKind::Canceled,
        BackendErrorKind::Refusing => ErrorKind::Cluster,
        BackendErrorKind::Unsupported => ErrorKind::Config,
        BackendErrorKind::Protocol => ErrorKind::Protocol,
        _ => ErrorKind::IO,
    };
    let outcome = if error.may_have_run { MAY_HAVE_RUN } else { NOT_RUN };
    Error::new(kind, format!("{error}; {outcome}"))
}
