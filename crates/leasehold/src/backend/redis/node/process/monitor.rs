//! The task that monitors the current server process.
//!
//! It ends the pause after a restart. It also reads `INFO` at intervals, for the count of replicas, the guard against
//! evictions and the warnings about the server.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join3;
use tokio::time::{Instant, sleep, sleep_until};
use tracing::{debug, info};

use super::reader::Reader;
use super::{PAUSE, Process};
use crate::backend::api::{BackendError, Locks, Push, Result};
use crate::backend::redis::conn::Link;
use crate::backend::redis::conn::connection::{info_field, to_bytes, to_text};
use crate::backend::redis::node::acknowledge::counter::Counter;
use crate::backend::redis::node::acknowledge::listing::Listing;
use crate::backend::redis::node::state::NodeState;
use crate::base::Backoff;

/// The time between readings, unless a hold vanishes or a call waits for the count.
const INTERVAL: Duration = Duration::from_secs(4);

/// The shortest time between readings, however many holds vanish.
const MIN_INTERVAL: Duration = Duration::from_millis(100);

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
            let all =
                join3(end_pauses(&state, &process), poll(&state, &process), check_crdt(&state, &process));
            process.replaced.run_until_cancelled(all).await;
        }
    };
    state.closed.run_until_cancelled(Box::pin(work)).await;
}

/// Ends each pause. Never returns.
async fn end_pauses(state: &NodeState, process: &Process) {
    loop {
        if process.pause().is_none() {
            process.loading.until_noted().await;
        }
        wait_for_holders(state, process).await;
        // After another `LOADING`, the holders need their time again.
        if !process.loading.is_noted() {
            process.pause.replace(None);
            // The waiters rejoin their queues now, or new calls would overtake them.
            state.pushes.notify(Push::Missed);
        }
    }
}

/// Checks this client's holds, and waits until other clients have had the time to check theirs.
async fn wait_for_holders(state: &NodeState, process: &Process) {
    info!(server = state.address(), pause = ?PAUSE, "the server has restarted or was replaced; pausing acquisitions");
    // A server that is loading its data accepts connections, but cannot tell a holder of its loss yet.
    let mut failures = 0_u32;
    while let Some(error) = state.command("PING", Vec::new()).await.err().filter(BackendError::may_recover) {
        process.pause.replace(Some(error.without_effect()));
        sleep(state.retry_delay(failures)).await;
        failures = failures.saturating_add(1);
    }
    process.pause.replace(Some(BackendError::restarted(state.address())));
    process.loading.clear();
    // A reconnect alone checks only the tracked holds.
    state.pushes.notify(Push::Moved(Locks::new(|_| true)));
    sleep(PAUSE).await;
}

/// Takes one reading after another. Never returns.
async fn poll(state: &NodeState, process: &Process) {
    let mut reader = Reader::new(state, process);
    let mut counter = Counter::new(state, process);
    let mut failures = 0_u32;
    loop {
        if let Err(error) = check(state, process, &mut reader, &mut counter).await {
            debug!(server = state.address(), %error, "cannot check the server");
            process.replicas.note_failure(error);
            sleep(RETRIES.delay(failures, &state.rng)).await;
            failures = failures.saturating_add(1);
            continue;
        }
        failures = 0;
        let earliest = Instant::now() + MIN_INTERVAL;
        tokio::select! {
            biased;
            () = state.latest_call.until_new(), if counter.is_resting() || counter.is_due() => {}
            () = process.eviction.until_hold_vanishes() => sleep_until(earliest).await,
            () = sleep(INTERVAL), if !counter.is_resting() || process.eviction.has_volatile_policy() => {}
        }
    }
}

async fn check(
    state: &NodeState,
    process: &Process,
    reader: &mut Reader<'_>,
    counter: &mut Counter<'_>,
) -> Result<()> {
    let info = reader.read().await?;
    if let Some(role) = info_field(&info, "role:") {
        process.set_is_replica(role != "master");
    }
    process.eviction.note_reading(state.address(), &info);
    state.reported.check_info(state.address(), &info);
    counter.update(Listing::parse(&info, process.channel_id.is_some())).await
}

/// Reads the section of Active-Active databases, which a plain `INFO` omits.
async fn check_crdt(state: &NodeState, process: &Process) {
    if let Some(session) = state.links.pick(Link::Background).filter(|_| process.allows_info) {
        let reply = session.client.send("INFO", to_bytes(&["crdt"]), Some(state.command_timeout())).await;
        let info = reply.as_ref().map(to_text).unwrap_or_default();
        state.reported.check_info(state.address(), &info);
    }
}
