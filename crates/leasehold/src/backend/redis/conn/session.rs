//! One established command connection, as the calls that use it see it.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use fred::clients::Client;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use crate::backend::redis::conn::connection::Identity;
use crate::backend::redis::scripts::Script;
use crate::base::clock::{self, Moment};
use crate::lease::RunId;

/// An established command connection. Each reconnect creates a new session, so a request is never carried
/// over to another connection.
pub(crate) struct Session {
    pub(crate) client: Client,
    /// `None` if the server does not identify itself, which is typical of a proxy.
    pub(crate) identity: Option<Identity>,
    /// Cancelled when the connection has ended.
    pub(crate) ended: CancellationToken,
    /// Asks the supervisor to ping the server now.
    pub(crate) probe: Notify,
    /// The server refuses writes. Its address may lead to a new primary by now.
    pub(crate) demoted: Notify,
    /// A newer connection reached a different server process.
    pub(crate) superseded: Notify,
    last_reply: AtomicU64,
    /// Zero while the connection is responsive.
    stalled_since: AtomicU64,
    /// Scripts whose source was sent on this connection.
    sent_scripts: Mutex<Vec<&'static Script>>,
}

impl Session {
    pub(crate) fn new(client: Client, identity: Option<Identity>) -> Self {
        Self {
            client,
            identity,
            ended: CancellationToken::new(),
            probe: Notify::new(),
            demoted: Notify::new(),
            superseded: Notify::new(),
            last_reply: AtomicU64::new(clock::now().as_micros()),
            stalled_since: AtomicU64::new(0),
            sent_scripts: Mutex::default(),
        }
    }

    pub(crate) fn process(&self) -> Option<RunId> {
        self.identity.as_ref().and_then(Identity::process)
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
    pub(crate) fn note_overdue(&self, sent: Moment) -> bool {
        let now = clock::now().as_micros().max(1);
        self.last_reply() <= sent
            && self.stalled_since.compare_exchange(0, now, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }

    /// Records a reply. Returns `true` if the connection was stalled.
    pub(crate) fn note_reply(&self, now: Moment) -> bool {
        self.last_reply.store(now.as_micros(), Ordering::Relaxed);
        self.stalled_since.swap(0, Ordering::AcqRel) != 0
    }

    /// Returns `true` the first time it is called for `script`.
    pub(in crate::backend::redis) fn is_first_use(&self, script: &'static Script) -> bool {
        let mut sent = self.sent_scripts.lock().unwrap_or_else(PoisonError::into_inner);
        let first = !sent.iter().any(|known| std::ptr::eq(*known, script));
        if first {
            sent.push(script);
        }
        first
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn an_overdue_request_stalls_the_connection_only_if_nothing_arrived_since() {
        let session = Session::new(Client::default(), None);
        let sent = session.last_reply();
        assert!(!session.note_reply(sent + Duration::from_millis(1)));
        assert!(!session.note_overdue(sent), "the server is working through a backlog");
        assert_eq!(session.stalled_since(), None);

        let sent = session.last_reply();
        assert!(session.note_overdue(sent));
        assert!(!session.note_overdue(sent), "it is stalled already");
        assert!(session.note_reply(sent + Duration::from_secs(5)), "a late reply ends the stall");
        assert_eq!(session.stalled_since(), None);
    }
}
