//! How a fenced call waits for its connection.

use std::sync::Arc;
use std::time::Duration;

use super::state::NodeState;
use crate::backend::api::{BackendError, BackendErrorKind, Result};
use crate::backend::redis::conn::{Link, Links, Session};

/// The default timeout, without its two round trips. It does not follow the command timeout, because a call with a long
/// timeout delays the replacement of a dead connection.
const BASE_TIMEOUT: Duration = Duration::from_secs(1);

/// The only link of a fence's own `Links`, whichever runtime drives it.
const LINK: Link = Link::Background;

pub(super) struct FenceLink {
    pub(super) links: Links,
    state: Arc<NodeState>,
}

impl FenceLink {
    pub(super) fn new(state: Arc<NodeState>) -> Self {
        Self { links: state.links.separate(), state }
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
            self.links.note_overdue(&session, self.state.clock.now());
        }
    }

    fn is_silent(&self, session: &Session) -> bool {
        let state = &self.state;
        let time_for_reply = state.command_timeout().min(self.default_timeout());
        state.clock.now().since(session.last_reply()) >= state.config.keep_alive + time_for_reply
    }

    /// Returns how long a call without a timeout of its own waits for its reply.
    pub(super) fn default_timeout(&self) -> Duration {
        // On a new node, the fence can connect before the locks have measured their round trip.
        let measured = if self.state.links.was_connected() { &self.state.links } else { &self.links };
        BASE_TIMEOUT + measured.round_trip() * 2
    }

    fn is_outage(&self) -> bool {
        let locks = &self.state.links;
        locks.all_attempted() && locks.pick(Link::Background).is_none()
    }

    /// Waits for a usable session. Fails at once where a lock call does.
    pub(super) async fn session(&self) -> Result<Arc<Session>> {
        let check = || self.pick().map(Ok).or_else(|| self.state.initial_refusal().map(Err));
        tokio::select! {
            biased;
            result = self.links.wait_for(check) => result,
            result = self.state.links.wait_for(check) => result,
        }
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
}
