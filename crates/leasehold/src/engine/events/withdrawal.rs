//! Removes a waiter from the queue without wasting a grant that the server makes at the same time.
//!
//! When the queue is longer than the callers' time limits allow, the first waiter is always about to give up. If it
//! left with a release, its grant would go to the next waiter, which is about to give up too, and no hold would ever
//! start. A withdrawal instead removes the owner only if it has no grant. A withdrawal never changes a hold, so it does
//! no harm if it arrives late.
//!
//! A caller at its time limit waits for the result. The owner of a dropped call is abandoned, and its grant is offered
//! to another waiter of this client. That is the newest one, because the oldest is the next to be dropped. A grant is
//! offered only once, so that a client whose calls are all dropped cannot keep the lock.

use parking_lot::MutexGuard;
use tracing::debug;

use super::timers;
use crate::base::{Moment, OwnerId};
use crate::engine::context::Context;
use crate::engine::state::{
    Abandoned, GrantSharing, Lifecycle, OwnerState, PendingAcquire, ReleaseJob, Stage, Table, Win,
};
use crate::lease::GrantedLease;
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
    let job = ReleaseJob::withdrawal(&pending.spec.keys, owner);
    table.set_stage(owner.count, Stage::Withdrawing);
    drop(table);
    context.queue_release(job);
}

/// Returns `false` if the withdrawal of `owner` need not be sent any more, usually because its grant has arrived.
pub(crate) fn is_needed(context: &Context, owner: u64) -> bool {
    match context.table().get(owner) {
        Some(OwnerState::Pending(pending)) => matches!(pending.stage, Stage::Withdrawing),
        Some(OwnerState::Abandoned(abandoned)) => !abandoned.is_offered,
        _ => false,
    }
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
    } else if let Some(abandoned) = table.abandoned(owner).filter(|abandoned| !abandoned.is_offered) {
        // An owner whose grant is offered is excluded above, because the waiter that got the offer now decides what
        // happens to it. Any other is simply forgotten if it has left the queue and needs no tombstone. If it needs
        // one, an earlier request may still arrive and queue it again, so the release is sent anyway.
        if removed && !abandoned.release.tombstone {
            // Dropping the state wakes tasks, so the table is unlocked first.
            let state = table.remove(owner);
            drop((table, state));
        } else {
            release(context, table, owner);
        }
    }
}

/// Cleans up after a pending owner whose call has ended. If `may_offer` is set and another waiter could use the owner's
/// grant, the owner becomes abandoned. Otherwise its release is queued. `may_offer` is `false` if the call is starting
/// again under a new owner ID.
///
/// `table` must have stayed locked since `pending` was removed. A grant that arrived in between would find no owner and
/// be released, and could then be offered as well.
pub(crate) fn abandon(
    context: &Context,
    mut table: MutexGuard<'_, Table>,
    owner: OwnerId,
    pending: &PendingAcquire,
    may_offer: bool,
) {
    // There is no job if the owner's requests cannot have left a hold or a queue entry on the server.
    let Some(mut job) = pending.cleanup(owner) else { return };
    let grant = if let Stage::Won(Win::Granted(grant)) = pending.stage { Some(grant) } else { None };
    let has_waiters = table.waiters.get(&job.keys).is_some_and(|lock| lock.waiting().next().is_some());
    // Sharing is not `Allowed` if the call wanted no hold, or has itself taken its grant from a dropped call. The offer
    // also needs another waiter, and a client that is not closing, because closing releases the abandoned owners.
    let is_open = table.lifecycle == Lifecycle::Open;
    let may_offer = may_offer && pending.sharing == GrantSharing::Allowed && has_waiters && is_open;
    // An owner without a grant can still get one only if it is queued for a hold on a server that replies, which is
    // what `can_withdraw` checks.
    if !may_offer || (grant.is_none() && !pending.can_withdraw()) {
        drop(table);
        return context.queue_release(job);
    }
    // The release is queued later, if at all, but is registered now as a *departure*: the release of a call that never
    // got a guard. Some new calls wait for it, such as those with a limit on the queue's length, which would otherwise
    // count this owner.
    job.pending = Some(context.releases.register_departure(&job.keys));
    table.abandon(owner.count, Abandoned { spec: pending.spec.clone(), release: job, is_offered: false });
    if let Some(grant) = grant {
        offer(context, table, owner.count, grant);
    } else {
        drop(table);
        context.queue_release(ReleaseJob::withdrawal(&pending.spec.keys, owner));
    }
}

/// Offers the grant of an abandoned owner to another waiter, or releases it if no waiter can use it.
pub(super) fn offer(context: &Context, mut table: MutexGuard<'_, Table>, owner: u64, grant: GrantedLease) {
    // The same grant can arrive in a push message and in the withdrawal's reply. Only one waiter may get it.
    let Some(abandoned) = table.abandoned(owner).filter(|abandoned| !abandoned.is_offered) else { return };
    // `newest_waiter_like` returns the last queued waiter that asks for the same share, lease and holder information
    // (`spec`), since the server has stored those with the grant. It skips a waiter with a request in flight, which may
    // get its own result. `Stage::Offered` makes the waiter's caller continue under the abandoned owner's ID. The
    // recheck lets the other waiters notice if the grant expires unclaimed.
    abandoned.is_offered = true;
    abandoned.release.may_be_grouped = false;
    let spec = abandoned.spec.clone();
    let Some(waiter) = table.newest_waiter_like(&spec) else { return release(context, table, owner) };
    timers::recheck_within(context, &mut table, &spec.keys, grant.remaining);
    // Other calls must no longer wait for the owner's release, because the waiter may not be polled for a long time.
    let departure = table.abandoned(owner).and_then(|abandoned| abandoned.release.pending.take());
    wake(table, waiter, Stage::Offered { owner, grant: Box::new(grant) });
    // This wakes those calls, so it follows `wake`, which unlocks the table.
    drop(departure);
    debug!(lock = spec.keys.name(), owner = %context.owner_id(owner), "passing a grant to another waiter");
}

/// Queues the release of an owner, if it is abandoned.
pub(crate) fn release(context: &Context, mut table: MutexGuard<'_, Table>, owner: u64) {
    // The state is checked first, because `remove` would remove an owner in any state.
    if table.abandoned(owner).is_some()
        && let Some(OwnerState::Abandoned(abandoned)) = table.remove(owner)
    {
        // Keeps an entry for the owner, so that messages about it are ignored until the release has ended.
        table.begin_release(owner);
        drop(table);
        context.queue_release(abandoned.release);
    }
}

/// Queues the releases of all abandoned owners, because the client is stopping.
pub(crate) fn release_all(context: &Context) {
    let owners = context.table().owners_where(|state| matches!(state, OwnerState::Abandoned(_)));
    for owner in owners {
        release(context, context.table(), owner);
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
