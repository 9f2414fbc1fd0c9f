//! The task that keeps one link connected.
//!
//! A slow server and a dead connection look the same, so a stalled connection is not closed. The supervisor pings it
//! and opens a replacement at the same time, and keeps whichever responds first. A replaced connection stays open for
//! outstanding replies. If the old connection recovers, the supervisor waits longer before it next opens a replacement.
//!
//! New connections are often what makes a server slow. Every reason to open one therefore has its own backoff:
//!
//! - During an outage only the background link retries. The other connections follow once it is open, spread over up to
//!   20 s if its handshake was slow. A fence for which a call is waiting follows at once.
//! - At most three attempts run in parallel. The next starts after 2 to 3 s if a connection has stalled, and otherwise
//!   after 6 to 9 s. After a refused attempt, which suggests a restart, it starts after 10 to 15 s.
//! - If the host has stopped answering altogether, one more attempt starts as soon as it [answers again](reachability).
//! - A closing client has little time, so it shortens the delay while the server is [down](super::downtime).
//!
//! The same task keeps a connection for fenced commands open. [`Role::Fence`] lists the differences.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};
use tokio_util::sync::DropGuard;
use tracing::{debug, warn};

use super::destination::Destination;
use super::fence_calls::FenceCalls;
use super::reachability;
use super::state::NodeState;
use crate::backend::api::{BackendErrorKind, Result};
use crate::backend::redis::codec::error::{ends_connection, is_reply};
use crate::backend::redis::conn::redial::{Redial, SHORT_LIFE};
use crate::backend::redis::conn::transport::Answer;
use crate::backend::redis::conn::{Connection, Link, Links, Purpose, Session, connection, hang_up};
use crate::base::metrics;
use crate::lease::RunId;

/// The minimum time that a ping gets before a replacement is opened.
const HEAD_START: Duration = Duration::from_millis(50);

/// The number of replaced connections that may stay open for late replies. While the server pauses writes, every
/// replacement stalls in turn. The oldest are kept, because a slow server replies to them first.
const MAX_DRAINING: usize = 2;

/// The most connection attempts that run in parallel, apart from the one that starts when a silent host answers again.
const MAX_ATTEMPTS: usize = 3;

/// The number of short-lived connections in a row that are replaced without backoff, unless the server has said why
/// they ended. A network that resets many connections still lets requests through in between.
const TOLERATED_RESETS: u32 = 20;

/// The longest time for which a server that was merely slow keeps its stalled connection from being replaced.
const MAX_PATIENCE: Duration = Duration::from_secs(10);

/// The number of failed attempts after which a missing background connection is reported.
const WARN_AFTER: u32 = 3;

/// The delay between attempts to connect to a server that cannot be used at all.
const UNSUPPORTED_DELAY: Duration = Duration::from_secs(10);

/// The longest delay between a closing client's attempts to connect to a server that is down.
const HURRIED_DELAY: Duration = Duration::from_millis(200);

/// A session and the task that drives it. Dropping it closes the connection.
struct Established {
    session: Arc<Session>,
    connection: Connection,
    destination: Arc<Destination>,
    /// The handshake's replies to `INFO`.
    info: String,
    _end: DropGuard,
}

/// Keeps a link of the locks connected, until the client is closed or the link's runtime shuts down.
pub(super) async fn run(state: Arc<NodeState>, link: Link) {
    Supervisor { state: &state, links: &state.links, link, role: Role::Locks }.run().await;
}

/// Does the same for a connection for fenced commands, which is the background link of its own `links`.
pub(super) async fn run_for_fence(state: &Arc<NodeState>, links: &Links, calls: &FenceCalls) {
    Supervisor { state, links, link: Link::Background, role: Role::Fence(calls) }.run().await;
}

struct Supervisor<'a> {
    state: &'a Arc<NodeState>,
    links: &'a Links,
    link: Link,
    role: Role<'a>,
}

#[derive(Clone, Copy)]
enum Role<'a> {
    Locks,
    /// The connection carries these fenced calls. It follows the locks to another server process, and reconnects after
    /// them. It is closed before its replacement is used, so that a later write does not overtake those in flight.
    Fence(&'a FenceCalls),
}

impl Supervisor<'_> {
    async fn run(&self) {
        let mut current = None;
        self.state.closed.run_until_cancelled(self.maintain(&mut current)).await;
        if let Some(Established { connection, _end, .. }) = current {
            connection.close().await;
        }
    }

    fn serves_locks(&self) -> bool {
        matches!(self.role, Role::Locks)
    }

    async fn maintain(&self, current: &mut Option<Established>) {
        let state = self.state;
        let mut retiring = JoinSet::new();
        let mut locks_run_id = state.links.run_id();
        let mut next = self.connect().await;
        let mut was_superseded = false;
        let mut replace_after = Instant::now();
        let mut short_lives = 0_u32;
        let mut demotions = 0_u32;
        loop {
            let session = Arc::clone(&next.session);
            let is_replacement = current.is_some();
            self.install(&next, current.take(), was_superseded, &mut retiring).await;
            if is_replacement {
                // A server that stalls or refuses writes for long must not cause a stream of connections.
                let delay = state.config.backoff.cap * demotions.clamp(1, 4);
                replace_after = Instant::now() + delay + state.rng.below(delay / 4);
            }
            let Established { connection, destination, .. } = current.insert(next);
            let opened = Instant::now();
            let run_id = session.run_id();
            let when_demoted = async {
                session.demoted.notified().await;
                sleep_until(replace_after).await;
                self.connect().await
            };
            let when_superseded = async {
                destination.moved.run_until_cancelled(session.superseded.notified()).await;
                (self.connect().await, true)
            };
            let replacement = tokio::select! {
                biased;
                ended = &mut connection.task => Err(ended.ok().and_then(Result::err)),
                // A call has found that the replies are shifted.
                () = session.ended.cancelled() => {
                    connection.task.abort();
                    Err(None)
                }
                () = self.until_locks_move(&session, &mut locks_run_id), if !self.serves_locks() => Err(None),
                replacement = when_demoted => {
                    let is_same_server = replacement.session.run_id() == run_id;
                    demotions = if is_same_server { demotions.saturating_add(1) } else { 0 };
                    Ok((replacement, false))
                }
                replacement = when_superseded => Ok(replacement),
                replacement = self.replace_when_stalled(&session, replace_after) => Ok((replacement, false)),
            };
            (next, was_superseded) = match replacement {
                Ok(replacement) => replacement,
                Err(cause) => {
                    debug!(server = state.address(), link = self.name(), "connection lost");
                    session.ended.cancel();
                    let tolerated =
                        if cause.as_ref().is_some_and(ends_connection) { 0 } else { TOLERATED_RESETS };
                    short_lives =
                        if opened.elapsed() < SHORT_LIFE { short_lives.saturating_add(1) } else { 0 };
                    sleep(state.retry_delay(short_lives.saturating_sub(tolerated))).await;
                    (self.connect().await, false)
                }
            };
        }
    }

    /// Makes `next` the link's connection, and retires the `previous` one.
    async fn install(
        &self,
        next: &Established,
        mut previous: Option<Established>,
        was_superseded: bool,
        retiring: &mut JoinSet<()>,
    ) {
        let state = self.state;
        let session = &next.session;
        if previous.is_some() {
            metrics::reconnected("commands");
        }
        if self.serves_locks() {
            if !state.links.was_connected() {
                // The push connection will lead to the same process, once it is opened.
                state.encoder.set_push_run_id(session.channel_id());
            }
        } else if let Some(previous) = previous.take() {
            let may_reply =
                previous.destination.moved.is_cancelled() || previous.session.stalled_since().is_none();
            if let Role::Fence(calls) = self.role
                && may_reply
                && !previous.session.ended.is_cancelled()
            {
                // A demoted server refuses the calls in flight, and a new address may lead to the same server. Without
                // their replies, those calls could not tell whether they have run.
                self.links.withdraw(self.link);
                calls.until_ended(&previous.session, &state.clock).await;
            }
            Box::pin(retire(Arc::clone(state), previous, Arc::clone(session), false)).await;
        }
        self.links.install(self.link, session, was_superseded, || {
            if self.serves_locks() {
                state.replace_process(session, &next.info);
            }
        });
        debug!(server = state.address(), link = self.name(), "connected");
        if let Some(previous) = previous {
            self.announce_reconnect(session);
            while retiring.try_join_next().is_some() {}
            let drain = retiring.len() < MAX_DRAINING;
            retiring.spawn(retire(Arc::clone(state), previous, Arc::clone(session), drain));
        }
    }

    /// Names the connection in the log.
    fn name(&self) -> tracing::field::DisplayValue<&'static str> {
        tracing::field::display(match (self.role, self.link) {
            (Role::Fence(_), _) => "Fence",
            (Role::Locks, Link::Background) => "Background",
            (Role::Locks, Link::Foreground) => "Foreground",
        })
    }

    /// Completes when the locks move from the server process `locks_run_id` to one that `session` does not reach.
    ///
    /// A new connection can reach another process than the locks, if the address has moved. It is used anyway, because
    /// idle locks may never notice that move.
    async fn until_locks_move(&self, session: &Session, locks_run_id: &mut Option<RunId>) {
        let locks = &self.state.links;
        loop {
            *locks_run_id = locks.wait_for(|| Some(locks.run_id()).filter(|now| now != locks_run_id)).await;
            if *locks_run_id != session.run_id() {
                return;
            }
        }
    }

    /// Notifies the subscriber that replies may have been lost, and that the server may be a different one now.
    fn announce_reconnect(&self, session: &Session) {
        let state = self.state;
        state.push.reconnected.notify_one();
        if session.identity.as_ref().is_some_and(|identity| !state.tracking.note_reconnect(identity)) {
            state.push.reopen.notify_one();
        }
    }

    /// Pings the server at intervals and on request. Returns a new connection if one is established before the
    /// reply to an overdue ping arrives.
    async fn replace_when_stalled(&self, session: &Session, not_before: Instant) -> Established {
        let links = self.links;
        let config = &self.state.config;
        let mut patient_until = Instant::now();
        loop {
            let _ = timeout(config.keep_alive, session.probe.notified()).await;
            let sent = self.state.clock.now();
            let expected = links.round_trip();
            let head_start = HEAD_START + expected * 2;
            let replacement = async {
                while session.stalled_since().is_none() {
                    let since = self.state.clock.now();
                    if timeout(self.state.command_timeout(), session.probe.notified()).await.is_err() {
                        links.note_overdue(session, since);
                    }
                }
                // A reply on the other link shows that the server is not to blame.
                let _ = timeout_at(patient_until, links.wait_for(|| links.pick(self.link).map(drop))).await;
                sleep_until(not_before.max(Instant::now() + head_start)).await;
                if let Role::Fence(calls) = self.role {
                    // The replacement would cut off a large write that is only slow.
                    calls.until_ended(session, &self.state.clock).await;
                }
                self.connect_with(self.state.hung_attempt_after()).await
            };
            tokio::select! {
                biased;
                () = ping(session) => {}
                replacement = replacement => return replacement,
            }
            let elapsed = self.state.clock.now().since(sent);
            if !self.serves_locks() {
                // A replacement that has failed during a stall says nothing about the attempt after the next close.
                links.forget_failure();
            }
            links.note_probe(self.link, session, elapsed);
            if elapsed > head_start {
                // The abandoned replacements of all clients may cause the next stall, which must outlast this one
                // before it leads to more.
                let patience = config.backoff.cap + elapsed * 2 + self.state.rng.below(elapsed);
                patient_until = patient_until.max(Instant::now() + patience.min(MAX_PATIENCE));
            }
            if links.round_trip() > head_start {
                // A second sample distinguishes a slow link from a pause that is over.
                session.probe.notify_one();
            }
        }
    }

    /// Connects, retrying until it succeeds. Parallel attempts start later than for a stalled connection, because
    /// nothing suggests a network outage.
    async fn connect(&self) -> Established {
        self.connect_with(self.state.hung_attempt_after() * 3).await
    }

    /// Connects, retrying until it succeeds. On the background link, an attempt that hangs for `head_start` gets a
    /// rival: on a slow link the old attempt may still succeed, and after a network outage only a new one will.
    async fn connect_with(&self, head_start: Duration) -> Established {
        let Self { state, links, .. } = *self;
        self.wait_for_locks().await;
        let is_main_link = self.serves_locks() && self.link == Link::Background;
        // The replacement of an open connection says nothing about an outage.
        let is_outage = is_main_link && !links.is_open(Link::Background);
        if is_outage {
            state.downtime.begin_connecting(state.clock.now());
        }
        let attempt = |is_first: bool| async move {
            if self.link == Link::Foreground && !is_first {
                state.until_may_connect().await;
            }
            let started = Instant::now();
            let attempt = Box::pin(self.attempt());
            let result = if is_outage {
                state.downtime.observe(&state.clock, attempt, reachability::host_accepts(state)).await
            } else {
                attempt.await
            };
            (result, started)
        };
        let max_attempts = if self.link == Link::Background { MAX_ATTEMPTS } else { 1 };
        let mut redial = Redial::new(state.config.backoff, state.rng.fork());
        let mut attempts = FuturesUnordered::from_iter([attempt(!links.was_connected())]);
        let mut next_attempt = Instant::now() + redial.head_start(head_start);
        let mut reported_refusal = false;
        // When a closing client makes the next attempt.
        let mut hurried_attempt = None;
        let probes_host = is_main_link && links.was_connected();
        // Fused, so that it completes at most once in each series.
        let mut host_returned = Box::pin(reachability::answer_after_silence(state)).fuse();
        loop {
            let (error, started) = tokio::select! {
                biased;
                Some(attempt) = attempts.next() => match attempt {
                    (Ok(established), _) => return established,
                    (Err(error), started) => (error, started),
                },
                Some(answer) = &mut host_returned, if probes_host => {
                    if answer == Answer::Refused {
                        // The host is back before its server. Attempts that still hang would delay the retries.
                        attempts.clear();
                    }
                    attempts.push(attempt(false));
                    next_attempt = Instant::now() + redial.head_start(head_start);
                    continue;
                }
                () = state.downtime.until_hurried(), if attempts.is_empty() && hurried_attempt.is_some() => {
                    next_attempt = hurried_attempt.take().map_or(next_attempt, |time| next_attempt.min(time));
                    continue;
                }
                () = sleep_until(next_attempt).then(|()| self.wait_for_locks()), if attempts.len() < max_attempts => {
                    attempts.push(attempt(false));
                    next_attempt = Instant::now() + redial.head_start(head_start);
                    continue;
                }
            };
            debug!(server = state.address(), link = self.name(), %error, "connection attempt failed");
            let delay = redial.failed(&error, started);
            if redial.failures() == WARN_AFTER
                && !links.is_open(Link::Background)
                && links.is_open(Link::Foreground)
            {
                warn!(
                    server = state.address(), %error,
                    "cannot open the background connection; until it opens, renewals depend on the runtime that \
                     connected the client"
                );
            }
            let is_locked_out =
                error.kind == BackendErrorKind::Denied && links.was_connected() && links.all_closed();
            if is_locked_out && !std::mem::replace(&mut reported_refusal, true) {
                warn!(server = state.address(), %error, "cannot reconnect, because the login is refused");
                // Prompts a recheck, through which sleeping waiters get the error.
                state.push.reconnected.notify_one();
            }
            let is_down = is_outage && state.downtime.since().is_some();
            hurried_attempt = is_down.then(|| Instant::now() + HURRIED_DELAY);
            let is_unusable = error.kind == BackendErrorKind::Unsupported && !links.was_connected();
            links.note_failed_attempt(self.link, error);
            if attempts.is_empty() {
                next_attempt = Instant::now() + if is_unusable { UNSUPPORTED_DELAY } else { delay };
            }
        }
    }

    /// Delays a fence's reconnection until the locks have a connection, so that it adds nothing to an outage's attempts.
    async fn wait_for_locks(&self) {
        if let Role::Fence(calls) = self.role
            && self.links.all_attempted()
        {
            tokio::select! {
                biased;
                () = self.state.until_may_connect() => {}
                () = calls.until_one_waits() => self.state.until_usable().await,
            }
        }
    }

    async fn attempt(&self) -> Result<Established> {
        let Self { state, links, .. } = *self;
        let (connection, handshake) = match state.open(Purpose::Commands).await {
            Err(error) if !links.was_connected() => {
                return Err(hang_up::diagnose(
                    &*state.dialer,
                    &state.endpoint,
                    error,
                    state.config.connect_timeout,
                )
                .await);
            }
            result => result?,
        };
        let destination = state.destinations.add(&connection, handshake.run_id);
        let session = Arc::new(Session::new(
            connection.client.clone(),
            handshake.run_id,
            handshake.identity,
            state.clock.now(),
        ));
        links.note_probe(self.link, &session, handshake.round_trip);
        Ok(Established {
            _end: session.ended.clone().drop_guard(),
            session,
            connection,
            destination,
            info: handshake.info,
        })
    }
}

/// Completes when the server replies to a `PING`, even with an error.
async fn ping(session: &Session) {
    if !is_reply(&session.client.send("PING", Vec::new(), None).await) {
        // The connection has ended, which the supervisor sees from its task.
        pending::<()>().await;
    }
}

/// Closes a replaced connection. With `drain`, first waits until no call expects a reply on it. If the user has the
/// permission, it is also closed on the server, so that requests still in the network never run.
async fn retire(state: Arc<NodeState>, old: Established, successor: Arc<Session>, drain: bool) {
    while drain && Arc::strong_count(&old.session) > 1 && !old.connection.task.is_finished() {
        sleep(Duration::from_millis(20)).await;
    }
    let identity = old.session.identity.clone();
    drop(old);
    if let (Some(old), Some(new)) = (&identity, &successor.identity)
        && !state.kill_denied.load(Ordering::Relaxed)
        && !connection::kill(&successor.client, old, new, state.command_timeout()).await
    {
        state.kill_denied.store(true, Ordering::Relaxed);
    }
}
