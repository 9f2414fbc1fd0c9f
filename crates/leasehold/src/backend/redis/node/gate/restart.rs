//! Pauses acquisitions after the server has restarted.
//!
//! A restart can lose held locks, and their holders learn of that only once they have reconnected. Without the pause, the
//! client that reconnects first would acquire those locks while their holders are still working.
//!
//! A quorum does not pause, because a restarted server casts no vote until it has settled.

use std::time::Duration;

use tokio::time::sleep;
use tracing::info;

use crate::backend::api::{BackendError, Locks, Push};
use crate::backend::redis::node::state::NodeState;

/// Other clients need up to a second to reconnect, and then have to renew their holds.
const PAUSE: Duration = Duration::from_secs(3);

/// Ends each pause. Never returns.
pub(super) async fn run(node: &NodeState) {
    loop {
        node.restart.end_after(let_holders_check(node)).await;
        // The waiters rejoin their queues now, or new calls would overtake them.
        node.pushes.notify(Push::Missed);
    }
}

/// Checks this client's holds, and waits for as long as other clients need to check theirs.
async fn let_holders_check(node: &NodeState) {
    info!(server = node.address(), pause = ?PAUSE, "the server has restarted; pausing acquisitions");
    until_serving(node).await;
    // A reconnect alone checks only the tracked holds.
    node.pushes.notify(Push::Moved(Locks::new(|_| true)));
    sleep(PAUSE).await;
}

/// A server that is loading its data accepts connections, but cannot tell a holder of its loss yet.
async fn until_serving(node: &NodeState) {
    let mut failures = 0_u32;
    while let Some(error) = node.command("PING", Vec::new()).await.err().filter(BackendError::may_recover) {
        node.restart.set_obstacle(Some(error.without_effect()));
        sleep(node.retry_delay(failures)).await;
        failures = failures.saturating_add(1);
    }
    node.restart.set_obstacle(None);
}
