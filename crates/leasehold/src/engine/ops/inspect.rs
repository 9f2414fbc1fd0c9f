//! Inspects a lock, asks an inspected holder to stop, and releases an inspected hold by force.

use std::time::Duration;

use futures_util::{FutureExt as _, TryFutureExt as _};
use parking_lot::Mutex;
use tracing::{debug, warn};

use super::retry::send_with_retries;
use crate::backend::api::{BackendError, BackendErrorKind, Call, Release, ReleaseReply, RequestStop, Target};
use crate::base::{Keys, OwnerId};
use crate::engine::context::Context;
use crate::engine::events::waitlist;
use crate::types::{ClientHolder, Error, Evicted, Phase, Seen, SeenHold, SeenShares, StopOutcome};

/// Reads the state of an exclusive lock.
pub(crate) async fn inspect(context: &Context, keys: &Keys) -> Result<Seen, Error> {
    let timeout = context.settings.command_timeout;
    send_with_retries(context, keys, Phase::Inspect, || context.backend.inspect(keys, timeout)).await
}

/// Reads the state of a primitive that can have several holders.
pub(crate) async fn inspect_shared(context: &Context, keys: &Keys) -> Result<SeenShares, Error> {
    // Fails on a quorum, which does not support this read.
    let backend = context.backend.require_extended()?;
    let timeout = context.settings.command_timeout;
    send_with_retries(context, keys, Phase::Inspect, || backend.inspect_shared(keys, timeout)).await
}

/// Asks `holder` to stop, if it still holds the lock. A holder whose owner ID has an unknown format cannot be asked.
/// Fails if the hold has ended, and an earlier attempt may have reached its holder.
pub(crate) async fn request_stop(
    context: &Context,
    keys: &Keys,
    holder: &ClientHolder,
    reason: &str,
) -> Result<StopOutcome, Error> {
    let Ok(owner) = holder.owner().parse::<OwnerId>() else {
        return Ok(StopOutcome::Unsupported);
    };
    let sent = context.now();
    let send = || {
        context.backend.request_stop(RequestStop { keys, owner, reason }, context.settings.command_timeout)
    };
    let (is_held, unknown) = send_change(context, keys, send).await?;
    if !is_held {
        // The holder may have obeyed an earlier attempt.
        return match unknown {
            Some(cause) => Err(context.annotate(ended_after(&cause), keys, Phase::Inspect, sent)),
            None => Ok(StopOutcome::Changed),
        };
    }
    debug!(lock = keys.name(), %owner, token = holder.token(), reason, "asked the holder to stop");
    Ok(StopOutcome::Requested)
}

/// Removes the hold or the foreign value that an inspection has `seen`, unless it has changed since.
pub(crate) async fn evict(context: &Context, keys: &Keys, seen: &Seen) -> Result<Evicted, Error> {
    let target = match seen {
        // `Resting` means that the lock was released, but stays reserved until its `min_hold` has passed.
        // Ending a reservation early would defeat the purpose of `min_hold`.
        Seen::Free { .. } | Seen::Resting(_) => return Ok(Evicted::Changed),
        Seen::Held(hold) => return evict_hold(context, keys, hold).await,
        // The server removes the value only if its type and fingerprint still match the inspection.
        Seen::Foreign(record) => Target::Foreign { kind: &record.kind, fingerprint: &record.fingerprint },
    };
    release_by_force(context, keys, target).await
}

/// Releases the hold that an inspection has `seen`, unless it has ended since.
pub(crate) async fn evict_hold(context: &Context, keys: &Keys, seen: &SeenHold) -> Result<Evicted, Error> {
    let target = Target::Inspected { owner: seen.holder.owner(), token: seen.holder.token() };
    release_by_force(context, keys, target).await
}

/// Removes `target` from the server, and retries temporary failures. Fails if a lost reply makes it impossible to tell
/// whether this call removed it.
async fn release_by_force(context: &Context, keys: &Keys, target: Target<'_>) -> Result<Evicted, Error> {
    let timeout = context.settings.command_timeout;
    let sent = context.now();
    // A forced release frees the lock at once, without the holder's minimum hold time. It leaves no tombstone, because
    // only the holder's own client knows whether one of its requests may still arrive.
    let request = Release { keys, target, tombstone: None, min_hold: Duration::ZERO };
    let (reply, unknown) = send_change(context, keys, || context.backend.release(request, timeout)).await?;
    // The release may have handed the lock to one of this client's waiters, whose grant is in the reply.
    waitlist::handle_reply_grants(context, keys, &reply, sent);
    match reply.body {
        ReleaseReply::Released { .. } => {
            let (owner, token, kind) = match target {
                Target::Inspected { owner, token } => (Some(owner), Some(token), None),
                Target::Foreign { kind, .. } => (None, None, Some(kind)),
                // The callers in this file never pass these targets.
                Target::Own(_) | Target::Waiter(_) => (None, None, None),
            };
            warn!(lock = keys.name(), owner, token, kind, "released by force");
            Ok(Evicted::Freed)
        }
        ReleaseReply::NotHeld { .. } => match unknown {
            Some(cause) => Err(context.annotate(ended_after(&cause), keys, Phase::Inspect, sent)),
            None => Ok(Evicted::Changed),
        },
    }
}

/// Sends a request that can end a hold, and retries temporary failures. Also returns the error of an earlier attempt
/// that may have run, because the reply can show the effect of that attempt.
async fn send_change<'a, T: 'a>(
    context: &Context,
    keys: &Keys,
    request: impl Fn() -> Call<'a, T>,
) -> Result<(T, Option<BackendError>), Error> {
    let unknown = Mutex::new(None);
    let note_unknown = |error: &BackendError| {
        if error.may_have_run {
            *unknown.lock() = Some(error.clone());
        }
    };
    let send = || request().inspect_err(note_unknown).boxed();
    let reply = send_with_retries(context, keys, Phase::Inspect, send).await?;
    Ok((reply, unknown.into_inner()))
}

/// Returns the error for a hold that is gone after an attempt that has failed with `cause`, but may have run.
fn ended_after(cause: &BackendError) -> Error {
    let message =
        format!("the inspected hold has ended, but it is unknown whether this call caused that: {cause}");
    BackendError::maybe_applied(BackendErrorKind::TimedOut, message).into()
}
