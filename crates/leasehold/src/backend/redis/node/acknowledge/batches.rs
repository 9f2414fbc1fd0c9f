//! Sends the calls that wait for replicas.
//!
//! They use a [connection of their own](super::connection), one batch at a time, with one `WAIT` at the end of each.

use std::sync::Arc;
use std::time::Duration;

use fred::error::Error;
use fred::types::Value;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

use super::connection::{AckConnection, Acknowledged, read_wait, wait_command};
use super::job::{Job, Replies, Writes, merge_probes};
use super::wait::{History, LONGEST_WAIT, Wait};
use crate::backend::api::{BackendError, BackendErrorKind, Result};
use crate::backend::redis::conn::Link;
use crate::backend::redis::conn::transport::Command;
use crate::backend::redis::node::state::NodeState;
use crate::types::Ack;

/// The most jobs in one batch, which bounds the time until its replies arrive.
const MAX_JOBS: usize = 4_096;

/// The most jobs that wait for their batch. Further callers wait for room.
pub(crate) const QUEUE_CAPACITY: usize = MAX_JOBS * 4;

/// Sends `commands` with the next batch. If the future is dropped before that batch begins, they are not sent.
pub(crate) async fn submit(
    state: &NodeState,
    commands: Vec<Command>,
    writes: Writes,
    limit: Duration,
) -> Result<Replies> {
    let (result, receiver) = oneshot::channel();
    let job = Job { commands, writes, callers: vec![result] };
    let replies = async {
        state.ack_jobs.send(job).await.map_err(|_| BackendError::closed())?;
        receiver.await.map_err(|_| BackendError { may_have_run: true, ..BackendError::closed() })?
    };
    timeout(time_limit(state, limit), replies).await.map_err(|_| BackendError::timed_out(state.address()))?
}

/// Adds the waits for the replicas to `limit`. A job may have to wait for the previous batch first.
pub(crate) fn time_limit(state: &NodeState, limit: Duration) -> Duration {
    state.adapt(limit) + state.config.ack.fixed().map_or(LONGEST_WAIT, Ack::limit) * 2
}

/// Sends one batch after another, until the node is closed.
pub(crate) async fn run(state: Arc<NodeState>, mut queue: mpsc::Receiver<Job>) {
    let work = async {
        let mut open = None;
        let mut jobs = Vec::new();
        let mut history = History::default();
        let mut failures = 0;
        loop {
            tokio::select! {
                biased;
                received = queue.recv_many(&mut jobs, MAX_JOBS) => if received == 0 { return },
                () = sleep(state.config.keep_alive), if open.is_some() => {
                    open = keep_alive(&state, open).await;
                    continue;
                }
            }
            state.routes.note_batch_begun();
            let result = match AckConnection::reuse_or_open(open.take(), &state).await {
                Ok(connection) => send_batch(&state, open.insert(connection), &mut jobs, &mut history).await,
                Err(error) => Err(error),
            };
            if let Err(error) = result {
                state.routes.note_batch_sent();
                for job in jobs.drain(..) {
                    job.answer(Err(error.clone()));
                }
            }
            open = open.filter(|open| open.is_reusable);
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

/// Pings an idle connection, which a proxy or a firewall would otherwise drop. Returns it if it still works.
async fn keep_alive(state: &NodeState, open: Option<AckConnection>) -> Option<AckConnection> {
    let mut connection = open.filter(|open| open.is_current(state))?;
    connection.send(state, vec![("PING", Vec::new())], Duration::ZERO).await.ok()?;
    Some(connection)
}

/// Sends `jobs`, and answers them unless it fails.
async fn send_batch(
    state: &NodeState,
    connection: &mut AckConnection,
    jobs: &mut Vec<Job>,
    history: &mut History,
) -> Result<()> {
    jobs.retain(|job| !job.callers.iter().all(oneshot::Sender::is_closed));
    merge_probes(jobs);
    let counts: Vec<_> = jobs.iter().map(|job| job.commands.len()).collect();
    let writes = jobs.iter().any(|job| !matches!(job.writes, Writes::Never));
    let commands: Vec<_> = jobs.iter_mut().flat_map(|job| job.commands.drain(..)).collect();

    let fixed = state.config.ack.fixed();
    let counted = if writes && fixed.is_none() { Wait::begin(state).await? } else { None };
    if !connection.is_current(state) {
        // The links have moved during the wait for the count, which is that of their new process.
        return Err(state.errors.disconnected());
    }
    let sent = state.clock.now();
    state.routes.note_batch_sent();
    let (replies, touched, acknowledged) =
        match fixed.filter(|_| writes).or(counted.as_ref().map(Wait::first_step)) {
            None => (connection.send(state, commands, Duration::ZERO).await?, Ok(()), Ok(())),
            Some(ack) => {
                let Waited { replies, touched, wait_reply } =
                    send_with_wait(state, connection, commands, jobs, ack).await?;
                let acknowledged = match counted {
                    Some(wait) => wait.finish(connection, wait_reply, history).await,
                    None => check(state, ack, &wait_reply)
                        .inspect(|()| *state.ack_delay.lock() = state.clock.now().since(sent)),
                };
                (replies, touched, acknowledged)
            }
        };

    let is_touch_redirected =
        acknowledged.is_ok() && touched.as_ref().is_err_and(|error| error.redirect.is_some());
    let touched = touched.map_err(BackendError::after_write);
    let mut replies = replies.into_iter();
    for (job, count) in jobs.drain(..).zip(counts) {
        let replies = replies.by_ref().take(count).collect();
        let acknowledged =
            acknowledged.clone().and_then(|()| job.touch().map_or(Ok(()), |_| touched.clone()));
        job.answer(Ok(Replies {
            values: replies,
            run_id: connection.run_id,
            acknowledged,
            is_touch_redirected,
        }));
    }
    Ok(())
}

struct Waited {
    replies: Vec<Result<Value, Error>>,
    /// Whether a touch has preceded `WAIT`.
    touched: Result<()>,
    wait_reply: Result<Value, Error>,
}

/// Sends `commands`, the touch of one of `jobs` if they need one, and `WAIT`.
async fn send_with_wait(
    state: &NodeState,
    connection: &mut AckConnection,
    mut commands: Vec<Command>,
    jobs: &[Job],
    ack: Ack,
) -> Result<Waited> {
    let count = commands.len();
    let touches = || jobs.iter().filter_map(Job::touch);
    commands.extend(connection.write_before_wait(state, touches().next()));
    commands.push(wait_command(ack));
    let mut replies = connection.send(state, commands, ack.limit()).await?;
    let mut last = replies.split_off(count.min(replies.len()));
    if touches().next().is_some() && last.first().is_some_and(Result::is_err) && connection.is_reusable {
        // The server may lack the script, or the error may concern only that job's key.
        let commands = touches().map(|touch| touch.command(true)).chain([wait_command(ack)]).collect();
        last = connection.send(state, commands, ack.limit()).await.map_err(BackendError::after_write)?;
    }
    let wait_reply = last.pop().ok_or_else(|| BackendError::unexpected_reply("WAIT"))?;
    let touched = last.into_iter().reduce(Result::or).map_or(Ok(()), |reply| reply.map(drop));
    Ok(Waited { replies, touched: touched.map_err(|error| state.failed(&error)), wait_reply })
}

/// Fails if the server does not offer the command that `ack` needs.
pub(crate) async fn verify_support(state: &NodeState, ack: Ack) -> Result<()> {
    // Kvrocks refuses a count of 0. Without a write, the command has nothing to wait for on a server with a replica.
    let ack = Ack { replicas: ack.replicas.min(1), ..ack.timeout(Duration::from_millis(1)) };
    let (command, arguments) = wait_command(ack);
    let session = state.session(Link::Background, state.config.command_timeout).await?;
    let reply = state.send(&session, command, arguments, state.config.command_timeout.into()).await;
    match read_wait(state, ack, &reply) {
        Err(error) if error.kind != BackendErrorKind::Unacknowledged => Err(error.without_effect()),
        _ => Ok(()),
    }
}

/// Fails unless `reply` meets the user's fixed requirement.
pub(super) fn check(state: &NodeState, ack: Ack, reply: &Result<Value, Error>) -> Result<()> {
    let Acknowledged { replicas, lacks_fsync } = read_wait(state, ack, reply)?;
    let server = state.address();
    let required = ack.replicas;
    let limit = ack.limit();
    let message = if replicas < required {
        format!(
            "{replicas} of {required} replicas acknowledged within {limit:?}; check the replicas of {server}"
        )
    } else if lacks_fsync {
        format!("{server} did not write to disk within {limit:?}; set `appendfsync always` on it")
    } else {
        return Ok(());
    };
    Err(BackendError::maybe_applied(BackendErrorKind::Unacknowledged, message))
}
