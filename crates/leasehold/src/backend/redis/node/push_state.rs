//! The state of the push connection, which callers and tasks share.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::backend::redis::conn::Identity;
use crate::base::Observable;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PushStatus {
    /// The connection is closed, or an attempt to open it has just begun.
    Closed,
    /// An attempt to open it is taking long. Waiters poll meanwhile.
    Opening,
    Open,
    /// It could not be opened. Waiters poll, and attempts continue with backoff.
    Unavailable,
    /// The server does not let this client subscribe, or push is disabled. Waiters poll.
    Refused,
}

impl PushStatus {
    pub(super) fn polls(self) -> bool {
        matches!(self, Self::Opening | Self::Unavailable | Self::Refused)
    }
}

/// The status of the push connection, and requests to its task. Repeated requests count as one.
pub(super) struct PushState {
    pub(super) status: Observable<PushStatus>,
    /// The last use by a waiter, or the end of a tracked hold's lease if that is later.
    needed_until: Mutex<Option<Instant>>,
    /// A waiter has requested the subscription at least once, on any node of this client.
    pub(super) was_requested: Arc<AtomicBool>,
    /// Since the task last looked, a script has found no subscriber for a waiter of this client.
    pub(super) uncounted: AtomicBool,
    /// Since the connection was opened, a script has found its subscription.
    pub(super) counted: AtomicBool,
    /// Asks the task to open the connection.
    pub(super) open: Notify,
    /// Asks the task to replace the connection, because the server that runs the commands does not see it.
    pub(super) reopen: Notify,
    /// A command connection was replaced. The task confirms the subscription, then reports missed messages.
    pub(super) reconnected: Notify,
}

impl PushState {
    pub(super) fn new(enabled: bool, was_requested: Arc<AtomicBool>) -> Self {
        Self {
            status: Observable::new(if enabled { PushStatus::Closed } else { PushStatus::Refused }),
            needed_until: Mutex::default(),
            was_requested,
            uncounted: AtomicBool::new(false),
            counted: AtomicBool::new(false),
            open: Notify::new(),
            reopen: Notify::new(),
            reconnected: Notify::new(),
        }
    }

    pub(super) fn status(&self) -> PushStatus {
        *self.status.borrow()
    }

    /// Records that the connection is in use now, and for `duration` from now.
    pub(super) fn note_needed(&self, duration: Duration) {
        let mut needed_until = self.needed_until.lock();
        *needed_until = (*needed_until).max(Some(Instant::now() + duration));
    }

    pub(super) fn idle_time(&self) -> Duration {
        self.needed_until.lock().map_or(Duration::MAX, |until| until.elapsed())
    }
}

/// The connection to which the server sends invalidation messages.
#[derive(Default)]
pub(super) struct TrackingTarget(Mutex<Tracking>);

#[derive(Default)]
struct Tracking {
    /// The push connection, if it is open and has an identity.
    push: Option<Identity>,
    /// The server refused to track keys. Any new connection resets this.
    refused: bool,
}

impl TrackingTarget {
    pub(super) fn get(&self) -> Option<Identity> {
        self.0.lock().push.clone()
    }

    pub(super) fn set(&self, push: Option<Identity>) {
        let mut tracking = self.0.lock();
        *tracking = Tracking { refused: tracking.refused && push.is_none(), push };
    }

    pub(super) fn is_refused(&self) -> bool {
        self.0.lock().refused
    }

    /// Records a refusal, unless the push connection has been replaced since.
    pub(super) fn note_refusal(&self, push: &Identity) {
        let mut tracking = self.0.lock();
        tracking.refused |= tracking.push.as_ref() == Some(push);
    }

    /// Records a new command connection. Returns `false` if the push connection leads to another server process.
    pub(super) fn note_reconnect(&self, commands: &Identity) -> bool {
        let mut tracking = self.0.lock();
        tracking.refused = false;
        tracking.push.as_ref().is_none_or(|push| push.server == commands.server)
    }
}

#[cfg(test)]
mod tests;
