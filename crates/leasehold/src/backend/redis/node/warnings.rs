//! The warnings that a client logs only once, whichever server they concern.

use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use tracing::warn;

use crate::backend::redis::conn::connection::info_field;
use crate::base::warning_limit::WarningLimit;

#[derive(Default)]
pub(crate) struct Warnings {
    eviction: AtomicBool,
    garnet: AtomicBool,
    active_active: AtomicBool,
    pub(super) tracking_refused: AtomicBool,
    pub(super) tracking_overloaded: AtomicBool,
    pub(super) wait_refused: AtomicBool,
    pub(super) costly_replicas: AtomicBool,
    pub(super) shifted_replies: Mutex<WarningLimit>,
}

impl Warnings {
    /// Warns if this reply to `INFO` shows a server on which locks seem to work, but can be lost or have two holders.
    pub(super) fn check_info(&self, server: &str, info: &str) {
        // Garnet does not report the setting.
        if info_field(info, "garnet_version:").is_some() && is_new(&self.garnet) {
            warn!(
                server,
                "this server is Garnet, on which a lock can have two holders unless it runs with --lua-transaction-mode"
            );
        }
        // A hosted service may hide its memory limit.
        if let Some(policy) = info_field(info, "maxmemory_policy:").filter(|policy| *policy != "noeviction")
            && info_field(info, "maxmemory:") != Some("0")
            && is_new(&self.eviction)
        {
            warn!(
                server,
                "the server can evict held locks and the records of slots, because its maxmemory-policy is {policy}; \
             set it to noeviction"
            );
        }
        if info_field(info, "crdt_config_version:").is_some() && is_new(&self.active_active) {
            warn!(
                server,
                "this is an Active-Active database, on which a lock can have one holder per region; connect all \
             clients to one region, or use another database"
            );
        }
    }
}

/// Marks a warning as logged, and returns `true` the first time.
pub(super) fn is_new(warning: &AtomicBool) -> bool {
    !warning.swap(true, Ordering::Relaxed)
}
