//! Keeps the client from getting new holds after a restart, and while the server evicts locks.
//!
//! A restart can lose held locks, and their holders learn of that only once they have reconnected. Without a pause, the
//! client that reconnects first would acquire those locks while their holders are still working.
//!
//! Calls wait at the gate before they record a request. The request itself is checked too, because a recheck does not
//! wait, and because the gate can close while a call waits for room in the window.

use std::time::Duration;

use tokio::time::timeout;

use super::state::NodeState;
use crate::backend::api::{BackendError, Result};
use crate::backend::redis::conn::Link;

/// Fails if the client must not get a new hold now.
pub(super) fn check(state: &NodeState) -> Result<()> {
    let process = state.process();
    process.pause().or_else(|| process.eviction.refusal()).map_or(Ok(()), Err)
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
    state.process().pause().map_or(Ok(()), |error| Err(BackendError { may_have_run: true, ..error }))
}

/// Like [`check_request`], but also waits up to `limit` for the end of a pause.
pub(super) async fn wait(state: &NodeState, link: Link, limit: Duration) -> Result<()> {
    state.session(link, limit).await?;
    let process = state.process();
    let ended = timeout(state.adapt(limit), process.until_pause_ends());
    state.closed.run_until_cancelled(ended).await.map(drop).ok_or_else(BackendError::closed)?;
    check(state)
}
