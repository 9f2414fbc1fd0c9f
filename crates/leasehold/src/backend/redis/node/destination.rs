//! Where the connections of a node lead, for the task that [follows its host name](super::host_name).

use std::net::SocketAddr;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::backend::redis::conn::Connection;
use crate::lease::RunId;

/// The open connections of a node.
#[derive(Default)]
pub(super) struct Destinations(Mutex<Vec<Weak<Destination>>>);

/// Where one connection leads. It is checked until this value is dropped, or has moved.
pub(super) struct Destination {
    /// `None` if the connection was not opened through a host name.
    pub(super) address: Option<SocketAddr>,
    pub(super) run_id: Option<RunId>,
    /// When the host name last had the address.
    pub(super) listed_at: Mutex<Instant>,
    /// Cancelled when the connection must be replaced.
    pub(super) moved: CancellationToken,
}

impl Destinations {
    pub(super) fn add(&self, connection: &Connection, run_id: Option<RunId>) -> Arc<Destination> {
        let destination = Arc::new(Destination {
            address: connection.client.resolved_address(),
            run_id,
            listed_at: Mutex::new(Instant::now()),
            moved: CancellationToken::new(),
        });
        let mut all = self.0.lock();
        all.retain(|other| other.strong_count() > 0);
        all.push(Arc::downgrade(&destination));
        destination
    }

    pub(super) fn snapshot(&self) -> Vec<Weak<Destination>> {
        self.0.lock().clone()
    }
}
