//! The state that the server value shares with its tasks, and how a script is called.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use fred::bytes::Bytes;
use fred::error::{Error, ErrorKind};
use fred::types::Value;
use fred::types::config::Config;
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::backend::api::{BackendError, BackendErrorKind, Timeout};
use crate::backend::redis::codec::error as fault;
use crate::backend::redis::codec::request::Sender;
use crate::backend::redis::conn::config::NodeConfig;
use crate::backend::redis::conn::connection::{self, Connection, Greeting, Purpose};
use crate::backend::redis::conn::links::{Link, Links};
use crate::backend::redis::conn::session::Session;
use crate::backend::redis::node::batch::Gather;
use crate::backend::redis::node::subscriber::{Signals, Standing};
use crate::backend::redis::node::tracking::TrackingTarget;
use crate::backend::redis::scripts::Script;
use crate::base::backoff::{Backoff, Rng};
use crate::base::{clock, metrics};

/// From this round trip on, a script's first call on a connection carries its source. That costs a few kilobytes,
/// and a `NOSCRIPT` reply would cost another round trip.
const SLOW_LINK: Duration = Duration::from_millis(50);

/// The most round trips that opening a connection takes, TLS included.
const HANDSHAKE_ROUND_TRIPS: u32 = 8;

pub(crate) struct Shared {
    pub(crate) links: Links,
    pub(crate) sender: Sender,
    pub(crate) prefix: String,
    /// In `CLIENT LIST`.
    pub(crate) name: String,
    pub(crate) address: String,
    pub(crate) config: Config,
    pub(crate) tuning: NodeConfig,
    pub(crate) chance: Rng,
    /// Ends every task; calls answer [`BackendErrorKind::Closed`] from then on.
    pub(crate) closed: CancellationToken,
    /// The user may not run `CLIENT KILL`.
    pub(crate) kill_denied: AtomicBool,
    pub(crate) signals: Signals,
    pub(crate) standing: watch::Receiver<Standing>,
    /// One batcher for each link, running on that link's runtime.
    pub(crate) batchers: [Gather; 2],
    pub(crate) ear: TrackingTarget,
    /// Names of holds that were renewed, for the task that has them watched.
    pub(crate) renewed: mpsc::Sender<Vec<Value>>,
}

impl Shared {
    pub(crate) fn address(&self) -> &str {
        &self.address
    }

    pub(crate) fn batcher(&self, link: Link) -> &Gather {
        &self.batchers[link as usize]
    }

    /// Whether waiters have to poll, because there is no push connection.
    #[inline]
    pub(crate) fn polls(&self) -> bool {
        self.standing.borrow().polls()
    }

    // Timeouts.

    /// Adds two round trips to `within`, unless the user has set the command timeout.
    pub(crate) fn adapt(&self, within: Duration) -> Duration {
        if self.tuning.adaptive { within.saturating_add(self.links.round_trip() * 2) } else { within }
    }

    pub(crate) fn command_timeout(&self) -> Duration {
        self.adapt(self.tuning.command_timeout)
    }

    /// The limit for one connection attempt.
    pub(crate) fn connect_timeout(&self) -> Duration {
        let slow = self.tuning.slow_connect_timeout;
        slow.map_or(self.tuning.connect_timeout, |limit| limit.max(self.hung_attempt_after()))
    }

    /// How long a connection attempt runs before another one starts beside it.
    pub(crate) fn hung_attempt_after(&self) -> Duration {
        self.tuning.connect_timeout + self.links.round_trip() * HANDSHAKE_ROUND_TRIPS
    }

    /// The pause before a connection attempt that follows `failures` failed ones.
    pub(crate) fn retry_delay(&self, failures: u32) -> Duration {
        let NodeConfig { retry_delay: first, retry_cap: cap, retry_jitter: jitter, .. } = self.tuning;
        Backoff { first, cap, jitter }.delay(failures, &self.chance).max(Duration::from_millis(1))
    }

    // Connections.

    pub(crate) async fn open(&self, purpose: Purpose) -> Result<(Connection, Greeting), BackendError> {
        Box::pin(Connection::open(&self.config, purpose, &self.name, &self.prefix, self.connect_timeout()))
            .await
    }

    /// Waits for the first connection attempts. Succeeds if at least one link is connected.
    pub(crate) async fn connected(&self) -> Result<(), BackendError> {
        let links = &self.links;
        links.wait_for(|| (links.was_connected() || links.all_attempted()).then_some(())).await;
        // The other link normally follows at once, but the client works without it.
        let _ = timeout(self.command_timeout(), links.wait_for(|| links.all_attempted().then_some(()))).await;
        links.failure().filter(|_| !links.was_connected()).map_or(Ok(()), Err)
    }

    /// Waits for a usable session. Nothing has been sent if this fails.
    pub(crate) async fn session(&self, link: Link, within: Duration) -> Result<Arc<Session>, BackendError> {
        let links = &self.links;
        let usable = links.wait_for(|| match (links.pick(link), links.failure()) {
            (Some(session), _) => Some(Ok(session)),
            // A lazy client reports a wrong password or an unsupported server here instead of in `connect`.
            (None, Some(fault)) if !fault.is_temporary() && !links.was_connected() => Some(Err(fault)),
            (None, _) => None,
        });
        match self.closed.run_until_cancelled(timeout(self.adapt(within), usable)).await {
            None => Err(BackendError::closed()),
            Some(Ok(outcome)) => outcome,
            Some(Err(_)) if links.is_open(link) => {
                Err(BackendError::new(BackendErrorKind::TimedOut, "no reply in time", false))
            }
            Some(Err(_)) => {
                let cause = links.failure().map_or_else(String::new, |fault| format!(": {fault}"));
                Err(BackendError::new(
                    BackendErrorKind::Unavailable,
                    format!("no connection to {}{cause}", self.address),
                    false,
                ))
            }
        }
    }

    // Scripts.

    /// Calls a script over the link that is nearest to the current task.
    pub(super) async fn call(
        &self,
        script: &'static Script,
        within: Duration,
        words: impl FnMut() -> Vec<Bytes> + Send,
    ) -> Result<Value, BackendError> {
        self.call_over(self.links.nearest(), script, within.into(), words).await
    }

    /// Calls a script, over `link` if that is usable. `words` returns the number of keys, the keys and the
    /// arguments. It is called a second time only after `NOSCRIPT`, when the script has certainly not run.
    pub(super) async fn call_over(
        &self,
        link: Link,
        script: &'static Script,
        limit: Timeout,
        mut words: impl FnMut() -> Vec<Bytes> + Send,
    ) -> Result<Value, BackendError> {
        if self.closed.is_cancelled() {
            return Err(BackendError::closed());
        }
        let session = match self.links.pick(link) {
            Some(session) => session,
            None => Box::pin(self.session(link, limit.within)).await?,
        };
        let mut with_source = self.links.round_trip() >= SLOW_LINK && session.is_first_use(script);
        let started = clock::now();
        let outcome = loop {
            let (command, first) = if with_source {
                tracing::debug!(server = self.address(), script = script.name, "sent with its text");
                ("EVAL", Bytes::from_static(script.text.as_bytes()))
            } else {
                ("EVALSHA", script.sha.clone())
            };
            let mut arguments = words();
            arguments.insert(0, first);
            match self.request(&session, command, arguments, limit).await {
                Err(error) if !with_source && fault::is_noscript(&error) => with_source = true,
                outcome => break outcome,
            }
        };
        metrics::script_call(script.name, outcome.is_ok());
        tracing::trace!(script = script.name, took = ?clock::now().since(started), ok = outcome.is_ok(), "script");
        outcome.map_err(|error| {
            let fault = fault::fault(&error, &self.prefix);
            if fault.is_demotion() {
                self.links.note_demotion();
            }
            if self.closed.is_cancelled() {
                BackendError { kind: BackendErrorKind::Closed, ..fault }
            } else {
                fault
            }
        })
    }

    /// Sends one command, and records whether and when the server replied.
    async fn request(
        &self,
        session: &Session,
        command: &'static str,
        arguments: Vec<Bytes>,
        limit: Timeout,
    ) -> Result<Value, Error> {
        let (sent, within) = (clock::now(), self.adapt(limit.within));
        let mut reply = std::pin::pin!(async {
            tokio::select! {
                biased;
                reply = connection::send_raw(&session.client, command, arguments, Some(within + limit.grace)) => reply,
                // fred never answers a command that was queued after its task ended.
                () = session.ended.cancelled() => Err(Error::new(ErrorKind::IO, "Connection closed.")),
            }
        });
        let outcome = if limit.grace.is_zero() {
            reply.await
        } else if let Ok(outcome) = timeout(within, &mut reply).await {
            outcome
        } else {
            self.links.note_overdue(session, sent);
            reply.await
        };
        if fault::is_reply(&outcome) {
            self.links.note_reply(session, sent);
        } else if outcome.as_ref().is_err_and(|error| *error.kind() == ErrorKind::Timeout) {
            self.links.note_overdue(session, sent);
        }
        outcome
    }
}
