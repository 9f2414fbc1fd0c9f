//! The operations that are waiting for the next batch on one link.
//!
//! A batch is sent as soon as an eighth of the operations in flight are queued, clamped to between 32 and 128. With
//! larger batches, the client and the server would take turns instead of working at the same time.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::backend::api::Result;
use crate::backend::redis::codec::BatchOp;
use crate::backend::redis::codec::reply::Batched;
use crate::base::Kind;

/// An operation is batched only if at least this many others are in flight, and in a cluster have its hash slot.
pub(crate) const BATCH_THRESHOLD: usize = 8;

/// Below this size, the fixed cost of a call outweighs the earlier start.
const MIN_BATCH_SIZE: usize = 32;

/// Bounds the time for which a batch blocks the server.
const MAX_BATCH_SIZE: usize = 128;

pub(super) type BatchResult = Result<Batched>;

pub(super) struct QueuedOp {
    pub(super) op: BatchOp,
    pub(super) hash_slot: Option<usize>,
    /// The acquisition is sent with `WAIT`.
    pub(super) waits: bool,
    pub(super) timeout: Duration,
    pub(super) result: oneshot::Sender<BatchResult>,
}

impl QueuedOp {
    /// Returns a value that is equal for the operations that can share a script call.
    pub(super) fn group(&self) -> (Option<usize>, bool, bool) {
        (self.hash_slot, self.op.keys.kind() == Kind::Lock, self.waits)
    }
}

#[derive(Default)]
pub(super) struct BatchQueue {
    /// The acquisitions and releases in flight on the link, batched or not.
    pub(super) in_flight: AtomicUsize,
    /// The same for each hash slot that has any, in a cluster.
    in_flight_by_slot: Mutex<HashMap<usize, usize>>,
    pub(super) ops: Mutex<Vec<QueuedOp>>,
    /// Notified when `ops` gets its first entry.
    pub(super) not_empty: Notify,
    /// Notified when `ops` has enough entries for a batch.
    pub(super) full: Notify,
    /// Held from the moment a batch's operations are selected until the batch is in fred's queue.
    pub(super) sending: Mutex<()>,
}

impl BatchQueue {
    /// Returns the number of queued operations from which a batch is sent without waiting for more.
    ///
    /// With several batches in flight, the server runs one while the client prepares the next.
    pub(super) fn batch_size(&self) -> usize {
        (self.in_flight.load(Ordering::Relaxed) / 8).clamp(MIN_BATCH_SIZE, MAX_BATCH_SIZE)
    }

    /// Returns the size that divides `queued` operations into even batches, so that no small remainder needs a call.
    pub(super) fn even_size(&self, queued: usize) -> usize {
        let batches = (queued / self.batch_size()).max(1);
        queued.div_ceil(batches.max(queued.div_ceil(MAX_BATCH_SIZE)))
    }

    /// Counts an operation as in flight until the returned value is dropped.
    pub(super) fn start_op(&self, hash_slot: Option<usize>) -> InFlight<'_> {
        let mut others = self.in_flight.fetch_add(1, Ordering::Relaxed);
        if let Some(slot) = hash_slot {
            others =
                *self.in_flight_by_slot.lock().entry(slot).and_modify(|count| *count += 1).or_insert(1) - 1;
        }
        InFlight { queue: self, hash_slot, under_load: others >= BATCH_THRESHOLD }
    }
}

pub(super) struct InFlight<'a> {
    queue: &'a BatchQueue,
    hash_slot: Option<usize>,
    /// Enough other operations were in flight for batching to pay off.
    pub(super) under_load: bool,
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.queue.in_flight.fetch_sub(1, Ordering::Relaxed);
        if let Some(slot) = self.hash_slot
            && let Entry::Occupied(count) =
                self.queue.in_flight_by_slot.lock().entry(slot).and_modify(|count| *count -= 1)
            && *count.get() == 0
        {
            count.remove();
        }
    }
}

/// The receiver of a queued operation's result.
///
/// If it is dropped early, the operation is either in fred's queue when the drop returns, or is never sent. A later
/// request of the same owner therefore cannot overtake it, unless the operation is sent with `WAIT` on another connection.
pub(super) struct PendingResult<'a> {
    pub(super) queue: &'a BatchQueue,
    pub(super) receiver: oneshot::Receiver<BatchResult>,
}

impl Drop for PendingResult<'_> {
    fn drop(&mut self) {
        if !self.receiver.is_terminated() {
            self.receiver.close();
            drop(self.queue.sending.lock());
        }
    }
}

#[cfg(test)]
mod tests;
