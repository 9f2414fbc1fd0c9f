//! Sends the commands of `Issuer::new` through the application's fred client.

use std::time::Duration;

use fred::bytes::Bytes;
use fred::clients::Client;
use fred::error::{Error, ErrorKind};
use fred::interfaces::ClientLike;
use fred::types::config::Options;
use fred::types::{ClusterHash, CustomCommand, Resp3Frame, Value};
use futures_util::future::BoxFuture;
use tokio::time::Instant;

use crate::frame::frame_to_value;
use crate::redis_error::with_outcome;
use crate::transport::Transport;

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(1);

/// fred treats zero as no timeout.
const MIN_TIMEOUT: Duration = Duration::from_millis(1);

/// fred reloads its slot map after each redirection, so the second attempt normally reaches the owner.
const MAX_ATTEMPTS: usize = 3;

/// fred's errors for a redirection that it has not followed.
const REDIRECTED: [&str; 2] = ["Too many redirections", "Too many failed write attempts"];

/// Does not wait for replicas. It can run a command twice, which only leaves a gap in the sequence.
pub(super) struct FredTransport(pub(super) Client);

impl FredTransport {
    async fn send_once(
        &self,
        command: &'static str,
        key: &[u8],
        arguments: Vec<Bytes>,
        timeout: Duration,
    ) -> Result<Resp3Frame, Error> {
        let options = Options {
            max_attempts: Some(1),
            // fred ignores most values of `CustomCommand::cluster_hash`.
            cluster_hash: self.0.is_clustered().then(|| ClusterHash::from(key)),
            timeout: Some(timeout.max(MIN_TIMEOUT)),
            ..Options::default()
        };
        let command = CustomCommand::new_static(command, ClusterHash::FirstKey, false);
        self.0.with_options(&options).custom_raw(command, arguments).await
    }

    fn is_redirection(&self, error: &Error) -> bool {
        self.0.is_clustered() && REDIRECTED.iter().any(|start| error.details().starts_with(start))
    }
}

impl Transport for FredTransport {
    fn send<'a>(
        &'a self,
        command: &'static str,
        key: &'a [u8],
        arguments: Vec<Bytes>,
        _policy_at: Option<usize>,
        timeout: Option<Duration>,
        _has_effect: fn(&Value) -> bool,
    ) -> BoxFuture<'a, Result<Value, Error>> {
        Box::pin(async move {
            let started = Instant::now();
            let mut attempts = 1;
            loop {
                let remaining = timeout.unwrap_or(DEFAULT_TIMEOUT).saturating_sub(started.elapsed());
                match self.send_once(command, key, arguments.clone(), remaining).await {
                    Ok(frame) => return frame_to_value(frame),
                    Err(error) if attempts < MAX_ATTEMPTS && self.is_redirection(&error) => attempts += 1,
                    Err(error) => return Err(without_reply(&error)),
                }
            }
        })
    }
}

fn without_reply(error: &Error) -> Error {
    let kind = match error.kind() {
        // fred reports a lost connection with any of these.
        ErrorKind::Canceled | ErrorKind::Routing | ErrorKind::Unknown => ErrorKind::IO,
        kind => kind.clone(),
    };
    with_outcome(kind, error.details().trim_end_matches('.'), true)
}
