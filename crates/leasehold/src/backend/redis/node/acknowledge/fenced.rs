//! Waits until the replicas have a fenced command that has run.
//!
//! `WAIT` on the fence's own connection would block the other fenced calls. Replication is ordered, so an acknowledged
//! later write on the same server process proves the command too.

use std::sync::Arc;

use tokio::time::timeout;

use super::{Origin, batches};
use crate::backend::api::{BackendError, BackendErrorKind, Result};
use crate::backend::redis::codec::request;
use crate::backend::redis::conn::Session;
use crate::backend::redis::node::state::NodeState;
use crate::backend::redis::scripts::SCRIPTS;
use crate::base::Moment;

/// Waits for the command on `key` that `session` has carried, at most until the user's `deadline`.
pub(crate) async fn acknowledge(
    state: &NodeState,
    origin: &Origin,
    session: Arc<Session>,
    key: &[u8],
    deadline: Option<Moment>,
) -> Result<()> {
    let acknowledged = touch(state, origin, &session, key);
    let Some(deadline) = deadline else { return acknowledged.await };
    timeout(deadline.since(state.clock.now()), acknowledged).await.unwrap_or_else(|_| {
        let server = state.address();
        let message =
            format!("the replicas of {server} did not acknowledge in time; check them, or raise the timeout");
        Err(BackendError::maybe_applied(BackendErrorKind::TimedOut, message))
    })
}

async fn touch(state: &NodeState, origin: &Origin, session: &Session, key: &[u8]) -> Result<()> {
    let limit = state.config.command_timeout;
    let replaced = || {
        let message = format!("{} was replaced before its replicas acknowledged the write", state.address());
        BackendError::maybe_applied(BackendErrorKind::Unacknowledged, message)
    };
    let is_current = || origin.run_id.is_none_or(|run_id| state.links.run_id() == Some(run_id));
    if !is_current() {
        // The fence can reach a new primary before idle locks do, and only their process has a count.
        state.links.note_demotion();
        let followed = state.links.wait_for(|| is_current().then_some(()));
        timeout(state.adapt(limit), followed).await.map_err(|_| replaced())?;
    }
    if !origin.needs_ack(limit).await? {
        return Ok(());
    }
    let submit = |with_source| {
        batches::submit(
            state,
            vec![request::touch_key(key).into_command(&SCRIPTS.touch, with_source)],
            true,
            limit,
        )
    };
    let mut sent = submit(false).await?;
    if sent.replies.iter().any(Result::is_err) {
        // The server may lack the script, or the error may concern the key of a merged touch.
        sent = submit(true).await?;
    }
    if let Some(Err(error)) = sent.replies.pop() {
        let error = state.failed(&error);
        // A redirection shows that the key has moved since the command.
        return Err(if error.redirect.is_some() { replaced() } else { error });
    }
    // Without a run ID, only an open connection suggests that the server is still the same.
    let is_same_process =
        sent.run_id == session.run_id() && (sent.run_id.is_some() || !session.ended.is_cancelled());
    sent.acknowledged.and_then(|()| is_same_process.then_some(()).ok_or_else(replaced))
}
