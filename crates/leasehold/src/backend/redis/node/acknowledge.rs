//! The connection on which the client waits for replicas.
//!
//! `WAIT` blocks its connection, and covers only that connection's own writes. Claims and renewals therefore use a
//! third connection, in batches with one `WAIT` at the end. Both scripts write whenever they succeed. Replication is
//! ordered, so an acknowledged renewal also proves that the replicas have the acquisition before it.
//!
//! Automatic reconnection is off for this connection, because `WAIT` on a new connection would succeed at once.

use std::sync::Arc;
use std::time::Duration;

use fred::error::{Error, ErrorKind};
use fred::types::Value;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

use super::ack_job::{Job, Replies, merge_probes};
use super::state::NodeState;
use crate::backend::api::{BackendError, BackendErrorKind, Result};
use crate::backend::redis::codec::error::{ends_connection, is_demotion, is_reply};
use crate::backend::redis::conn::connection::to_bytes;
use crate::backend::redis::conn::transport::Command;
use crate::backend::redis::conn::{Connection, Identity, Link, Purpose};
use crate::lease::RunId;
use crate::types::Ack;

/// The most jobs in one batch, which bounds the time until its replies arrive.
const MAX_JOBS: usize = 4_096;

/// Sends `commands` with the next batch. If the future is dropped before that batch begins, they are not sent.
pub(super) async fn submit(
    state: &NodeState,
    ack: Ack,
    commands: Vec<Command>,
    writes: bool,
    limit: Duration,
) -> Result<Replies> {
    let (result, receiver) = oneshot::channel();
    state
        .ack_jobs
        .send(Job { commands, writes, callers: vec![result] })
        .map_err(|_| BackendError::closed())?;
    // The job may have to wait for the previous batch first.
    timeout(state.adapt(limit) + ack.limit() * 2, receiver)
        .await
        .map_err(|_| BackendError::timed_out(state.address()))?
        .map_err(|_| BackendError { may_have_run: true, ..BackendError::closed() })?
}

/// Sends one batch after another, until the node is closed.
pub(super) async fn run(state: Arc<NodeState>, ack: Ack, mut queue: mpsc::UnboundedReceiver<Job>) {
    let work = async {
        let mut open = None;
        let mut jobs = Vec::new();
        let mut failures = 0;
        while queue.recv_many(&mut jobs, MAX_JOBS).await > 0 {
            if let Err(error) = send_batch(&state, ack, &mut open, &mut jobs).await {
                for job in jobs.drain(..) {
                    job.answer(Err(error.clone()));
                }
            }
            if open.is_some() || state.links.pick(Link::Background).is_none() {
                failures = 0;
            } else {
                sleep(state.retry_delay(failures)).await;
                failures += 1;
            }
        }
    };
    state.closed.run_until_cancelled(Box::pin(work)).await;
}

/// Sends `jobs` and answers them. The connection is left in `open` only if it can take another batch.
async fn send_batch(
    state: &NodeState,
    ack: Ack,
    open: &mut Option<(Connection, Option<RunId>)>,
    jobs: &mut Vec<Job>,
) -> Result<()> {
    let is_current = |(connection, run_id): &(Connection, Option<RunId>)| {
        !connection.task.is_finished() && *run_id == state.links.run_id()
    };
    let (mut connection, run_id) = if let Some(current) = open.take().filter(is_current) {
        current
    } else {
        // During an outage, only the background link tries to connect.
        state.session(Link::Background, state.config.command_timeout).await?;
        let (connection, handshake) = state.open(Purpose::Commands).await?;
        (connection, handshake.identity.as_ref().and_then(Identity::run_id))
    };
    jobs.retain(|job| !job.callers.iter().all(oneshot::Sender::is_closed));
    merge_probes(jobs);
    let counts: Vec<_> = jobs.iter().map(|job| job.commands.len()).collect();
    let waits = jobs.iter().any(|job| job.writes);
    let mut commands: Vec<_> = jobs.iter_mut().flat_map(|job| job.commands.drain(..)).collect();
    commands.extend(waits.then(|| wait_command(ack, ack.replicas, ack.limit())));

    let sent = state.clock.now();
    let result = tokio::select! {
        biased;
        result = connection.client.send_pipeline(commands, state.command_timeout() + ack.limit()) => result,
        _ = &mut connection.task => Err(Error::new_canceled()),
    };
    let mut replies = result.map_err(|error| {
        // Renewals do not use the command connections, so nothing else would notice a frozen server.
        if let (ErrorKind::Timeout, Some(session)) = (error.kind(), state.links.pick(Link::Background)) {
            state.links.note_overdue(&session, sent);
        }
        state.errors.command(&error)
    })?;
    // The address may lead to the new primary by now.
    let is_demoted = replies.iter().any(|reply| reply.as_ref().is_err_and(shows_replica));
    let has_ended = replies.iter().any(|reply| reply.as_ref().is_err_and(ends_connection));
    let acknowledged =
        replies.pop_if(|_| waits).map_or(Ok(()), |reply| check(state, ack, ack.replicas, &reply));
    if waits && acknowledged.is_ok() {
        *state.ack_delay.lock() = state.clock.now().since(sent);
    }
    *open = (!is_demoted && !has_ended).then_some((connection, run_id));
    let mut replies = replies.into_iter();
    for (job, count) in jobs.drain(..).zip(counts) {
        let replies = replies.by_ref().take(count).collect();
        job.answer(Ok(Replies { replies, acknowledged: acknowledged.clone() }));
    }
    Ok(())
}

/// Fails if the server does not offer the command that `ack` needs.
pub(super) async fn verify_support(state: &NodeState, ack: Ack) -> Result<()> {
    let (command, arguments) = wait_command(ack, 0, Duration::from_millis(1));
    let session = state.session(Link::Background, state.config.command_timeout).await?;
    let reply = state.send(&session, command, arguments, state.config.command_timeout.into()).await;
    match check(state, ack, 0, &reply) {
        Err(error) if error.kind != BackendErrorKind::Unacknowledged => Err(error.without_effect()),
        _ => Ok(()),
    }
}

fn wait_command(ack: Ack, replicas: u32, limit: Duration) -> Command {
    // A timeout of zero would wait indefinitely.
    let replicas = replicas.to_string();
    let millis = limit.as_millis().max(1).to_string();
    if ack.fsync {
        ("WAITAOF", to_bytes(&["1", &replicas, &millis]))
    } else {
        ("WAIT", to_bytes(&[&replicas, &millis]))
    }
}

/// Returns `true` if the error of a script or of `WAIT` shows that the server has become a replica.
fn shows_replica(error: &Error) -> bool {
    let reply = error.details();
    is_demotion(reply) || reply.starts_with("UNBLOCKED") || reply.contains("replica instances")
}

/// Interprets the reply to `WAIT` or `WAITAOF`.
fn check(state: &NodeState, ack: Ack, required: u32, reply: &Result<Value, Error>) -> Result<()> {
    let server = state.address();
    let fail = |message| Err(BackendError::maybe_applied(BackendErrorKind::Unacknowledged, message));
    let (on_disk, count) = match reply {
        Ok(Value::Integer(count)) if !ack.fsync => (1, *count),
        Ok(Value::Array(counts)) if ack.fsync => match counts[..] {
            [Value::Integer(on_disk), Value::Integer(count)] => (on_disk, count),
            _ => return Err(BackendError::unexpected_reply("WAITAOF")),
        },
        Ok(_) => return Err(BackendError::unexpected_reply("WAIT")),
        Err(error) if shows_replica(error) => {
            state.links.note_demotion();
            return fail(format!("{server} is no longer a primary, so no replica acknowledged the hold"));
        }
        Err(error) if ends_connection(error) => return Err(state.errors.command(error)),
        Err(error) if !is_reply(reply) || state.errors.command(error).kind == BackendErrorKind::Refusing => {
            return Err(state.errors.command(error));
        }
        Err(error) => {
            let command = if ack.fsync { "WAITAOF" } else { "WAIT" };
            let reason = error.details().split(", with args").next().unwrap_or_default();
            let message =
                format!("{server} refuses {command} ({reason}); allow it, or turn off acknowledgement");
            return Err(BackendError::maybe_applied(BackendErrorKind::Unsupported, message));
        }
    };
    let limit = ack.limit();
    if count < required.into() {
        fail(format!(
            "{count} of {required} replicas acknowledged within {limit:?}; check the replicas of {server}"
        ))
    } else if on_disk < 1 {
        fail(format!("{server} did not write to disk within {limit:?}; set `appendfsync always` on it"))
    } else {
        Ok(())
    }
}
