//! Replaces a fred client whose server has stopped replying, or that cannot reconnect.
//!
//! fred does not notice a server that stops replying. Its `unresponsive` setting does not help, because each write
//! restarts that timer. Nor does `force_reconnection`: it waits behind a write that is blocked, and keeps the open
//! connections of a cluster.
//!
//! A slow server and a dead connection look the same, and a new login may be refused. The old client therefore stays
//! until its replacement has connected, and is kept if it recovers first.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use fred::error::{Error, ErrorKind};
use fred::interfaces::ClientLike;
use fred::types::config::{ClusterDiscoveryPolicy, Config, ServerConfig};
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

use super::session::Session;
use super::silence::MAX_SILENCE;

/// The limit for each step of the first client's connection attempts, which is fred's default.
const LONG_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The same for a replacement, whose first attempts often reach the server that hangs.
const SHORT_CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// How often the task reads a client's state, because fred's `wait_for_connect` can miss a connection.
const STATE_INTERVAL: Duration = Duration::from_millis(100);

/// The current session, and the task that replaces it.
pub(crate) struct Recovery {
    shared: Arc<Shared>,
    task: JoinHandle<()>,
    /// Changes after each recovery, and closes when the task's runtime shuts down.
    recovered: watch::Receiver<()>,
}

struct Shared {
    state: Mutex<State>,
    /// Notified by a call that cannot use the session.
    is_needed: Notify,
}

struct State {
    session: Arc<Session>,
    /// The last connection error since the session became unusable.
    last_error: Option<Error>,
}

impl Recovery {
    pub(super) async fn connect(config: Config) -> Result<Self, Error> {
        if tokio::runtime::Handle::try_current().is_err() {
            return Err(Error::new(ErrorKind::Config, "connecting needs a tokio runtime"));
        }
        let session = Arc::new(Session::connect(config.clone(), LONG_CONNECT_TIMEOUT).await?);
        let state = Mutex::new(State { session, last_error: None });
        let shared = Arc::new(Shared { state, is_needed: Notify::new() });
        let (sender, recovered) = watch::channel(());
        let task = tokio::spawn(Arc::clone(&shared).run(config, sender));
        Ok(Self { shared, task, recovered })
    }

    /// Waits until the session can take a command on `key`, and also returns what remains of `limit`. A call must not
    /// wait in fred's queue, which keeps its command after a timeout.
    pub(super) async fn usable_session(
        &self,
        key: &[u8],
        limit: Duration,
    ) -> Result<(Arc<Session>, Duration), Error> {
        let shared = &self.shared;
        let usable = || Some(shared.session()).filter(|session| session.is_usable(key));
        if let Some(session) = usable() {
            return Ok((session, limit));
        }
        let started = Instant::now();
        let wait = async {
            let mut recovered = self.recovered.clone();
            recovered.mark_unchanged();
            loop {
                if let Some(session) = usable() {
                    return Ok(session);
                }
                shared.is_needed.notify_one();
                if recovered.changed().await.is_err() {
                    // fred gives the same kind to a command for a client whose task has ended.
                    let message = "the connection's runtime has shut down, so the command was not sent";
                    return Err(Error::new(ErrorKind::Unknown, message));
                }
            }
        };
        if let Ok(session) = timeout(limit, wait).await {
            return Ok((session?, limit.saturating_sub(started.elapsed())));
        }
        let message = "Request timed out while there was no working connection, so it was not sent";
        let message = match &shared.state().last_error {
            Some(cause) => format!("{message}; the last connection error was: {cause}"),
            None => message.to_owned(),
        };
        Err(Error::new(ErrorKind::Timeout, message))
    }
}

impl Drop for Recovery {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Shared {
    async fn run(self: Arc<Self>, config: Config, recovered: watch::Sender<()>) {
        loop {
            self.is_needed.notified().await;
            let old = self.session();
            let old_recovers = async {
                self.until_connected(&old).await;
                old.until_stalled_servers_reply().await;
            };
            let replacement = async {
                if !old.client.is_connected() {
                    // fred usually reconnects by itself.
                    sleep(MAX_SILENCE).await;
                }
                let new = start_replacement(&old, config.clone())?;
                self.until_connected(&new).await;
                Ok::<_, Error>(new)
            };
            tokio::select! {
                biased;
                () = old_recovers => {}
                Ok(new) = replacement => self.state().session = Arc::new(new),
            }
            self.state().last_error = None;
            recovered.send_replace(());
        }
    }

    async fn until_connected(&self, session: &Session) {
        while !session.client.is_connected() {
            if let Some(error) = session.take_last_error() {
                self.state().last_error = Some(error);
            }
            let _ = timeout(STATE_INTERVAL, session.client.wait_for_connect()).await;
        }
    }

    fn session(&self) -> Arc<Session> {
        Arc::clone(&self.state().session)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn start_replacement(old: &Session, mut config: Config) -> Result<Session, Error> {
    if let ServerConfig::Clustered { hosts, policy } = &mut config.server {
        // The failed node may be the only one in the URL. The first client does not ask the known nodes, because a node
        // that hangs would then block all shards for the long timeout.
        hosts.extend(old.client.active_connections());
        *policy = ClusterDiscoveryPolicy::UseCache;
    }
    // The short limit may be the reason why an earlier replacement cannot reconnect.
    let is_limit_in_doubt = !old.client.is_connected()
        && old.client.connection_config().connection_timeout == SHORT_CONNECT_TIMEOUT;
    Session::connect_lazy(
        config,
        if is_limit_in_doubt { LONG_CONNECT_TIMEOUT } else { SHORT_CONNECT_TIMEOUT },
    )
}
