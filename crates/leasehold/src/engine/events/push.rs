//! Handles push messages, in the backend task that reads them.
//!
//! An invalidation does not say what has changed, so `Schedule::invalidate` makes an extra renewal due, whose reply
//! shows whether the hold still exists. It does so only a few times in a row, to bound the cost of spurious
//! invalidations. `Schedule::recheck` resets that limit first.

use std::sync::Arc;
use std::time::Duration;

use tracing::{debug, info, warn};

use super::{loss, waitlist};
use crate::backend::api::{Push, PushHandler};
use crate::base::{Keys, Kind, LostReason, Moment, panic};
use crate::engine::context::Context;
use crate::engine::state::MAX_BATCH;
use crate::lease::Schedule;

/// The delay between batches when all holds are renewed at once, which protects a server that has just been flushed
/// or restarted. 10,000 holds take 80 ms.
const BATCH_SPACING: Duration = Duration::from_millis(2);

/// Sets the push handler. It holds a weak reference, so that the backend's tasks do not keep the client alive.
pub(crate) fn register(context: &Arc<Context>, pushes: &PushHandler) {
    let weak = Arc::downgrade(context);
    pushes.set_has_waiters(move || {
        weak.upgrade().is_some_and(|context| !context.table().waitlist.locks().is_empty())
    });
    let context = Arc::downgrade(context);
    pushes.set(move |push| {
        if let Some(context) = context.upgrade() {
            panic::contain("push", || handle(&context, push));
        }
    });
}

/// Applies one push message to the watches, waiters and holds that it concerns.
fn handle(context: &Context, push: Push) {
    invalidate_watches(context, &push);
    match push {
        // The backend reports this client's own writes, because the server does not always do so.
        Push::Written(keys) => {
            // For an exclusive lock, the backend sends this message only for the watches, which were handled above.
            if keys.kind() != Kind::Lock {
                check_shares(context, &keys);
            }
        }
        Push::StopRequested { lock, owner, reason } => {
            let record = context.table().hold(owner.count).map(|hold| hold.record.clone());
            // The message is ignored if it arrives before the table has the hold. The request is not lost, because the
            // reply to every renewal repeats it. The table looks up only the counter in the owner ID, so the whole ID
            // and the lock's name must match too.
            if let Some(record) = record.filter(|record| record.owner == owner && record.keys.name() == lock)
                // `request` stores the reason and wakes the holder. It returns `false` for a repeated request.
                && record.stop().request(&reason)
            {
                info!(
                    target: "leasehold::stop",
                    lock, %owner, token = record.sequence(), reason, "another client has asked this holder to stop"
                );
            }
        }
        Push::Grants(grants) => grants.iter().for_each(|grant| waitlist::handle_pushed_grant(context, grant)),
        // The hold was released by force. `sequence` is the number in its fencing token.
        Push::Evicted { lock, owner, token } => {
            let record = context.table().hold(owner.count).map(|hold| hold.record.clone());
            // As above, the whole owner ID and the lock's name must match. A lower `token` is not that of the current
            // hold. A higher one is: the holder can ask the server to raise its token, and the reply to that request
            // may not have arrived yet.
            if let Some(record) = record
                && record.owner == owner
                && record.keys.name() == lock
                && record.sequence() <= token
            {
                loss::lose(context, &record, LostReason::Taken);
            }
        }
        // A test has ended this owner's lease on the in-memory server.
        #[cfg(feature = "memory")]
        Push::Expired(owner) => {
            let record = context.table().hold(owner.count).map(|hold| hold.record.clone());
            if let Some(record) = record {
                loss::lose(context, &record, LostReason::Expired);
            }
        }
        Push::CounterBroken { lock, owner } => {
            warn!(lock, %owner, "the lock's fencing counter is invalid");
            // The server cannot issue a token, so no grant will come. The recheck returns that error to the waiter.
            waitlist::recheck_now(context, |keys| keys.name() == lock);
        }
        // The callers that only wait until the lock is free may continue, if their ticket is at most `passed`.
        Push::Free { lock, passed } => {
            if let Some(keys) = Keys::from_key(&lock) {
                waitlist::transition(context, |waitlist| waitlist.on_passed(&keys, passed));
            }
        }
        Push::RecheckAfter { lock, remaining } => {
            if let Some(keys) = Keys::from_key(&lock) {
                waitlist::recheck_after_release(context, &keys, remaining);
            }
        }
        // An empty list means that any key may have changed, as after a flush.
        Push::Changed(locks) if locks.is_empty() => {
            renew_in_batches(context, &tracked_owners(context, |_| true), Schedule::invalidate);
        }
        // Another client or the server has changed these keys.
        Push::Changed(locks) => invalidate(context, &locks),
        // Messages may have been lost, for example because a connection was reopened.
        Push::Missed => recover(context, |_| true),
        Push::MissedFor(locks) => recover(context, |keys| locks.contains(keys)),
        // The new primary may lack any of these holds and waiters, so untracked holds are renewed too.
        Push::Moved(locks) => {
            recheck(context, |keys| locks.contains(keys));
            let records = context.table().held_records();
            let moved = records.iter().filter(|record| locks.contains(&record.keys));
            let owners: Vec<u64> = moved.map(|record| record.owner.count).collect();
            renew_in_batches(context, &owners, Schedule::recheck);
        }
    }
}

/// Schedules a read of each watched lock that may have changed according to `push`.
fn invalidate_watches(context: &Context, push: &Push) {
    let watches = || context.watches.lock();
    let any_due = match push {
        Push::Changed(locks) if !locks.is_empty() => {
            // `invalidate` returns whether the lock is watched. `any` would stop before it had scheduled them all.
            locks.iter().filter(|lock| watches().invalidate(lock, context.now())).count() > 0
        }
        Push::Written(keys) => watches().invalidate(keys.name(), context.now()),
        Push::Changed(_) | Push::Missed => watches().invalidate_where(|_| true),
        Push::MissedFor(locks) | Push::Moved(locks) => {
            watches().invalidate_where(|keys| locks.contains(keys))
        }
        _ => false,
    };
    if any_due {
        context.wake_watch.notify_one();
    }
}

/// Checks the waiters and tracked holds of the locks that match `filter`, because messages may have been missed.
fn recover(context: &Context, filter: impl Fn(&Keys) -> bool) {
    recheck(context, &filter);
    // A server that does not track changes sends no invalidations, so its holds cannot have missed one.
    let owners = tracked_owners(context, |keys| filter(keys) && context.backend.status(keys).tracks_changes);
    renew_in_batches(context, &owners, Schedule::recheck);
}

/// Rechecks the awaited locks that match `filter`, after a reconnect or a failover.
fn recheck(context: &Context, filter: impl Fn(&Keys) -> bool) {
    debug!("push messages may have been missed; rechecking the awaited locks");
    // The server may have lost the queue again, including the waiters that have just rejoined it. A requeue that is in
    // progress must therefore start again.
    context.table().waitlist.cancel_requeues(&filter);
    waitlist::recheck_now(context, filter);
}

/// Schedules a check of the tracked shared holds of a name, after this client has written to its key. The server stops
/// tracking a key once it changes, and does not report a write from the tracking connection itself. The check reads the
/// key, which starts the tracking again.
fn check_shares(context: &Context, keys: &Keys) {
    // `mark_shares_changed` marks the holds for the next check, and returns `false` if this client has no tracked
    // shared hold of the name. If the server does not track changes, there is no tracking to start again.
    if context.backend.status(keys).tracks_changes && context.table().tracked.mark_shares_changed(keys.name())
    {
        context.wake_share_check.notify_one();
    }
}

/// Renews the exclusive holds of these locks and rechecks their waiters at once, because another client changed their
/// keys. Shared holds are only checked.
fn invalidate(context: &Context, locks: &[String]) {
    debug!(locks = locks.join(", "), "the key of a held or awaited lock changed");
    let now = context.now();
    let mut table = context.table();
    for lock in locks {
        let owners: Vec<u64> = table.tracked.exclusive_owners_of(lock).collect();
        for owner in owners {
            table.update_hold(owner, |hold| hold.schedule.invalidate(now));
        }
        if table.tracked.mark_shares_changed(lock) {
            context.wake_share_check.notify_one();
        }
    }
    let effects =
        table.waitlist.on_invalidation(locks.iter().filter_map(|lock| Keys::from_key(lock)), context.now());
    waitlist::unlock_and_apply(context, table, effects);
    context.wake_renewal.notify_one();
}

/// Returns the owners of the tracked holds that match `filter`.
fn tracked_owners(context: &Context, filter: impl Fn(&Keys) -> bool) -> Vec<u64> {
    let table = context.table();
    let is_affected = |owner: &u64| table.hold(*owner).is_some_and(|hold| filter(&hold.record.keys));
    table.tracked.owners().filter(is_affected).collect()
}

/// Renews these holds, one batch after another. `make_due` is `Schedule::invalidate` or `Schedule::recheck`.
fn renew_in_batches(context: &Context, owners: &[u64], make_due: fn(&mut Schedule, Moment)) {
    debug!(holds = owners.len(), "verifying ownership");
    let now = context.now();
    let mut table = context.table();
    for (index, batch) in (0..).zip(owners.chunks(MAX_BATCH)) {
        for &owner in batch {
            table.update_hold(owner, |hold| make_due(&mut hold.schedule, now + BATCH_SPACING * index));
        }
    }
    drop(table);
    context.wake_renewal.notify_one();
}
