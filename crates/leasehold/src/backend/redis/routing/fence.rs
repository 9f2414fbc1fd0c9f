//! Routes the commands of `Client::redis_fence`.

use std::sync::Arc;
use std::time::Duration;

use fred::bytes::Bytes;

use super::backend::Router;
use super::redirect::{Limit, Migration, route};
use crate::backend::api::{BackendError, BackendErrorKind, Redirect, Result};
use crate::backend::redis::codec::cluster;
use crate::backend::redis::node::backend::RedisNode;
use crate::backend::redis::node::fence::FencedReply;
use crate::backend::redis::node::fence_link::BASE_TIMEOUT;

impl Router {
    /// Sends a command to the primary of `key`. It is sent again only if it has certainly not run.
    ///
    /// A `timeout` covers the whole call. Without one, each step has the default timeout, as in a lock call.
    pub(crate) async fn send_fenced(
        &self,
        command: &'static str,
        key: &[u8],
        arguments: &[Bytes],
        timeout: Option<Duration>,
        _has_effect: fn(&fred::types::Value) -> bool,
    ) -> Result<FencedReply> {
        let connector = &self.routes.connector;
        let deadline = timeout.map(|timeout| connector.now() + timeout);
        if deadline.is_none() {
            self.routes.first_search(connector.config.discovery_timeout()).await;
        }
        let call = |node: Arc<RedisNode>, _| async move {
            let fence = node.fence(|task| connector.spawn_on_same_link(task));
            let reply = fence.send(command, arguments.to_vec(), deadline).await?;
            self.redirection(&reply).map_or(Ok(reply), Err)
        };
        let limit = deadline.map_or(Limit::PerStep(BASE_TIMEOUT), Limit::Deadline);
        route(&self.routes, key, limit, Migration::Wait, call).await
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
