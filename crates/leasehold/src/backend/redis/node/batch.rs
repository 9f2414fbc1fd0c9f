//! Sends many acquisitions and releases in one script call.
//!
//! A call costs the client and the server more than the script's work, and fred writes each call to the socket
//! separately. Under load, first acquisition attempts and plain releases are therefore queued, and a task sends
//! those that arrive together as a batch. The script skips any lock that turns out to be contended. Its caller then
//! sends the operation individually, and the lock is excluded from further batches.
//!
//! Exclusive locks have one batch script, and semaphores and read-write locks another. For those, a name with other
//! holders is contended only if it has a queue, or no room for the share.
//!
//! Acquisitions that wait for replicas have batches of their own, so that releases do not wait.
//!
//! In a cluster, a batch has the locks of one hash slot. If it is redirected, its callers send their operations
//! individually, so that only the router follows redirections.
//!
//! Three alternatives were rejected:
//!
//! - Sending the batch from the first caller's task. Another caller would have to take over if that future were
//!   dropped.
//! - Waiting for the previous batch's reply before sending the next. That would double the latency to a distant server.
//! - Handling hand-overs in the batch script. That would duplicate the whole release script for rare cases.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::sync::oneshot;

use super::acknowledge::batches;
use super::acknowledge::calls::{self, Write};
use super::batch_queue::{BatchResult, PendingResult, QueuedOp};
use super::state::NodeState;
use crate::backend::api::{BackendError, BackendErrorKind};
use crate::backend::redis::codec::reply::Batched;
use crate::backend::redis::codec::{BatchOp, cluster, reply};
use crate::backend::redis::conn::Link;
use crate::backend::redis::scripts::SCRIPTS;
use crate::base::{Keys, Kind};

/// Returns the lock's hash slot in a cluster, and otherwise `None`. All locks of a batch have the same result.
pub(super) fn hash_slot(state: &NodeState, keys: &Keys) -> Option<usize> {
    state.encoder.is_cluster().then(|| cluster::slot(keys))
}

/// Returns `true` if an operation on this lock can join a batch, unless the lock is contended.
///
/// Behind a proxy, it is unknown which locks share a server. During an outage each call waits on its own, so
/// that it can report that nothing was sent.
pub(super) fn accepts(state: &NodeState, link: Link, keys: &Keys) -> bool {
    matches!(keys.kind(), Kind::Lock | Kind::RwLock | Kind::Semaphore)
        && !state.config.redisson
        && (state.encoder.is_cluster() || state.is_standalone())
        && state.links.pick(link).is_some()
}

/// Queues an operation for the next batch, and waits for its result. If it `waits`, that includes the replicas.
pub(super) async fn submit(
    state: &NodeState,
    link: Link,
    op: BatchOp,
    waits: bool,
    timeout: Duration,
) -> BatchResult {
    let queue = state.batch_queue(link);
    let keys = op.keys.clone();
    let (result, receiver) = oneshot::channel();
    let mut pending = PendingResult { queue, receiver };
    {
        let mut ops = queue.ops.lock();
        // Checked under the lock, because the task drains the queue for the last time after the node has closed.
        if state.closed.is_cancelled() {
            return Err(BackendError::closed());
        }
        ops.push(QueuedOp { op, hash_slot: hash_slot(state, &keys), waits, timeout, result });
        if ops.len() == 1 {
            queue.not_empty.notify_one();
        } else if ops.len() == queue.batch_size() {
            queue.full.notify_one();
        }
    }
    let result = tokio::time::timeout(
        if waits { batches::time_limit(state, timeout) } else { state.adapt(timeout) },
        &mut pending.receiver,
    )
    .await
    .map_err(|_| BackendError::timed_out(state.address()))?
    .map_err(|_| BackendError { may_have_run: true, ..BackendError::closed() })??;
    if let Batched::Skipped(_) = result {
        state.routes.set_contended(&keys, true);
    }
    Ok(result)
}

/// Sends the queued operations of one link, until the node is closed.
pub(super) async fn run(state: Arc<NodeState>, link: Link) {
    let queue = state.batch_queue(link);
    let mut calls = FuturesUnordered::new();
    loop {
        tokio::select! {
            biased;
            () = state.closed.cancelled() => break,
            Some(()) = calls.next(), if !calls.is_empty() => {}
            () = queue.not_empty.notified() => {
                // Lets the tasks that are ready add their operations first, until there are enough for a batch.
                tokio::select! {
                    biased;
                    () = queue.full.notified() => {}
                    () = tokio::task::yield_now() => {}
                }
                let mut ops = std::mem::take(&mut *queue.ops.lock());
                ops.sort_by_key(QueuedOp::group);
                let mut ops = ops.into_iter();
                while let rest @ [first, ..] = ops.as_slice() {
                    let size = queue.even_size(rest.partition_point(|queued| queued.group() == first.group()));
                    calls.push(send(&state, link, ops.by_ref().take(size).collect()));
                }
            }
        }
    }
    for queued in queue.ops.lock().drain(..) {
        let _ = queued.result.send(Err(BackendError::closed()));
    }
    while calls.next().await.is_some() {}
}

/// Sends one batch, and passes each result to its caller.
async fn send(state: &NodeState, link: Link, mut ops: Vec<QueuedOp>) {
    // Acquisitions go first. Once a release has written, a server that is out of memory would accept them too.
    ops.sort_by_key(|queued| queued.op.acquire.is_none());
    let timeout = ops.iter().map(|queued| queued.timeout).max().unwrap_or_default();
    let Some((keys, waits)) = ops.first().map(|queued| (queued.op.keys.clone(), queued.waits)) else {
        return;
    };
    let write = Write { link, ..Write::new(state, &SCRIPTS.of(keys.kind()).batch, &keys, timeout) };
    let result = {
        let args = || {
            // This runs again after `NOSCRIPT`, and more callers may have cancelled by then.
            ops.retain(|queued| !queued.result.is_closed());
            state.encoder.batch(&ops.iter().map(|queued| &queued.op).collect::<Vec<_>>())
        };
        let mut call = Box::pin(calls::send(state, write, waits, args));
        std::future::poll_fn(|context| {
            let _sending = state.batch_queue(link).sending.lock();
            call.as_mut().poll(context)
        })
        .await
    };
    let decoded = result.and_then(|answer| answer.decode_all(state, |value| reply::batch(value, ops.len())));
    let results = match decoded {
        // One forbidden key, a second slot or a redirection fails the whole batch, but not the individual calls.
        Err(error)
            if (error.kind == BackendErrorKind::Denied || error.redirect.is_some())
                && !error.may_have_run =>
        {
            Ok((vec![Batched::Skipped(None); ops.len()], Ok(())))
        }
        results => results,
    };
    for (index, queued) in ops.into_iter().enumerate() {
        let _ = queued.result.send(match &results {
            Ok((results, Err(error))) if matches!(results[index], Batched::Applied(_)) => Err(error.clone()),
            Ok((results, _)) => Ok(results[index]),
            Err(error) => Err(error.clone()),
        });
    }
}
