//! Transfers a hold to another process: one client hands it off, and another adopts it.
//!
//! A hand-off sends no request, because the adoption checks the hold anyway. The client that hands off stops renewing,
//! and sends a release only at its deadline, in case no client has adopted the hold. The adoption leaves a tombstone,
//! so that a late acquire request of the previous owner cannot get the lock. It also sets the full lease, so that no
//! renewal has to follow at once.

use std::sync::Arc;

use tracing::debug;

use super::acquire::acquisition::{Accepted, Acquisition};
use super::retry::may_retry;
use crate::backend::api::{Adopt, Ownership, TOMBSTONE_TTL};
use crate::base::Kind;
use crate::engine::context::Context;
use crate::engine::events::loss;
use crate::engine::state::waitlist::{FullLease, PendingAcquire, RequestEnd};
use crate::engine::state::{Record, Spec};
use crate::types::{Error, HandOff, Phase};

/// Ends the hold in this client, but leaves it on the server for another client to adopt. Sends no request.
pub(crate) fn hand_off(context: &Context, record: &Record) -> Result<HandOff, Error> {
    loss::ensure_held(context, record)?;
    let refuse = |message: &str| Err(Error::invalid(message).with_lock(record.keys.full_name()));
    // Adoption is one of the `extended` operations, which every backend except a quorum has.
    if record.keys.kind() != Kind::Lock || context.backend.extended().is_none() {
        return refuse("only an exclusive lock on a single server can be handed off");
    }
    // The table stays locked until the hold is handed off, so that the renewal task cannot start a renewal or move the
    // deadline in between.
    let mut table = context.table();
    let remaining = record.deadline().since(context.now());
    // Nothing renews the hold until it is adopted, so the other process needs enough time to do that.
    if table.hold(record.owner.count).is_some_and(|hold| remaining < hold.schedule.lease() / 3) {
        return refuse(
            "less than a third of the lease is left; call `confirm` to renew it before the hand-off",
        );
    }
    // This fails if the hold has ended or is being ended by `close`. It also fails if the hold has other guards, whose
    // users still rely on it.
    if !record.mark_handed_off() {
        // `ensure_held` locks the table if it finds the hold expired.
        drop(table);
        // The hold may have been lost since the first check.
        loss::ensure_held(context, record)?;
        return refuse("the hold has other guards from re-entry; drop them before the hand-off");
    }
    // Stops the renewals, and schedules a release for the deadline in case no client adopts the hold.
    table.hand_off(record.owner.count);
    drop(table);
    record.cancel_abandoned_work();
    // Wakes the tasks that wait for the end of the hold.
    record.publish_end();
    debug!(lock = record.keys.name(), owner = %record.owner, token = record.sequence(), ?remaining, "handed off");
    Ok(HandOff::new(record.keys.clone(), record.token(), record.owner, remaining))
}

/// Takes over a hold that was handed off, with a full lease. Failure and cancellation are cleaned up as for any
/// other acquisition.
pub(crate) async fn adopt(
    context: &Context,
    spec: &Arc<Spec>,
    hand_off: &HandOff,
) -> Result<Arc<Record>, Error> {
    // Fails on a quorum, because one server must change the owner atomically.
    let backend = context.backend.require_extended()?;
    let mut acquisition = Acquisition::new(context, spec)?;
    // The phase only labels errors.
    acquisition.phase = Phase::Claim;
    let end = context.now() + spec.lease;
    let mut retry = 0;
    // Counts the successful replies that left less than half of the lease, which have their own limit of attempts.
    let mut stale_replies = 0;
    loop {
        let sent = acquisition.begin_other_request()?;
        let request = Adopt {
            keys: &spec.keys,
            previous_owner: hand_off.owner(),
            previous_token: hand_off.token().sequence(),
            owner: acquisition.owner,
            lease: spec.lease,
            // Renewals never shorten a hold, so only the adoption can apply `max_hold` to a longer lease of the previous owner.
            cap: spec.lease_cap(),
            // For this long, the server rejects late acquire requests of the previous owner.
            tombstone: TOMBSTONE_TTL,
            holder_info: &spec.holder_info,
        };
        let result = backend.adopt(request, context.settings.command_timeout).await;
        acquisition.end_other_request(match result.as_ref().map(|reply| reply.body) {
            Ok(Ownership::Held { .. }) => RequestEnd::Applied,
            Ok(Ownership::NotHeld(_)) => RequestEnd::Rejected,
            Err(error) => RequestEnd::Failed(error),
        })?;
        // After an attempt with an unknown outcome, this owner may already hold the lock. Giving up would release it
        // although the work that it protects is not finished, so the retries continue for up to one lease.
        let may_hold = acquisition.read(PendingAcquire::needs_tombstone)?;
        match result.map(|reply| reply.body) {
            Ok(Ownership::Held { token, remaining, .. }) => {
                // Starts the hold, unless less than half of the lease is left.
                match acquisition.accept(FullLease { sent, token, remaining, number: None })? {
                    Accepted::Held(record) => return Ok(record),
                    // A new request gives a later deadline.
                    _ if may_retry(stale_replies) => stale_replies += 1,
                    _ => return Err(acquisition.too_late_error()),
                }
            }
            // The hold has ended, or belongs to another owner. `found` says what the server has in its place.
            Ok(Ownership::NotHeld(found)) => {
                return Err(acquisition.annotate(Error::lost(loss::reason_for(found))));
            }
            Err(error) if error.is_temporary() && (may_retry(retry) || may_hold && context.now() < end) => {
                debug!(lock = spec.keys.name(), owner = %acquisition.owner, fault = %error, retry, "an adoption failed");
                context.back_off(retry).await;
            }
            Err(error) => return Err(acquisition.error(error)),
        }
        retry += 1;
    }
}
