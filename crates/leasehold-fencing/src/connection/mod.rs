//! The fred client of a fence or an issuer, and its recovery if this crate has created it.
//!
//! fred reconnects after a connection has closed, but does not notice a server that stops replying. Its `unresponsive`
//! setting does not help, because each write restarts that timer. Nor does `force_reconnection`: it waits behind a write
//! that is blocked, and keeps the open connections of a cluster. This module therefore replaces the whole client.

mod session;
mod silence;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use fred::clients::Client;
use fred::error::{Error, ErrorKind};
use fred::interfaces::ClientLike;
use fred::types::config::{ClusterDiscoveryPolicy, Config, ServerConfig};
use tokio::runtime::Handle;
use tokio::time::Instant;

pub(crate) use session::Session;

/// The limit for each step of the first client's connection attempts, which is fred's default.
const FIRST_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The shortest such limit for a replacement, whose first attempts often reach the server that hangs.
const MIN_CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Clone)]
pub(crate) enum Connection {
    /// The application's client. Reconnecting it could run the application's own commands twice.
    Borrowed(Arc<Session>),
    Owned(Arc<Owned>),
}

/// The current session, and the settings for its replacement.
pub(crate) struct Owned {
    session: Mutex<Arc<Session>>,
    config: Config,
    connect_timeout: Duration,
    runtime: Handle,
}

impl Connection {
    pub(crate) fn borrowed(client: Client) -> Self {
        Self::Borrowed(Arc::new(Session::borrowed(client)))
    }

    pub(crate) async fn open(mut config: Config) -> Result<Self, Error> {
        let Ok(runtime) = Handle::try_current() else {
            return Err(Error::new(ErrorKind::Config, "connecting needs a tokio runtime"));
        };
        if let ServerConfig::Clustered { policy, .. } = &mut config.server {
            // Otherwise, fred would ask only the nodes in the URL for the slot map.
            *policy = ClusterDiscoveryPolicy::UseCache;
        }
        let started = Instant::now();
        let session = Mutex::new(Arc::new(Session::connect(config.clone(), FIRST_CONNECT_TIMEOUT).await?));
        // A replacement must be able to connect over a slow link too.
        let connect_timeout = MIN_CONNECT_TIMEOUT.max(started.elapsed() * 2);
        Ok(Self::Owned(Arc::new(Owned { session, config, connect_timeout, runtime })))
    }

    /// Returns the session for a new call. The call keeps it open, so a replacement cuts off no call.
    pub(crate) fn session(&self) -> Arc<Session> {
        match self {
            Self::Borrowed(session) => Arc::clone(session),
            Self::Owned(owned) => Arc::clone(&owned.current()),
        }
    }

    /// Gives later calls a new session if a server has stopped replying to the current one.
    pub(crate) fn replace_if_stalled(&self) {
        let Self::Owned(owned) = self else { return };
        let mut current = owned.current();
        if !current.is_stalled() {
            return;
        }
        let mut config = owned.config.clone();
        if let ServerConfig::Clustered { hosts, .. } = &mut config.server {
            // The server that hangs may be the only one in the URL.
            hosts.extend(current.client.active_connections());
        }
        let _runtime = owned.runtime.enter();
        // This cannot fail, because the first session was built from the same configuration.
        if let Ok(replacement) = Session::connect_lazy(config, owned.connect_timeout) {
            *current = Arc::new(replacement);
        }
    }
}

impl Owned {
    fn current(&self) -> MutexGuard<'_, Arc<Session>> {
        self.session.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
