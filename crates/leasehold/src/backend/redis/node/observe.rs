//! Enables change tracking for watched locks, and then reads them.

use std::time::Duration;

use super::push_state::PushStatus;
use super::state::NodeState;
use super::tracking;
use crate::backend::api::{Observation, Observe, Result};
use crate::backend::redis::codec::{reply, request};
use crate::backend::redis::conn::Identity;
use crate::backend::redis::conn::connection::to_bytes;
use crate::backend::redis::scripts::SCRIPTS;
use crate::base::Keys;

/// Tracking starts before the read, so every change is either read or reported.
pub(super) async fn observe(
    state: &NodeState,
    Observe { locks, track }: Observe<'_>,
    timeout: Duration,
) -> Result<Vec<Observation>> {
    let mut tracked = false;
    let mut refused = None;
    if track && let Some(target) = tracking_target(state, timeout).await? {
        let names: Vec<_> = locks.iter().map(Keys::name).collect();
        match tracking::read(state, &target, to_bytes(&names)).await {
            Ok(_) => tracked = true,
            Err(error) if error.may_recover() || error.redirect.is_some() => return Err(error),
            Err(error) => refused = Some((target, error)),
        }
    }
    let value = state
        .call_unacknowledged(state.links.nearest(), &SCRIPTS.observe, timeout, || request::observe(locks))
        .await?;
    // The keys are readable, so it is tracking itself that the server refuses.
    if let Some((target, error)) = refused {
        tracking::note_refusal(state, &target, &error);
    }
    reply::observe(value, locks.len(), tracked)
}

/// Returns the push connection if it can receive invalidations. Opens it, and keeps it from closing as idle.
async fn tracking_target(state: &NodeState, timeout: Duration) -> Result<Option<Identity>> {
    // The kind of server is known once there is a session. A proxy may track on another server than it reads from.
    state.session(state.links.nearest(), timeout).await?;
    if !(state.tracks_changes() && (state.is_standalone() || state.encoder.is_cluster())) {
        return Ok(None);
    }
    state.open_push(|status| status != PushStatus::Closed).await?;
    Ok(state.tracking.get())
}
