//! The task that monitors the current server process.
//!
//! It ends the pause after a restart. It also reads `INFO` at intervals, for the count of replicas, the guard against
//! evictions and the warnings about the server.

use std::sync::Arc;
use std::time::Duration;

use fred::types::Value;
use futures_util::future::join;
use tokio::time::{Instant, sleep, sleep_until};
use tracing::{debug, info};

use super::Process;
use crate::backend::api::{BackendError, Locks, Push, Result};
use crate::backend::redis::codec::error::{ends_connection, is_reply};
use crate::backend::redis::conn::Link;
use crate::backend::redis::node::acknowledge::counter::Counter;
use crate::backend::redis::node::acknowledge::listing::Listing;
use crate::backend::redis::node::hazards;
use crate::backend::redis::node::state::NodeState;
use crate::base::Backoff;

/// The pause after a restart. Other clients need up to a second to reconnect, and then have to renew their holds.
const PAUSE: Duration = Duration::from_secs(3);

/// The time between readings, unless a hold vanishes or a call waits for the count.
const INTERVAL: Duration = Duration::from_secs(4);

/// The shortest time between readings, however many holds vanish.
const MIN_INTERVAL: Duration = Duration::from_millis(100);

/// A client without a call for this long is idle.
const IDLE_AFTER: Duration = Duration::from_secs(30);

/// The delays after failed readings and counts. On a cluster, a count can open connections to four primaries.
const RETRIES: Backoff = Backoff {
    first: Duration::from_millis(100),
    cap: Duration::from_secs(2),
    jitter: Duration::from_millis(50),
};

/// Monitors each process that the node reaches, until the node is closed.
pub(crate) async fn run(state: Arc<NodeState>) {
    let work = async {
        state.links.wait_for(|| state.links.was_connected().then_some(())).await;
        loop {
            let process = state.process();
            process
                .replaced
                .run_until_cancelled(join(end_pause(&state, &process), poll(&state, &process)))
                .await;
        }
    };
    state.closed.run_until_cancelled(Box::pin(work)).await;
}

/// Checks this client's holds, and ends the pause once other clients have had the time to check theirs.
async fn end_pause(state: &NodeState, process: &Process) {
    let Some(restarted) = process.pause() else { return };
    info!(server = state.address(), pause = ?PAUSE, "the server has restarted; pausing acquisitions");
    // A server that is loading its data accepts connections, but cannot tell a holder of its loss yet.
    let mut failures = 0_u32;
    while let Some(error) = state.command("PING", Vec::new()).await.err().filter(BackendError::may_recover) {
        process.pause.replace(Some(error.without_effect()));
        sleep(state.retry_delay(failures)).await;
        failures = failures.saturating_add(1);
    }
    process.pause.replace(Some(restarted));
    // A reconnect alone checks only the tracked holds.
    state.pushes.notify(Push::Moved(Locks::new(|_| true)));
    sleep(PAUSE).await;
    process.pause.replace(None);
    // The waiters rejoin their queues now, or new calls would overtake them.
    state.pushes.notify(Push::Missed);
}

/// Takes one reading after another. Never returns.
async fn poll(state: &NodeState, process: &Process) {
    let mut counter = Counter::new(state, process);
    let mut called_at = Instant::now();
    let mut failures = 0_u32;
    let hazards = async {
        if process.allows_info {
            hazards::check_active_active(state).await;
        }
    };
    let (mut info, ()) = join(read_info(state, process), hazards).await;
    loop {
        if state.latest_call.take_is_new() {
            called_at = Instant::now();
        }
        match apply(state, process, &mut counter, info, called_at.elapsed() >= IDLE_AFTER).await {
            Ok(is_resting) => {
                failures = 0;
                let earliest = Instant::now() + MIN_INTERVAL;
                tokio::select! {
                    biased;
                    () = state.latest_call.until_new(), if is_resting || counter.is_due() => {}
                    () = process.eviction.until_hold_vanishes() => sleep_until(earliest).await,
                    () = sleep(INTERVAL), if !is_resting || process.eviction.has_volatile_policy() => {}
                }
            }
            Err(error) => {
                debug!(server = state.address(), %error, "cannot check the server");
                process.replicas.note_failure(error);
                sleep(RETRIES.delay(failures, &state.rng)).await;
                failures = failures.saturating_add(1);
            }
        }
        info = read_info(state, process).await;
    }
}

/// Applies a reading. Returns `true` if the replicas are not counted again until the next call.
async fn apply(
    state: &NodeState,
    process: &Process,
    counter: &mut Counter<'_>,
    info: Result<String>,
    is_idle: bool,
) -> Result<bool> {
    let info = info?;
    process.eviction.note_reading(state.address(), &info);
    hazards::check(state, &info);
    let listing = Listing::parse(&info, process.channel_id.is_some());
    // Some services that hide their replicas bill each command.
    let is_resting = is_idle && listing == Listing::Hidden;
    if is_resting {
        counter.rest();
    } else {
        counter.update(listing).await?;
    }
    Ok(is_resting)
}

/// Returns the reply to `INFO`, which is empty if the server refuses the command.
async fn read_info(state: &NodeState, process: &Process) -> Result<String> {
    let session = state.session(Link::Background, state.config.command_timeout).await?;
    // Each denied `INFO` would enter the server's ACL log.
    if !process.allows_info {
        return Ok(String::new());
    }
    // Redis 6 cannot select several sections. This bypasses the link's timing, so that an idle client does not replace
    // connections to a slow server.
    let reply = session.client.send("INFO", Vec::new(), Some(state.command_timeout())).await;
    if let Err(error) = &reply {
        // A proxy can refuse the command with any text.
        let is_temporary = state.errors.reply(error.details()).is_some_and(|error| error.is_temporary());
        if !is_reply(&reply) || ends_connection(error) || is_temporary {
            return Err(state.errors.command(error));
        }
    }
    Ok(reply.ok().and_then(Value::into_string).unwrap_or_default())
}
