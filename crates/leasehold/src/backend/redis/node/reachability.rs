//! Tells a host that receives no packets from a slow server, and detects its return.
//!
//! The delays between connection attempts protect a slow server from handshakes, and TCP adds its own before it repeats a
//! packet. After a network outage, both only prolong the outage. The kernel of a slow server still answers a plain TCP
//! connection, which costs the server no handshake.

use std::time::Duration;

use tokio::time::sleep;
use tracing::debug;

use super::state::NodeState;
use crate::backend::redis::conn::transport::Answer;

/// How long a probe waits for an answer, in addition to two round trips. TCP would repeat its first packet after 1 s.
const PROBE_INTERVAL: Duration = Duration::from_millis(700);

/// Runs beside a series of connection attempts, and probes the host once they have taken a whole attempt's limit.
///
/// If the host is silent then, keeps probing, and returns its first answer. Otherwise, returns `None`.
pub(super) async fn answer_after_silence(state: &NodeState) -> Option<Answer> {
    let server = state.endpoint.tcp_server()?;
    sleep(state.attempt_limit()).await;
    let interval = PROBE_INTERVAL + state.links.round_trip() * 2;
    let mut was_silent = false;
    loop {
        let next_probe = sleep(interval);
        if let Some(answer) = state.dialer.probe(server, interval).await {
            debug!(server = state.address(), ?answer, was_silent, "the host has answered a probe");
            return was_silent.then_some(answer);
        }
        if !std::mem::replace(&mut was_silent, true) {
            debug!(server = state.address(), "the host does not answer; probing it until it does");
        }
        // A probe can also fail at once, for example while there is no route to the host.
        next_probe.await;
    }
}

/// Returns `true` if the host accepts a connection.
pub(super) async fn host_accepts(state: &NodeState) -> bool {
    // A Unix socket refuses at once, so an attempt that is still running has been accepted.
    let Some(server) = state.endpoint.tcp_server() else { return true };
    state.dialer.probe(server, state.attempt_limit()).await == Some(Answer::Accepted)
}
