//! The task that has new holds acknowledged, by renewals that extend nothing.
//!
//! The holds that arrive during one wait for the replicas share their scripts in the next.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::ack_job::Confirmation;
use super::acknowledge;
use super::extend::{self, Lookup};
use super::state::NodeState;
use crate::backend::api::{BackendError, Ownership, Renew, Result};

/// The most holds that wait in the queue, and the most in one round. Further callers wait for room.
pub(super) const QUEUE_CAPACITY: usize = 4_096;

/// The most holds in one script, which blocks the server while it runs.
const MAX_BATCH: usize = 256;

/// Waits until the replicas have `hold`, and returns what remains of it.
pub(super) async fn confirm(
    state: &NodeState,
    hold: &Renew,
    limit: Duration,
    lookup: Lookup,
) -> Result<Ownership> {
    if lookup == Lookup::Normal {
        match submit(state, hold, limit).await {
            // The redirection may concern another hold of the script.
            Err(error) if error.redirect.is_some() => {}
            result => return result,
        }
    }
    let mut results =
        Box::pin(extend::renew(state, std::slice::from_ref(hold), limit.into(), lookup)).await?;
    results.pop().ok_or_else(|| BackendError::unexpected_reply("renew"))?
}

async fn submit(state: &NodeState, hold: &Renew, limit: Duration) -> Result<Ownership> {
    let _unconfirmed = state.admission.count_unconfirmed(state.links.nearest());
    let (caller, receiver) = oneshot::channel();
    let confirmed = async {
        state.confirmations.send(Confirmation { hold: hold.clone(), caller }).await.ok()?;
        receiver.await.ok()
    };
    timeout(acknowledge::time_limit(state, limit), confirmed)
        .await
        .map_err(|_| BackendError::timed_out(state.address()))?
        .ok_or_else(BackendError::closed)?
}

/// Confirms one round of holds after another, until the node is closed.
pub(super) async fn run(state: Arc<NodeState>, mut queue: mpsc::Receiver<Confirmation>) {
    let work = async {
        let mut round = Vec::new();
        while queue.recv_many(&mut round, QUEUE_CAPACITY).await > 0 {
            let awaited = round.drain(..).filter(|confirmation| !confirmation.caller.is_closed());
            let batches = split(awaited, state.is_standalone());
            join_all(batches.into_iter().map(|batch| send(&state, batch))).await;
        }
    };
    state.closed.run_until_cancelled(Box::pin(work)).await;
}

/// Groups the holds that one call of a renewal script can take.
fn split(round: impl Iterator<Item = Confirmation>, can_mix_hash_tags: bool) -> Vec<Vec<Confirmation>> {
    let mut open = BTreeMap::<_, Vec<_>>::new();
    let mut full = Vec::new();
    for confirmation in round {
        let Renew { keys, owner, .. } = &confirmation.hold;
        let hash_tag = (!can_mix_hash_tags).then(|| keys.hashed_part().to_owned());
        let batch = open.entry((keys.kind() as u8, owner.client, hash_tag)).or_default();
        batch.push(confirmation);
        if batch.len() == MAX_BATCH {
            full.push(std::mem::take(batch));
        }
    }
    full.extend(open.into_values().filter(|batch| !batch.is_empty()));
    full
}

async fn send(state: &NodeState, batch: Vec<Confirmation>) {
    let (holds, callers): (Vec<_>, Vec<_>) = batch.into_iter().map(|it| (it.hold, it.caller)).unzip();
    let results = extend::renew(state, &holds, state.config.command_timeout.into(), Lookup::Normal).await;
    let results = results.unwrap_or_else(|error| vec![Err(error); holds.len()]);
    for (caller, result) in callers.into_iter().zip(results) {
        let _ = caller.send(result);
    }
}
