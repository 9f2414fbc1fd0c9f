//! Removes a waiter from the queue without wasting a grant that the server makes at the same time.
//!
//! When the queue is longer than the callers' time limits allow, the first waiter is always about to give up. If it
//! left with a release, its grant would go to the next waiter, which is about to give up too, and no hold would ever
//! start. A withdrawal instead removes the owner only if it has no grant. A withdrawal never changes a hold, so it does
//! no harm if it arrives late.

use parking_lot::MutexGuard;

use crate::base::{Moment, OwnerId};
use crate::engine::context::Context;
use crate::engine::state::{OwnerState, ReleaseJob, ReleaseKind, Stage, Table};
use crate::types::Busy;

/// Withdraws a waiter whose time limit has passed, unless it has a result to handle.
pub(crate) fn begin(context: &Context, owner: OwnerId) {
    let mut table = context.table();
    let Some(pending) = table.pending(owner.count).filter(|pending| matches!(pending.stage, Stage::Waiting))
    else {
        return;
    };
    // Only an owner that is queued for a hold can get a grant that is worth saving. If its latest request has failed,
    // the server is unlikely to answer a withdrawal either. In these cases, the owner gives up at once.
    if !pending.can_withdraw() {
        return table.set_stage(owner.count, Stage::Withdrawn);
    }
    // If a recheck is in flight, it could queue the owner again, so this records that a tombstone is needed.
    pending.begin_withdrawal();
    let job = ReleaseJob::new(&pending.spec.keys, owner, ReleaseKind::Withdrawal);
    table.set_stage(owner.count, Stage::Withdrawing);
    drop(table);
    context.queue_release(job);
}

/// Records what blocked a waiter when the server ran its withdrawal, if anything did. `sent` is when the withdrawal was
/// sent, which is the earliest moment that `blocker` can describe.
pub(crate) fn note_blocker(context: &Context, owner: OwnerId, blocker: Option<&Busy>, sent: Moment) {
    let mut table = context.table();
    let Some(pending) = table.pending(owner.count) else { return };
    // The sighting is the holder that the caller reports when it gives up. If nothing blocked the waiter, an earlier
    // sighting is out of date.
    match blocker {
        Some(busy) => pending.note_busy(owner, busy.clone(), sent),
        None => pending.sighting = None,
    }
}

/// Applies the result of a withdrawal. `removed` means that the server has removed the owner from the queue. Without
/// that confirmation, as after a failed withdrawal, the owner may still be queued, so it needs a release.
///
/// The grants in the reply must have been handled first. An owner that has received a grant is left unchanged here.
pub(crate) fn finish(context: &Context, owner: u64, removed: bool) {
    let mut table = context.table();
    if let Some(pending) = table.pending(owner).filter(|pending| matches!(pending.stage, Stage::Withdrawing))
    {
        // An owner that was removed needs no release, unless one of its requests may still arrive.
        pending.end_withdrawal(removed);
        wake(table, owner, Stage::Withdrawn);
    }
}

/// Removes a pending owner because the client is stopping, and queues its release. Its caller fails with `Closed`.
pub(crate) fn cancel(context: &Context, owner: u64) {
    let mut table = context.table();
    // The owner may have left, or have started its hold, since it was chosen.
    if table.pending(owner).is_none() {
        return;
    }
    let Some(OwnerState::Pending(pending)) = table.remove(owner) else { return };
    drop(table);
    // There is no job if the owner's requests cannot have left a hold or a queue entry on the server.
    if let Some(job) = pending.cleanup(context.owner_id(owner)) {
        context.queue_release(job);
    }
    if let Some(waker) = pending.waker {
        waker.wake();
    }
}

/// Sets a pending owner's stage, and wakes its caller.
pub(super) fn wake(mut table: MutexGuard<'_, Table>, owner: u64, stage: Stage) {
    table.set_stage(owner, stage);
    let waker = table.pending(owner).and_then(|pending| pending.waker.take());
    drop(table);
    if let Some(waker) = waker {
        waker.wake();
    }
}
