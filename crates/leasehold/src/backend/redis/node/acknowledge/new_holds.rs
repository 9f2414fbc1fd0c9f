//! Has new holds acknowledged, by renewals that extend nothing.
//!
//! The holds that arrive during one wait for the replicas share their scripts in the next.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::job::NewHold;
use super::{Lookup, batches, calls};
use crate::backend::api::{BackendError, Ownership, Renew, Result};
use crate::backend::redis::node::state::NodeState;

/// The most holds that wait in the queue, and the most in one round. Further callers wait for room.
pub(crate) const QUEUE_CAPACITY: usize = 4_096;

/// The most holds in one script, which blocks the server while it runs.
const MAX_BATCH: usize = 256;

/// Waits until the replicas have `hold`, and returns what remains of it.
pub(crate) async fn acknowledge(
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
    let mut results = Box::pin(calls::renew(state, std::slice::from_ref(hold), limit.into(), lookup)).await?;
    results.pop().ok_or_else(|| BackendError::unexpected_reply("renew"))?
}

async fn submit(state: &NodeState, hold: &Renew, limit: Duration) -> Result<Ownership> {
    let _unacknowledged = state.admission.count_unacknowledged(state.links.nearest());
    let (caller, receiver) = oneshot::channel();
    let acknowledged = async {
        state.new_holds.send(NewHold { hold: hold.clone(), caller }).await.ok()?;
        receiver.await.ok()
    };
    timeout(batches::time_limit(state, limit), acknowledged)
        .await
        .map_err(|_| BackendError::timed_out(state.address()))?
        .ok_or_else(BackendError::closed)?
}

/// Has one round of holds after another acknowledged, until the node is closed.
pub(crate) async fn run(state: Arc<NodeState>, mut queue: mpsc::Receiver<NewHold>) {
    let work = async {
        let mut round = Vec::new();
        while queue.recv_many(&mut round, QUEUE_CAPACITY).await > 0 {
            let awaited = round.drain(..).filter(|new| !new.caller.is_closed());
            let groups = split(awaited, state.is_standalone());
            join_all(groups.into_iter().map(|batch| send(&state, batch))).await;
        }
    };
    state.closed.run_until_cancelled(Box::pin(work)).await;
}

/// Groups the holds that one call of a renewal script can take.
fn split(round: impl Iterator<Item = NewHold>, can_mix_hash_tags: bool) -> Vec<Vec<NewHold>> {
    let mut open = BTreeMap::<_, Vec<_>>::new();
    let mut full = Vec::new();
    for new in round {
        let Renew { keys, owner, .. } = &new.hold;
        let hash_tag = (!can_mix_hash_tags).then(|| keys.hashed_part().to_owned());
        let batch = open.entry((keys.kind() as u8, owner.client, hash_tag)).or_default();
        batch.push(new);
        if batch.len() == MAX_BATCH {
            full.push(std::mem::take(batch));
        }
    }
    full.extend(open.into_values().filter(|batch| !batch.is_empty()));
    full
}

async fn send(state: &NodeState, batch: Vec<NewHold>) {
    let (holds, callers): (Vec<_>, Vec<_>) = batch.into_iter().map(|it| (it.hold, it.caller)).unzip();
    let results = calls::renew(state, &holds, state.config.command_timeout.into(), Lookup::Normal).await;
    let results = results.unwrap_or_else(|error| vec![Err(error); holds.len()]);
    for (caller, result) in callers.into_iter().zip(results) {
        let _ = caller.send(result);
    }
}
