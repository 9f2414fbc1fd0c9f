//! Opens, identifies and closes one connection.
//!
//! Commands and push messages never share a connection, because after a resubscription fred would match replies to the
//! wrong requests.

use std::time::Duration;

use fred::bytes::Bytes;
use fred::error::{Error, ErrorKind};
use fred::types::Value;
use fred::types::config::Config;
use futures_util::future::{OptionFuture, join_all, join5};
use tokio::time::{Instant, timeout};

use super::transport::{Client, Dialer, Purpose, TransportTask};
use crate::backend::api::{BackendError, BackendErrorKind, Result};
use crate::backend::redis::codec::ErrorDecoder;
use crate::backend::redis::codec::error::is_reply;
use crate::lease::RunId;

/// How long a closing connection waits for outstanding replies.
const DRAIN: Duration = Duration::from_millis(500);

/// A connection and the task that drives it. Dropping this value closes the connection.
pub(crate) struct Connection {
    pub(crate) client: Client,
    /// Completes when the connection ends, and must not be polled after that.
    pub(crate) task: TransportTask,
}

/// The result of the handshake.
pub(crate) struct Handshake {
    /// Identifies the server process.
    pub(crate) run_id: Option<RunId>,
    pub(crate) identity: Option<Identity>,
    pub(crate) round_trip: Duration,
    pub(crate) is_cluster: bool,
    /// The reply to `INFO server`, which is empty if the server refuses that. On a command connection, the replies
    /// to `INFO persistence` and `INFO memory` follow it.
    pub(crate) info: String,
}

impl Connection {
    /// Connects, logs in with the credentials in `config` and identifies the server. It takes five round trips, plus
    /// those of TLS: TCP, fred's `AUTH` or `PING`, its `CLIENT ID` and `INFO`, and the handshake.
    pub(super) async fn establish(
        dialer: &dyn Dialer,
        config: &Config,
        purpose: Purpose,
        name: &str,
        errors: &ErrorDecoder,
        limit: Duration,
    ) -> Result<(Self, Handshake)> {
        // Channels do not belong to a database.
        let database = config.database.filter(|database| *database != 0 && purpose == Purpose::Commands);
        let attempt = async {
            let mut connection = Self::connect(dialer, config, errors, limit).await?;
            let handshake = connection.handshake(purpose, name, database, errors).await;
            Ok((connection, handshake.map_err(|error| errors.connect(&error))?))
        };
        let timed_out = |_| Err(errors.connect(&Error::new(ErrorKind::Timeout, "")));
        let (connection, handshake) = timeout(limit, attempt).await.unwrap_or_else(timed_out)?;
        errors.set_version(info_field(&handshake.info, "redis_version:"));
        if info_field(&handshake.info, "loading:") == Some("1") {
            errors.loading.note();
        }
        match unsupported_reason(&handshake.info).filter(|_| purpose != Purpose::Discovery) {
            Some(reason) => Err(BackendError::not_applied(
                BackendErrorKind::Unsupported,
                format!("{} {reason}", errors.address),
            )),
            None => Ok((connection, handshake)),
        }
    }

    /// Connects and logs in.
    pub(super) async fn connect(
        dialer: &dyn Dialer,
        config: &Config,
        errors: &ErrorDecoder,
        limit: Duration,
    ) -> Result<Self> {
        match dialer.dial(config, limit).await {
            Ok((client, task)) => Ok(Self { client, task }),
            Err(error) if config.password.is_some() => Err(errors.login(&error)),
            Err(error) => Err(errors.connect(&error)),
        }
    }

    /// Selects the database, names the connection and reads the client ID and `INFO`, in one round trip.
    /// Only the database is required: an ACL or a proxy may refuse the other commands.
    async fn handshake(
        &mut self,
        purpose: Purpose,
        name: &str,
        database: Option<u8>,
        errors: &ErrorDecoder,
    ) -> Result<Handshake, Error> {
        let request = |command, arguments: &[&str]| self.client.send(command, to_bytes(arguments), None);
        // Maps a permanent refusal to `None`.
        let optional = |reply: Result<Value, Error>| match &reply {
            Err(error)
                if is_reply(&reply) && !errors.reply(error.details()).is_some_and(|it| it.is_temporary()) =>
            {
                Ok(None)
            }
            _ => reply.map(Some),
        };
        let more_sections: &[&str] =
            if purpose == Purpose::Commands { &["persistence", "memory"] } else { &[] };
        let sent = Instant::now();
        let replies = join5(
            OptionFuture::from(database.map(|database| request("SELECT", &[&database.to_string()]))),
            request("CLIENT", &["SETNAME", name]),
            request("INFO", &["server"]),
            // Redis 6 takes only one section at a time.
            join_all(more_sections.iter().map(|section| request("INFO", &[section]))),
            request("CLIENT", &["ID"]),
        );
        let (selected, _named, info, sections, client_id) = tokio::select! {
            biased;
            replies = replies => replies,
            // fred never completes a command that was queued after its task ended.
            _ = &mut self.task => return Err(Error::new_canceled()),
        };
        selected.transpose()?;
        let mut info = optional(info)?.as_ref().map(to_text).unwrap_or_default();
        if !info.is_empty() {
            info.extend(sections.iter().flatten().map(|section| format!("\r\n{}", to_text(section))));
        }
        let identity = Identity::new(&info, optional(client_id)?.and_then(|id| id.as_i64()));
        let is_cluster = mode(&info) == Some("cluster");
        Ok(Handshake { run_id: run_id(&info), identity, round_trip: sent.elapsed(), is_cluster, info })
    }

    /// Closes the connection, after waiting briefly for outstanding replies.
    pub(crate) async fn close(self) {
        if !self.task.is_finished() && !matches!(timeout(DRAIN, self.client.quit()).await, Ok(Ok(()))) {
            tracing::debug!("closing a connection that has not drained in time");
        }
    }
}

/// Returns why a server with this `INFO server` cannot be used, as the rest of a sentence about it.
fn unsupported_reason(info: &str) -> Option<String> {
    if mode(info) == Some("sentinel") {
        return Some(
            "is a Sentinel; use redis-sentinel://host:port[/database]?sentinelServiceName=NAME".into(),
        );
    }
    // Kvrocks reports Redis 4.0.0, but has the commands that the scripts need.
    if info_field(info, "kvrocks_version:").is_some() {
        return None;
    }
    // Valkey reports the Redis version that it is compatible with.
    let version = info_field(info, "redis_version:")?;
    let major: u32 = version.split('.').next()?.parse().ok()?;
    (major < 6).then(|| format!("runs Redis {version}; upgrade it to 6.0 or later"))
}

/// Returns `standalone`, `cluster` or `sentinel`. Valkey has its own name for the field.
fn mode(info: &str) -> Option<&str> {
    info_field(info, "redis_mode:").or_else(|| info_field(info, "server_mode:"))
}

/// Returns the text of a reply such as that to `INFO`, which can repeat any bytes of paths, settings and errors.
pub(crate) fn to_text(reply: &Value) -> String {
    reply.as_str_lossy().unwrap_or_default().into_owned()
}

pub(crate) fn info_field<'a>(info: &'a str, name: &str) -> Option<&'a str> {
    info.lines().find_map(|line| Some(line.strip_prefix(name)?.trim()))
}

/// Identifies one connection to one server process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Identity {
    /// The run ID from `INFO`, which changes with every restart.
    pub(crate) server: String,
    pub(crate) client_id: i64,
    /// The server reports standalone mode.
    pub(crate) standalone: bool,
}

impl Identity {
    fn new(info: &str, client_id: Option<i64>) -> Option<Self> {
        let server = info_field(info, "run_id:").filter(|id| !id.is_empty())?.to_owned();
        Some(Self { server, client_id: client_id?, standalone: mode(info) == Some("standalone") })
    }
}

/// Returns the first 64 of the run ID's 160 random bits.
fn run_id(info: &str) -> Option<RunId> {
    let id = u64::from_str_radix(info_field(info, "run_id:")?.get(..16)?, 16).ok()?;
    (id != 0).then_some(RunId(id))
}

/// Closes the connection `old` on the server, so that its delayed requests never run. Does nothing if `client`,
/// identified by `current`, reaches another server process, where the ID means another connection.
///
/// Returns `false` if the user lacks the permission.
pub(crate) async fn kill(client: &Client, old: &Identity, current: &Identity, limit: Duration) -> bool {
    if old.server != current.server || old.client_id == current.client_id {
        return true;
    }
    let arguments = to_bytes(&["KILL", "ID", &old.client_id.to_string()]);
    let result = client.send("CLIENT", arguments, Some(limit)).await;
    let error = result.as_ref().err().map(fred::error::Error::details);
    tracing::debug!(client_id = old.client_id, error, "asked the server to close the previous connection");
    !result.is_err_and(|error| error.details().starts_with("NOPERM"))
}

pub(crate) fn to_bytes(arguments: &[&str]) -> Vec<Bytes> {
    arguments.iter().map(|argument| Bytes::copy_from_slice(argument.as_bytes())).collect()
}

#[cfg(test)]
mod tests;
