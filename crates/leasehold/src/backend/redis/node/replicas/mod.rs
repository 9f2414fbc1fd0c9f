//! Decides how many replicas a default client waits for.
//!
//! Each primary has a [`count`]. The [`counter`] task takes the first one when a call needs it, and raises it when
//! another replica acknowledges promptly. Only a [`wait`] that has gone on for too long lowers it.
//!
//! A primary cannot tell a dead replica from a promoted one, because both vanish from `INFO` at once. Following `INFO`
//! would therefore end the waiting exactly during a failover. A lower count needs the confirmation of a [`witness`].

pub(super) mod count;
pub(super) mod counter;
mod listing;
pub(super) mod wait;
pub(crate) mod witness;

use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;
use tracing::warn;

use super::hazards::is_new;
use super::state::NodeState;
use crate::backend::api::{BackendError, BackendErrorKind, Renew, Result};
use crate::backend::redis::conn::Link;
use crate::base::Keys;
use crate::lease::RunId;
use crate::types::AckPolicy;
use crate::types::failover::LOST_REPLICA_PAUSE;

/// Returns whether holds must wait for replicas, or `None` until the current server process has its count.
pub(super) fn are_awaited(state: &NodeState) -> Option<bool> {
    match state.config.ack {
        AckPolicy::Off => Some(false),
        AckPolicy::Fixed(_) => Some(true),
        AckPolicy::Counted => state.replicas.count(state.links.run_id()).map(|count| count > 0),
    }
}

/// Returns whether a call for `keys`, which is about to be sent, must wait for replicas.
pub(super) async fn decide(state: &NodeState, keys: &Keys, link: Link, limit: Duration) -> Result<bool> {
    if state.config.ack == AckPolicy::Counted {
        state.replicas.note_call(keys);
        // The next connection may reach another process, to which the count does not apply.
        if state.links.pick(link).is_none() {
            Box::pin(state.session(link, limit)).await?;
        }
    }
    match are_awaited(state) {
        Some(are_awaited) => Ok(are_awaited),
        None => Ok(Box::pin(until_counted(state, limit)).await?.1 > 0),
    }
}

/// Waits until the current server process has its count, and returns both.
async fn until_counted(state: &NodeState, limit: Duration) -> Result<(Option<RunId>, u32)> {
    let counted = state.replicas.until_counted(|| state.links.run_id());
    let limit = state.adapt(limit) + witness::TIME_LIMIT;
    let counted = state.closed.run_until_cancelled(timeout(limit, counted)).await;
    counted.ok_or_else(BackendError::closed)?.map_err(|_| {
        let failure = state.replicas.failure();
        failure.unwrap_or_else(|| BackendError::timed_out(state.address())).without_effect()
    })
}

/// The server process to which a call that can create a hold was sent.
pub(crate) struct Origin {
    state: Arc<NodeState>,
    /// `None` before the first connection, and for a server that does not identify itself.
    server: Option<RunId>,
}

impl Origin {
    /// Must be called before the call is sent. The first count is then taken while the call is in flight.
    pub(super) fn new(state: &Arc<NodeState>, keys: &Keys) -> Self {
        state.replicas.note_call(keys);
        Self { state: Arc::clone(state), server: state.links.run_id() }
    }

    /// Returns `true` if the call's holds are known to need no acknowledgement.
    pub(crate) fn is_exempt(&self) -> bool {
        let state = &*self.state;
        if state.config.ack != AckPolicy::Counted {
            return state.config.ack == AckPolicy::Off;
        }
        let current = state.links.run_id();
        // After a reconnect, the count of the new process says nothing about a hold on the previous one.
        let is_same_process = self.server.is_none() || self.server == current;
        is_same_process && state.replicas.count(current) == Some(0)
    }

    /// Returns `true` if the call's holds need acknowledgement. Waits for the first count if necessary.
    pub(crate) async fn needs_ack(&self, limit: Duration) -> Result<bool> {
        if are_awaited(&self.state).is_none() {
            match until_counted(&self.state, limit).await {
                // The client has left this server. The acknowledgement shows whether the new primary has the holds.
                Err(error) if error.kind == BackendErrorKind::Closed => return Ok(true),
                Err(error) => return Err(BackendError { may_have_run: true, ..error }),
                Ok(_) => {}
            }
        }
        Ok(!self.is_exempt())
    }
}

/// Warns once if one of these renewals has a lease that may not outlast the wait for a lost replica.
pub(super) fn warn_of_short_lease(state: &NodeState, batch: &[Renew]) {
    let held_by = state.config.held_by;
    let needed = held_by.lease(LOST_REPLICA_PAUSE);
    if state.config.ack == AckPolicy::Counted
        && let Some(hold) = batch.iter().find(|hold| hold.extends() && hold.lease < needed)
        && is_new(&state.reported.short_lease)
    {
        let advice = held_by.advice(needed);
        warn!(
            lease = ?hold.lease,
            "this lease is so short that the failure of a replica can end its holds; use {advice}"
        );
    }
}

/// Stops waiting for the replicas of a server that refuses `WAIT`.
fn note_refused_wait(state: &NodeState, server: Option<RunId>, error: &BackendError) {
    state.replicas.suspend(server, state.clock.now());
    if state.replicas.is_replicated(server) && is_new(&state.reported.wait_refused) {
        warn!(%error, "the client cannot wait for the server's replicas, so a failover can lose locks");
    }
}
