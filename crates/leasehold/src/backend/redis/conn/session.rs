//! An established command connection and its health.

use std::collections::HashSet;
use std::sync::atomic::{AtomicU64, Ordering};

use fred::bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::connection::Identity;
use super::transport::Client;
use crate::base::Moment;
use crate::lease::RunId;

/// An established command connection. Each reconnect creates a new session, so a request is never carried
/// over to another connection.
pub(crate) struct Session {
    pub(crate) client: Client,
    /// `None` if the server refuses `CLIENT ID` or has no run ID, which is typical of a proxy.
    pub(crate) identity: Option<Identity>,
    run_id: Option<RunId>,
    /// Cancelled when the connection has ended. Cancelling it makes the supervisor close and replace the connection.
    pub(crate) ended: CancellationToken,
    /// Asks the supervisor to ping the server now.
    pub(crate) probe: Notify,
    /// Notified when the server turns out to be a replica. Its address may now lead to a new primary.
    pub(crate) demoted: Notify,
    /// Notified when a newer connection has reached a different server process.
    pub(crate) superseded: Notify,
    last_reply: AtomicU64,
    /// Zero while the connection is responsive.
    stalled_since: AtomicU64,
    /// The digests of the scripts whose source was sent on this connection.
    sent_scripts: Mutex<HashSet<Bytes>>,
}

impl Session {
    pub(crate) fn new(
        client: Client,
        run_id: Option<RunId>,
        identity: Option<Identity>,
        now: Moment,
    ) -> Self {
        Self {
            client,
            run_id,
            identity,
            ended: CancellationToken::new(),
            probe: Notify::new(),
            demoted: Notify::new(),
            superseded: Notify::new(),
            last_reply: AtomicU64::new(now.as_micros()),
            stalled_since: AtomicU64::new(0),
            sent_scripts: Mutex::default(),
        }
    }

    pub(crate) fn run_id(&self) -> Option<RunId> {
        self.run_id
    }

    /// Returns the run ID for the names of push channels. There is none if the server may be a proxy, whose subscriptions
    /// can be on another process.
    pub(crate) fn channel_id(&self) -> Option<RunId> {
        self.run_id.filter(|_| self.identity.is_some())
    }

    pub(crate) fn last_reply(&self) -> Moment {
        Moment::from_micros(self.last_reply.load(Ordering::Relaxed))
    }

    /// When the connection stalled, if it is stalled. A stalled connection takes no new requests, but stays
    /// open for the replies that are outstanding.
    pub(crate) fn stalled_since(&self) -> Option<Moment> {
        Some(self.stalled_since.load(Ordering::Acquire)).filter(|at| *at != 0).map(Moment::from_micros)
    }

    /// Records that a request sent at `sent` is overdue. Returns `true` if this stalls the connection, which
    /// it does unless some reply has arrived since then.
    pub(crate) fn note_overdue(&self, sent: Moment, now: Moment) -> bool {
        let now = now.as_micros().max(1);
        self.last_reply() <= sent
            && self.stalled_since.compare_exchange(0, now, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }

    /// Records a reply. Returns `true` if the connection was stalled.
    pub(crate) fn note_reply(&self, now: Moment) -> bool {
        self.last_reply.store(now.as_micros(), Ordering::Relaxed);
        self.stalled_since.swap(0, Ordering::AcqRel) != 0
    }

    /// Returns `true` the first time it is called for a script's digest.
    pub(crate) fn is_first_use(&self, sha: &Bytes) -> bool {
        self.sent_scripts.lock().insert(sha.clone())
    }
}

#[cfg(test)]
mod tests;
