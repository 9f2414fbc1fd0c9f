//! Opens a connection with current credentials, and logs in again before they expire.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use fred::types::config::Config;
use tokio::time::sleep;
use tracing::{debug, warn};

use super::connection::{Connection, Handshake, to_bytes};
use super::endpoint::Endpoint;
use super::provider::{Issued, Provider};
use super::transport::{Client, Dialer, Purpose, TransportTask};
use crate::backend::api::{BackendErrorKind, Result};
use crate::backend::redis::codec::ErrorDecoder;
use crate::base::{Moment, Subscriber, clock};

/// The bounds of the delay after a failed attempt, which is an eighth of the time until the credentials expire.
const MIN_DELAY: Duration = Duration::from_millis(250);
const MAX_DELAY: Duration = Duration::from_secs(30);

impl Connection {
    /// Makes one attempt to connect, log in and identify the server. `limit` applies separately to the wait for the
    /// endpoint's credentials provider.
    ///
    /// If the provider's credentials expire, a command connection logs in again automatically. A push connection ends
    /// when new credentials are ready, and the caller must open another.
    pub(crate) async fn open(
        dialer: &Arc<dyn Dialer>,
        endpoint: &Endpoint,
        purpose: Purpose,
        name: &str,
        errors: &ErrorDecoder,
        limit: Duration,
    ) -> Result<(Self, Handshake)> {
        let config = endpoint.config()?;
        let Some(provider) = &endpoint.provider else {
            return Self::establish(&**dialer, &config, purpose, name, errors, limit).await;
        };
        let started = clock::now();
        loop {
            let issued = provider.usable(limit).await?;
            let result =
                Self::establish(&**dialer, &issued.apply(config.clone()), purpose, name, errors, limit).await;
            provider.note_login(&issued, &result);
            let (connection, handshake) = match result {
                // The credentials are from an earlier call, so the provider may have better ones.
                Err(error) if error.kind == BackendErrorKind::Denied && issued.received_at < started => {
                    continue;
                }
                result => result?,
            };
            let client = connection.client.clone();
            let provider = Arc::clone(provider);
            let relogin = Relogin {
                client,
                dialer: Arc::clone(dialer),
                config,
                purpose,
                provider,
                errors: errors.clone(),
                limit,
            };
            return Ok((connection.until(relogin.run(issued)), handshake));
        }
    }

    /// Runs `work` for as long as the connection is open, and closes the connection if `work` completes.
    fn until(mut self, work: impl Future<Output = ()> + Send + 'static) -> Self {
        let client = self.client.clone();
        let task = async move {
            tokio::select! {
                biased;
                ended = &mut self.task => ended.unwrap_or(Ok(())),
                () = work => Ok(()),
            }
        };
        Self { client, task: TransportTask::new(tokio::spawn(Subscriber::current().around(task))) }
    }
}

struct Relogin {
    client: Client,
    dialer: Arc<dyn Dialer>,
    config: Config,
    purpose: Purpose,
    provider: Arc<Provider>,
    errors: ErrorDecoder,
    /// The limit for each step of an attempt.
    limit: Duration,
}

impl Relogin {
    /// Logs in again whenever the connection's credentials become stale. A failure never ends the connection, which
    /// the server may well keep open.
    ///
    /// A subscribed connection cannot send `AUTH`, so for it this returns as soon as it can be replaced.
    async fn run(self, mut current: Arc<Issued>) {
        while current.expires_at != Moment::NEVER {
            clock::sleep_until(current.stale_at).await;
            current = self.retry(current.expires_at).await;
            if self.purpose == Purpose::Push {
                return;
            }
            debug!(server = self.errors.address, "logged in again");
        }
        pending::<()>().await;
    }

    async fn retry(&self, expires_at: Moment) -> Arc<Issued> {
        let server = &self.errors.address;
        let mut failed_before = false;
        loop {
            let error = match self.attempt().await {
                Ok(issued) => return issued,
                Err(error) => error,
            };
            let remaining = expires_at.since(clock::now());
            if std::mem::replace(&mut failed_before, true) {
                debug!(server, %error, ?remaining, "still cannot log in again");
            } else {
                warn!(server, %error, ?remaining, "cannot log in again before the credentials expire; retrying");
            }
            sleep((remaining / 8).clamp(MIN_DELAY, MAX_DELAY)).await;
        }
    }

    async fn attempt(&self) -> Result<Arc<Issued>> {
        let issued = self.provider.fresh(self.limit).await?;
        let config = issued.apply(self.config.clone());
        let result = self.log_in(&config).await;
        self.provider.note_login(&issued, &result);
        result.map(|()| issued)
    }

    async fn log_in(&self, config: &Config) -> Result<()> {
        // fred closes a connection whose `AUTH` is refused, so the credentials are tried on a new connection first.
        match Connection::connect(&*self.dialer, config, &self.errors, self.limit).await.map(drop) {
            trial if self.purpose == Purpose::Push => trial,
            Err(error) if error.kind == BackendErrorKind::Denied => Err(error),
            // A server that accepts no more connections still accepts `AUTH`.
            _ => {
                let arguments: Vec<&str> =
                    config.username.iter().chain(&config.password).map(String::as_str).collect();
                let reply = self.client.send("AUTH", to_bytes(&arguments), Some(self.limit)).await;
                reply.map(drop).map_err(|error| self.errors.login(&error))
            }
        }
    }
}
