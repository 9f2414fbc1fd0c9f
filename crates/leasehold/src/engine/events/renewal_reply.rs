//! Applies the results of renewals and background claims.
//!
//! A hold's `schedule` decides when it is renewed.

use std::sync::Arc;

use tracing::{debug, trace, warn};

use super::loss;
use crate::backend::api::{BackendError, Ownership};
use crate::base::{LostReason, Moment, metrics};
use crate::engine::context::Context;
use crate::engine::state::{Hold, Record, TRACKING_DELAY};
use crate::lease;

/// Applies one result per owner, for a request that was sent at `sent`.
pub(crate) fn handle(
    context: &Context,
    owners: &[u64],
    results: impl IntoIterator<Item = Result<Ownership, BackendError>>,
    sent: Moment,
) {
    let now = context.now();
    let mut changed = Vec::new();
    let mut lost = Vec::new();
    let mut failed = Vec::new();
    let mut renewed = Vec::new();
    let is_traced = tracing::enabled!(tracing::Level::TRACE);
    let mut table = context.table();
    for (&owner, result) in owners.iter().zip(results) {
        if is_traced && matches!(result, Ok(Ownership::Held { .. })) {
            renewed.extend(table.hold(owner).map(|hold| hold.record.clone()));
        }
        // `update_hold` skips a hold that has ended, and otherwise reschedules it after the change.
        table.update_hold(owner, |hold| match apply(context, hold, result, sent, now, &mut failed) {
            Ok(false) => {}
            Ok(true) => changed.push(hold.record.clone()),
            Err(reason) => lost.push((hold.record.clone(), reason)),
        });
    }
    // Observers may call into the client, and `lose_all` locks the table.
    drop(table);
    for record in changed {
        record.publish(now);
    }
    loss::lose_all(context, lost);
    // This comes last, because the log's writer may block.
    for record in renewed {
        trace!(lock = record.keys.name(), owner = %record.owner, token = record.sequence(), "renewed");
    }
    for failure in failed {
        failure.log(context, now);
    }
}

struct FailedRenewal {
    record: Arc<Record>,
    error: BackendError,
    /// The hold's previous renewal has succeeded.
    is_first: bool,
}

impl FailedRenewal {
    fn log(self, context: &Context, now: Moment) {
        let Self { record, error, is_first } = self;
        let lock = record.keys.name();
        let remaining = record.deadline().since(now);
        let holds = if is_first { context.holds_at_risk.lock().count(now) } else { None };
        if let Some(holds) = holds {
            warn!(lock, owner = %record.owner, holds, ?remaining, fault = %error, "a renewal failed; the hold is at risk");
        } else {
            debug!(lock, owner = %record.owner, ?remaining, fault = %error, "a renewal failed");
        }
    }
}

/// Applies one result. Returns whether the hold's state has changed, or the reason why it is lost.
fn apply(
    context: &Context,
    Hold { record, schedule, unclaimed, tracked, .. }: &mut Hold,
    result: Result<Ownership, BackendError>,
    sent: Moment,
    now: Moment,
    failed: &mut Vec<FailedRenewal>,
) -> Result<bool, LostReason> {
    // The reply may be read after the deadline, but before the renewal task has expired the hold.
    if now >= schedule.deadline() {
        // Even a successful reply does not revive the hold, because its guards treat it as lost from the deadline on.
        // The reason is `Unreachable` if a renewed lease ran out after a failed renewal, and otherwise `Expired`.
        return Err(record.expiry_reason());
    }
    // `verify` treats a numbered permit as not held if the server reports another number for its owner.
    match result.map(|ownership| record.verify(ownership)) {
        Ok(Ownership::Held { token, remaining, .. }) => {
            metrics::renewal("renewed");
            // The deadline counts from when the request was sent, less allowances for clock drift and late timers.
            let deadline = lease::deadline(sent, remaining, context.margin(now));
            schedule.succeeded(sent, deadline);
            // `unclaimed` is set if this request was a background claim. Clearing it makes the next request a renewal.
            // Tracking must then start if the client wants it for this hold (`tracked`) and the server offers it
            // (`tracks_changes`).
            if unclaimed.take().is_some() && *tracked && context.backend.status(&record.keys).tracks_changes {
                // A claim does not start tracking, so a renewal must follow. The delay saves that request for the many
                // holds that end sooner.
                schedule.renew_by(sent + TRACKING_DELAY);
            }
            // An extra renewal early in the hold must not postpone the growth of its lease.
            if let Some(time) = schedule.growth_after(sent)
                && context.backend.needs_grown_lease(&record.keys)
            {
                schedule.renew_by(time);
            }
            // This returns `true` if the hold was at risk and is now safe again.
            Ok(record.renewed(token, deadline))
        }
        Ok(Ownership::NotHeld(found)) => {
            metrics::renewal("lost");
            Err(loss::reason_for(found))
        }
        // No request counts as in flight if a late reply to an earlier one has renewed the hold, or if this one has
        // already been counted as failed because its reply was overdue. The error then changes nothing.
        Err(_) if !schedule.has_request_in_flight() => Ok(false),
        Err(error) => {
            metrics::renewal("failed");
            schedule.failed(now, context.retry_delay(schedule.failures()));
            // Puts the hold at risk. `kind` is the kind of lease. A fixed lease ends at the same time whether or not
            // renewals succeed, so its expiry is not blamed on this failure.
            let changed = record.renewal_failed(schedule.kind());
            failed.push(FailedRenewal { record: record.clone(), error, is_first: schedule.failures() == 1 });
            Ok(changed)
        }
    }
}
