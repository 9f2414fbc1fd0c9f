//! Waits until the replicas have *acknowledged* a write, and decides how many a default client waits for.
//!
//! The [`calls`] that need this are sent in [`batches`], on a [`connection`] of their own. A few writes use another
//! connection, and are acknowledged [afterwards](earlier), or [in place](in_place) if their key has moved.
//!
//! Each server process has a [`count`]. The [`counter`] takes the first one when a call needs it, and raises it when
//! another replica acknowledges promptly. Only a [`wait`] that has gone on for too long lowers it.
//!
//! A primary cannot tell a dead replica from a promoted one, because both vanish from `INFO` at once. Following `INFO`
//! would therefore end the waiting exactly during a failover. A lower count needs the confirmation of a [`witness`].

pub(super) mod batches;
pub(super) mod calls;
mod connection;
pub(super) mod count;
pub(super) mod counter;
pub(super) mod earlier;
pub(super) mod in_place;
pub(super) mod job;
pub(super) mod latest_call;
pub(super) mod listing;
mod wait;
pub(crate) mod witness;

use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;
use tracing::warn;

use self::job::Touch;
use super::process::Process;
use super::state::NodeState;
use super::warnings::is_new;
use crate::backend::api::{BackendError, Result};
use crate::backend::redis::conn::Link;
use crate::base::Keys;
use crate::types::AckPolicy;

/// Where a call looks for its keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lookup {
    Normal,
    /// The slot is being migrated away from this node, so the call declares only the lock's own key.
    Source,
    /// The same, on the node that imports the slot.
    Target,
}

/// Returns whether holds must wait for replicas, or `None` until the current server process has its count.
pub(super) fn is_required(state: &NodeState) -> Option<bool> {
    match state.config.ack {
        AckPolicy::Off => Some(false),
        AckPolicy::Fixed(_) => Some(true),
        AckPolicy::Counted => state.process().replicas.count().map(|count| count > 0),
    }
}

/// Returns `true` if holds are known to need the replicas, and those have not been late.
pub(super) fn is_prompt(state: &NodeState) -> bool {
    is_required(state) == Some(true) && !state.process().replicas.is_overdue()
}

/// Returns whether a call for `keys`, which is about to be sent, must wait for replicas.
pub(super) async fn decide(state: &NodeState, keys: &Keys, link: Link, limit: Duration) -> Result<bool> {
    state.latest_call.note(|| Touch::Lock(keys.clone()));
    // The next connection may reach another process, to which the count does not apply.
    if state.config.ack == AckPolicy::Counted && state.links.pick(link).is_none() {
        Box::pin(state.session(link, limit)).await?;
    }
    match is_required(state) {
        Some(is_required) => Ok(is_required),
        None => Ok(Box::pin(until_counted(state, limit)).await?.1 > 0),
    }
}

/// Waits until the current server process has its count, and returns both.
async fn until_counted(state: &NodeState, limit: Duration) -> Result<(Arc<Process>, u32)> {
    let counted = async {
        loop {
            let process = state.process();
            if let Some(count) = process.replaced.run_until_cancelled(process.replicas.until_counted()).await
            {
                return (process, count);
            }
        }
    };
    let limit = state.adapt(limit) + witness::TIME_LIMIT;
    let counted = state.closed.run_until_cancelled(timeout(limit, counted)).await;
    counted.ok_or_else(BackendError::closed)?.map_err(|_| {
        let failure = state.process().replicas.failure();
        failure.unwrap_or_else(|| BackendError::timed_out(state.address())).without_effect()
    })
}

/// Stops waiting for the replicas of a server that refuses `WAIT`.
fn note_refused_wait(state: &NodeState, process: &Process, error: &BackendError) {
    process.replicas.suspend(state.clock.now());
    if process.replicas.is_replicated() && is_new(&state.reported.wait_refused) {
        warn!(%error, "the client cannot wait for the server's replicas, so a failover can lose locks");
    }
}
