//! Warns about a server on which locks seem to work, but can be lost or have two holders.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use fred::types::Value;
use parking_lot::Mutex;
use tracing::warn;

use crate::backend::redis::conn::Client;
use crate::backend::redis::conn::connection::{info_field, to_bytes};
use crate::base::warning_limit::WarningLimit;

/// The warnings that a client has logged, for any of its servers.
pub(crate) type Reported = Arc<Warnings>;

#[derive(Default)]
pub(crate) struct Warnings {
    eviction: AtomicBool,
    garnet: AtomicBool,
    active_active: AtomicBool,
    pub(super) tracking_refused: AtomicBool,
    pub(super) tracking_overloaded: AtomicBool,
    pub(super) wait_refused: AtomicBool,
    pub(super) costly_replicas: AtomicBool,
    pub(super) short_lease: AtomicBool,
    pub(super) shifted_replies: Mutex<WarningLimit>,
}

/// Marks a warning as logged, and returns `true` the first time.
pub(super) fn is_new(warning: &AtomicBool) -> bool {
    !warning.swap(true, Ordering::Relaxed)
}

/// Logs each warning that applies, once per client. `info` is the server's reply to `INFO server`. Returns its
/// reply to `INFO memory`.
pub(super) async fn check(server: &str, reported: &Warnings, client: &Client, info: &str) -> String {
    if info.is_empty() {
        return String::new();
    }
    // Garnet does not report the setting.
    if info_field(info, "garnet_version:").is_some() && is_new(&reported.garnet) {
        warn!(
            server,
            "this server is Garnet, on which a lock can have two holders unless it runs with --lua-transaction-mode"
        );
    }
    let (memory, crdt) = tokio::join!(section(client, "memory"), section(client, "crdt"));
    // A hosted service may hide its memory limit.
    if let Some(policy) = info_field(&memory, "maxmemory_policy:").filter(|policy| *policy != "noeviction")
        && info_field(&memory, "maxmemory:") != Some("0")
        && is_new(&reported.eviction)
    {
        warn!(
            server,
            "the server can evict held locks and the records of slots, because its maxmemory-policy is {policy}; \
             set it to noeviction"
        );
    }
    if info_field(&crdt, "crdt_config_version:").is_some() && is_new(&reported.active_active) {
        warn!(
            server,
            "this is an Active-Active database, on which a lock can have one holder per region; connect all \
             clients to one region, or use another database"
        );
    }
    memory
}

/// Returns a section of `INFO`, which is empty if the server does not have it or refuses it.
async fn section(client: &Client, name: &str) -> String {
    let reply = client.send("INFO", to_bytes(&[name]), None).await;
    reply.ok().and_then(Value::into_string).unwrap_or_default()
}
