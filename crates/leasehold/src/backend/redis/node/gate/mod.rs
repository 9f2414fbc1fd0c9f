//! Keeps the client from getting new holds after a [`restart`], and during an [`eviction`] of locks.
//!
//! Calls wait at the gate before they record a request. The request itself is checked too, because a recheck does not
//! wait, and because the gate can close while a call waits for room in the window.

mod eviction;
pub(super) mod pause;
pub(super) mod pressure;
mod restart;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use tokio::time::timeout;

use super::state::NodeState;
use crate::backend::api::{BackendError, Result};
use crate::backend::redis::conn::Link;

/// Opens and closes the gate, until the node is closed.
pub(super) async fn run(state: Arc<NodeState>) {
    state.closed.run_until_cancelled(Box::pin(join(restart::run(&state), eviction::run(&state)))).await;
}

/// Fails if the client must not get a new hold now.
pub(super) fn check(state: &NodeState) -> Result<()> {
    state.restart.refusal(state.address()).or_else(|| state.eviction.refusal()).map_or(Ok(()), Err)
}

/// Like [`check`], but first waits for a connection, because a new one may reach a server that has restarted.
pub(super) async fn check_request(state: &NodeState, link: Link, limit: Duration) -> Result<()> {
    if state.links.pick(link).is_none() {
        Box::pin(state.session(link, limit)).await?;
    }
    check(state)
}

/// Rejects a reply that arrives during a pause. Its request has lost the connection after the check, and has taken the next.
pub(super) fn check_reply(state: &NodeState) -> Result<()> {
    let refusal = state.restart.refusal(state.address());
    refusal.map_or(Ok(()), |error| Err(BackendError { may_have_run: true, ..error }))
}

/// Like [`check_request`], but also waits up to `limit` for the end of a pause.
pub(super) async fn wait(state: &NodeState, link: Link, limit: Duration) -> Result<()> {
    state.session(link, limit).await?;
    let ended = timeout(state.adapt(limit), state.restart.until_ended());
    state.closed.run_until_cancelled(ended).await.map(drop).ok_or_else(BackendError::closed)?;
    check(state)
}
