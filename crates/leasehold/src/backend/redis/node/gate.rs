//! Keeps the client from getting new holds after a restart, and while the server evicts locks.
//!
//! A restart can lose held locks, and their holders learn of that only once they have reconnected. Without a pause, the
//! client that reconnects first would acquire those locks while their holders are still working. The same applies
//! to a failover from a primary that had no counted replica, because the new one may still have been loading.
//!
//! A server's uptime includes the time for which it was loading its data, in which no holder could learn anything. A client
//! that has seen the server load therefore pauses from its first normal reply, whatever the uptime.
//!
//! Otherwise a new client can only guess. If its server has only just started, or has recently loaded keys, it waits too.
//! That *first pause* is no outage: it has a known end, and calls do not count it towards their time limits.
//!
//! Calls wait at the gate before they record a request. The request itself is checked too, because a recheck does not
//! wait, and because the gate can close while a call waits for room in the window.

use std::time::Duration;

use tokio::time::timeout;
use tracing::debug;

use super::state::NodeState;
use crate::backend::api::{BackendError, Result};
use crate::backend::redis::conn::Link;

/// Fails during the pause after a restart, and while the server evicts locks.
pub(super) fn check(state: &NodeState) -> Result<()> {
    let process = state.process();
    process.pause().or_else(|| process.eviction.refusal()).map_or(Ok(()), Err)
}

/// Like [`check`], but also fails during the first pause.
pub(super) fn check_open(state: &NodeState) -> Result<()> {
    if state.clock.now() < state.process().first_pause_end {
        return Err(BackendError::restarted(state.address()));
    }
    check(state)
}

/// Like [`check_open`], but first waits for a connection, because a new one may reach a server that has restarted.
pub(super) async fn check_request(state: &NodeState, link: Link, limit: Duration) -> Result<()> {
    if state.links.pick(link).is_none() {
        Box::pin(state.session(link, limit)).await?;
    }
    check_open(state)
}

/// Rejects a reply that arrives during a pause. Its request has lost the connection after the check, and has taken the next.
pub(super) fn check_reply(state: &NodeState) -> Result<()> {
    state.process().pause().map_or(Ok(()), |error| Err(BackendError { may_have_run: true, ..error }))
}

/// Like [`check_request`], but also waits for the end of the first pause, and up to `limit` for the end of a later one.
pub(super) async fn wait(state: &NodeState, link: Link, limit: Duration) -> Result<()> {
    state.session(link, limit).await?;
    let ended = async {
        let first_pause_end = state.process().first_pause_end;
        if state.clock.now() < first_pause_end {
            debug!(
                server = state.address(),
                "the server has just started; waiting before the first acquisition"
            );
            state.clock.sleep_until(first_pause_end).await;
        }
        timeout(state.adapt(limit), state.process().until_pause_ends()).await
    };
    state.closed.run_until_cancelled(ended).await.map(drop).ok_or_else(BackendError::closed)?;
    check(state)
}
