//! Keeps a lock from passing on while work executes under it, and reports work that is abandoned.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::MutexGuard;
use tracing::warn;

use super::loss;
use crate::base::{LostReason, metrics, panic};
use crate::engine::context::Context;
use crate::engine::state::{HoldEnding, Record, ReleaseJob, Usage, Work};

/// Asks the work that relies on a hold to stop, if the client's phase of closing calls for that.
pub(crate) fn ask_to_stop(context: &Context, record: &Record) {
    let lifecycle = context.table().lifecycle;
    record.relying_work().iter().for_each(|work| work.ask_to_stop_in(lifecycle));
}

pub(crate) fn review_holds(context: &Context) {
    let records = context.table().held_records();
    for record in records {
        review_hold(context, &record);
    }
}

/// Applies the client's phase of closing to a hold. Unless work keeps the hold, its users see the loss at once, but the
/// lock stays until its work and its last guard are gone.
pub(crate) fn review_hold(context: &Context, record: &Record) {
    ask_to_stop(context, record);
    let lifecycle = context.table().lifecycle;
    let mut usage = record.usage();
    let is_kept = usage.relying_work().any(|work| work.continues_in(lifecycle));
    // Each phase reviews the hold, but its release must be counted only once.
    if is_kept || usage.is_closing || !record.is_live() {
        return;
    }
    usage.is_closing = true;
    // The release counts as unfinished from now on, so `close` waits for the guards as well.
    context.cleanup.release_started();
    continue_closing(context, record, usage);
}

/// Records that work has completed or has been dropped.
pub(crate) fn end_work(context: &Context, record: &Record) {
    let mut usage = record.usage();
    usage.end_work();
    if usage.is_closing {
        continue_closing(context, record, usage);
    }
}

/// Records that a call of `work` no longer relies on a hold.
pub(super) fn end_call(context: &Context, record: &Record, work: &Arc<Work>) {
    let mut usage = record.usage();
    usage.end_call(work);
    if usage.is_closing {
        return continue_closing(context, record, usage);
    }
    drop(usage);
    // The call may have been the last to keep the hold. If the client is not closing yet, its first review comes later.
    if context.is_closing() {
        review_hold(context, record);
    }
}

/// Records that the last guard of a hold is gone, for which a closing client may be waiting.
pub(crate) fn end_guards(context: &Context, record: &Record) {
    if let Some(usage) = record.usage_if_closing() {
        continue_closing(context, record, usage);
    }
}

/// Advances a hold whose client is closing, as far as its remaining work and guards allow.
///
/// The hold is reported as lost, which stops its work. When no work and no guard is left, the hold ends and its release is
/// queued.
fn continue_closing(context: &Context, record: &Record, mut usage: MutexGuard<'_, Usage>) {
    // `usage` is still locked, so work that begins on another thread is either counted below or sees the loss. Users
    // now see the hold as lost, but the client keeps renewing it, so that no other holder starts before the work stops.
    record.mark_closing();
    let is_in_use = usage.has_work() || record.guards() > 0;
    // While either remains, the flag makes `end_work`, `end_call` and `end_guards` call this function again. Otherwise it is
    // cleared, so that work that ends later does not finish the release a second time.
    usage.is_closing = is_in_use;
    let is_late = usage.is_released_late;
    // Observers may call into the client and lock `usage`, so it is unlocked before they are notified.
    drop(usage);
    record.publish_end();
    if !is_in_use {
        // `lose` queues no release for a hold that has ended. If it races with the end of the hold, it may queue a second
        // one, which finds nothing to release.
        if is_late {
            context.queue_release(ReleaseJob::for_hold(record, HoldEnding::Reported));
        }
        // This runs in destructors, and a tracing subscriber may panic.
        panic::contain("close", || loss::lose(context, record, LostReason::Closed));
        // Matches `release_started` in `review_hold`. The release that `lose` has queued is counted separately.
        context.cleanup.release_finished();
    }
}

/// Lets the last guard of a closing hold release the lock even after the hold has ended. Returns `false`, and changes
/// nothing, if unfinished work relies on the hold.
pub(crate) fn allow_late_release(record: &Record) -> bool {
    // A hold that spawned work keeps is not closing until that work has finished.
    let Some(mut usage) = record.usage_if_closing().filter(|usage| !usage.has_work()) else { return false };
    usage.is_released_late = true;
    true
}

/// Ends a hold without releasing it, because its users may still have effects: closing has timed out, or the runtime has
/// dropped its spawned work. Returns `false` if the hold had already ended.
pub(crate) fn leave_to_expire(context: &Context, record: &Record) -> bool {
    if !record.mark_lost(LostReason::Closed) {
        return false;
    }
    // The owner stays in the table. Otherwise a reply that reports its unclaimed grant would cause a release. Despite
    // its name, `begin_release` sends nothing: it stops the renewals and makes the client ignore the owner.
    context.table().begin_release(record.owner.count);
    record.publish_end();
    metrics::lost(&record.class, LostReason::Closed);
    true
}

/// Counts a call that was dropped during its work, and logs a warning unless there was one in the last minute.
pub(crate) fn report_abandoned(context: &Context, record: &Record) {
    metrics::work_abandoned(&record.class);
    // `count` returns the number of dropped calls since the last warning, or `None` if no warning is due.
    let Some(calls) = context.abandoned_work.lock().count(context.now()) else { return };
    warn!(
        lock = record.keys.name(),
        calls,
        "a call was dropped during its work, so a slow write of that work can arrive after the next holder has \
         started. Use `run_spawned` in place of `run`, or call `once` in a spawned task"
    );
}

/// Warns that work has dropped a call of `run_spawned` and continues beside it, unless the client has done so in the last
/// minute.
pub(crate) fn report_detached(context: &Context, record: &Record) {
    let Some(calls) = context.detached_work.lock().count(context.now()) else { return };
    warn!(
        lock = record.keys.name(),
        calls,
        "work has stopped waiting for a call of `run_spawned`, and both now run under this lock, so their writes can \
         overlap. Await the call, or start independent work with `tokio::spawn`"
    );
}

/// Records that the only guard of a hold has moved to the current task. The task that acquired the lock may then wait
/// for it again without a warning about a deadlock.
pub(crate) fn move_to_current_task(context: &Context, record: &Record) {
    // The client remembers one task per hold, to warn a task that waits for its own lock. After re-entry there are
    // several guards, and that task may still have one of them.
    if record.guards() == 1 {
        context.table().move_to_current_task(record.owner.count);
    }
}

/// Returns the lease of a hold, or `None` if the hold has ended.
pub(crate) fn lease_of(context: &Context, record: &Record) -> Option<Duration> {
    context.table().hold(record.owner.count).map(|hold| hold.schedule.lease())
}
