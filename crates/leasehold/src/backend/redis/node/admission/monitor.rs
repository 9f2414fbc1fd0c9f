//! The task that keeps a link's window moving when its callers do not.
//!
//! It runs on the runtime that drives the link, so it does not mistake a blocked runtime for a stalled server.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep_until, timeout};

use crate::backend::api::{BackendError, BackendErrorKind, Result};
use crate::backend::redis::codec::error::is_reply;
use crate::backend::redis::conn::Link;
use crate::backend::redis::node::state::NodeState;

/// A server has stalled if its reply to a ping is late by this much.
const STALL: Duration = Duration::from_millis(100);

/// Runs until the node is closed.
pub(in crate::backend::redis::node) async fn run(state: Arc<NodeState>, link: Link) {
    let admission = &state.admission;
    let watch = async {
        loop {
            admission.wake_monitor[link as usize].notified().await;
            while admission.gates.lock().of(link).is_busy() {
                tick(&state, link).await;
            }
        }
    };
    state.closed.run_until_cancelled(watch).await;
}

/// Waits for as long as a reply may take. Then lets old reservations lapse, and pings the server if no reply was read.
async fn tick(state: &NodeState, link: Link) {
    let admission = &state.admission;
    let target = admission.target(link, state.links.round_trip());
    let answered = admission.gates.lock().of(link).window.answered();
    let due = Instant::now() + target;
    sleep_until(due).await;
    let runtime_delay = admission.gates.lock().of(link).window.note_timer(due.elapsed());
    let is_silent = {
        let mut gates = admission.gates.lock();
        let gate = gates.of(link);
        gate.lapse_reservations();
        let is_silent = gate.window.answered() == answered && gate.window.unanswered() > 0;
        admission.wake_waiters(gates);
        is_silent
    };
    if !is_silent {
        return;
    }
    // Either the server has stalled, or the futures of the unanswered requests were dropped or are not polled.
    let mut ping = pin!(ping(state, link));
    let result = if let Ok(result) = timeout(target + STALL + runtime_delay, &mut ping).await {
        result
    } else {
        admission.gates.lock().of(link).window.note_stall();
        ping.await
    };
    // The waiting calls handle an outage as if their own requests had failed. They report it, or try another server.
    match result {
        Ok(()) => {}
        Err(error) if error.kind == BackendErrorKind::TimedOut => {
            admission.fail_waiters(link, &BackendError::overloaded(state.address()));
        }
        Err(error) => admission.fail_waiters(link, &error.without_effect()),
    }
}

/// Completes when the link's earlier requests have been answered, or a new connection has replaced theirs.
async fn ping(state: &NodeState, link: Link) -> Result<()> {
    let limit = state.config.command_timeout;
    let session = state.session(link, limit).await?;
    let mark = state.admission.mark(link);
    let sent = state.clock.now();
    let result = state.send(&session, "PING", Vec::new(), limit.into()).await;
    if is_reply(&result) {
        state.note_answered(link, mark, sent);
        return Ok(());
    }
    result.map(drop).map_err(|error| state.failed(&error))
}
