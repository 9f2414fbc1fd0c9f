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
use fred::types::Value;
use tokio::sync::mpsc;

use super::acknowledge;
use super::push_state::PushStatus;
use super::state::NodeState;
use crate::backend::api::{BackendError, Ownership, Push, PushHandler, Renew, Result};
use crate::backend::redis::codec::{reply, request};
use crate::backend::redis::conn::connection::to_bytes;
use crate::backend::redis::conn::{Identity, Link};
use crate::backend::redis::scripts::SCRIPTS;
use crate::base::{Keys, Kind};

/// The number of renewal batches that can wait for their read. Keys beyond that wait for their next renewal.
pub(super) const QUEUE_CAPACITY: usize = 1024;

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
        let _ = state.keys_to_track.try_send(to_bytes(&keys));
    }
}

/// Queues the key of a lock that another library holds, whose release publishes no grant.
pub(super) fn track_foreign(state: &NodeState, keys: &Keys) {
    if state.tracks_changes() {
        let _ = state.keys_to_track.try_send(to_bytes(&[keys.name()]));
    }
}

/// Reads the queued keys until the node is closed. It is a separate task, so that renewals do not wait for it.
pub(super) async fn run(state: Arc<NodeState>, handler: PushHandler, mut queue: mpsc::Receiver<Vec<Bytes>>) {
    let work = async {
        while let Some(keys) = queue.recv().await
            && state.open_push(was_attempted).await.is_ok()
        {
            // Without a push connection, these keys are tracked from their next renewal on.
            let Some(target) = state.tracking.get() else { continue };
            match read(&state, &target, keys.clone()).await {
                // The server reports only later changes. If just some keys are gone, they were probably released.
                Ok(0) => {
                    let names = keys.iter().map(|key| String::from_utf8_lossy(key).into_owned());
                    handler.notify(Push::Changed(names.collect()));
                }
                Ok(_) => {}
                Err(error) => {
                    tracing::debug!(server = state.address(), %error, "cannot enable change tracking");
                    if !error.may_recover() && error.redirect.is_none() {
                        state.tracking.note_refusal(&target);
                    }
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
pub(super) async fn check_shares(state: &NodeState, batch: &[Renew], timeout: Duration) -> Result<Vec<bool>> {
    state.push.note_needed(batch.iter().map(|hold| hold.lease).max().unwrap_or_default());
    state.open_push(was_attempted).await?;
    if let Some(target) = state.tracking.get() {
        let names: Vec<_> = batch.iter().map(|hold| hold.keys.name()).collect();
        match read(state, &target, to_bytes(&names)).await {
            Ok(_) => {}
            Err(error) if error.may_recover() || error.redirect.is_some() => return Err(error),
            Err(_) => state.tracking.note_refusal(&target),
        }
    }
    let value =
        state.call(Link::Background, &SCRIPTS.check_shares, timeout, || request::renew(batch)).await?;
    reply::check_shares(value, batch.len())
}

/// Enables tracking again with every read, so that the read also works on a new connection. Returns the
/// number of keys that exist.
pub(super) async fn read(state: &NodeState, target: &Identity, keys: Vec<Bytes>) -> Result<u64> {
    let commands = vec![
        (
            "CLIENT",
            to_bytes(&["TRACKING", "ON", "REDIRECT", &target.client_id.to_string(), "OPTIN", "NOLOOP"]),
        ),
        ("CLIENT", to_bytes(&["CACHING", "YES"])),
        ("EXISTS", keys),
    ];
    // `NOLOOP` applies to one connection, so this must be the one that renews.
    let replies = if let Some(ack) = state.config.ack {
        acknowledge::submit(state, ack, commands, false, state.config.command_timeout).await?.replies
    } else {
        let session = state.session(Link::Background, state.config.command_timeout).await?;
        let result = session.client.send_pipeline(commands, state.command_timeout()).await;
        result.map_err(|error| state.errors.command(&error))?
    };
    let replies: Result<Vec<_>, _> = replies.into_iter().collect();
    let count = replies.map_err(|error| state.errors.command(&error))?.last().and_then(Value::as_u64);
    count.ok_or_else(|| BackendError::unexpected_reply("EXISTS"))
}
