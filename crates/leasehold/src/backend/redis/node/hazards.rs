//! Warns about a server on which locks seem to work, but can be lost or have two holders.

use fred::types::Value;
use tracing::warn;

use super::state::NodeState;
use super::warnings::is_new;
use crate::backend::redis::conn::Link;
use crate::backend::redis::conn::connection::{info_field, to_bytes};

/// Logs each warning that applies to a server with this reply to `INFO`, once per client.
pub(super) fn check(state: &NodeState, info: &str) {
    let server = state.address();
    // Garnet does not report the setting.
    if info_field(info, "garnet_version:").is_some() && is_new(&state.reported.garnet) {
        warn!(
            server,
            "this server is Garnet, on which a lock can have two holders unless it runs with --lua-transaction-mode"
        );
    }
    // A hosted service may hide its memory limit.
    if let Some(policy) = info_field(info, "maxmemory_policy:").filter(|policy| *policy != "noeviction")
        && info_field(info, "maxmemory:") != Some("0")
        && is_new(&state.reported.eviction)
    {
        warn!(
            server,
            "the server can evict held locks and the records of slots, because its maxmemory-policy is {policy}; \
             set it to noeviction"
        );
    }
}

/// Warns if the server has the section `crdt`, which a plain `INFO` omits.
pub(super) async fn check_active_active(state: &NodeState) {
    let Some(session) = state.links.pick(Link::Background) else { return };
    let reply = session.client.send("INFO", to_bytes(&["crdt"]), Some(state.command_timeout())).await;
    let crdt = reply.ok().and_then(Value::into_string).unwrap_or_default();
    if info_field(&crdt, "crdt_config_version:").is_some() && is_new(&state.reported.active_active) {
        warn!(
            server = state.address(),
            "this is an Active-Active database, on which a lock can have one holder per region; connect all \
             clients to one region, or use another database"
        );
    }
}
