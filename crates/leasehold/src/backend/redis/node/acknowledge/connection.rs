//! A connection on which the client waits for replicas.
//!
//! `WAIT` blocks its connection, and covers only that connection's own writes. Automatic reconnection is off, because
//! `WAIT` on a new connection would succeed at once.

use std::sync::Arc;
use std::time::Duration;

use fred::error::{Error, ErrorKind};
use fred::types::Value;
use tokio::time::timeout;

use super::job::Touch;
use crate::backend::api::{BackendError, BackendErrorKind, Result};
use crate::backend::redis::codec::error::{ends_connection, is_demotion, is_reply};
use crate::backend::redis::conn::connection::{info_field, to_bytes, to_text};
use crate::backend::redis::conn::transport::Command;
use crate::backend::redis::conn::{Connection, Endpoint, Link, Purpose};
use crate::backend::redis::node::destination::Destination;
use crate::backend::redis::node::process::Process;
use crate::backend::redis::node::state::NodeState;
use crate::lease::RunId;
use crate::types::Ack;

/// The most connections that one attempt opens, if the address also leads to replicas.
const MAX_OPENS: usize = 8;

/// Parts of the errors with which servers and proxies refuse a command, in lower case. The last is that of `WAITAOF`.
const REFUSALS: [&str; 5] =
    ["unknown command", "unsupported command", "not allowed", "not support", "appendonly is disabled"];

pub(crate) struct AckConnection {
    connection: Connection,
    destination: Arc<Destination>,
    pub(super) run_id: Option<RunId>,
    /// The process of the links when the connection opened.
    process: Arc<Process>,
    is_kvrocks: bool,
    /// The connection has carried the source of `touch.lua`.
    has_sent_touch: bool,
    /// The latest pipeline has had all its replies, and none of them rules out another.
    pub(super) is_reusable: bool,
}

impl AckConnection {
    /// Returns `open` if it is still current, and otherwise a new connection.
    pub(super) async fn reuse_or_open(open: Option<Self>, state: &NodeState) -> Result<Self> {
        if let Some(current) = open.filter(|open| open.is_current(state)) {
            return Ok(current);
        }
        // During an outage, only the background link tries to connect.
        let address =
            state.session(Link::Background, state.config.command_timeout).await?.client.resolved_address();
        let mut endpoint = state.endpoint.clone();
        for _ in 0..MAX_OPENS {
            let mut opened = Self::open(state, &endpoint).await?;
            if opened.run_id == state.links.run_id() {
                return Ok(opened);
            } else if !opened.reaches_replica(state).await? {
                return opened.once_links_follow(state).await;
            }
            // A host name may keep giving the replica's address first. Behind a load balancer, only another attempt helps.
            endpoint = address.map_or(endpoint, |address| state.endpoint.pinned(address));
        }
        let message =
            format!("new connections to {} reach a replica; use an address of the primary", state.address());
        Err(BackendError::not_applied(BackendErrorKind::Unavailable, message))
    }

    async fn open(state: &NodeState, endpoint: &Endpoint) -> Result<Self> {
        let (connection, handshake) = state.open_at(endpoint, Purpose::Commands).await?;
        Ok(Self {
            destination: state.destinations.add(&connection, handshake.run_id),
            connection,
            run_id: handshake.run_id,
            process: state.process(),
            is_kvrocks: info_field(&handshake.info, "kvrocks_version:").is_some(),
            has_sent_touch: false,
            is_reusable: true,
        })
    }

    /// Moves the links to the new primary that this connection has reached. Only their process has a count and a pause.
    async fn once_links_follow(self, state: &NodeState) -> Result<Self> {
        if !self.is_current(state) {
            state.links.note_demotion();
        }
        let followed = state.links.wait_for(|| self.is_current(state).then_some(()));
        timeout(state.command_timeout(), followed).await.map_err(|_| {
            let message =
                format!("connections to {} reach different primaries; check its address", state.address());
            BackendError::not_applied(BackendErrorKind::Unavailable, message)
        })?;
        Ok(self)
    }

    async fn reaches_replica(&mut self, state: &NodeState) -> Result<bool> {
        let mut replies =
            self.send(state, vec![("INFO", to_bytes(&["replication"]))], Duration::ZERO).await?;
        let info = replies.pop().and_then(|reply| reply.as_ref().map(to_text).ok()).unwrap_or_default();
        Ok(info_field(&info, "role:") == Some("slave"))
    }

    /// Returns `true` if the connection can take a pipeline, and leads to the same process as the links.
    pub(super) fn is_current(&self, state: &NodeState) -> bool {
        // A proxy may report the run ID of another server on each connection.
        let is_same_proxy = self.process.channel_id.is_none() && !self.process.replaced.is_cancelled();
        self.is_reusable
            && !self.connection.task.is_finished()
            && !self.destination.moved.is_cancelled()
            && (self.run_id == state.links.run_id() || is_same_proxy)
    }

    /// Returns the write that precedes `WAIT`, if a job has asked for a `touch` or the server needs one.
    pub(super) fn write_before_wait(&mut self, state: &NodeState, touch: Option<&Touch>) -> Option<Command> {
        // Kvrocks asks its replicas for an acknowledgement only when it sends them a write. It also skips a write that
        // changes nothing, such as that of a renewal without an extension.
        let Some(touch) = touch else { return self.is_kvrocks.then(|| state.latest_call.touch())? };
        // A `NOSCRIPT` reply would cost a second wait for the replicas.
        Some(touch.command(!std::mem::replace(&mut self.has_sent_touch, true)))
    }

    /// Sends a pipeline whose `WAIT` may block for `wait`. After an error, the connection must not be used again.
    pub(super) async fn send(
        &mut self,
        state: &NodeState,
        commands: Vec<Command>,
        wait: Duration,
    ) -> Result<Vec<Result<Value, Error>>> {
        self.is_reusable = false;
        let sent = state.clock.now();
        let result = tokio::select! {
            biased;
            result = self.connection.client.send_pipeline(commands, state.command_timeout() + wait) => result,
            _ = &mut self.connection.task => Err(Error::new_canceled()),
        };
        let replies = result.map_err(|error| {
            // Renewals do not use the command connections, so nothing else would notice a frozen server.
            if let (ErrorKind::Timeout, Some(session)) = (error.kind(), state.links.pick(Link::Background)) {
                state.links.note_overdue(&session, sent);
            }
            state.errors.command(&error)
        })?;
        // After a demotion, the address may lead to the new primary.
        let mut errors = replies.iter().filter_map(|reply| reply.as_ref().err());
        self.is_reusable = !errors.any(|error| shows_replica(error) || ends_connection(error));
        Ok(replies)
    }
}

pub(super) fn wait_command(ack: Ack) -> Command {
    let replicas = ack.replicas.to_string();
    // A timeout of zero would wait indefinitely.
    let millis = ack.limit().as_millis().max(1).to_string();
    if ack.fsync {
        ("WAITAOF", to_bytes(&["1", &replicas, &millis]))
    } else {
        ("WAIT", to_bytes(&[&replicas, &millis]))
    }
}

/// Who has the writes of a connection.
pub(super) struct Acknowledged {
    pub(super) replicas: u32,
    /// `WAITAOF` has found that the primary has not written them to disk.
    pub(super) lacks_fsync: bool,
}

/// Interprets the reply to [`wait_command`]. Fails with `Unsupported` if the server refuses the command.
///
/// Each error may follow an applied write, so it has `may_have_run` and no redirection.
pub(super) fn read_wait(state: &NodeState, ack: Ack, reply: &Result<Value, Error>) -> Result<Acknowledged> {
    let server = state.address();
    let command = if ack.fsync { "WAITAOF" } else { "WAIT" };
    let (on_disk, replicas) = match reply {
        Ok(Value::Integer(replicas)) if !ack.fsync => (1, *replicas),
        Ok(Value::Array(counts)) if ack.fsync => match counts[..] {
            [Value::Integer(on_disk), Value::Integer(replicas)] => (on_disk, replicas),
            _ => return Err(BackendError::unexpected_reply(command)),
        },
        Ok(_) => return Err(BackendError::unexpected_reply(command)),
        Err(error) if shows_replica(error) => {
            state.note_demotion();
            let message = format!("{server} is no longer a primary, so no replica acknowledged the write");
            return Err(BackendError::maybe_applied(BackendErrorKind::Unacknowledged, message));
        }
        Err(error) => {
            let decoded = state.errors.command(error);
            if ends_connection(error) || !is_reply(reply) || decoded.kind == BackendErrorKind::Refusing {
                return Err(BackendError { redirect: None, ..decoded }.after_write());
            }
            return Err(explain_error(state, command, error));
        }
    };
    state.process().replicas.note_wait_worked();
    let replicas = replicas.try_into().map_err(|_| BackendError::unexpected_reply(command))?;
    Ok(Acknowledged { replicas, lacks_fsync: on_disk < 1 })
}

/// Converts an error reply to `command` that is not one of the server's known states.
fn explain_error(state: &NodeState, command: &str, error: &Error) -> BackendError {
    const TURN_OFF: &str = "turn off acknowledgement with `?replicas=0`";
    let server = state.address();
    let reason = error.details().split(", with args").next().unwrap_or_default();
    let lower_case = reason.to_ascii_lowercase();
    let reads_as_refusal = REFUSALS.iter().any(|refusal| lower_case.contains(refusal));
    // A proxy can reply with any error while it replaces its primary.
    if reason.starts_with("NOPERM") || (reads_as_refusal && !state.process().replicas.has_wait_worked()) {
        let message = format!("{server} refuses {command} ({reason}); allow it, or {TURN_OFF}");
        return BackendError::maybe_applied(BackendErrorKind::Unsupported, message);
    }
    let message = format!("{command} failed on {server} ({reason}); if that persists, {TURN_OFF}");
    BackendError::maybe_applied(BackendErrorKind::Unavailable, message)
}

/// Returns `true` if the error of a script or of `WAIT` shows that the server has become a replica.
fn shows_replica(error: &Error) -> bool {
    let reply = error.details();
    is_demotion(reply) || reply.starts_with("UNBLOCKED") || reply.contains("replica instances")
}
