//! Has the server report when a held lock is deleted, overwritten, evicted or flushed, and when another library
//! releases an awaited lock.
//!
//! After each renewal, the client reads the renewed keys with `CLIENT TRACKING` enabled. The server then sends the
//! next change of each key to the push connection. `NOLOOP` excludes this connection's own writes, and `OPTIN`
//! limits tracking to that read.
//!
//! Shared holds are tracked by [`check_shares`] instead, because their records change with every other holder.
//!
//! An invalidation only prompts a check. A change in the round trip between the renewal and the read may be found
//! only by the next renewal, as is every change on a server without tracking.
//!
//! Any write ends the tracking of a key, so the read, an `EXISTS`, follows every renewal. It is not part of the renewal
//! script because Redis 7.0 tracks all of a script's keys on every read, which is slow for batches.
//!
//! Keyspace events were rejected because they need a server setting and go to every client. `BCAST` would report every
//! lock, and tracking without `OPTIN` would notify every waiter of every release.
//!
//! Tracking is off on Redis 6. The design was checked on Redis 7.0.15 and Valkey 9.1.2, but not on Redis 8 or on
//! versions before 7.0.5.

use std::sync::Arc;
use std::time::Duration;

use fred::bytes::Bytes;
use tokio::sync::mpsc;
use tokio::sync::mpsc::error::TrySendError;
use tracing::{debug, info};

use super::acknowledge::job::Writes;
use super::acknowledge::{self, batches};
use super::push_state::PushStatus;
use super::state::NodeState;
use super::warnings::is_new;
use crate::backend::api::{BackendError, Ownership, Push, PushHandler, Renew, Result, ShareState};
use crate::backend::redis::codec::{reply, request};
use crate::backend::redis::conn::connection::to_bytes;
use crate::backend::redis::conn::{Identity, Link};
use crate::backend::redis::scripts::SCRIPTS;
use crate::base::{Keys, Kind};

/// The number of renewal batches that can wait for their read. Keys beyond that wait for their next renewal.
pub(super) const QUEUE_CAPACITY: usize = 1024;

/// The most batches whose reads share a pipeline. In a cluster, most batches have one key.
const MAX_READS: usize = 256;

/// Queues the keys of the successfully renewed holds for tracking.
pub(super) fn track(state: &NodeState, batch: &[Renew], results: &[Result<Ownership>]) {
    if !state.tracks_changes() {
        return;
    }
    let renewed =
        batch.iter().zip(results).filter(|(_, result)| matches!(result, Ok(Ownership::Held { .. })));
    let keys: Vec<_> = renewed
        .filter(|(hold, _)| hold.track && hold.keys.kind() == Kind::Lock)
        .map(|(hold, _)| hold.keys.name())
        .collect();
    if !keys.is_empty() {
        state.push.note_needed(batch.iter().map(|hold| hold.lease).max().unwrap_or_default());
        enqueue(state, &keys);
    }
}

/// Queues the key of a lock that another library holds, whose release publishes no grant.
pub(super) fn track_foreign(state: &NodeState, keys: &Keys) {
    if state.tracks_changes() {
        enqueue(state, &[keys.name()]);
    }
}

fn enqueue(state: &NodeState, keys: &[&str]) {
    if let Err(TrySendError::Full(_)) = state.keys_to_track.try_send(to_bytes(keys))
        && is_new(&state.reported.tracking_overloaded)
    {
        info!(
            server = state.address(),
            "too many locks were renewed at once to track them all; a deleted lock may be noticed only at its next \
             renewal"
        );
    }
}

/// Turns tracking off until the next connection. Locks work without it, so the message is not a warning.
pub(super) fn note_refusal(state: &NodeState, target: &Identity, error: &BackendError) {
    state.tracking.note_refusal(target);
    if state.tracking.is_refused() && !state.closed.is_cancelled() && is_new(&state.reported.tracking_refused)
    {
        info!(
            server = state.address(),
            %error,
            "cannot track keys on this connection; a deleted lock is noticed only at its next renewal, and watches poll"
        );
    }
}

/// Reads the queued keys until the node is closed. It is a separate task, so that renewals do not wait for it.
pub(super) async fn run(state: Arc<NodeState>, handler: PushHandler, mut queue: mpsc::Receiver<Vec<Bytes>>) {
    let work = async {
        loop {
            let mut batches = Vec::new();
            if queue.recv_many(&mut batches, MAX_READS).await == 0
                || state.open_push(was_attempted).await.is_err()
            {
                return;
            }
            // Without a push connection, these keys are tracked from their next renewal on.
            let Some(target) = state.tracking.get() else { continue };
            let counts = read_all(&state, &target, &batches).await.unwrap_or_else(|error| vec![Err(error)]);
            for (keys, count) in batches.iter().zip(counts) {
                match count {
                    // The server reports only later changes. If just some keys are gone, they were probably released.
                    Ok(0) => {
                        let names = keys.iter().map(|key| String::from_utf8_lossy(key).into_owned());
                        handler.notify(Push::Changed(names.collect()));
                    }
                    Ok(_) => {}
                    Err(error) if error.may_recover() || error.redirect.is_some() => {
                        debug!(server = state.address(), %error, "a tracking read failed");
                    }
                    Err(error) => note_refusal(&state, &target, &error),
                }
            }
        }
    };
    state.closed.run_until_cancelled(work).await;
}

fn was_attempted(status: PushStatus) -> bool {
    !matches!(status, PushStatus::Closed | PushStatus::Opening)
}

/// Has the records of shared holds tracked, and then reads whether each hold exists, so that every change is either
/// read or reported.
pub(super) async fn check_shares(
    state: &NodeState,
    batch: &[Renew],
    timeout: Duration,
) -> Result<Vec<ShareState>> {
    state.push.note_needed(batch.iter().map(|hold| hold.lease).max().unwrap_or_default());
    state.open_push(was_attempted).await?;
    if let Some(target) = state.tracking.get() {
        let names: Vec<_> = batch.iter().map(|hold| hold.keys.name()).collect();
        match read(state, &target, to_bytes(&names)).await {
            Ok(_) => {}
            Err(error) if error.may_recover() || error.redirect.is_some() => return Err(error),
            Err(error) => note_refusal(state, &target, &error),
        }
    }
    let value = state
        .call_unacknowledged(Link::Background, &SCRIPTS.check_shares, timeout, || request::renew(batch))
        .await?;
    reply::check_shares(value, batch.len())
}

/// Has `keys` tracked, and returns how many of them exist.
pub(super) async fn read(state: &NodeState, target: &Identity, keys: Vec<Bytes>) -> Result<u64> {
    read_all(state, target, &[keys]).await?.pop().ok_or_else(|| BackendError::unexpected_reply("EXISTS"))?
}

/// Reads each batch with its own command, so the batches may be in different slots, and one may fail alone.
///
/// Enables tracking again every time, so that the reads also work on a new connection.
async fn read_all(state: &NodeState, target: &Identity, batches: &[Vec<Bytes>]) -> Result<Vec<Result<u64>>> {
    let enable = to_bytes(&["TRACKING", "ON", "REDIRECT", &target.client_id.to_string(), "OPTIN", "NOLOOP"]);
    let track_next = to_bytes(&["CACHING", "YES"]);
    let reads = batches.iter().flat_map(|keys| [("CLIENT", track_next.clone()), ("EXISTS", keys.clone())]);
    let commands = std::iter::once(("CLIENT", enable)).chain(reads).collect();
    // `NOLOOP` applies to one connection, so this must be the one that renews.
    let replies = if acknowledge::is_required(state) == Some(true) {
        batches::submit(state, commands, Writes::Never, state.config.command_timeout).await?.values
    } else {
        let session = state.session(Link::Background, state.config.command_timeout).await?;
        let result = session.client.send_pipeline(commands, state.command_timeout()).await;
        result.map_err(|error| state.errors.command(&error))?
    };
    let mut replies = replies.into_iter().map(|reply| reply.map_err(|error| state.errors.command(&error)));
    let mut next = || replies.next().unwrap_or_else(|| Err(BackendError::unexpected_reply("EXISTS")));
    next()?;
    let counts = batches.iter().map(|_| {
        let tracked = next();
        let count = next();
        tracked.and(count)?.as_u64().ok_or_else(|| BackendError::unexpected_reply("EXISTS"))
    });
    Ok(counts.collect())
}
