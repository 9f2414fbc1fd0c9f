//! One fred client, and what the results of its calls show about its servers.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use fred::bytes::Bytes;
use fred::clients::Client;
use fred::error::{Error, ErrorKind};
use fred::interfaces::{ClientLike, EventInterface};
use fred::types::config::{Config, Options, ReconnectPolicy, Server};
use fred::types::{Builder, ClusterHash, ConnectHandle, CustomCommand, Key, Value};
use futures_util::FutureExt;
use futures_util::future::{join, join_all};
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::TryRecvError;
use tokio::time::Instant;

use super::silence::Silence;
use crate::call_id::{CallId, refused, unconfirmed};
use crate::frame::frame_to_value;

/// Limits reconnections while the address still leads to a replica.
const RECONNECT_INTERVAL: Duration = Duration::from_secs(1);

/// Replies with its call ID. Unlike `ECHO` or `PING`, it needs no permission that the other scripts do not need.
const ECHO_SCRIPT: &str = "return {ARGV[1]}";

/// The server's reply, which may be an error.
pub(crate) type Reply = Result<Value, Error>;

pub(crate) struct Session {
    pub(crate) client: Client,
    /// `None` for the application's client, which this crate leaves alone.
    owned: Option<Mutex<Owned>>,
}

struct Owned {
    task: ConnectHandle,
    last_reconnect: Option<Instant>,
    errors: Receiver<(Error, Option<Server>)>,
    /// Outside a cluster, the only key is `None`.
    servers: HashMap<Option<Server>, Silence>,
}

impl Session {
    pub(super) fn borrowed(client: Client) -> Self {
        Self { client, owned: None }
    }

    /// Connects, and fails if the first attempt does.
    pub(super) async fn connect(config: Config, connect_timeout: Duration) -> Result<Self, Error> {
        let client = build_client(Config { fail_fast: true, ..config }, connect_timeout)?;
        // fred's `init` leaks the task if it is cancelled. `join` polls in order, so the wait cannot miss the result.
        let (connected, session) =
            join(client.wait_for_connect(), async { Self::start(client.clone()) }).await;
        connected.map(|()| session).map_err(|error| explain_certificate(&client, error))
    }

    /// Returns at once, and keeps trying to connect on the current runtime.
    pub(super) fn connect_lazy(config: Config, connect_timeout: Duration) -> Result<Self, Error> {
        build_client(Config { fail_fast: false, ..config }, connect_timeout).map(Self::start)
    }

    fn start(client: Client) -> Self {
        let errors = client.error_rx();
        let owned = Owned { task: client.connect(), last_reconnect: None, errors, servers: HashMap::new() };
        Self { client, owned: Some(Mutex::new(owned)) }
    }

    /// Returns the cluster node that has `key`, or `None` outside a cluster.
    pub(crate) fn owner(&self, key: &[u8]) -> Option<Server> {
        self.client.is_clustered().then(|| Key::from(key).cluster_owner(&self.client))?
    }

    /// Returns `true` if the client is connected, and the server of `key` has not stopped replying.
    pub(super) fn is_usable(&self, key: &[u8]) -> bool {
        let server = self.owner(key);
        let is_stalled =
            self.owned().is_some_and(|owned| owned.servers.get(&server).is_some_and(Silence::is_stalled));
        self.client.is_connected() && !is_stalled
    }

    /// Sends a command once. `server` is the cluster node to which the `route` leads. Fails if there is no reply.
    ///
    /// Sends a custom command, because fred's script methods ignore `max_attempts`. The route must be in the options,
    /// because fred ignores most values of `CustomCommand::cluster_hash`.
    pub(crate) async fn send(
        &self,
        command: &'static str,
        arguments: Vec<Bytes>,
        server: Option<Server>,
        route: Options,
    ) -> Result<Reply, Error> {
        let client = self.client.with_options(&Options { max_attempts: Some(1), ..route });
        let command = CustomCommand::new_static(command, ClusterHash::FirstKey, false);
        let sent = Instant::now();
        // fred's future is large, and would be part of every caller's.
        let result = Box::pin(client.custom_raw(command, arguments)).await.map(frame_to_value);
        let error = result.as_ref().map_or_else(Some, |reply| reply.as_ref().err());
        self.note_result(server, sent, error);
        result
    }

    /// Pings a cluster node, or the only server.
    pub(crate) async fn ping(&self, server: Option<Server>, timeout: Option<Duration>) -> bool {
        let route = Options { cluster_node: server.clone(), timeout, ..Options::default() };
        self.send("PING", Vec::new(), server, route).await.is_ok_and(|reply| reply.is_ok())
    }

    /// Fails unless the earlier replies of `server` have reached their own calls.
    ///
    /// Once fred has dropped a reply, all later ones on that connection are shifted. A later reply that reaches its own
    /// call therefore confirms the earlier ones.
    ///
    /// Proxies refuse a script without a `key`. Omit it only after a cluster's error, which the key would cause again.
    pub(crate) async fn confirm_reply_order(
        &self,
        key: Option<&[u8]>,
        server: Option<Server>,
        timeout: Duration,
    ) -> Result<(), Error> {
        if self.owned.is_some() {
            // fred drops no reply to this crate's commands.
            return Ok(());
        }
        let mut reconnects = self.client.reconnect_rx();
        let id = CallId::new();
        let arguments: &[&[u8]] = match key {
            Some(key) => &[ECHO_SCRIPT.as_bytes(), b"1", key, id.as_bytes()],
            None => &[ECHO_SCRIPT.as_bytes(), b"0", id.as_bytes()],
        };
        let arguments = arguments.iter().copied().map(Bytes::copy_from_slice).collect();
        let route = Options { cluster_node: server.clone(), timeout: Some(timeout), ..Options::default() };
        let reply = self.send("EVAL", arguments, server.clone(), route).await;
        let reply = reply.map_err(|error| unconfirmed(&error))?;
        id.strip_from(reply.map_err(|error| refused(&error))?)?;
        if has_reconnected(&mut reconnects, server.as_ref()) {
            return Err(unconfirmed(&Error::new(ErrorKind::IO, "the connection was replaced")));
        }
        Ok(())
    }

    /// Also completes if fred closes their connections.
    pub(super) async fn until_stalled_servers_reply(&self) {
        let stalled = self.owned().map_or_else(Vec::new, |owned| {
            let stalled = owned.servers.iter().filter(|(_, silence)| silence.is_stalled());
            stalled.map(|(server, _)| server.clone()).collect()
        });
        join_all(stalled.into_iter().map(|server| self.ping(server, None))).await;
    }

    /// Returns the last connection error since the previous call.
    pub(super) fn take_last_error(&self) -> Option<Error> {
        let mut owned = self.owned()?;
        let mut last = None;
        loop {
            match owned.errors.try_recv() {
                Ok((error, _)) => last = Some(error),
                Err(TryRecvError::Lagged(_)) => {}
                Err(TryRecvError::Empty | TryRecvError::Closed) => return last,
            }
        }
    }

    fn note_result(&self, server: Option<Server>, sent: Instant, error: Option<&Error>) {
        let Some(mut owned) = self.owned() else { return };
        let now = Instant::now();
        let silence = owned.servers.entry(server).or_default();
        match error.map(Error::kind) {
            Some(ErrorKind::Timeout) => silence.note_timeout(sent, now),
            // After a lost connection, fred reconnects by itself.
            _ => silence.note_reply(now),
        }
        // The address of a replica may now lead to the new primary. Redis 6 wraps the word in the script's error.
        let is_demoted = error.is_some_and(|error| error.details().contains("READONLY"));
        if is_demoted && owned.try_begin_reconnect(now) {
            // The first poll queues the request ahead of later commands. The rest only waits, without a time limit.
            let _ = self.client.force_reconnection().now_or_never();
        }
    }

    fn owned(&self) -> Option<MutexGuard<'_, Owned>> {
        Some(self.owned.as_ref()?.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Owned {
    /// Returns `true` at most once per [`RECONNECT_INTERVAL`].
    fn try_begin_reconnect(&mut self, now: Instant) -> bool {
        let is_due = self.last_reconnect.is_none_or(|last| now.duration_since(last) >= RECONNECT_INTERVAL);
        if is_due {
            self.last_reconnect = Some(now);
        }
        is_due
    }
}

impl Drop for Owned {
    fn drop(&mut self) {
        // fred's task and its connections would outlive the client.
        self.task.abort();
    }
}

/// Returns whether `reconnects` may have an event for the cluster node `server`, or for the only server.
pub(crate) fn has_reconnected(reconnects: &mut Receiver<Server>, server: Option<&Server>) -> bool {
    while !reconnects.is_empty() {
        if !reconnects.try_recv().is_ok_and(|other| server.is_some_and(|server| *server != other)) {
            return true;
        }
    }
    false
}

/// Adds the remedy for a cluster that announces IP addresses, but whose certificates list its host name. A default
/// mapping to that name would break the certificates that list only addresses.
fn explain_certificate(client: &Client, error: Error) -> Error {
    // fred keeps only the `Debug` text of rustls's error.
    if !client.is_clustered() || !error.details().contains("NotValidForName") {
        return error;
    }
    let advice = "put the certificate's name into the URL, and if the cluster announces other addresses, use \
                  `Client::redis_fence` of leasehold, or pass `connect` a `Config` with a `TlsHostMapping`";
    Error::new(error.kind().clone(), format!("{}; {advice}", error.details()))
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
