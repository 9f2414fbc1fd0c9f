//! Refuses acquisitions while the server has little else to evict than locks.
//!
//! A `volatile-*` policy evicts only keys with an expiry. Once data without one fills the memory, each write evicts held
//! locks. An ordinary full cache has many other keys with an expiry, and rarely loses a lock.

use std::time::Duration;

use fred::types::Value;
use tokio::time::{sleep, timeout};
use tracing::{debug, info, warn};

use super::pressure::{History, Reading};
use crate::backend::api::{BackendError, BackendErrorKind, Result};
use crate::backend::redis::conn::Link;
use crate::backend::redis::node::state::NodeState;

/// The time between readings, unless a hold vanishes.
const INTERVAL: Duration = Duration::from_secs(3);

/// The shortest time between readings, however many holds vanish.
const MIN_INTERVAL: Duration = Duration::from_millis(100);

/// Monitors the server whenever it has a `volatile-*` policy. Never returns.
pub(super) async fn run(node: &NodeState) {
    loop {
        node.eviction.found_volatile_policy.notified().await;
        monitor(node).await;
        allow(node);
    }
}

/// Takes readings until the server has another policy, or refuses or hides the figures.
async fn monitor(node: &NodeState) {
    let mut history = History::default();
    let mut has_hold_vanished = false;
    loop {
        match read(node).await {
            Ok(Some(reading)) if history.shows_danger(&reading, has_hold_vanished) => {
                refuse(node, &reading.policy);
            }
            Ok(Some(_)) => allow(node),
            Err(error) if error.may_recover() => {
                debug!(server = node.address(), %error, "cannot check for evictions");
            }
            Ok(None) | Err(_) => return,
        }
        sleep(MIN_INTERVAL).await;
        let vanished = node.eviction.hold_vanished.notified();
        has_hold_vanished = timeout(INTERVAL.saturating_sub(MIN_INTERVAL), vanished).await.is_ok();
    }
}

async fn read(node: &NodeState) -> Result<Option<Reading>> {
    let session = node.session(Link::Background, node.config.command_timeout).await?;
    // Redis 6 cannot select several sections. This bypasses the link's timing, so that an idle client does not replace
    // connections to a slow server.
    let reply = session.client.send("INFO", Vec::new(), Some(node.command_timeout())).await;
    let info = reply.map(Value::into_string).map_err(|error| node.errors.command(&error))?;
    Ok(info.as_deref().and_then(Reading::parse))
}

fn refuse(node: &NodeState, policy: &str) {
    let server = node.address();
    let message = format!(
        "{server} is out of memory, and its maxmemory-policy {policy} evicts held locks; free some memory, raise its \
         maxmemory or set the policy to noeviction"
    );
    let error = BackendError::not_applied(BackendErrorKind::OutOfMemory, message);
    if node.eviction.set_refusal(Some(error)) {
        warn!(server, policy, "the server has little else to evict than locks; refusing acquisitions");
    }
}

fn allow(node: &NodeState) {
    if node.eviction.set_refusal(None) {
        info!(server = node.address(), "no longer refusing acquisitions because of evictions");
    }
}
