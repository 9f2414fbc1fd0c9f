//! Requests that a holder sends about its own hold: confirm it, extend it, get a higher token, or attach a value.
//!
//! `Record::verify` treats a reply with another permit number as `NotHeld`, because it describes another hold: a
//! failover can put the owner back in the queue, from which it gets any number. `loss::lose` marks a hold as lost,
//! notifies its observers and queues its release. `Record::expiry_reason` is `Unreachable` if the latest renewal of a
//! renewed lease failed, and otherwise `Expired`.

use std::time::Duration;

use leasehold_fencing::Token;

use super::retry::retry;
use crate::backend::api::{BackendError, Ownership, Proclaim, RaiseToken, Renew};
use crate::base::{LostReason, metrics};
use crate::engine::context::Context;
use crate::engine::events::loss;
use crate::engine::state::{Record, TRACKING_DELAY};
use crate::lease;
use crate::types::{Error, Phase};

/// The result of one request. The inner error means that the hold is lost.
type HoldResult<T> = Result<Result<T, LostReason>, BackendError>;

/// Verifies the hold with the server and returns its remaining time. With `extend_to`, also extends the lease to at
/// least that time from now. If the future is dropped, the request may still take effect.
pub(crate) async fn confirm(
    context: &Context,
    record: &Record,
    extend_to: Option<Duration>,
) -> Result<Duration, Error> {
    while_held(context, record, || renew(context, record, extend_to)).await
}

/// Gets a token greater than `above`, the highest token that a store has seen. A hold's token can be lower than that if
/// the server has lost the lock's token counter. If the future is dropped, the server may still issue the token, and
/// the next renewal reports it.
pub(crate) async fn reissue(context: &Context, record: &Record, above: u64) -> Result<Token, Error> {
    let token = while_held(context, record, || raise_token(context, record, above)).await?;
    metrics::reissued(&record.class);
    Ok(token)
}

/// Attaches a leader's value to the hold. If the future is dropped, the request may still take effect.
pub(crate) async fn proclaim(context: &Context, record: &Record, value: &str) -> Result<(), Error> {
    let request = Proclaim { keys: &record.keys, owner: record.owner, value };
    let send = || async {
        // Fails on a quorum, which cannot store a leader's value.
        let backend = context.backend.require_extended()?;
        Ok(match backend.proclaim(request, context.settings.command_timeout).await?.body {
            Ownership::Held { .. } => Ok(()),
            Ownership::NotHeld(found) => Err(loss::reason_for(found)),
        })
    };
    while_held(context, record, send).await?;
    // The hold may have ended while the request was in flight.
    loss::ensure_held(context, record)
}

/// Sends a request and retries temporary failures, but never for a hold that has ended.
async fn while_held<T, F: Future<Output = HoldResult<T>>>(
    context: &Context,
    record: &Record,
    request: impl Fn() -> F,
) -> Result<T, Error> {
    let started = context.now();
    let attempt = |_| async {
        let checked = loss::ensure_held(context, record).and_then(|()| context.ensure_can_send(&record.keys));
        if let Err(error) = checked {
            return Ok(Err(error));
        }
        Ok(request().await?.map_err(|reason| {
            loss::lose(context, record, reason);
            loss::ended_error(record)
        }))
    };
    let result = retry(context, &record.keys, attempt).await;
    result.map_err(|error| context.annotate(error.into(), &record.keys, Phase::Renew, started))?
}

/// Sends one renewal from the caller's task, applies its reply, and returns the hold's remaining time.
async fn renew(context: &Context, record: &Record, extend_to: Option<Duration>) -> HoldResult<Duration> {
    let owner = record.owner;
    let sent = context.now();
    let request = context.table().hold(owner.count).map(|hold| {
        // By default, a renewed hold requests its full lease. A fixed hold requests only its remaining time, which
        // extends nothing.
        let lease = extend_to.unwrap_or_else(|| hold.schedule.lease_to_request(sent));
        // `track` asks the server to report the key's next change, as the renewal task does for a tracked hold.
        [Renew { keys: record.keys.clone(), owner, lease, records_lease: false, track: hold.tracked }]
    });
    // If the hold has ended meanwhile, the caller reports the original reason instead of this one.
    let Some(request) = request else { return Ok(Err(record.expiry_reason())) };
    // The backend renews in batches, and returns one result for each hold.
    let mut results = context.backend.renew(&request, context.settings.command_timeout.into()).await?;
    let ownership = results.pop().ok_or_else(|| BackendError::unexpected_reply("renew"))??;
    let (token, remaining) = match record.verify(ownership) {
        Ownership::Held { token, remaining, .. } => (token, remaining),
        Ownership::NotHeld(found) => return Ok(Err(loss::reason_for(found))),
    };
    let now = context.now();
    let deadline = lease::deadline(sent, remaining, context.margin(now));
    let changed = context.table().update_hold(owner.count, |hold| {
        // A reply that arrives after the old deadline does not revive the hold, because its users may already have seen
        // it as lost.
        (now < hold.schedule.deadline()).then(|| {
            // Tells the renewal task's schedule about the new deadline. This never postpones a renewal. The second
            // argument matters only for a fixed hold, whose lease grows to `extend_to`.
            hold.schedule.extended(sent, extend_to.unwrap_or(hold.schedule.lease()), deadline);
            // Returns `true` if the hold's state has changed, from at risk to safe.
            record.renewed(token, deadline)
        })
    });
    // `None` means that the hold has ended, or has passed its deadline, while the request was in flight.
    let Some(changed) = changed.flatten() else { return Ok(Err(record.expiry_reason())) };
    if changed {
        // Observers may call into the client, so they are notified only after the table is unlocked.
        record.publish(now);
    }
    // The next renewal may now be due before the renewal task plans to wake.
    context.wake_renewal.notify_one();
    Ok(Ok(record.remaining(now)))
}

/// Sends one request for a token greater than `above`, and stores the new token in the hold.
async fn raise_token(context: &Context, record: &Record, above: u64) -> HoldResult<Token> {
    let request = RaiseToken { keys: &record.keys, owner: record.owner, above };
    match record.verify(context.backend.raise_token(request, context.settings.command_timeout).await?.body) {
        Ownership::Held { token, .. } => record.update_token(token),
        Ownership::NotHeld(found) => return Ok(Err(loss::reason_for(found))),
    }
    let now = context.now();
    context.table().update_hold(record.owner.count, |hold| {
        // The write has ended the server's tracking of the key, and only a renewal restarts it.
        if hold.tracked {
            hold.schedule.renew_by(now + TRACKING_DELAY);
        }
    });
    context.wake_renewal.notify_one();
    // A store would accept the new token, so it must not reach a holder that has expired or handed off. The deadline is
    // checked too, because a hold stays live until the client notices its expiry.
    Ok(if record.is_live() && now < record.deadline() {
        Ok(record.token())
    } else {
        Err(record.expiry_reason())
    })
}
