//! What the store knows about one client.

use std::sync::atomic::{AtomicBool, Ordering};

use tokio::sync::Notify;

use crate::backend::api::PushHandler;

/// The flags change only while the store is locked.
#[derive(Default)]
pub(super) struct Link {
    pub(super) pushes: PushHandler,
    /// The client numbers each lock's tokens from 1.
    pub(super) plain_tokens: bool,
    /// The client or the whole store is disconnected.
    pub(super) unreachable: AtomicBool,
    pub(super) closed: AtomicBool,
    /// Wakes the requests that wait for a connection.
    pub(super) changed: Notify,
}

impl Link {
    pub(super) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::SeqCst)
    }

    pub(super) fn is_connected(&self) -> bool {
        !self.unreachable.load(Ordering::SeqCst) && !self.is_closed()
    }
}
