//! Limits the wait for the server after a job has ended, once a signal has asked the command to stop.

use std::time::Duration;

use tokio::io::AsyncReadExt as _;
use tokio::net::UnixStream;
use tokio::time::sleep;

use crate::signals::{Signals, next_fatal};

/// How long the requests that end a run may take in their usual order during a shutdown.
const HEAD_START: Duration = Duration::from_millis(250);

/// How long a request may take before a signal abandons it. Abandoning a record loses the job's result.
const SIGNAL_GRACE: Duration = Duration::from_secs(1);

/// Tells whether the command has been asked to stop.
pub(super) struct Shutdown {
    /// For `cron`, the socket that its first process closes at shutdown.
    keep_running: Option<UnixStream>,
    has_begun: bool,
}

impl Shutdown {
    pub(super) fn by_signal() -> Self {
        Self { keep_running: None, has_begun: false }
    }

    pub(super) fn by_socket(keep_running: UnixStream) -> Self {
        Self { keep_running: Some(keep_running), has_begun: false }
    }

    /// Records that the caller has read a request to stop.
    pub(super) fn begin(&mut self) {
        self.has_begun = true;
    }

    /// Completes once the shutdown has begun.
    pub(super) async fn begun(&mut self, signals: &Signals) {
        if self.has_begun {
            return;
        }
        if let Some(keep_running) = &mut self.keep_running {
            let _ = keep_running.read_u8().await;
        } else {
            let _ = next_fatal(signals).await;
        }
        self.begin();
    }

    /// Completes once the shutdown has begun, and a healthy server has had the time to reply.
    pub(super) async fn overdue(&mut self, signals: &Signals) {
        self.begun(signals).await;
        sleep(HEAD_START).await;
    }
}

/// Completes when a further signal ends the wait for the server.
pub(super) async fn interrupted(signals: &Signals) {
    sleep(SIGNAL_GRACE).await;
    let _ = next_fatal(signals).await;
}
