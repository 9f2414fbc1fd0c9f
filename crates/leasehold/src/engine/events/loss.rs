//! Detects and reports the loss of a hold.

use std::sync::Arc;

use tracing::{info, warn};

use crate::backend::api::Found;
use crate::base::{HoldState, LostReason, Moment, metrics};
use crate::engine::context::Context;
use crate::engine::state::{HoldEnding, Record, ReleaseJob};
use crate::types::Error;

/// Marks a hold as lost, notifies its observers and queues its release. Does nothing if the hold has ended.
///
/// The release is needed because a late renewal could keep the lock taken for another lease. This function needs no
/// runtime, since any thread may notice that a deadline has passed.
pub(crate) fn lose(context: &Context, record: &Record, reason: LostReason) {
    // The report comes last, because a tracing subscriber may panic or block.
    if end_as_lost(context, record, reason) {
        report(context, record, reason, context.now());
    }
}

/// Like [`lose`] for several holds. It ends them all before it logs the first, because the log's writer may block.
pub(crate) fn lose_all(context: &Context, mut losses: Vec<(Arc<Record>, LostReason)>) {
    losses.retain(|(record, reason)| end_as_lost(context, record, *reason));
    let now = context.now();
    for (record, reason) in losses {
        report(context, &record, reason, now);
    }
}

/// Does the part of [`lose`] that logs nothing. Returns `false` if the hold had already ended.
pub(crate) fn end_as_lost(context: &Context, record: &Record, reason: LostReason) -> bool {
    // A caller may react to the loss by acquiring the lock again, and could then find it taken by the lost hold.
    // Registering the release before the loss is visible makes that acquisition wait for the release.
    let pending = context.releases.register(&record.keys);
    // A renewal, a push message, a guard and a release can all end the hold at the same time. Only the first of them
    // continues.
    if !record.mark_lost(reason) {
        return false;
    }
    // Stops the renewals, and makes the client ignore messages about this owner until the release has ended.
    context.table().begin_release(record.owner.count);
    record.publish_end();
    // Only a quorum sets `lost_holds_need_release`. Its release is delayed if the servers have reported the loss, which
    // they can do before the deadline. The delay can last almost a lease, so new requests do not wait for it, and
    // `pending` is dropped.
    let reported_by_server = matches!(reason, LostReason::Gone | LostReason::Taken);
    if reported_by_server {
        context.backend.note_vanished_hold(&record.keys);
    }
    let job = if reported_by_server && context.backend.capabilities().lost_holds_need_release {
        ReleaseJob::for_hold(record, HoldEnding::LostMajority { deadline: record.deadline() })
    } else {
        ReleaseJob { pending: Some(pending), ..ReleaseJob::for_hold(record, HoldEnding::Reported) }
    };
    context.queue_release(job);
    true
}

/// Counts and logs a loss that happened at `lost_at`.
pub(crate) fn report(context: &Context, record: &Record, reason: LostReason, lost_at: Moment) {
    metrics::lost(&record.class, reason);
    let held_for = lost_at.since(record.acquired_at);
    let lock = record.keys.name();
    // A forked child reports `Closed` too, but has closed nothing.
    let is_closed = reason == LostReason::Closed && !context.is_forked();
    // A leader normally leads until its client is closed, or until it steps down.
    let is_end_of_term = record.is_leadership() && (is_closed || reason == LostReason::SteppedDown);
    if is_end_of_term {
        info!(lock, token = record.sequence(), ?held_for, %reason, "the term as the leader has ended");
    } else {
        warn!(lock, owner = %record.owner, token = record.sequence(), ?held_for, %reason, "lock lost");
    }
}

/// Returns the current state of a hold. A hold past its deadline is marked lost here, even if no timer has fired. So is
/// the copy of a hold in a forked child, which would not notice when the parent process releases the lock.
pub(crate) fn hold_state(context: &Context, record: &Record) -> HoldState {
    let now = context.now();
    // A live hold is one that is still renewed. `expired` also covers the user's limits on the length of the hold
    // (`max_hold`) and on the time without reported progress (`stall_after`).
    if record.is_live()
        && let Some(reason) =
            record.expired(now).or_else(|| context.is_forked().then_some(LostReason::Closed))
    {
        lose(context, record, reason);
    }
    record.state(now)
}

/// Returns an error if the hold has ended.
pub(crate) fn ensure_held(context: &Context, record: &Record) -> Result<(), Error> {
    context.ensure_not_forked()?;
    match hold_state(context, record) {
        // A hold at risk has had a failed renewal, but lasts until its deadline.
        HoldState::Safe | HoldState::AtRisk { .. } => Ok(()),
        HoldState::Lost(_) | HoldState::Released => Err(ended_error(record)),
    }
}

/// Returns the error for an operation on a hold that has ended.
pub(crate) fn ended_error(record: &Record) -> Error {
    let released = || Error::invalid("the hold was already released or handed off");
    // A hold that has ended without a reason for a loss was ended by its user.
    record.lost_reason().map_or_else(released, Error::lost).with_lock(record.keys.full_name())
}

/// Returns the reason for a loss, given what the server found in place of the owner.
pub(crate) fn reason_for(found: Found) -> LostReason {
    match found {
        // `Other` is another owner's hold, and `Foreign` is a value that is not a hold of this library.
        Found::Absent => LostReason::Gone,
        Found::Other | Found::Foreign => LostReason::Taken,
    }
}
