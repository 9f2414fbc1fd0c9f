//! The state that a node shares with its tasks, and how it calls a script.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use fred::bytes::Bytes;
use fred::error::Error;
use fred::types::Value;
use futures_util::TryFutureExt as _;
use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::acknowledge::job::Job;
use super::acknowledge::latest_call::LatestCall;
use super::acknowledge::witness::Witness;
use super::admission::{Admission, Mark, Sample};
use super::batch_queue::BatchQueue;
use super::destination::Destinations;
use super::downtime::Downtime;
use super::process::Process;
use super::push_state::{PushState, PushStatus, TrackingTarget};
use super::route::Routes;
use super::shard_channels::ShardChannels;
use super::warnings::Warnings;
use crate::backend::api::{BackendError, BackendErrorKind, PushHandler, Redirect, Result, Timeout};
use crate::backend::redis::codec::error::{is_demotion, is_reply};
use crate::backend::redis::codec::{Args, Encoder, ErrorDecoder};
use crate::backend::redis::conn::transport::Dialer;
use crate::backend::redis::conn::{
    Connection, Endpoint, Handshake, Link, Links, NodeConfig, Purpose, Session,
};
use crate::backend::redis::scripts::Script;
use crate::base::{Clock, Moment, Rng, metrics};
use crate::types::Topology;

/// From this round trip on, a script's first call on a connection carries its source. That costs a few kilobytes,
/// whereas a `NOSCRIPT` reply would cost another round trip.
const SLOW_LINK: Duration = Duration::from_millis(50);

/// The most round trips that opening a connection takes, TLS included.
const HANDSHAKE_ROUND_TRIPS: u32 = 8;

/// A handshake that takes longer than this suggests that many clients are connecting.
const BUSY_HANDSHAKE: Duration = Duration::from_millis(500);

/// The longest time over which clients spread their further connections to such a server.
const MAX_SPREAD: Duration = Duration::from_secs(20);

pub(super) struct NodeState {
    pub(super) config: NodeConfig,
    pub(super) endpoint: Endpoint,
    pub(super) dialer: Arc<dyn Dialer>,
    pub(super) clock: Clock,
    pub(super) connection_name: String,
    pub(super) encoder: Encoder,
    pub(super) errors: ErrorDecoder,
    pub(super) links: Links,
    pub(super) downtime: Downtime,
    pub(super) destinations: Destinations,
    pub(super) admission: Admission,
    pub(super) process: Mutex<Arc<Process>>,
    /// One queue per link.
    pub(super) batches: [BatchQueue; 2],
    pub(super) routes: Routes,
    pub(super) push: PushState,
    pub(super) channels: ShardChannels,
    /// Sends commands to the connection that waits for replicas.
    pub(super) ack_jobs: mpsc::Sender<Job>,
    pub(super) latest_call: LatestCall,
    pub(super) witness: Arc<dyn Witness>,
    /// How long the last acknowledged batch took.
    pub(super) ack_delay: Mutex<Duration>,
    /// The server has replied `CROSSSLOT`, whatever it says about itself.
    pub(super) enforces_slots: AtomicBool,
    pub(super) tracking: TrackingTarget,
    /// Sends the keys of renewed holds to the tracking task.
    pub(super) keys_to_track: mpsc::Sender<Vec<Bytes>>,
    pub(super) pushes: PushHandler,
    /// See `Connector::silence`.
    pub(super) silence: Arc<Notify>,
    /// The user may not run `CLIENT KILL`.
    pub(super) kill_denied: AtomicBool,
    /// How long it took to open the latest connection.
    pub(super) handshake_time: Mutex<Duration>,
    pub(super) reported: Arc<Warnings>,
    pub(super) rng: Rng,
    /// Ends every task. Calls fail with [`BackendErrorKind::Closed`] from then on.
    pub(super) closed: CancellationToken,
}

impl NodeState {
    pub(super) fn address(&self) -> &str {
        &self.errors.address
    }

    /// Returns the server process that requests go to.
    pub(super) fn process(&self) -> Arc<Process> {
        Arc::clone(&self.process.lock())
    }

    /// Replaces the process with the one that `session` has reached. `info` is from its handshake.
    pub(super) fn replace_process(&self, session: &Session, info: &str) {
        let mut process = Process::new(session, info, self.address(), self.clock.now());
        // A server of a quorum casts no vote until it has settled, so it needs no pause.
        if !self.config.is_in_quorum {
            process.pause_after_loading(&self.errors.loading);
            let previous = self.process();
            if previous.run_id.is_some() {
                process.pause_if_holds_may_be_lost(info, &previous);
            } else {
                process.set_first_pause(info, self.endpoint.is_local(session.client.resolved_address()));
            }
        }
        let previous = std::mem::replace(&mut *self.process.lock(), Arc::new(process));
        previous.replaced.cancel();
    }

    pub(super) fn batch_queue(&self, link: Link) -> &BatchQueue {
        &self.batches[link as usize]
    }

    /// Returns `true` if the address leads to one server process that stores every key.
    pub(super) fn is_standalone(&self) -> bool {
        let is_single_process = match self.config.topology {
            Topology::Standalone => true,
            Topology::Proxy => false,
            _ => self.links.is_single_process(),
        };
        is_single_process && !self.encoder.is_cluster() && !self.enforces_slots.load(Ordering::Relaxed)
    }

    /// Adds two round trips to `limit`, unless the user has set the command timeout.
    pub(super) fn adapt(&self, limit: Duration) -> Duration {
        if self.config.adaptive { limit.saturating_add(self.links.round_trip() * 2) } else { limit }
    }

    pub(super) fn command_timeout(&self) -> Duration {
        self.adapt(self.config.command_timeout)
    }

    /// Returns how long a connection attempt runs before it counts as hung.
    pub(super) fn hung_attempt_after(&self) -> Duration {
        self.config.connect_timeout + self.links.round_trip() * HANDSHAKE_ROUND_TRIPS
    }

    /// Returns the delay before a connection attempt that follows `failures` failed ones.
    pub(super) fn retry_delay(&self, failures: u32) -> Duration {
        self.config.backoff.connect_delay(failures, &self.rng)
    }

    /// Waits until the locks have a connection that can take requests.
    pub(super) async fn until_usable(&self) {
        self.links.wait_for(|| self.links.pick(Link::Background).map(drop)).await;
    }

    /// Waits until a connection that the client can do without may be opened. During an outage only the background
    /// link tries, so that a server that comes back gives every client one connection before any gets its second.
    pub(super) async fn until_may_connect(&self) {
        if self.links.pick(Link::Background).is_none() {
            self.until_usable().await;
            let spread = self.handshake_time.lock().saturating_sub(BUSY_HANDSHAKE) * 8;
            sleep(self.rng.below(spread.min(MAX_SPREAD))).await;
        }
    }

    /// Returns how long one attempt to open a connection may take.
    pub(super) fn attempt_limit(&self) -> Duration {
        let slow = self.config.slow_connect_timeout;
        slow.map_or(self.config.connect_timeout, |limit| limit.max(self.hung_attempt_after()))
    }

    /// Makes one attempt to open a connection.
    pub(super) async fn open(&self, purpose: Purpose) -> Result<(Connection, Handshake)> {
        self.open_at(&self.endpoint, purpose).await
    }

    pub(super) async fn open_at(
        &self,
        endpoint: &Endpoint,
        purpose: Purpose,
    ) -> Result<(Connection, Handshake)> {
        let opened = Connection::open(
            &self.dialer,
            endpoint,
            purpose,
            &self.connection_name,
            &self.errors,
            self.attempt_limit(),
        );
        let started = Instant::now();
        let (connection, handshake) = Box::pin(opened).await?;
        *self.handshake_time.lock() = started.elapsed();
        match self.config.topology {
            _ if !handshake.is_cluster => {}
            Topology::Auto | Topology::Cluster if self.config.is_routed => self.encoder.mark_cluster(),
            Topology::Proxy => {}
            _ => return Err(self.errors.cluster_node()),
        }
        Ok((connection, handshake))
    }

    /// Waits for the first connection attempts. Succeeds if at least one link is connected.
    pub(super) async fn connected(&self) -> Result<()> {
        let links = &self.links;
        links.wait_for(|| (links.was_connected() || links.all_attempted()).then_some(())).await;
        // The other link normally follows at once, but the client works without it.
        let _ = timeout(self.command_timeout(), links.wait_for(|| links.all_attempted().then_some(()))).await;
        links.failure().filter(|_| !links.was_connected()).map_or(Ok(()), Err)
    }

    /// Waits for a usable session. Nothing has been sent if this fails.
    pub(super) async fn session(&self, link: Link, limit: Duration) -> Result<Arc<Session>> {
        let links = &self.links;
        let usable = links.wait_for(|| links.pick(link).map(Ok).or_else(|| self.initial_refusal().map(Err)));
        match self.closed.run_until_cancelled(timeout(self.adapt(limit), usable)).await {
            None => Err(BackendError::closed()),
            Some(Ok(result)) => result,
            Some(Err(_)) => Err(self.no_session(links, link)),
        }
    }

    /// Returns the error that a lazy client reports in its calls instead of in `connect`, such as a wrong password or an
    /// unsupported server.
    pub(super) fn initial_refusal(&self) -> Option<BackendError> {
        self.links.failure().filter(|error| !error.is_temporary() && !self.links.was_connected())
    }

    /// Returns why `link` of `links` has no usable session.
    pub(super) fn no_session(&self, links: &Links, link: Link) -> BackendError {
        if links.is_open(link) {
            return BackendError::overloaded(self.address());
        }
        let cause = links.failure().unwrap_or_else(|| self.errors.disconnected());
        let kind = match cause.kind {
            BackendErrorKind::Denied if links.all_closed() => BackendErrorKind::LoginRefused,
            _ => BackendErrorKind::Unavailable,
        };
        BackendError { kind, ..cause }
    }

    /// Requests the push connection, and waits until its status satisfies `is_ready`. Concurrent callers share
    /// one attempt.
    pub(super) async fn open_push(&self, is_ready: impl Fn(PushStatus) -> bool) -> Result<()> {
        self.push.note_needed(Duration::ZERO);
        let ready = self.push.status.wait_for(|status| {
            if *status == PushStatus::Closed {
                self.push.open.notify_one();
            }
            is_ready(*status)
        });
        self.closed.run_until_cancelled(ready).await;
        if self.closed.is_cancelled() { Err(BackendError::closed()) } else { Ok(()) }
    }

    /// Returns `true` if change tracking is enabled, and the server has not refused it.
    pub(super) fn tracks_changes(&self) -> bool {
        // Redis 6 does not apply `NOLOOP` to scripts, so it would report every renewal as a change.
        self.errors.version().is_none_or(|version| version >= (7, 0))
            && self.config.track_changes
            && self.push.status() != PushStatus::Refused
            && !self.tracking.is_refused()
    }

    /// Reconnects if an error reply shows that the server is a replica, because its address may have moved.
    pub(super) fn check_demotion(&self, reply: &str) {
        if is_demotion(reply) {
            self.note_demotion();
        }
    }

    /// Reconnects, because the server refuses writes.
    pub(super) fn note_demotion(&self) {
        self.process().set_is_replica(true);
        self.links.note_demotion();
    }

    /// Calls a script, over `link` if that is usable, **without waiting for replicas.** A change needs `calls::write`.
    ///
    /// `args` is called a second time only after `NOSCRIPT`, when the script has certainly not run.
    pub(super) fn call_unacknowledged(
        &self,
        link: Link,
        script: &Script,
        limit: impl Into<Timeout>,
        args: impl FnMut() -> Args + Send,
    ) -> impl Future<Output = Result<Value>> {
        self.call_with_session(link, script, limit, args).map_ok(|(value, _)| value)
    }

    /// Like [`call_unacknowledged`](Self::call_unacknowledged), but also returns the session that has carried the reply.
    pub(super) async fn call_with_session(
        &self,
        link: Link,
        script: &Script,
        limit: impl Into<Timeout>,
        mut args: impl FnMut() -> Args + Send,
    ) -> Result<(Value, Arc<Session>)> {
        let limit = limit.into();
        if self.closed.is_cancelled() {
            return Err(BackendError::closed());
        }
        let session = match self.links.pick(link) {
            Some(session) => session,
            None => Box::pin(self.session(link, limit.overdue_after)).await?,
        };
        let mut with_source = self.links.round_trip() >= SLOW_LINK && session.is_first_use(&script.sha);
        let mark = self.admission.mark(link);
        let started = self.clock.now();
        let result = loop {
            let (command, arguments) = args().into_command(script, with_source);
            match self.send(&session, command, arguments, limit).await {
                Err(error) if !with_source && error.details().starts_with("NOSCRIPT") => with_source = true,
                result => break result,
            }
        };
        if is_reply(&result) {
            self.note_answered(link, mark, started);
        }
        metrics::script_call(script.name, result.is_ok());
        tracing::trace!(script = script.name, took = ?self.clock.now().since(started), ok = result.is_ok(), "script");
        Ok((result.map_err(|error| self.failed(&error))?, session))
    }

    /// Also decodes the reply, and closes the connection if it does not match the request.
    pub(super) async fn call_checked<T>(
        &self,
        link: Link,
        script: &Script,
        timeout: Duration,
        args: impl FnMut() -> Args + Send,
        decode: impl FnOnce(Value) -> Result<T>,
    ) -> Result<T> {
        let (value, session) = self.call_with_session(link, script, timeout, args).await?;
        decode(value).inspect_err(|error| self.close_if_shifted(&session, error))
    }

    /// Closes `session` if `error`, from decoding one of its replies, suggests that the reply belongs to another request.
    ///
    /// After a lost reply, each call gets the reply of the next one, so an acquisition can get another lock's success. An
    /// idle connection soon stalls and is replaced, but a busy one would stay shifted.
    pub(super) fn close_if_shifted(&self, session: &Session, error: &BackendError) {
        if error.kind != BackendErrorKind::Protocol {
            return;
        }
        session.ended.cancel();
        let is_due = self.reported.shifted_replies.lock().count(self.clock.now()).is_some();
        if is_due {
            tracing::warn!(
                server = self.address(), %error,
                "closed a connection on which a reply did not match its request; earlier calls may have got the replies \
                 of others, so a lock may have had two holders. Check any proxy between the client and the server"
            );
        }
    }

    /// Tells the link's window of the reply to a command that was sent at `sent`.
    pub(super) fn note_answered(&self, link: Link, mark: Mark, sent: Moment) {
        let sample = Sample { mark, sent, received: self.clock.now(), round_trip: self.links.round_trip() };
        self.admission.note_reply(link, sample);
    }

    /// Sends a command that is not a script, over the background link if that is usable.
    pub(super) async fn command(&self, command: &'static str, arguments: Vec<Bytes>) -> Result<Value> {
        let limit = self.config.command_timeout;
        let session = self.session(Link::Background, limit).await?;
        self.send(&session, command, arguments, limit.into()).await.map_err(|error| self.failed(&error))
    }

    /// Converts the error of a command, and records what it reveals about the server.
    pub(super) fn failed(&self, error: &Error) -> BackendError {
        self.check_demotion(error.details());
        let error = self.errors.command(error);
        if error.redirect.as_deref() == Some(&Redirect::CrossSlot) {
            self.enforces_slots.store(true, Ordering::Relaxed);
        }
        if self.closed.is_cancelled() {
            return BackendError { may_have_run: error.may_have_run, ..BackendError::closed() };
        }
        error
    }

    /// Converts an error that a script has caught for one of its requests.
    pub(super) fn caught(&self, error: &str) -> BackendError {
        self.check_demotion(error);
        self.errors.reply(error).unwrap_or_else(|| BackendError::unexpected_reply(error))
    }

    /// Sends one command over a connection of the locks.
    pub(super) fn send(
        &self,
        session: &Session,
        command: &'static str,
        arguments: Vec<Bytes>,
        limit: Timeout,
    ) -> impl Future<Output = Result<Value, Error>> {
        let limit = Timeout { overdue_after: self.adapt(limit.overdue_after), ..limit };
        self.links.send(session, command, arguments, limit)
    }
}
