//! The command connections to one server, and the choice between them.
//!
//! A client has up to two. The *background* link is driven by the background thread. The *foreground* link is
//! driven by the runtime that called `connect`, which saves that runtime's tasks two thread switches per call.
//! While one link is down or stalled, its requests use the other.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use fred::bytes::Bytes;
use fred::error::{Error, ErrorKind};
use fred::types::Value;
use parking_lot::Mutex;
use tokio::runtime::{self, Handle};
use tokio::sync::Notify;
use tokio::time::timeout;

use super::session::Session;
use crate::backend::api::{BackendError, Timeout};
use crate::backend::redis::codec::error::is_reply;
use crate::base::clock::micros;
use crate::base::{Clock, Moment};
use crate::lease::RunId;

/// The largest round trip that timeouts allow for.
const MAX_ROUND_TRIP: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Link {
    Background,
    Foreground,
}

impl Link {
    fn other(self) -> Self {
        match self {
            Self::Background => Self::Foreground,
            Self::Foreground => Self::Background,
        }
    }
}

pub(crate) struct Links {
    /// The runtime that drives the foreground link, if there is one.
    foreground: Option<runtime::Id>,
    state: Mutex<State>,
    /// Notified when a link may have become usable, or a connection attempt has failed.
    changed: Notify,
    /// The round trip in microseconds. Handshakes and probes set it, and any faster reply lowers it.
    /// Slower replies do not raise it, because they include time spent in queues and in a blocked runtime.
    round_trip: AtomicU64,
    /// How long the latest reply took, in microseconds. Unlike `round_trip`, it rises as soon as the link becomes slow.
    latest_delay: AtomicU64,
    /// When the latest script call that has succeeded was sent, in microseconds.
    answered_at: AtomicU64,
    /// Notified at every sign that the server may have been replaced.
    trouble: Arc<Notify>,
    clock: Clock,
}

#[derive(Default)]
struct State {
    sessions: [Option<Arc<Session>>; 2],
    /// Whether each link has finished a connection attempt.
    attempted: [bool; 2],
    was_connected: bool,
    /// The server process that requests go to, if it is known.
    run_id: Option<RunId>,
    single_process: bool,
    /// Why the last attempt failed, unless one has succeeded since.
    failure: Option<BackendError>,
}

impl State {
    fn session(&self, link: Link) -> Option<&Arc<Session>> {
        self.sessions[link as usize].as_ref().filter(|session| !session.ended.is_cancelled())
    }
}

impl Links {
    pub(crate) fn new(foreground: Option<runtime::Id>, trouble: Arc<Notify>, clock: Clock) -> Self {
        Self {
            clock,
            foreground,
            state: Mutex::default(),
            changed: Notify::new(),
            round_trip: AtomicU64::new(0),
            latest_delay: AtomicU64::new(0),
            answered_at: AtomicU64::new(0),
            trouble,
        }
    }

    /// Returns the links of a further connection to the same server, whose health and round trip are tracked apart.
    pub(crate) fn separate(&self) -> Self {
        Self::new(None, Arc::clone(&self.trouble), self.clock.clone())
    }

    /// Returns the link for the current task. Only tasks of the foreground runtime use the foreground link,
    /// because for other tasks that runtime may be blocked, idle or shut down.
    pub(crate) fn nearest(&self) -> Link {
        let is_current = |id| Handle::try_current().is_ok_and(|current| current.id() == id);
        if self.foreground.is_some_and(is_current) { Link::Foreground } else { Link::Background }
    }

    /// Returns a session that can take a request now.
    pub(crate) fn pick(&self, preferred: Link) -> Option<Arc<Session>> {
        let state = self.state.lock();
        let current = |link| state.session(link).filter(|session| session.run_id() == state.run_id);
        let stalled_since = match current(preferred).map(|session| (session, session.stalled_since())) {
            Some((session, None)) => return Some(Arc::clone(session)),
            Some((_, Some(since))) => since,
            None => Moment::default(),
        };
        // Whatever stalled one connection has probably stalled the other, unless that one has replied since.
        current(preferred.other())
            .filter(|other| other.stalled_since().is_none() && other.last_reply() >= stalled_since)
            .cloned()
    }

    /// Waits until `check` returns a value. It is called again after every change to the links.
    pub(crate) async fn wait_for<T>(&self, check: impl Fn() -> Option<T>) -> T {
        loop {
            let changed = self.changed.notified();
            if let Some(value) = check() {
                return value;
            }
            changed.await;
        }
    }

    /// Whether `link` has an open connection, stalled or not.
    pub(crate) fn is_open(&self, link: Link) -> bool {
        self.state.lock().session(link).is_some()
    }

    /// Whether no link has an open connection.
    pub(crate) fn all_closed(&self) -> bool {
        !self.is_open(Link::Background) && !self.is_open(Link::Foreground)
    }

    pub(crate) fn was_connected(&self) -> bool {
        self.state.lock().was_connected
    }

    /// Whether every link has finished its first connection attempt.
    pub(crate) fn all_attempted(&self) -> bool {
        let [background, foreground] = self.state.lock().attempted;
        background && (foreground || self.foreground.is_none())
    }

    /// Why the last connection attempt failed, unless one has succeeded since.
    pub(crate) fn failure(&self) -> Option<BackendError> {
        self.state.lock().failure.clone()
    }

    pub(crate) fn run_id(&self) -> Option<RunId> {
        self.state.lock().run_id
    }

    /// Whether the server has identified itself as one standalone process.
    pub(crate) fn is_single_process(&self) -> bool {
        self.state.lock().single_process
    }

    pub(crate) fn round_trip(&self) -> Duration {
        Duration::from_micros(self.round_trip.load(Ordering::Relaxed))
    }

    pub(crate) fn answered_at(&self) -> Moment {
        Moment::from_micros(self.answered_at.load(Ordering::Relaxed))
    }

    /// Returns the time of the latest reply on either connection, plus the time that it took.
    pub(crate) fn next_reply_due(&self) -> Option<Moment> {
        let state = self.state.lock();
        let last_reply = state.sessions.iter().flatten().map(|session| session.last_reply()).max()?;
        Some(last_reply + self.latest_delay())
    }

    pub(crate) fn latest_delay(&self) -> Duration {
        Duration::from_micros(self.latest_delay.load(Ordering::Relaxed))
    }

    /// Makes `session` the connection of `link`.
    ///
    /// All requests must go to one server process. If the links disagree, the newer connection wins and the
    /// other link reconnects with `was_superseded` set. If they then still disagree, the address leads to several
    /// processes, and only the background link is used.
    ///
    /// Calls `on_new_process` before any request can reach a new process. That function must not use the links.
    pub(crate) fn install(
        &self,
        link: Link,
        session: &Arc<Session>,
        was_superseded: bool,
        on_new_process: impl FnOnce(),
    ) {
        let mut state = self.state.lock();
        let disagree = state.session(link.other()).is_some_and(|other| other.run_id() != session.run_id());
        if !(was_superseded && link == Link::Foreground && disagree) {
            state.single_process = session.identity.as_ref().is_some_and(|identity| identity.standalone);
            if state.run_id != session.run_id() || !state.was_connected {
                state.run_id = session.run_id();
                on_new_process();
            }
        }
        // A server without an identity may be another one after any reconnect.
        let may_differ = session.run_id().is_none() && state.sessions[link as usize].is_some();
        if let Some(other) = state.session(link.other())
            && (disagree || may_differ)
            && !was_superseded
        {
            other.superseded.notify_one();
        }
        if state.sessions[link as usize].replace(Arc::clone(session)).is_some() {
            self.trouble.notify_one();
        }
        state.attempted[link as usize] = true;
        state.was_connected = true;
        state.failure = None;
        drop(state);
        self.changed.notify_waiters();
    }

    /// Makes new requests wait for the next connection of `link`.
    pub(crate) fn withdraw(&self, link: Link) {
        self.state.lock().sessions[link as usize] = None;
        self.changed.notify_waiters();
    }

    pub(crate) fn note_failed_attempt(&self, link: Link, error: BackendError) {
        let mut state = self.state.lock();
        state.attempted[link as usize] = true;
        state.failure = Some(error);
        drop(state);
        self.trouble.notify_one();
        self.changed.notify_waiters();
    }

    pub(crate) fn forget_failure(&self) {
        self.state.lock().failure = None;
    }

    /// Sends one command, and records whether and when the server replied.
    pub(crate) async fn send(
        &self,
        session: &Session,
        command: &'static str,
        arguments: Vec<Bytes>,
        limit: Timeout,
    ) -> Result<Value, Error> {
        let Timeout { overdue_after, grace } = limit;
        let sent = self.clock.now();
        let mut reply = std::pin::pin!(async {
            tokio::select! {
                biased;
                reply = session.client.send(command, arguments, Some(overdue_after + grace)) => reply,
                // fred never completes a command that was queued after its task ended.
                () = session.ended.cancelled() => Err(Error::new_canceled()),
            }
        });
        let result = if grace.is_zero() {
            reply.await
        } else if let Ok(result) = timeout(overdue_after, &mut reply).await {
            result
        } else {
            self.note_overdue(session, sent);
            reply.await
        };
        // A demoted server still sends errors and answers `PING`, so those do not show that it is serving its locks.
        if result.is_ok() && matches!(command, "EVALSHA" | "EVAL") {
            self.answered_at.fetch_max(sent.as_micros(), Ordering::Relaxed);
        }
        if is_reply(&result) {
            self.note_reply(session, sent);
        } else if result.as_ref().is_err_and(|error| *error.kind() == ErrorKind::Timeout) {
            self.note_overdue(session, sent);
        }
        result
    }

    /// Records that a request sent at `sent` is overdue. If that stalls the session, both links are probed.
    pub(crate) fn note_overdue(&self, session: &Session, sent: Moment) {
        if session.note_overdue(sent, self.clock.now()) {
            self.trouble.notify_one();
            self.state.lock().sessions.iter().flatten().for_each(|session| session.probe.notify_one());
        }
    }

    /// Asks both links to reconnect, because the server refuses writes.
    pub(crate) fn note_demotion(&self) {
        self.trouble.notify_one();
        self.state.lock().sessions.iter().flatten().for_each(|session| session.demoted.notify_one());
    }

    /// Records the reply to a request sent at `sent`.
    pub(crate) fn note_reply(&self, session: &Session, sent: Moment) {
        let now = self.clock.now();
        let delay = micros(now.since(sent));
        self.round_trip.fetch_min(delay, Ordering::Relaxed);
        self.latest_delay.store(delay, Ordering::Relaxed);
        if session.note_reply(now) {
            self.changed.notify_waiters();
        }
    }

    /// Records a handshake or probe of `link` that took `elapsed`.
    ///
    /// A sample of the foreground link includes any time for which its runtime was blocked or idle, so it raises
    /// the estimate only while there is no background connection.
    pub(crate) fn note_probe(&self, link: Link, session: &Session, elapsed: Duration) {
        let sample = micros(elapsed.min(MAX_ROUND_TRIP));
        if link == Link::Background || !self.is_open(Link::Background) {
            self.round_trip.store(sample, Ordering::Relaxed);
        } else {
            self.round_trip.fetch_min(sample, Ordering::Relaxed);
        }
        session.note_reply(self.clock.now());
        // Even if it was not stalled: it can now replace a link that is.
        self.changed.notify_waiters();
    }
}

#[cfg(test)]
mod tests;
