//! Decides whether a caller sends its own acquire request, or leaves it to the join task because its name has a crowd.

use crate::base::Keys;
use crate::engine::context::Context;
use crate::engine::state::{Purpose, Table};

/// With fewer waiters of its own in the queue, a client sends its next group whenever one of its calls is served.
const SHORT_QUEUE: usize = 16;

/// Counts a request of a pending owner, and passes it to the join task if its name has a crowd. Returns whether it did.
pub(crate) fn defer(context: &Context, table: &mut Table, keys: &Keys, owner: u64, purpose: Purpose) -> bool {
    if context.backend.group_ops(keys).is_none()
        || !table.pending(owner).is_some_and(|pending| pending.is_idle())
    {
        return false;
    }
    let now = context.now();
    let bucket = table.demand.note_request(keys, now);
    // When a crowd has ended, a single request must still not overtake those that are waiting for their group.
    if !bucket.has_crowd(now) && table.joins.unsent(keys) == 0 {
        bucket.last_single = Some(owner);
        return false;
    }
    let last_single = bucket.last_single.take();
    if table.joins.push(keys, owner) {
        context.wake_join.notify_one();
    }
    if let Some(single) = last_single
        && table.pending(single).is_some_and(|pending| pending.in_flight.is_some())
    {
        table.joins.wait_for_single(keys, single, now);
    }
    if let Some(pending) = table.pending(owner) {
        pending.deferred = Some(purpose);
    }
    true
}

/// Records that a call has got its hold, or has passed.
pub(crate) fn note_served(context: &Context, table: &mut Table, keys: &Keys) {
    table.demand.note_served(keys, context.now());
    // A short queue could run empty within the interval, and the lock would then be idle while calls wait in the client.
    if !table.has_queued_waiters(keys, SHORT_QUEUE) && table.joins.skip_interval(keys) {
        context.wake_join.notify_one();
    }
}
