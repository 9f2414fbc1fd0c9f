//! What the client knows about one server process.
//!
//! The run ID in `INFO` identifies a process. When a command connection reaches another one, the node replaces this
//! value, so nothing carries over from the previous process. A server without a run ID counts as one process.

mod eviction;
pub(super) mod monitor;

use std::time::Duration;

use tokio_util::sync::CancellationToken;

use self::eviction::Evictions;
use super::acknowledge::count::Replicas;
use crate::backend::api::BackendError;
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
}

impl Process {
    /// Describes the process that `session` has reached, from its reply to `INFO server`.
    pub(super) fn new(session: &Session, info: &str, now: Moment) -> Self {
        Self {
            run_id: session.run_id(),
            channel_id: session.channel_id(),
            since: now,
            allows_info: !info.is_empty(),
            ..Self::default()
        }
    }

    /// Pauses acquisitions if `info` shows that the process at `address` has just started. The [`monitor`] ends the pause.
    pub(super) fn pause_if_young(&self, info: &str, address: &str) {
        if uptime(info).is_some_and(|uptime| uptime < SETTLED_UPTIME) {
            self.pause.replace(Some(BackendError::restarted(address)));
        }
    }

    /// Delays acquisitions until the process is as old as the pause is long. This is for the first process that a node
    /// reaches, which may have restarted just before.
    pub(super) fn set_first_pause(&mut self, info: &str) {
        // The uptime is negative if the server's clock was set back.
        if let Some(seconds) = uptime(info).and_then(|seconds| u64::try_from(seconds).ok()) {
            self.first_pause_end = self.since + PAUSE.saturating_sub(Duration::from_secs(seconds));
        }
    }

    /// Returns the error for an acquisition, if those are paused.
    pub(super) fn pause(&self) -> Option<BackendError> {
        self.pause.borrow().clone()
    }

    /// Waits until the pause ends, or the process is replaced.
    pub(super) async fn until_pause_ends(&self) {
        self.replaced.run_until_cancelled(self.pause.wait_for(Option::is_none)).await;
    }
}

/// Returns the uptime in seconds from a reply to `INFO server`.
fn uptime(info: &str) -> Option<i64> {
    info_field(info, "uptime_in_seconds:")?.parse().ok()
}
