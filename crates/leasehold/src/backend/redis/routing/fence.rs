//! Routes the commands of `Client::redis_fence` and `Client::issuer`.

use std::sync::Arc;
use std::time::Duration;

use fred::bytes::Bytes;
use fred::types::Value;

use super::backend::Router;
use super::redirect::{Limit, Migration, route};
use crate::backend::api::{Backend as _, BackendError, BackendErrorKind, Redirect, Result};
use crate::backend::redis::codec::cluster;
use crate::backend::redis::codec::error::{Failure, code};
use crate::backend::redis::node::backend::RedisNode;
use crate::backend::redis::node::fence::{FencedCall, FencedReply};
use crate::base::Moment;
use crate::types::{AckPolicy, Topology};

/// How long a call without a timeout of its own waits for a primary. That outlasts a failover with default settings.
const MAX_WAIT: Duration = Duration::from_secs(60);

/// How long one attempt waits for a connection.
const ATTEMPT: Duration = Duration::from_secs(1);

impl Router {
    /// Sends a command to the primary of `key`. It is sent again only if it has certainly not run.
    ///
    /// A reply for which `has_effect` is `true` waits for the replicas. A `timeout` covers the whole call. While the
    /// primary is down, `patience_left` receives its downtime, and can limit the further wait for it.
    #[expect(clippy::too_many_arguments, reason = "all but one are those of `Transport::send`")]
    pub(crate) async fn send_fenced(
        &self,
        command: &'static str,
        key: &[u8],
        arguments: &[Bytes],
        policy_at: Option<usize>,
        timeout: Option<Duration>,
        has_effect: fn(&Value) -> bool,
        patience_left: impl Fn(Duration) -> Option<Duration>,
    ) -> Result<FencedReply> {
        let connector = &self.routes.connector;
        let deadline = timeout.map(|timeout| connector.now() + timeout);
        let give_up_at = deadline.unwrap_or(connector.now() + MAX_WAIT);
        let mut place = None;
        let mut failures = 0_u32;
        loop {
            let started = connector.now();
            let mut patient_until = Moment::NEVER;
            if let Some((primary, downtime)) = self.primary_if_down(key)
                && let Some(left) = patience_left(downtime)
            {
                if left.is_zero() {
                    return Err(BackendError::given_up(primary.address()));
                }
                patient_until = started + left;
            }
            let connect_by = give_up_at.min(started + ATTEMPT).min(patient_until);
            // A large write on a slow link must keep its turn.
            let send_by = if place.is_some() { give_up_at } else { connect_by };
            let result = self
                .attempt(FencedCall {
                    command,
                    key,
                    arguments,
                    policy_at,
                    connect_by,
                    send_by,
                    deadline,
                    has_effect,
                })
                .await;
            if !lacks_primary(&result) {
                return result;
            }
            place = place.or_else(|| self.waiting_fenced_calls.try_acquire().ok());
            let retry_at =
                connector.now().max(started + connector.config.backoff.delay(failures, &connector.rng));
            if place.is_none() || retry_at >= give_up_at {
                return result;
            }
            let delay = connector.background.clock().sleep_until(retry_at.min(patient_until));
            // The next attempt fails at once if the client has closed.
            self.routes.closed.run_until_cancelled(delay).await;
            failures = failures.saturating_add(1);
        }
    }

    /// Returns `true` if the client waits for replicas behind a declared proxy, which can move an open connection.
    pub(crate) fn acknowledges_through_proxy(&self) -> bool {
        let config = &self.routes.connector.config;
        config.topology == Topology::Proxy && config.ack != AckPolicy::Off
    }

    async fn attempt(&self, call: FencedCall<'_>) -> Result<FencedReply> {
        let connector = &self.routes.connector;
        let send = |node: Arc<RedisNode>, _| async move {
            let reply = node.fence(|task| connector.spawn_on_same_link(task)).send(call).await?;
            self.redirection(&reply).map_or(Ok(reply), Err)
        };
        route(&self.routes, call.key, Limit::Deadline(call.connect_by), Migration::Wait, send).await
    }

    /// Returns the error that makes the router follow a redirection. The caller gets every other reply unchanged.
    fn redirection(&self, reply: &FencedReply) -> Option<BackendError> {
        let text = reply.as_ref().err()?.details();
        let redirect = cluster::redirect(text).filter(|redirect| *redirect != Redirect::CrossSlot)?;
        self.routes.follows_redirections().then(|| BackendError {
            redirect: Some(Box::new(redirect)),
            ..BackendError::not_applied(BackendErrorKind::Refusing, text)
        })
    }
}

/// Returns `true` if the command has certainly not run, because no primary could take it.
fn lacks_primary(result: &Result<FencedReply>) -> bool {
    match result {
        Ok(Ok(_)) => false,
        Ok(Err(reply)) => {
            Failure::of(reply) == Failure::Reply
                && matches!(code(reply.details()), "READONLY" | "MASTERDOWN" | "LOADING")
        }
        Err(error) => error.is_temporary() && !error.may_have_run,
    }
}
