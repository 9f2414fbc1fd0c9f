//! The command connections to one server, and the choice between them.
//!
//! A client has up to two. The *background* link is driven by the background thread. The *foreground* link is
//! driven by the runtime that called `connect`, which saves that runtime's tasks two thread switches per call.
//! Each link stands in for the other while that one is down or stalled.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::runtime::{self, Handle};
use tokio::sync::Notify;

use crate::backend::api::BackendError;
use crate::backend::redis::conn::session::Session;
use crate::base::clock::{self, Moment, micros};
use crate::lease::RunId;

/// The largest round trip that timeouts allow for.
const MAX_ROUND_TRIP: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Link {
    Background,
    Foreground,
}

impl Link {
    pub(crate) fn other(self) -> Self {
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
    /// The server process that requests go to; zero if it is unknown.
    process: AtomicU64,
    single_process: AtomicBool,
    /// In microseconds. Handshakes and probes set it, and any faster reply lowers it. Slower replies do not
    /// raise it, because they include time spent in queues and in a blocked runtime.
    round_trip: AtomicU64,
}

#[derive(Default)]
struct State {
    sessions: [Option<Arc<Session>>; 2],
    /// Whether each link has finished a connection attempt.
    attempted: [bool; 2],
    was_connected: bool,
    /// Why the last attempt failed, unless one has succeeded since.
    failure: Option<BackendError>,
}

impl State {
    fn session(&self, link: Link) -> Option<&Arc<Session>> {
        self.sessions[link as usize].as_ref().filter(|session| !session.ended.is_cancelled())
    }
}

impl Links {
    pub(crate) fn new(foreground: Option<runtime::Id>) -> Self {
        Self {
            foreground,
            state: Mutex::default(),
            changed: Notify::new(),
            process: AtomicU64::new(0),
            single_process: AtomicBool::new(false),
            round_trip: AtomicU64::new(0),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The link for the current task. Only tasks of the foreground runtime use the foreground link: to other
    /// tasks that runtime may be blocked, idle or shut down.
    pub(crate) fn nearest(&self) -> Link {
        let is_current = |id| Handle::try_current().is_ok_and(|current| current.id() == id);
        if self.foreground.is_some_and(is_current) { Link::Foreground } else { Link::Background }
    }

    /// The session to send a request on now, if there is a usable one.
    pub(crate) fn pick(&self, preferred: Link) -> Option<Arc<Session>> {
        let state = self.state();
        let current = |link| state.session(link).filter(|session| session.process() == self.process());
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
        self.state().session(link).is_some()
    }

    pub(crate) fn was_connected(&self) -> bool {
        self.state().was_connected
    }

    /// Whether every link has finished its first connection attempt.
    pub(crate) fn all_attempted(&self) -> bool {
        let [background, foreground] = self.state().attempted;
        background && (foreground || self.foreground.is_none())
    }

    /// Why the last connection attempt failed, unless one has succeeded since.
    pub(crate) fn failure(&self) -> Option<BackendError> {
        self.state().failure.clone()
    }

    pub(crate) fn process(&self) -> Option<RunId> {
        Some(self.process.load(Ordering::Acquire)).filter(|id| *id != 0).map(RunId)
    }

    /// Whether the server has identified itself as one standalone process.
    pub(crate) fn is_single_process(&self) -> bool {
        self.single_process.load(Ordering::Acquire)
    }

    pub(crate) fn round_trip(&self) -> Duration {
        Duration::from_micros(self.round_trip.load(Ordering::Relaxed))
    }

    /// Makes `session` the connection of `link`.
    ///
    /// All requests must go to one server process. If the links disagree, the newer connection wins and the
    /// other link reconnects with `was_superseded` set. If they then still disagree, the address leads to several
    /// processes, and only the background link is used.
    pub(crate) fn install(&self, link: Link, session: &Arc<Session>, was_superseded: bool) {
        let mut state = self.state();
        let rival = state.session(link.other()).filter(|other| other.process() != session.process());
        if !(was_superseded && link == Link::Foreground && rival.is_some()) {
            let standalone = session.identity.as_ref().is_some_and(|identity| identity.standalone);
            self.single_process.store(standalone, Ordering::Release);
            self.process.store(session.process().map_or(0, |process| process.0), Ordering::Release);
        }
        // A server without an identity may be another one after any reconnect.
        let may_differ = session.process().is_none() && state.sessions[link as usize].is_some();
        if let Some(other) = state.session(link.other())
            && (rival.is_some() || may_differ)
            && !was_superseded
        {
            other.superseded.notify_one();
        }
        state.sessions[link as usize] = Some(Arc::clone(session));
        state.attempted[link as usize] = true;
        state.was_connected = true;
        state.failure = None;
        drop(state);
        self.changed.notify_waiters();
    }

    pub(crate) fn note_failed_attempt(&self, link: Link, fault: BackendError) {
        let mut state = self.state();
        state.attempted[link as usize] = true;
        state.failure = Some(fault);
        drop(state);
        self.changed.notify_waiters();
    }

    /// Records that a request sent at `sent` is overdue. If that stalls the session, both links are probed.
    pub(crate) fn note_overdue(&self, session: &Session, sent: Moment) {
        if session.note_overdue(sent) {
            self.state().sessions.iter().flatten().for_each(|session| session.probe.notify_one());
        }
    }

    /// Asks both links to reconnect, because the server refuses writes.
    pub(crate) fn note_demotion(&self) {
        self.state().sessions.iter().flatten().for_each(|session| session.demoted.notify_one());
    }

    /// Records the reply to a request sent at `sent`.
    pub(crate) fn note_reply(&self, session: &Session, sent: Moment) {
        let now = clock::now();
        self.round_trip.fetch_min(micros(now.since(sent)), Ordering::Relaxed);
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
        session.note_reply(clock::now());
        // Also if it was not stalled: it can now stand in for a link that is.
        self.changed.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use fred::clients::Client;
    use futures_util::FutureExt as _;

    use super::*;
    use crate::backend::redis::conn::connection::Identity;

    fn session(process: u64) -> Arc<Session> {
        let identity = Identity { process: format!("{process:016x}"), number: 1, standalone: true };
        Arc::new(Session::new(Client::default(), Some(identity)))
    }

    fn picks(links: &Links, link: Link, session: &Arc<Session>) -> bool {
        links.pick(link).is_some_and(|picked| Arc::ptr_eq(&picked, session))
    }

    fn connected() -> (Links, Arc<Session>, Arc<Session>) {
        let (links, background, foreground) = (Links::new(None), session(1), session(1));
        links.install(Link::Background, &background, false);
        links.install(Link::Foreground, &foreground, false);
        (links, background, foreground)
    }

    #[test]
    fn a_link_stands_in_for_one_that_has_ended() {
        let (links, background, foreground) = connected();
        assert!(picks(&links, Link::Background, &background) && picks(&links, Link::Foreground, &foreground));
        background.ended.cancel();
        assert!(picks(&links, Link::Background, &foreground));
    }

    #[test]
    fn a_link_stands_in_for_a_stalled_one_after_it_has_replied() {
        let (links, background, foreground) = connected();
        background.note_reply(Moment::default());
        links.note_overdue(&foreground, clock::now());
        assert!(links.pick(Link::Foreground).is_none());
        assert!(background.probe.notified().now_or_never().is_some());
        links.note_probe(Link::Background, &background, Duration::ZERO);
        assert!(picks(&links, Link::Foreground, &background));
    }

    #[test]
    fn requests_go_to_the_process_that_was_reached_last() {
        let (links, background, _) = connected();
        let promoted = session(2);
        links.install(Link::Foreground, &promoted, false);
        assert!(picks(&links, Link::Background, &promoted));
        assert!(background.superseded.notified().now_or_never().is_some());
    }

    #[test]
    fn without_an_identity_a_reconnect_makes_the_other_link_reconnect_once() {
        let links = Links::new(None);
        let [background, first, second, third] =
            [(); 4].map(|()| Arc::new(Session::new(Client::default(), None)));
        links.install(Link::Background, &background, false);
        links.install(Link::Foreground, &first, false);
        assert!(background.superseded.notified().now_or_never().is_none());
        links.install(Link::Foreground, &second, false);
        assert!(background.superseded.notified().now_or_never().is_some());
        links.install(Link::Background, &third, true);
        assert!(second.superseded.notified().now_or_never().is_none());
    }

    #[test]
    fn a_blocked_foreground_runtime_does_not_raise_the_round_trip() {
        let (links, background, foreground) = connected();
        links.note_probe(Link::Background, &background, Duration::from_millis(2));
        links.note_probe(Link::Foreground, &foreground, Duration::from_secs(3_600));
        assert_eq!(links.round_trip(), Duration::from_millis(2));
        background.ended.cancel();
        links.note_probe(Link::Foreground, &foreground, Duration::from_secs(3_600));
        assert_eq!(links.round_trip(), MAX_ROUND_TRIP);
    }

    #[test]
    fn links_that_keep_disagreeing_settle_on_the_background_link() {
        let (links, _, _) = connected();
        let background = session(2);
        links.install(Link::Background, &background, false);
        links.install(Link::Foreground, &session(3), true);
        assert!(picks(&links, Link::Foreground, &background));
        assert!(background.superseded.notified().now_or_never().is_none());
    }
}
