//! What the client knows about one server process.
//!
//! The run ID in `INFO` identifies a process. When a command connection reaches another one, the node replaces this
//! value, so nothing carries over from the previous process. A server without a run ID counts as one process.

mod eviction;
pub(super) mod monitor;
mod reader;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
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
const SETTLED_UPTIME: u64 = 60;

/// A server is assumed to load at least this many keys, and this many bytes, in a second.
const LOADED_KEYS_PER_SECOND: u64 = 50_000;
const LOADED_BYTES_PER_SECOND: u64 = 20_000_000;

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
    /// The process has refused a write, or its latest `INFO` shows a replica.
    is_replica: AtomicBool,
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

    /// Pauses acquisitions if the process may lack the holds of the `previous` one, because it has just started or was not
    /// waited for. The [`monitor`] ends the pause.
    pub(super) fn pause_if_holds_may_be_lost(&self, info: &str, previous: &Self) {
        let is_young = uptime(info).is_some_and(|uptime| uptime < SETTLED_UPTIME.cast_signed());
        if is_young || previous.was_primary_without_replica() {
            self.pause.replace(Some(BackendError::restarted(&self.address)));
        }
    }

    fn was_primary_without_replica(&self) -> bool {
        // A proxy can report another run ID on each connection, so that is no evidence of a failover.
        let may_be_proxy = self.channel_id.is_none();
        // `FAILOVER` loses no write, and demotes the old primary before it promotes the new one.
        let is_demoted = self.is_replica.load(Ordering::Relaxed);
        self.replicas.latest_count() == Some(0) && !may_be_proxy && !is_demoted
    }

    pub(super) fn set_is_replica(&self, is_replica: bool) {
        self.is_replica.store(is_replica, Ordering::Relaxed);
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
    let Some(seconds) = uptime(info).and_then(|seconds| u64::try_from(seconds).ok()) else {
        return Duration::ZERO;
    };
    let young_seconds = if is_local { PAUSE.as_secs() } else { SETTLED_UPTIME };
    if loading_seconds(info).is_some_and(|loading| seconds < young_seconds + loading) {
        // Loading may have taken all of the uptime.
        PAUSE
    } else if is_local {
        Duration::ZERO
    } else {
        PAUSE.saturating_sub(Duration::from_secs(seconds))
    }
}

/// Estimates how many whole seconds the server has spent on its snapshot. Returns `None` if that had no keys, or if the
/// server does not report them, like Redis 6.
fn loading_seconds(info: &str) -> Option<u64> {
    let number = |name| info_field(info, name).and_then(|text| text.parse::<u64>().ok()).unwrap_or(0);
    let keys = number("rdb_last_load_keys_loaded:").saturating_add(number("rdb_last_load_keys_expired:"));
    let seconds = u64::max(keys / LOADED_KEYS_PER_SECOND, number("used_memory:") / LOADED_BYTES_PER_SECOND);
    (keys > 0).then_some(seconds)
}

/// Returns the uptime in seconds from a reply to `INFO server`.
fn uptime(info: &str) -> Option<i64> {
    info_field(info, "uptime_in_seconds:")?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_snapshot_keeps_a_server_young_for_longer() {
        for (keys, bytes, is_local, young_seconds) in [
            (0, 200_000_000, true, 0),
            (49_999, 19_000_000, true, 3),
            (500_000, 40_000_000, true, 13),
            (200, 200_000_000, true, 13),
            (1, 1_000_000, false, 60),
            (5_000_000, 40_000_000, false, 160),
        ] {
            let pauses = |uptime: &u32| {
                let info = format!(
                    "uptime_in_seconds:{uptime}\r\nrdb_last_load_keys_loaded:{keys}\r\nused_memory:{bytes}\r\n"
                );
                first_pause(&info, is_local) == PAUSE
            };
            assert_eq!((0..1000).filter(pauses).count(), young_seconds, "{keys} keys, {bytes} bytes");
        }
    }
}
