//! One fred client, and what the results of its calls show about its servers.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use fred::clients::Client;
use fred::error::{Error, ErrorKind};
use fred::interfaces::{ClientLike, EventInterface};
use fred::types::config::{Config, ReconnectPolicy, Server};
use fred::types::{Builder, ConnectHandle, Value};
use futures_util::FutureExt;
use futures_util::future::join;
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::TryRecvError;
use tokio::time::{Instant, timeout};

use super::silence::Silence;

/// Limits reconnections while the address still leads to a replica.
const RECONNECT_INTERVAL: Duration = Duration::from_secs(1);

/// How often a waiting call reads the client's state, because fred's `wait_for_connect` can miss a connection.
const STATE_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) struct Session {
    pub(crate) client: Client,
    /// `None` for the application's client, which this crate leaves alone.
    recovery: Option<Mutex<Recovery>>,
}

struct Recovery {
    task: ConnectHandle,
    last_reconnect: Option<Instant>,
    /// The connection errors that `last_error` has not read yet.
    errors: Receiver<(Error, Option<Server>)>,
    last_error: Option<Error>,
    /// Outside a cluster, the only key is `None`.
    servers: HashMap<Option<Server>, Silence>,
    is_stalled: bool,
}

impl Session {
    pub(super) fn borrowed(client: Client) -> Self {
        Self { client, recovery: None }
    }

    /// Connects, and fails if the first attempt does.
    pub(super) async fn connect(config: Config, connect_timeout: Duration) -> Result<Self, Error> {
        let client = build_client(Config { fail_fast: true, ..config }, connect_timeout)?;
        // fred's `init` leaks the task if it is cancelled. `join` polls in order, so the wait cannot miss the result.
        let (connected, session) =
            join(client.wait_for_connect(), async { Self::start(client.clone()) }).await;
        connected.map(|()| session)
    }

    /// Returns at once, and keeps trying to connect on the current runtime.
    pub(super) fn connect_lazy(config: Config, connect_timeout: Duration) -> Result<Self, Error> {
        build_client(Config { fail_fast: false, ..config }, connect_timeout).map(Self::start)
    }

    fn start(client: Client) -> Self {
        let errors = client.error_rx();
        let recovery = Recovery {
            task: client.connect(),
            last_reconnect: None,
            errors,
            last_error: None,
            servers: HashMap::new(),
            is_stalled: false,
        };
        Self { client, recovery: Some(Mutex::new(recovery)) }
    }

    /// Waits for a connection, and returns what remains of `limit`. A call must not wait in fred's queue, which keeps
    /// its command after a timeout.
    pub(crate) async fn wait_until_connected(&self, limit: Duration) -> Result<Duration, Error> {
        if self.recovery.is_none() || self.client.is_connected() {
            return Ok(limit);
        }
        let started = Instant::now();
        let connected = async {
            while !self.client.is_connected() {
                let _ = timeout(STATE_INTERVAL, self.client.wait_for_connect()).await;
            }
        };
        if timeout(limit, connected).await.is_ok() {
            return Ok(limit.saturating_sub(started.elapsed()));
        }
        let message = "Request timed out while there was no connection, so it was not sent";
        let message = match self.recovery().and_then(|mut recovery| recovery.last_error()) {
            Some(cause) => format!("{message}; the last connection error was: {cause}"),
            None => message.to_owned(),
        };
        Err(Error::new(ErrorKind::Timeout, message))
    }

    /// Records the result of a command that was sent to `server` at `sent`.
    pub(crate) fn note_result(&self, server: Option<Server>, sent: Instant, result: &Result<Value, Error>) {
        let Some(mut recovery) = self.recovery() else { return };
        let now = Instant::now();
        let silence = recovery.servers.entry(server).or_default();
        match result.as_ref().map_err(Error::kind) {
            Err(ErrorKind::Timeout) => recovery.is_stalled |= silence.note_timeout(sent, now),
            // After a lost connection, fred reconnects by itself.
            _ => silence.note_reply(now),
        }
        // The address of a replica may now lead to the new primary. Redis 6 wraps the word in the script's error.
        let is_demoted = result.as_ref().is_err_and(|error| error.details().contains("READONLY"));
        if is_demoted && recovery.take_turn(now) {
            // The first poll queues the request ahead of later commands. The rest only waits, without a time limit.
            let _ = self.client.force_reconnection().now_or_never();
        }
    }

    /// Returns `true` if a server has stopped replying.
    pub(super) fn is_stalled(&self) -> bool {
        self.recovery().is_some_and(|recovery| recovery.is_stalled)
    }

    fn recovery(&self) -> Option<MutexGuard<'_, Recovery>> {
        Some(self.recovery.as_ref()?.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Recovery {
    /// Returns `true` at most once per [`RECONNECT_INTERVAL`].
    fn take_turn(&mut self, now: Instant) -> bool {
        let is_due = self.last_reconnect.is_none_or(|last| now.duration_since(last) >= RECONNECT_INTERVAL);
        if is_due {
            self.last_reconnect = Some(now);
        }
        is_due
    }

    fn last_error(&mut self) -> Option<Error> {
        loop {
            match self.errors.try_recv() {
                Ok((error, _)) => self.last_error = Some(error),
                Err(TryRecvError::Lagged(_)) => {}
                Err(TryRecvError::Empty | TryRecvError::Closed) => return self.last_error.clone(),
            }
        }
    }
}

impl Drop for Recovery {
    fn drop(&mut self) {
        // fred's task and its connections would outlive the client.
        self.task.abort();
    }
}

fn build_client(config: Config, connect_timeout: Duration) -> Result<Client, Error> {
    Builder::from_config(config)
        .with_connection_config(|connection| {
            connection.connection_timeout = connect_timeout;
            connection.internal_command_timeout = connect_timeout;
            connection.max_command_attempts = 1;
            // Following `ASK` ends fred's task. fred still reloads its slot map after `MOVED`.
            connection.max_redirections = 0;
            // The check needs a further permission, and refuses every node while one shard is down.
            connection.disable_cluster_health_check = true;
        })
        .set_policy(ReconnectPolicy::new_exponential(0, 20, 1000, 2))
        .build()
}
