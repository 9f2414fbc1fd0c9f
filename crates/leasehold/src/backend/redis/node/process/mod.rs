//! What the client knows about one server process.
//!
//! The run ID in `INFO` identifies a process. When a command connection reaches another one, the node replaces this
//! value, so nothing carries over from the previous process. A server without a run ID counts as one process.

mod eviction;
pub(super) mod monitor;
mod reader;

use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use self::eviction::Evictions;
use super::acknowledge::count::Replicas;
use crate::backend::api::BackendError;
use crate::backend::redis::codec::loading::Loading;
use crate::backend::redis::conn::Session;
use crate::backend::redis::conn::connection::info_field;
use crate::base::{Moment, Observable};
use crate::lease::RunId;

/// The pause after a restart. Other clients need up to a second to reconnect, and then have to renew their holds.
const PAUSE: Duration = Duration::from_secs(3);

/// A process with at least this uptime, in seconds, has not just restarted. It is usually a promoted replica.
const SETTLED_UPTIME: i64 = 60;

/// The default value stands for the process until the first connection opens.
#[derive(Default)]
pub(crate) struct Process {
    pub(super) run_id: Option<RunId>,
    /// See [`Session::channel_id`].
    pub(super) channel_id: Option<RunId>,
    /// Since when requests have gone to this process.
    pub(super) since: Moment,
    /// The end of the [first pause](Self::set_first_pause), which begins at `since`.
    pub(super) first_pause_end: Moment,
    pub(super) replicas: Replicas,
    pub(super) eviction: Evictions,
    /// Cancelled when requests go to another process.
    pub(super) replaced: CancellationToken,
    pub(super) allows_info: bool,
    /// The error for an acquisition, while those are paused after a restart.
    pause: Observable<Option<BackendError>>,
    /// Pauses acquisitions at once, until the [`monitor`] takes over with `pause`.
    loading: Arc<Loading>,
    address: String,
}

impl Process {
    /// Describes the process that `session` has reached, from the `info` of its handshake.
    pub(super) fn new(session: &Session, info: &str, address: &str, now: Moment) -> Self {
        Self {
            run_id: session.run_id(),
            channel_id: session.channel_id(),
            since: now,
            allows_info: !info.is_empty(),
            address: address.to_owned(),
            ..Self::default()
        }
    }

    /// Pauses acquisitions whenever the server has been seen `loading`. The [`monitor`] ends the pause.
    pub(super) fn pause_after_loading(&mut self, loading: &Arc<Loading>) {
        self.loading = Arc::clone(loading);
    }

    /// Pauses acquisitions if `info` shows that the process has just started. The [`monitor`] ends the pause.
    pub(super) fn pause_if_young(&self, info: &str) {
        if uptime(info).is_some_and(|uptime| uptime < SETTLED_UPTIME) {
            self.pause.replace(Some(BackendError::restarted(&self.address)));
        }
    }

    /// Delays acquisitions on the first process that a node reaches, if that may have restarted just before.
    pub(super) fn set_first_pause(&mut self, info: &str, is_local: bool) {
        self.first_pause_end = self.since + first_pause(info, is_local);
    }

    /// Returns the error for an acquisition, if those are paused.
    pub(super) fn pause(&self) -> Option<BackendError> {
        // The monitor sets `pause` before it clears `loading`, so the opposite order could miss both.
        let was_loading = self.loading.is_noted();
        self.pause.borrow().clone().or_else(|| was_loading.then(|| BackendError::restarted(&self.address)))
    }

    /// Waits until the pause ends, or the process is replaced.
    pub(super) async fn until_pause_ends(&self) {
        let ended = async {
            while self.pause().is_some() {
                self.loading.until_cleared().await;
                self.pause.wait_for(Option::is_none).await;
            }
        };
        self.replaced.run_until_cancelled(ended).await;
    }
}

/// Returns how long a new client waits before its first acquisition. Tests start a local server, and use it at once.
fn first_pause(info: &str, is_local: bool) -> Duration {
    // The uptime is negative if the server's clock was set back.
    let Some(seconds) = uptime(info).filter(|seconds| *seconds >= 0) else { return Duration::ZERO };
    let rest = PAUSE.saturating_sub(Duration::from_secs(seconds.unsigned_abs()));
    let is_young = if is_local { !rest.is_zero() } else { seconds < SETTLED_UPTIME };
    if is_young && has_loaded_keys(info) {
        // Loading may have taken all of the uptime.
        PAUSE
    } else if is_local {
        Duration::ZERO
    } else {
        rest
    }
}

/// Returns `true` if `INFO persistence` shows a snapshot that had keys. Redis 6 does not report that.
fn has_loaded_keys(info: &str) -> bool {
    ["rdb_last_load_keys_loaded:", "rdb_last_load_keys_expired:"]
        .into_iter()
        .any(|name| info_field(info, name).is_some_and(|count| count != "0"))
}

/// Returns the uptime in seconds from a reply to `INFO server`.
fn uptime(info: &str) -> Option<i64> {
    info_field(info, "uptime_in_seconds:")?.parse().ok()
}
