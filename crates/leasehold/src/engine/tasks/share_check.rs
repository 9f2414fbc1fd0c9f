//! Detects that a shared hold was deleted or asked to stop, without waiting for the next renewal.
//!
//! The server reports the next change of a tracked shared record, which is usually another holder's renewal. Answering
//! that with a renewal would notify all other holders in turn, so the client answers with a read, at most once per
//! [`INTERVAL`].
//!
//! An invalidation marks a hold for the next round of checks. So does a write by this client: any write ends the
//! tracking of a key, the server need not report a client's own writes, and the check starts the tracking again.

use std::convert::Infallible;
use std::time::Duration;

use futures_util::future::join_all;
use tracing::{debug, warn};

use super::batches::batches;
use crate::backend::api::{BackendError, BackendErrorKind, Renew, ShareState};
use crate::engine::context::Context;
use crate::engine::state::RequestKind;

const INTERVAL: Duration = Duration::from_secs(1);

/// Checks the shared holds whose records have changed, until the renewal task drops this future.
pub(super) async fn run(context: &Context) -> Infallible {
    let mut was_failing = false;
    loop {
        // Takes the marked holds and clears their marks. They have the type of a renewal request, but are only read.
        let holds = context.table().take_changed_shares();
        if holds.is_empty() {
            context.wake_share_check.notified().await;
            continue;
        }
        let next = context.now() + INTERVAL;
        let errors = join_all(batches(context, holds).iter().map(|batch| check(context, batch))).await;
        let error = errors.into_iter().flatten().next();
        // Only the first of several failing rounds in a row logs a warning.
        if let Some(error) = error.as_ref().filter(|_| !was_failing) {
            warn!(fault = %error, "cannot check the shared holds; a deleted hold is noticed only at its next renewal");
        }
        was_failing = error.is_some();
        context.clock.sleep_until(next).await;
    }
}

/// Reads the state of these holds, and schedules a renewal of each one that is gone or has a new request to stop. After
/// a temporary failure, the holds are checked again in the next round. Returns any other error, unless the client is
/// closed.
async fn check(context: &Context, batch: &[Renew]) -> Option<BackendError> {
    // `extended` returns the backend's optional operations. It is `None` on a quorum, which has no shared holds.
    let backend = context.backend.extended()?;
    let keys = &batch.first()?.keys;
    let timeout = context.settings.command_timeout;
    // The wait is limited, because a dead shard would otherwise delay the next round for all others.
    let result = match context.begin_request_within(RequestKind::ShareCheck, keys, timeout).await {
        Some(_in_flight) => backend.check_shares(batch, timeout).await,
        None => Err(BackendError::overloaded(&context.backend.address_of(keys))),
    };
    let now = context.now();
    let mut table = context.table();
    match result {
        // The check only schedules a renewal, whose reply ends a hold that is lost or delivers a request to stop. Both
        // are thus handled in one place.
        Ok(states) => {
            for (request, state) in batch.iter().zip(states).filter(|(_, state)| *state != ShareState::Held) {
                table.update_hold(request.owner.count, |hold| {
                    // The state is `Gone` or `AskedToStop`. The latter needs no renewal if the hold has already
                    // received the request. `recheck` makes a renewal due now, or after the
                    // one in flight.
                    if state == ShareState::Gone || !hold.record.stop().is_requested_directly() {
                        hold.schedule.recheck(now);
                    }
                });
                context.wake_renewal.notify_one();
            }
        }
        Err(error) if error.is_temporary() => {
            for request in batch {
                table.tracked.mark_shares_changed(request.keys.name());
            }
            drop(table);
            debug!(fault = %error, holds = batch.len(), "cannot check the shared holds");
        }
        Err(error) => return (error.kind != BackendErrorKind::Closed).then_some(error),
    }
    None
}
