//! Waits until the replicas have a write that another connection has made.
//!
//! Replication is ordered, so an acknowledged later write on the same server process proves the earlier one too.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;

use super::in_place::InPlaceWaits;
use super::job::{Touch, Writes};
use super::{Lookup, batches, calls, is_required, until_counted};
use crate::backend::api::{BackendError, BackendErrorKind, Ownership, Renew, Result};
use crate::backend::redis::conn::Session;
use crate::backend::redis::node::state::NodeState;
use crate::base::{Keys, OwnerId};
use crate::lease::RunId;
use crate::types::AckPolicy;

/// The server process to which a call was sent. `None` before the first connection, and for a server without a run ID.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Origin(Option<RunId>);

impl Origin {
    /// Must be called before the call is sent. The first count is then taken while the call is in flight.
    pub(crate) fn new(state: &NodeState, touch: impl FnOnce() -> Touch) -> Self {
        state.latest_call.note(touch);
        Self::current(state)
    }

    pub(crate) fn current(state: &NodeState) -> Self {
        Self(state.links.run_id())
    }

    /// Corrects the origin of a call on a connection that is not one of the links.
    pub(crate) fn on(self, session: &Session) -> Self {
        // A proxy may report the run ID of another server on each connection.
        Self(session.channel_id().or(self.0))
    }

    /// Returns `true` if the call's writes are known to need no acknowledgement.
    pub(crate) fn is_exempt(self, state: &NodeState) -> bool {
        // After a reconnect, the count of the new process says nothing about a write to the previous one.
        state.config.ack == AckPolicy::Off || (is_required(state) == Some(false) && self.is_current(state))
    }

    fn is_current(self, state: &NodeState) -> bool {
        self.0.is_none() || self.0 == state.links.run_id()
    }

    /// Like the negation of [`is_exempt`](Self::is_exempt), but waits for the count if necessary.
    async fn needs_ack(self, state: &NodeState, limit: Duration) -> Result<bool> {
        if is_required(state).is_none() {
            until_counted(state, limit).await?;
        }
        Ok(!self.is_exempt(state))
    }

    /// Waits for the holds that the call has written, with a renewal that extends nothing. Returns what remains of each, or
    /// `None` if they need no acknowledgement.
    pub(crate) async fn acknowledge_holds(
        self,
        state: &NodeState,
        holds: &[(&Keys, OwnerId)],
        limit: Duration,
    ) -> Result<Option<Vec<Ownership>>> {
        if !self.needs_ack(state, limit).await.map_err(BackendError::after_write)? {
            return Ok(None);
        }
        read_holds(state, holds, limit).await.map(Some)
    }

    /// Makes idle links follow a fence to a new primary, because only their process has a count.
    pub(crate) async fn move_links(self, state: &NodeState) {
        state.links.note_demotion();
        let followed = state.links.wait_for(|| self.is_current(state).then_some(()));
        let _ = timeout(state.command_timeout(), followed).await;
    }

    /// Waits for any other write, which `session` has carried. If its key has moved since, only a `fallback` can do that.
    pub(crate) async fn acknowledge(
        self,
        state: &NodeState,
        session: &Arc<Session>,
        touch: Touch,
        fallback: Option<&InPlaceWaits>,
    ) -> Result<()> {
        // The acknowledgement connection may have to open first. A timeout would leave the outcome of the write unknown.
        let limit = state.config.command_timeout + *state.handshake_time.lock();
        let replaced = || {
            let message =
                format!("{} was replaced before its replicas acknowledged the write", state.address());
            BackendError::maybe_applied(BackendErrorKind::Unacknowledged, message)
        };
        if !self.needs_ack(state, limit).await.map_err(BackendError::after_write)? {
            return Ok(());
        }
        let sent = batches::submit(state, Vec::new(), Writes::Maybe(touch), limit)
            .await
            .map_err(BackendError::after_write)?;
        if let Some(fallback) = fallback.filter(|_| sent.is_touch_redirected) {
            return fallback.wait(state, session).await.map_err(BackendError::after_write);
        }
        sent.acknowledged.map_err(BackendError::after_write)?;
        // Without a run ID, only an open connection suggests that the server is still the same.
        let is_same_process =
            sent.run_id == session.run_id() && (sent.run_id.is_some() || !session.ended.is_cancelled());
        is_same_process.then_some(()).ok_or_else(replaced)
    }
}

/// Reads what remains of holds that an earlier call has written, with a renewal that extends nothing.
pub(crate) async fn read_holds(
    state: &NodeState,
    holds: &[(&Keys, OwnerId)],
    limit: Duration,
) -> Result<Vec<Ownership>> {
    let batch: Vec<_> = holds.iter().map(|&(keys, owner)| Renew::without_extension(keys, owner)).collect();
    let results = calls::renew(state, &batch, limit.into(), Lookup::Normal).await;
    results.and_then(|results| results.into_iter().collect()).map_err(BackendError::after_write)
}
