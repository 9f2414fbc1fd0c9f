//! A connection for the commands of `Client::redis_fence`.
//!
//! A fenced command can be large or slow, so it never shares a connection with the locks. It has [`Links`] of its own,
//! and therefore affects neither their window, nor their detection of stalls, nor their round trip.
//!
//! fred's queue has no bound, and keeps a command after its call has ended. Each command therefore uses up *credits* for
//! its size. The reply to a `PING` returns them, because it proves that the server has read the earlier commands. No
//! future holds credits, so one that is dropped or not polled cannot block the others.

use std::sync::Arc;
use std::time::Duration;

use fred::bytes::Bytes;
use fred::error::Error;
use fred::types::Value;
use futures_util::future::join;
use tokio::sync::{Notify, Semaphore};
use tokio::time::timeout;

use super::calls_in_flight::CallsInFlight;
use super::state::NodeState;
use super::supervise;
use crate::backend::api::{BackendError, BackendErrorKind, Result, Timeout};
use crate::backend::redis::codec::error::{is_demotion, is_error_reply};
use crate::backend::redis::conn::{Link, Links, Session};
use crate::base::Moment;

/// A credit is one byte. The commands that have just got their credits can follow the `PING` that returns them, so twice
/// this much can be in flight.
const CREDITS: usize = 8 << 20;

/// A `PING` is sent when fewer credits than this remain. No command costs more, so none waits without a `PING` in flight.
const LOW_CREDITS: usize = CREDITS / 2;

/// About the memory that fred needs for a command, apart from its arguments.
const COMMAND_OVERHEAD: usize = 1_024;

/// The `PING` waits for as long as its connection is open.
const PING_GRACE: Duration = Duration::from_secs(24 * 3_600);

/// The only link of a fence's own `Links`, whichever runtime drives it.
const LINK: Link = Link::Background;

/// The server's reply to a fenced command, which may be an error.
pub(crate) type FencedReply = std::result::Result<Value, Error>;

pub(crate) struct FenceConnection {
    state: Arc<NodeState>,
    links: Links,
    calls: CallsInFlight,
    credits: Semaphore,
    needs_ping: Notify,
}

impl FenceConnection {
    pub(super) fn new(state: Arc<NodeState>) -> Self {
        Self {
            links: state.links.separate(),
            state,
            calls: CallsInFlight::default(),
            credits: Semaphore::new(CREDITS),
            needs_ping: Notify::new(),
        }
    }

    /// Keeps the connection open until the node is closed, or the current runtime shuts down.
    pub(super) async fn run(self: Arc<Self>) {
        let supervise = supervise::run_for_fence(&self.state, &self.links, &self.calls);
        join(supervise, self.state.closed.run_until_cancelled(self.return_credits())).await;
    }

    /// Sends a command once. Fails only if there is no reply by `deadline`.
    pub(crate) async fn send(
        &self,
        command: &'static str,
        arguments: Vec<Bytes>,
        deadline: Moment,
    ) -> Result<FencedReply> {
        let state = &self.state;
        let session = self.admit(&arguments, deadline).await?;
        let remaining = deadline.since(state.clock.now());
        if remaining.is_zero() {
            return Err(BackendError::overloaded(state.address()));
        }
        let _in_flight = self.calls.insert(deadline);
        let unanswered = PingOnDrop(&self.needs_ping);
        let reply = self.links.send(&session, command, arguments, remaining.into()).await;
        std::mem::forget(unanswered);
        match &reply {
            Ok(_) => Ok(reply),
            Err(error) if is_error_reply(error) => {
                if is_demotion(error.details()) {
                    self.note_demotion();
                }
                Ok(reply)
            }
            Err(_) if state.closed.is_cancelled() => {
                Err(BackendError { may_have_run: true, ..BackendError::closed() })
            }
            Err(error) => Err(state.errors.command(error)),
        }
    }

    /// Replaces the connection, because its server is no longer the primary.
    pub(super) fn note_demotion(&self) {
        self.links.note_demotion();
    }

    /// Waits for the command's credits, in order of arrival, and then for a usable session.
    async fn admit(&self, arguments: &[Bytes], deadline: Moment) -> Result<Arc<Session>> {
        let state = &self.state;
        let size = COMMAND_OVERHEAD + arguments.iter().map(Bytes::len).sum::<usize>();
        let cost = u32::try_from(size.min(LOW_CREDITS)).unwrap_or(u32::MAX);
        let admitted = async {
            // The semaphore is never closed.
            if let Ok(credits) = self.credits.acquire_many(cost).await {
                credits.forget();
            }
            if self.is_low_on_credits() {
                self.needs_ping.notify_one();
            }
            self.session().await
        };
        let admitted = timeout(deadline.since(state.clock.now()), admitted);
        let admitted = state.closed.run_until_cancelled(admitted).await.ok_or_else(BackendError::closed)?;
        admitted.map_err(|_| self.not_admitted())
    }

    /// Returns why a call was not sent in time.
    fn not_admitted(&self) -> BackendError {
        let state = &self.state;
        let is_outage = state.links.all_attempted() && state.links.pick(Link::Background).is_none();
        if is_outage {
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

    async fn session(&self) -> Arc<Session> {
        self.links.wait_for(|| self.links.pick(LINK)).await
    }

    fn is_low_on_credits(&self) -> bool {
        self.credits.available_permits() < LOW_CREDITS
    }

    /// Sends a `PING` on request, and returns the credits that were used before it.
    async fn return_credits(&self) {
        loop {
            if !self.is_low_on_credits() {
                self.needs_ping.notified().await;
            }
            let session = self.session().await;
            let used = CREDITS.saturating_sub(self.credits.available_permits());
            let limit = Timeout { overdue_after: self.state.command_timeout(), grace: PING_GRACE };
            // If the connection ends instead, fred drops its queue.
            let _ = self.links.send(&session, "PING", Vec::new(), limit).await;
            self.credits.add_permits(used);
        }
    }
}

/// Requests a `PING` if a call is dropped in flight. Such a call never times out, so it would not reveal a dead connection.
struct PingOnDrop<'a>(&'a Notify);

impl Drop for PingOnDrop<'_> {
    fn drop(&mut self) {
        self.0.notify_one();
    }
}
