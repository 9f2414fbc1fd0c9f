//! Sends one request to several servers.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;

use super::state::QuorumState;
use crate::backend::api::{Result, Voter};
use crate::base::Keys;
use crate::types::Seen;

type ServerResult<T> = (usize, Result<T>);

/// The results of a request in the order of their arrival, each with its server.
///
/// If this is dropped early, the remaining requests finish in a task. A dropped request might never be sent, and
/// the hold may need that server later.
pub(super) struct Replies<T: Send + 'static> {
    quorum: Arc<QuorumState>,
    pending: FuturesUnordered<BoxFuture<'static, ServerResult<T>>>,
}

/// Calls `request` for each of the servers, and records the result in that server's health. The requests are sent
/// by the first call of [`Replies::next`].
pub(super) fn fan_out<T: Send + 'static, F: Future<Output = Result<T>> + Send + 'static>(
    quorum: &Arc<QuorumState>,
    servers: impl IntoIterator<Item = usize>,
    request: impl Fn(usize, Arc<dyn Voter>) -> F,
) -> Replies<T> {
    let pending = servers.into_iter().map(|server| -> BoxFuture<'static, _> {
        let member = &quorum.members[server];
        let Some(backend) = member.backend() else {
            return Box::pin(std::future::ready((server, Err(member.unavailable()))));
        };
        let call = request(server, backend.clone());
        let quorum = quorum.clone();
        Box::pin(async move {
            let result = call.await;
            quorum.members[server].note_result(result.as_ref().err());
            (server, result)
        })
    });
    Replies { quorum: quorum.clone(), pending: pending.collect() }
}

/// Inspects `key` on each of the servers, to learn which of them reply.
pub(super) fn probe(
    quorum: &Arc<QuorumState>,
    servers: impl IntoIterator<Item = usize>,
    key: &Keys,
    timeout: Duration,
) -> Replies<Seen> {
    fan_out(quorum, servers, |_, backend| {
        let key = key.clone();
        async move { backend.inspect(&key, timeout).await }
    })
}

impl<T: Send + 'static> Replies<T> {
    pub(super) async fn next(&mut self) -> Option<ServerResult<T>> {
        self.pending.next().await
    }

    pub(super) fn outstanding(&self) -> usize {
        self.pending.len()
    }
}

impl<T: Send + 'static> Drop for Replies<T> {
    fn drop(&mut self) {
        if !self.pending.is_empty() {
            let pending = std::mem::take(&mut self.pending);
            self.quorum.connector.spawn_on_same_link(pending.for_each(|_| std::future::ready(())));
        }
    }
}
