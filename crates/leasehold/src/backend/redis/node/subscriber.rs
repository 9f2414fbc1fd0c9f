//! The task that owns the push connection, and passes its pub/sub messages to the engine. It connects on demand, and
//! disconnects when idle.
//!
//! fred's subscription manager is not used, because it misaligns replies.

use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use fred::error::Error;
use fred::types::client::Invalidation;
use fred::types::{Key, Message};
use futures_util::FutureExt as _;
use tokio::time::{Instant, sleep, timeout};
use tracing::{debug, info, warn};

use super::destination::Destination;
use super::push_checks::{is_alive, subscribe};
use super::push_queue::{Overflow, PushQueue, relay};
use super::push_state::PushStatus;
use super::shard_channels::MAX_UNCOUNTED;
use super::shard_subscriber;
use super::state::NodeState;
use crate::backend::api::{BackendError, BackendErrorKind, Push, PushHandler};
use crate::backend::redis::codec::message;
use crate::backend::redis::conn::redial::SHORT_LIFE;
use crate::backend::redis::conn::{Client, Connection, Link, Purpose};
use crate::base::metrics;
use crate::lease::RunId;

/// The longest time that a waiter waits for the push connection to open before it starts to poll.
const OPEN_GRACE: Duration = Duration::from_millis(250);

/// The number of round trips that opening the push connection takes.
const OPEN_ROUND_TRIPS: u32 = 6;

/// An open push connection.
struct Subscription {
    connection: Connection,
    destination: Arc<Destination>,
    /// The server process that sends the messages, if it is known.
    run_id: Option<RunId>,
    messages: PushQueue<Message>,
    invalidations: PushQueue<Invalidation>,
}

enum OpenError {
    /// The connection failed for a reason that is not specific to pub/sub.
    Failed(BackendError),
    /// The user may not subscribe, or the server or proxy does not support it.
    Refused(BackendError),
}

/// Why a subscription ends.
enum End {
    Idle,
    Broken(&'static str),
    Refused(BackendError),
}

/// Runs until the node is closed.
pub(super) async fn run(state: Arc<NodeState>, handler: PushHandler) {
    let subscriber = Subscriber { state: &state, handler };
    state.closed.run_until_cancelled(Box::pin(subscriber.maintain())).await;
}

struct Subscriber<'a> {
    state: &'a NodeState,
    handler: PushHandler,
}

impl Subscriber<'_> {
    async fn maintain(&self) {
        let state = self.state;
        let server = self.state.address();
        if !state.config.push {
            return self.reporting_reconnects(pending()).await;
        }
        let mut subscription = self.open_on_demand().await;
        let mut reopened = false;
        let mut uncounted = 0;
        let mut short_lives = 0_u32;
        loop {
            let previous = state.push.status.replace(PushStatus::Open);
            if previous == PushStatus::Refused {
                info!(server, "the server now allows this client to subscribe");
            }
            // Waiters may have missed a message, or are still registered on the server as polling.
            let was_uncounted = state.push.uncounted.swap(false, Ordering::Relaxed);
            if std::mem::replace(&mut reopened, true) || previous.polls() || was_uncounted {
                self.handler.notify(Push::Missed);
            }
            state.push.counted.store(false, Ordering::Relaxed);
            let opened = Instant::now();
            let mut end = self.serve(&mut subscription).await;
            short_lives = if opened.elapsed() < SHORT_LIFE { short_lives.saturating_add(1) } else { 0 };
            let is_uncounted =
                state.push.uncounted.load(Ordering::Relaxed) && !state.push.counted.load(Ordering::Relaxed);
            uncounted = if is_uncounted { uncounted + 1 } else { 0 };
            if uncounted >= MAX_UNCOUNTED {
                end = self.hidden();
            }
            if let End::Refused(error) = &end {
                self.note_failure(OpenError::Refused(error.clone()), 0);
            } else {
                state.push.status.replace(PushStatus::Closed);
            }
            state.tracking.set(None);
            state.channels.clear();
            let delay = match end {
                End::Idle => {
                    debug!(server, "no waiters; closing the push connection");
                    subscription.connection.close().await;
                    subscription = self.open_on_demand().await;
                    continue;
                }
                End::Broken(reason) => {
                    debug!(server, reason, "reopening the push connection");
                    // Even the first attempt is delayed, so that repeated requests cause no stream of connections.
                    state.retry_delay(short_lives.saturating_sub(1))
                }
                End::Refused(_) => state.config.resubscribe_delay,
            };
            // Closed first, or the server would still count it as a subscriber.
            drop(subscription);
            self.pause(delay).await;
            subscription = match self.open_while_needed().await {
                Some(subscription) => subscription,
                None => self.open_on_demand().await,
            };
            metrics::reconnected("pushes");
        }
    }

    /// Ends a subscription that the server confirms but its scripts do not see, as behind some proxies.
    fn hidden(&self) -> End {
        let message = format!("scripts on {} do not see this client's subscription", self.state.address());
        End::Refused(BackendError::not_applied(BackendErrorKind::Unsupported, message))
    }

    /// Maintains the shard subscriptions, until one of them shows that the connection is unusable.
    async fn serve_shards(&self, client: &Client) -> End {
        let state = self.state;
        let handler = &self.handler;
        if !state.encoder.is_cluster() {
            // A server that hides `INFO` is recognised as a cluster node later.
            state.channels.requested.notified().await;
        }
        let error = tokio::select! {
            biased;
            error = shard_subscriber::maintain(state, client, handler) => error,
            never = shard_subscriber::verify(state, handler) => never,
        };
        match error.map(|error| (state.errors.command(&error), error)) {
            None => self.hidden(),
            Some((decoded, error)) if is_refusal(decoded.kind, error.details()) => End::Refused(decoded),
            Some(_) => End::Broken("a shard subscription failed"),
        }
    }

    /// Waits until the connection is requested, and opens it.
    async fn open_on_demand(&self) -> Subscription {
        let push = &self.state.push;
        loop {
            self.reporting_reconnects(async {
                tokio::select! {
                    biased;
                    () = push.open.notified() => {}
                    () = push.reopen.notified() => {}
                }
            })
            .await;
            if let Some(subscription) = self.open_while_needed().await {
                return subscription;
            }
        }
    }

    /// Tries to open the connection until it succeeds or is no longer needed.
    async fn open_while_needed(&self) -> Option<Subscription> {
        let NodeState { push, config, .. } = self.state;
        let mut failures = 0;
        loop {
            let delay = match self.open_or_start_polling().await {
                Ok(subscription) => {
                    // This attempt has served every request made so far.
                    let _ = (push.open.notified().now_or_never(), push.reopen.notified().now_or_never());
                    return Some(subscription);
                }
                Err(error) => self.note_failure(error, failures),
            };
            failures += 1;
            self.pause(delay).await;
            while push.status() == PushStatus::Refused && push.idle_time() >= config.push_idle_timeout {
                self.reporting_reconnects(sleep(config.resubscribe_delay)).await;
            }
            if push.status() != PushStatus::Refused && self.mark_closed_if_idle() {
                return None;
            }
        }
    }

    /// Waits for `delay`, and until the server is reachable. Waiters poll if that takes long.
    async fn pause(&self, delay: Duration) {
        let state = self.state;
        self.reporting_reconnects(async {
            let mut pause = pin!(async {
                // The outage may end during the delay, or be noticed only then.
                tokio::join!(sleep(delay), state.until_may_connect());
                state.until_may_connect().await;
            });
            if timeout(OPEN_GRACE, &mut pause).await.is_err() {
                if state.push.status() == PushStatus::Closed {
                    self.start_polling(PushStatus::Unavailable);
                }
                pause.await;
            }
        })
        .await;
    }

    /// Makes one attempt, and lets waiters poll if it takes long.
    async fn open_or_start_polling(&self) -> Result<Subscription, OpenError> {
        let mut attempt = pin!(self.open());
        if self.state.push.status() == PushStatus::Closed {
            if self.state.links.round_trip() * OPEN_ROUND_TRIPS < OPEN_GRACE
                && let Ok(result) = timeout(OPEN_GRACE, &mut attempt).await
            {
                return result;
            }
            self.start_polling(PushStatus::Opening);
        }
        attempt.await
    }

    async fn open(&self) -> Result<Subscription, OpenError> {
        let state = self.state;
        let (mut connection, handshake) = state.open(Purpose::Push).await.map_err(OpenError::Failed)?;
        let messages = relay(connection.client.messages());
        let invalidations = relay(connection.client.invalidations());
        let run_id = handshake.run_id.filter(|_| handshake.identity.is_some());
        state.encoder.set_push_run_id(run_id);
        // As part of the handshake, which would be wasted if a busy server were given less time for this step.
        let limit = state.command_timeout().max(state.config.slow_connect_timeout.unwrap_or_default());
        let subscribed = tokio::select! {
            biased;
            subscribed = subscribe(state, &connection.client, limit) => subscribed,
            _ = &mut connection.task => Err(Error::new_canceled()),
        };
        if let Err(error) = subscribed {
            let decoded = state.errors.command(&error);
            let refused = is_refusal(decoded.kind, error.details());
            return Err(if refused { OpenError::Refused(decoded) } else { OpenError::Failed(decoded) });
        }
        let destination = state.destinations.add(&connection, handshake.run_id);
        state.tracking.set(handshake.identity);
        debug!(server = state.address(), "opened the push connection");
        Ok(Subscription { connection, destination, run_id, messages, invalidations })
    }

    /// Records a failed attempt, and returns the delay before the next one.
    fn note_failure(&self, error: OpenError, earlier_failures: u32) -> Duration {
        let state = self.state;
        let server = self.state.address();
        match error {
            OpenError::Refused(error) | OpenError::Failed(error)
                if state.push.status() == PushStatus::Refused =>
            {
                debug!(server, %error, "this client still cannot subscribe");
            }
            OpenError::Refused(error) => {
                warn!(server, %error, "this client cannot subscribe; waiters poll at intervals instead");
                self.start_polling(PushStatus::Refused);
            }
            OpenError::Failed(error) => {
                if earlier_failures == 0 && state.links.pick(Link::Background).is_some() {
                    warn!(server, %error, "cannot open the push connection; waiters poll until it opens");
                } else {
                    debug!(server, %error, "cannot open the push connection");
                }
                self.start_polling(PushStatus::Unavailable);
                return state.retry_delay(earlier_failures + 1);
            }
        }
        state.config.resubscribe_delay
    }

    fn start_polling(&self, status: PushStatus) {
        if self.state.push.status.replace(status).polls() {
            return;
        }
        // Existing waiters expect a message, and would sleep through their grant.
        if status == PushStatus::Opening && self.state.config.is_in_quorum {
            // All servers may have stalled, and a recheck would then move the waiters. The quorum first waits for a majority.
            self.state.silence.notify_one();
        } else {
            self.handler.notify(Push::Missed);
        }
    }

    /// Runs `work` while there is no push connection, and reports reconnects of a command connection meanwhile.
    async fn reporting_reconnects(&self, work: impl Future<Output = ()>) {
        let mut work = pin!(work);
        loop {
            tokio::select! {
                biased;
                () = &mut work => return,
                () = self.state.push.reconnected.notified() => self.handler.notify(Push::Missed),
            }
        }
    }

    /// Passes messages to the handler until the subscription ends.
    async fn serve(&self, subscription: &mut Subscription) -> End {
        let Subscription {
            connection: Connection { client, task },
            destination,
            run_id,
            messages,
            invalidations,
        } = subscription;
        let push = &self.state.push;
        // The pings run concurrently with the loop below, so that a slow reply does not delay grants.
        let mut monitor = pin!(async {
            loop {
                sleep(self.state.config.push_ping_interval).await;
                if self.mark_closed_if_idle() {
                    return End::Idle;
                } else if !is_alive(self.state, client).await {
                    return End::Broken("no reply to a ping");
                }
            }
        });
        let mut shards = pin!(self.serve_shards(client));
        loop {
            tokio::select! {
                biased;
                message = messages.recv() => match message {
                    Some(Ok(message)) => self.dispatch(&message, *run_id),
                    Some(Err(Overflow)) => {
                        debug!(server = self.state.address(), "the push buffer overflowed");
                        self.handler.notify(Push::Missed);
                    }
                    None => return End::Broken("the message stream ended"),
                },
                invalidation = invalidations.recv() => {
                    // An empty list, as after a flush, means that any key may have changed.
                    let keys = match invalidation {
                        Some(Ok(invalidation)) => invalidation.keys,
                        Some(Err(Overflow)) => Vec::new(),
                        None => return End::Broken("the invalidation stream ended"),
                    };
                    self.handler.notify(Push::Changed(keys.into_iter().filter_map(Key::into_string).collect()));
                }
                end = &mut monitor => return end,
                end = &mut shards => return end,
                _ = &mut *task => return End::Broken("the connection ended"),
                () = destination.moved.cancelled() => return End::Broken("the host name has moved"),
                () = push.reopen.notified() => return End::Broken("the server sees no subscriber"),
                () = push.reconnected.notified() => {
                    if subscribe(self.state, client, self.state.command_timeout()).await.is_err() {
                        return End::Broken("the subscription was not confirmed");
                    }
                    self.handler.notify(Push::Missed);
                }
            }
        }
    }

    /// Sets the status to `Closed` if the connection is idle, and returns whether it did.
    ///
    /// A new waiter records its need before it reads the status, so it either keeps the connection open or finds
    /// it closed.
    fn mark_closed_if_idle(&self) -> bool {
        self.state.push.status.update(|status| {
            let idle = self.state.push.idle_time() >= self.state.config.push_idle_timeout;
            if idle {
                *status = PushStatus::Closed;
            }
            idle
        })
    }

    fn dispatch(&self, message: &Message, sender: Option<RunId>) {
        let payload = message.value.as_bytes().and_then(|bytes| str::from_utf8(bytes).ok());
        if let Some(push) =
            payload.and_then(|payload| message::decode(payload, self.state.encoder.client, sender))
        {
            tracing::trace!(?push, "push");
            self.handler.notify(push);
        } else {
            // Any client with access to the channel can publish to it.
            debug!(server = self.state.address(), "ignoring a malformed push message");
        }
    }
}

/// Returns `true` if an error shows that `SUBSCRIBE` is denied or unknown.
fn is_refusal(kind: BackendErrorKind, reply: &str) -> bool {
    let is_reply = reply.starts_with("ERR") || reply.starts_with("unsupported command");
    kind == BackendErrorKind::Denied || (kind == BackendErrorKind::Protocol && is_reply)
}

#[cfg(test)]
mod tests;
