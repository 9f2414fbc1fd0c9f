//! The state that a proxy shares with its connections.

use std::sync::Arc;

use tokio::sync::watch;

use super::hooks::Hooks;
use crate::user::Users;

pub(super) struct Shared {
    /// The server's `host:port`.
    pub(super) target: String,
    /// The credentials for commands that the proxy sends on separate connections.
    pub(super) users: Users,
    pub(super) hooks: Hooks,
    /// Sending on this channel closes all open connections.
    pub(super) cut: watch::Sender<()>,
    /// The number of live [`InFlight`] guards.
    pub(super) in_flight: watch::Sender<usize>,
}

/// Counts a request or push with an injected fault as unfinished, until the guard is dropped.
pub(super) struct InFlight(Arc<Shared>);

impl InFlight {
    pub(super) fn new(shared: &Arc<Shared>) -> Self {
        shared.in_flight.send_modify(|count| *count += 1);
        Self(Arc::clone(shared))
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        self.0.in_flight.send_modify(|count| *count -= 1);
    }
}
