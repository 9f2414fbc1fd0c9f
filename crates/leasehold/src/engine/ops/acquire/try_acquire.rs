//! Acquires a lock without waiting for it.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tracing::debug;

use super::acquisition::{Accepted, Acquired, Acquisition};
use super::busy::unreleased_attempt;
use super::claim::accept_win;
use crate::backend::api::{BackendError, BackendErrorKind};
use crate::engine::context::Context;
use crate::engine::ops::retry::may_retry;
use crate::engine::state::Spec;
use crate::engine::state::waitlist::{Failure, Purpose, Stage, WaitEnd};
use crate::types::{Error, ErrorKind};

/// Acquires the lock if it is free, and otherwise reports its holder.
///
/// `within` is `Some` for a call with a time limit of zero, which gets only the grace period for its requests. With
/// `None`, each request gets its full timeout and its retries.
pub(crate) async fn try_acquire(
    context: &Context,
    spec: &Arc<Spec>,
    within: Option<Duration>,
) -> Result<Acquired, Error> {
    let mut acquisition = Acquisition::new(context, spec)?;
    acquisition.limit_to(within)?;
    if within.is_none() {
        acquisition.admission.limit_to_attempts();
    }
    let limit = acquisition.limit;
    let call = async {
        // Waits for this client's background releases of the lock, which would otherwise make it look busy.
        context.earlier_releases(&spec.keys).await;
        try_now(&mut acquisition).await
    };
    let result = limit.run_with_grace(context, &spec.keys, pin!(call)).await;
    // `result` is `None` if the grace period has ended first, which this reports as an error.
    acquisition.result_of_limited_call(result)
}

/// Sends the request, and repeats it after a temporary failure.
pub(in crate::engine::ops) async fn try_now(acquisition: &mut Acquisition<'_>) -> Result<Acquired, Error> {
    let Acquisition { context, spec, .. } = *acquisition;
    let mut retry = 0;
    loop {
        // `Try` never joins the queue.
        acquisition.send(Purpose::Try).await;
        match acquisition.stage()? {
            // A reply that finds the lock busy records the holder and leaves the stage unchanged. `confirm_busy`
            // reports that holder, unless the replicas that must acknowledge holds are missing.
            Stage::Waiting => match acquisition.busy() {
                Some(busy) => return acquisition.confirm_busy(busy).await,
                // The holder is an earlier owner of this call. The backoff lets its release reach the server.
                None if may_retry(retry) => context.back_off(retry).await,
                None => return Err(acquisition.error(unreleased_attempt())),
            },
            // The server has made the owner the holder. `accept_win` starts the hold, after a claim if it needs one.
            Stage::Ready(Ok(WaitEnd::Won(win))) => match accept_win(acquisition, win).await? {
                Accepted::Held(record) => return Ok(Acquired::Held(record)),
                // The reply was too slow, or a claim did not succeed. The same owner repeats its request.
                Accepted::Unconfirmed if may_retry(retry) => {}
                // The server reported less than half of the lease, or the replicas did not acknowledge a claim.
                Accepted::Unusable if may_retry(retry) => {
                    // Restarting queues the release of the unusable hold. The backoff lets it reach the server first.
                    acquisition.restart()?;
                    context.back_off(retry).await;
                }
                _ => return Err(acquisition.too_late_error()),
            },
            // The request has already waited for the replicas for the whole acknowledgement timeout, so a call that
            // does not wait gives up.
            Stage::Ready(Err(Failure::Request(error))) if error.kind == BackendErrorKind::Unacknowledged => {
                return Err(acquisition.error(error));
            }
            Stage::Ready(Err(Failure::Request(error))) if error.is_temporary() && may_retry(retry) => {
                debug!(lock = spec.keys.name(), owner = %acquisition.owner, fault = %error, retry, "an acquire request failed");
                context.back_off(retry).await;
            }
            Stage::Ready(Err(Failure::Request(error))) => return Err(acquisition.error(error)),
            // The key holds another program's value that is not a lock or never expires.
            Stage::Ready(Err(Failure::Foreign(message))) => {
                return Err(acquisition.annotate(Error::new(ErrorKind::Foreign, message)));
            }
            // Only a waiter reaches these stages.
            Stage::Withdrawing
            | Stage::Ready(Ok(WaitEnd::Withdrawn | WaitEnd::Recalled) | Err(Failure::QueueFull)) => {
                return Err(acquisition.error(BackendError::unexpected_reply("acquire")));
            }
            // The server ignores this owner from now on, so the retry needs a new one.
            Stage::Ready(Err(Failure::Tombstoned)) => {
                acquisition.count_tombstone()?;
                acquisition.restart()?;
                context.back_off(retry).await;
            }
        }
        // Resets the stage, because `send` sends nothing while the owner has a result to handle.
        acquisition.resume_waiting();
        retry += 1;
    }
}
