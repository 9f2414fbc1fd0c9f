//! How a fenced call waits for its connection, and which waits count towards the default timeout.
//!
//! A failed call cannot be repeated, so the default timeout excludes a connection attempt that is likely to succeed.
//! During an outage, a call ends after one timeout.

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::timeout;

use super::state::NodeState;
use crate::backend::api::{BackendError, BackendErrorKind, Result};
use crate::backend::redis::conn::{Link, Links, Session};
use crate::base::Moment;

/// The default timeout, without its two round trips. It does not follow the command timeout, because a call with a long
/// timeout delays the replacement of a dead connection.
pub(crate) const BASE_TIMEOUT: Duration = Duration::from_secs(1);

/// The only link of a fence's own `Links`, whichever runtime drives it.
const LINK: Link = Link::Background;

pub(super) struct FenceLink {
    pub(super) links: Links,
    state: Arc<NodeState>,
    /// The latest session that [`probe_if_silent`](Self::probe_if_silent) has stalled.
    probed: Mutex<Weak<Session>>,
}

impl FenceLink {
    pub(super) fn new(state: Arc<NodeState>) -> Self {
        Self { links: state.links.separate(), state, probed: Mutex::default() }
    }

    /// Returns the session, if it can take a command now.
    pub(super) fn pick(&self) -> Option<Arc<Session>> {
        self.links.pick(LINK)
    }

    /// Stalls a session that has missed its keep-alive, so that calls wait for the reply to a `PING` or for a replacement.
    ///
    /// Its runtime was blocked, and cannot know yet whether the server has closed the idle connection.
    pub(super) fn probe_if_silent(&self) {
        if let Some(session) = self.pick().filter(|session| self.is_silent(session)) {
            *self.probed.lock() = Arc::downgrade(&session);
            self.links.note_overdue(&session, self.state.clock.now());
        }
    }

    fn is_silent(&self, session: &Session) -> bool {
        let state = &self.state;
        let time_for_reply = state.command_timeout().min(self.default_timeout());
        state.clock.now().since(session.last_reply()) >= state.config.keep_alive + time_for_reply
    }

    /// Returns the deadline of a call without a timeout of its own, after any wait that does not count towards it.
    pub(super) async fn default_deadline(&self) -> Moment {
        let limit = self.default_timeout();
        let deadline = self.state.clock.now() + limit;
        if self.pick().is_some() {
            return deadline;
        }
        // The attempt can begin during the call, when the locks have reconnected.
        let _ = timeout(limit, self.until(|| self.is_opening() || self.session_or_refusal().is_some())).await;
        if !self.is_opening() {
            return deadline;
        }
        let _ = timeout(self.state.attempt_limit(), self.until(|| !self.is_opening())).await;
        self.state.clock.now() + self.default_timeout()
    }

    fn default_timeout(&self) -> Duration {
        // On a new node, the fence can connect before the locks have measured their round trip.
        let measured = if self.state.links.was_connected() { &self.state.links } else { &self.links };
        BASE_TIMEOUT + measured.round_trip() * 2
    }

    /// Returns `true` if the connection is being opened or probed, and nothing suggests that this will fail.
    fn is_opening(&self) -> bool {
        let probed = self.probed.lock().upgrade();
        let is_probing =
            probed.is_some_and(|session| !session.ended.is_cancelled() && self.is_silent(&session));
        (is_probing || !self.links.is_open(LINK)) && self.links.failure().is_none() && !self.is_outage()
    }

    fn is_outage(&self) -> bool {
        let locks = &self.state.links;
        locks.all_attempted() && locks.pick(Link::Background).is_none()
    }

    /// Waits for a usable session. Fails at once where a lock call does.
    pub(super) async fn session(&self) -> Result<Arc<Session>> {
        self.wait_for(|| self.session_or_refusal()).await
    }

    fn session_or_refusal(&self) -> Option<Result<Arc<Session>>> {
        self.pick().map(Ok).or_else(|| self.state.initial_refusal().map(Err))
    }

    /// Returns why a call was not sent in time.
    pub(super) fn not_sent(&self) -> BackendError {
        let state = &self.state;
        if self.is_outage() {
            // Only the locks try to connect then, so they know the cause.
            state.no_session(&state.links, Link::Background)
        } else if self.links.all_attempted() {
            state.no_session(&self.links, LINK)
        } else {
            let message = format!(
                "the first connection to {} did not open in time; try again, or give the fence a longer timeout",
                state.address()
            );
            BackendError::not_applied(BackendErrorKind::TimedOut, message)
        }
    }

    async fn until(&self, condition: impl Fn() -> bool) {
        self.wait_for(|| condition().then_some(())).await;
    }

    /// Calls `check` after every change to the links of the fence or the locks, until it returns a value.
    async fn wait_for<T>(&self, check: impl Fn() -> Option<T>) -> T {
        tokio::select! {
            biased;
            value = self.links.wait_for(&check) => value,
            value = self.state.links.wait_for(&check) => value,
        }
    }
}
