//! A connection for the commands of `Client::redis_fence` and `Client::issuer`.
//!
//! A fenced command can be large or slow, so it never shares a connection with the locks. It has a [`FenceLink`] of its own,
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

use super::acknowledge::earlier::Origin;
use super::acknowledge::in_place::InPlaceWaits;
use super::acknowledge::job::Touch;
use super::fence_calls::FenceCalls;
use super::fence_link::FenceLink;
use super::state::NodeState;
use super::supervise;
use crate::backend::api::{BackendError, BackendErrorKind, Result, Timeout};
use crate::backend::redis::codec::error::{Failure, is_demotion};
use crate::backend::redis::conn::Session;
use crate::base::Moment;

/// A credit is one byte. The commands that have just got their credits can follow the `PING` that returns them, so twice
/// this much can be in flight.
const CREDITS: usize = 8 << 20;

/// A `PING` is sent when fewer credits than this remain. No command costs more, so none waits without a `PING` in flight.
const LOW_CREDITS: usize = CREDITS / 2;

/// About the memory that fred needs for a command, apart from its arguments.
const COMMAND_OVERHEAD: usize = 1_024;

/// The `PING` waits for as long as its connection is open.
const PING_GRACE: Duration = Duration::from_hours(24);

/// A timeout that fires later than this shows that the caller's runtime could not run in time.
const MAX_TIMER_DELAY: Duration = Duration::from_millis(100);

/// For this long after the first call, calls wait until the eviction policy has been read.
const POLICY_WAIT: Duration = Duration::from_secs(1);

/// The server's reply to a fenced command, which may be an error. That includes a [`Failure::SharedReply`].
pub(crate) type FencedReply = std::result::Result<Value, Error>;

/// One attempt of a fenced call.
#[derive(Clone, Copy)]
pub(crate) struct FencedCall<'a> {
    pub(crate) command: &'static str,
    /// The mark or the counter.
    pub(crate) key: &'a [u8],
    pub(crate) arguments: &'a [Bytes],
    /// The index of an argument that becomes `noeviction` if the server is known to have that policy.
    pub(crate) policy_at: Option<usize>,
    /// The attempt fails if it has no connection by then.
    pub(crate) connect_by: Moment,
    /// The same for its turn behind earlier commands.
    pub(crate) send_by: Moment,
    /// The end of the user's timeout. Without one, the reply has the default timeout.
    pub(crate) deadline: Option<Moment>,
    pub(crate) has_effect: fn(&Value) -> bool,
}

pub(crate) struct FenceConnection {
    state: Arc<NodeState>,
    link: FenceLink,
    calls: FenceCalls,
    in_place_waits: InPlaceWaits,
    credits: Semaphore,
    needs_ping: Notify,
    policy_wait_ends: Moment,
}

impl FenceConnection {
    pub(super) fn new(state: Arc<NodeState>) -> Self {
        Self {
            link: FenceLink::new(Arc::clone(&state)),
            policy_wait_ends: state.clock.now() + POLICY_WAIT,
            state,
            calls: FenceCalls::default(),
            in_place_waits: InPlaceWaits::default(),
            credits: Semaphore::new(CREDITS),
            needs_ping: Notify::new(),
        }
    }

    /// Keeps the connection open until the node is closed, or the current runtime shuts down.
    pub(super) async fn run(self: Arc<Self>) {
        let supervise = supervise::run_for_fence(&self.state, &self.link.links, &self.calls);
        let serve = join(self.return_credits(), self.in_place_waits.run(&self.state, &self.link.links));
        join(supervise, self.state.closed.run_until_cancelled(serve)).await;
    }

    /// Sends a command once, and waits until the replicas have its effect.
    pub(crate) async fn send(&self, call: FencedCall<'_>) -> Result<FencedReply> {
        let state = &self.state;
        let admitted = state.closed.run_until_cancelled(self.admit(call)).await;
        let session = admitted.ok_or_else(BackendError::closed)??;
        let of_locks = Origin::current(state);
        let reply = self.send_on(&session, call).await?;
        if !reply.as_ref().is_ok_and(call.has_effect) {
            return Ok(reply);
        }
        // Only the reply shows that the user may write to the key, and that it holds a mark or a counter.
        let touch = || Touch::Key(Bytes::copy_from_slice(call.key));
        state.latest_call.note(touch);
        let origin = of_locks.on(&session);
        if origin.is_exempt(state) {
            return Ok(reply);
        }
        // `WAIT` on the fence's own connection blocks the other fenced calls, so it is only the fallback.
        let acknowledged = Box::pin(async {
            if origin != of_locks {
                origin.move_links(state).await;
            }
            origin.acknowledge(state, &session, touch(), Some(&self.in_place_waits)).await
        });
        let limit = call.deadline.map_or(Duration::MAX, |deadline| deadline.since(state.clock.now()));
        timeout(limit, acknowledged).await.map_err(|_| {
            let server = state.address();
            let message = format!(
                "the replicas of {server} did not acknowledge in time; check them, or raise the timeout"
            );
            BackendError::maybe_applied(BackendErrorKind::TimedOut, message)
        })??;
        Ok(reply)
    }

    async fn send_on(&self, session: &Session, call: FencedCall<'_>) -> Result<FencedReply> {
        let state = &self.state;
        let deadline = call.deadline.unwrap_or_else(|| state.clock.now() + self.link.default_timeout());
        let remaining = deadline.since(state.clock.now());
        if remaining.is_zero() {
            return Err(self.explain_if_late(BackendError::overloaded(state.address()), deadline));
        }
        let _in_flight = self.calls.note_sent(deadline);
        let unanswered = PingOnDrop(&self.needs_ping);
        let reply = self
            .link
            .links
            .send(session, call.command, self.arguments_for(session, call), remaining.into())
            .await;
        std::mem::forget(unanswered);
        let Err(error) = &reply else { return Ok(reply) };
        if is_demotion(error.details()) {
            self.note_demotion();
        }
        match Failure::of(error) {
            Failure::Reply | Failure::SharedReply => Ok(reply),
            Failure::NotSent | Failure::NoReply if state.closed.is_cancelled() => {
                Err(BackendError { may_have_run: true, ..BackendError::closed() })
            }
            Failure::NotSent | Failure::NoReply => {
                Err(self.explain_if_late(state.errors.command(error), deadline))
            }
        }
    }

    fn arguments_for(&self, session: &Session, call: FencedCall<'_>) -> Vec<Bytes> {
        let mut arguments = call.arguments.to_vec();
        if let Some(policy) = call.policy_at.and_then(|index| arguments.get_mut(index)) {
            let process = self.state.process();
            // After a restart or a failover, this connection can reach the new process before those of the locks do.
            if process.run_id == session.run_id() && process.eviction.is_disabled() {
                *policy = Bytes::from_static(b"noeviction");
            }
        }
        arguments
    }

    /// Replaces the advice of a timeout that has fired late. The connection runs on the caller's runtime, so the server
    /// may have been idle.
    fn explain_if_late(&self, mut error: BackendError, deadline: Moment) -> BackendError {
        let delay = self.state.clock.now().since(deadline);
        if error.kind == BackendErrorKind::TimedOut && delay > MAX_TIMER_DELAY {
            let without_advice = error.message.split("; ").next().unwrap_or_default();
            error.message = format!(
                "{without_advice}; the timeout fired {} ms late, so the caller's runtime was blocked or overloaded; \
                 move blocking work to `spawn_blocking`, or raise `RedisFence::timeout`",
                delay.as_millis()
            );
        }
        error
    }

    /// Replaces the connection, because its server is no longer the primary.
    pub(super) fn note_demotion(&self) {
        self.link.links.note_demotion();
    }

    /// Waits for the command's credits, in order of arrival, and then for a usable session.
    async fn admit(&self, call: FencedCall<'_>) -> Result<Arc<Session>> {
        let _waiting = self.calls.note_waiting();
        self.link.probe_if_silent();
        // No `PING` returns credits without a session, so a call that is refused must not wait for them.
        self.until(call.connect_by, self.link.session()).await??;
        self.wait_for_policy(call).await;
        self.until(call.send_by, self.take_credits(call.arguments)).await?;
        self.until(call.connect_by, self.link.session()).await?
    }

    /// On a new node, the fence can connect before the monitor has its first reading. The first marks of a short-lived
    /// client would then never expire. The call keeps half of its time, because it also works without the policy.
    async fn wait_for_policy(&self, call: FencedCall<'_>) {
        let now = self.state.clock.now();
        if call.policy_at.is_none() || now >= self.policy_wait_ends {
            return;
        }
        let reading = async {
            let mut process = self.state.process();
            while process.replaced.run_until_cancelled(process.eviction.until_first_reading()).await.is_none()
            {
                process = self.state.process();
            }
        };
        let limit = self.policy_wait_ends.since(now).min(call.connect_by.since(now) / 2);
        let _ = timeout(limit, Box::pin(reading)).await;
    }

    /// Runs a step that precedes the sending of a command.
    async fn until<T>(&self, deadline: Moment, step: impl Future<Output = T>) -> Result<T> {
        let result = timeout(deadline.since(self.state.clock.now()), step).await;
        result.map_err(|_| self.explain_if_late(self.link.not_sent(), deadline))
    }

    async fn take_credits(&self, arguments: &[Bytes]) {
        let size = COMMAND_OVERHEAD + arguments.iter().map(Bytes::len).sum::<usize>();
        let cost = u32::try_from(size.min(LOW_CREDITS)).unwrap_or(u32::MAX);
        // The semaphore is never closed.
        if let Ok(credits) = self.credits.acquire_many(cost).await {
            credits.forget();
        }
        if self.is_low_on_credits() {
            self.needs_ping.notify_one();
        }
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
            let session = self.link.links.wait_for(|| self.link.pick()).await;
            let used = CREDITS.saturating_sub(self.credits.available_permits());
            let limit = Timeout { overdue_after: self.state.command_timeout(), grace: PING_GRACE };
            // If the connection ends instead, fred drops its queue.
            let _ = self.link.links.send(&session, "PING", Vec::new(), limit).await;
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
