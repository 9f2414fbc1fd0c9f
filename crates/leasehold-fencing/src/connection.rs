//! The fred client of a fence or an issuer, and its recovery if this crate has created it.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use fred::clients::Client;
use fred::error::{Error, ErrorKind};
use fred::interfaces::ClientLike;
use fred::types::config::{Config, ReconnectPolicy};
use fred::types::{Builder, ConnectHandle};
use futures_util::FutureExt;
use futures_util::future::join;

/// Limits reconnections while the address still leads to a replica.
const RECONNECT_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(crate) struct Connection {
    pub(crate) client: Client,
    /// `None` for the application's client. Reconnecting that could run the application's own commands twice.
    owned: Option<Arc<Owned>>,
}

struct Owned {
    task: ConnectHandle,
    last_reconnect: Mutex<Option<Instant>>,
}

impl Connection {
    pub(crate) fn borrowed(client: Client) -> Self {
        Self { client, owned: None }
    }

    pub(crate) async fn open(mut config: Config) -> Result<Self, Error> {
        if tokio::runtime::Handle::try_current().is_err() {
            return Err(Error::new(ErrorKind::Config, "connecting needs a tokio runtime"));
        }
        // Otherwise, fred would retry the first connection forever.
        config.fail_fast = true;
        let client = Builder::from_config(config)
            .with_connection_config(|connection| {
                connection.max_command_attempts = 1;
                // Following `ASK` ends fred's task. fred still reloads its slot map after `MOVED`.
                connection.max_redirections = 0;
            })
            .set_policy(ReconnectPolicy::new_exponential(0, 20, 1000, 2))
            .build()?;
        // fred's `init` leaks the task if it is cancelled. `join` polls in order, so the wait cannot miss the result.
        let start = async { Owned { task: client.connect(), last_reconnect: Mutex::new(None) } };
        let (connected, owned) = join(client.wait_for_connect(), start).await;
        connected?;
        Ok(Self { client, owned: Some(Arc::new(owned)) })
    }

    /// Replaces the connection if `error` comes from a replica, because the address may now lead to the new primary.
    pub(crate) fn reconnect_if_demoted(&self, error: &Error) {
        let Some(owned) = &self.owned else { return };
        // Redis 6 wraps the word in the script's error.
        if error.details().contains("READONLY") && owned.take_turn() {
            // The first poll queues the request ahead of later commands. The rest only waits, without a time limit.
            let _ = self.client.force_reconnection().now_or_never();
        }
    }
}

impl Owned {
    /// Returns `true` at most once per [`RECONNECT_INTERVAL`].
    fn take_turn(&self) -> bool {
        let mut last = self.last_reconnect.lock().unwrap_or_else(PoisonError::into_inner);
        let is_due = last.is_none_or(|last| last.elapsed() >= RECONNECT_INTERVAL);
        if is_due {
            *last = Some(Instant::now());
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
