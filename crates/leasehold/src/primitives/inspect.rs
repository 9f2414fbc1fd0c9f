//! Inspects a lock, and releases an inspected hold by force.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tracing::warn;

use crate::backend::api::{
    self, BackendError, BackendErrorKind, LockSnapshot, Release, ReleaseReply, SharedSnapshot, Target,
};
use crate::base::clock;
use crate::base::key::Keys;
use crate::engine::{Context, send_with_retries};
use crate::types::busy::{Holder, Remaining};
use crate::types::error::{Error, Phase};
use crate::types::snapshot::{Evicted, Seen, SeenForeign, SeenHold, SeenShares};

pub(crate) async fn inspect(context: &Arc<Context>, keys: &Keys) -> Result<Seen, Error> {
    let timeout = context.settings.command_timeout;
    let LockSnapshot { at, holder, remaining, waiters } =
        send_with_retries(context, keys, Phase::Inspect, || context.backend.inspect(keys, timeout)).await?;
    let remaining = remaining.into();
    Ok(match holder {
        None => Seen::Free { waiters },
        Some(api::Holder::Foreign { kind, preview: shown, fingerprint: print }) => {
            Seen::Foreign(SeenForeign { kind, preview: shown, fingerprint: print, remaining, waiters })
        }
        Some(holder) => match Holder::new(holder, at) {
            Holder::Client(holder) => Seen::Held(SeenHold { holder, remaining, waiters, share: 1 }),
            Holder::Resting(holder) => Seen::Resting(SeenHold { holder, remaining, waiters, share: 1 }),
            Holder::Foreign { .. } | Holder::Several => Seen::Free { waiters },
        },
    })
}

pub(crate) async fn inspect_shared(context: &Arc<Context>, keys: &Keys) -> Result<SeenShares, Error> {
    let (backend, timeout) = (context.backend.require_extended()?, context.settings.command_timeout);
    let SharedSnapshot { at, used, capacity: set, waiters, holds } =
        send_with_retries(context, keys, Phase::Inspect, || backend.inspect_shared(keys, timeout)).await?;
    let holds = holds.into_iter().filter_map(|hold| match Holder::new(hold.holder, at) {
        Holder::Client(holder) => {
            Some(SeenHold { holder, remaining: Remaining::For(hold.remaining), waiters, share: hold.share })
        }
        _ => None,
    });
    Ok(SeenShares { used, size: set, waiters, holds: holds.collect() })
}

pub(crate) async fn evict(context: &Arc<Context>, keys: &Keys, seen: &Seen) -> Result<Evicted, Error> {
    let target = match seen {
        // Ending a reservation early would defeat the purpose of `min_hold`.
        Seen::Free { .. } | Seen::Resting(_) => return Ok(Evicted::Changed),
        Seen::Held(hold) => return evict_hold(context, keys, hold).await,
        Seen::Foreign(record) => Target::Foreign { kind: &record.kind, fingerprint: &record.fingerprint },
    };
    release_by_force(context, keys, target).await
}

pub(crate) async fn evict_hold(
    context: &Arc<Context>,
    keys: &Keys,
    seen: &SeenHold,
) -> Result<Evicted, Error> {
    let target = Target::Inspected { owner: seen.holder.owner(), token: seen.holder.token() };
    release_by_force(context, keys, target).await
}

async fn release_by_force(context: &Arc<Context>, keys: &Keys, target: Target<'_>) -> Result<Evicted, Error> {
    let timeout = context.settings.command_timeout;
    let sent = clock::now();
    let request = Release { keys, target, tombstone: None, min_hold: Duration::ZERO };
    let reply_lost = AtomicBool::new(false);
    let reply = send_with_retries(context, keys, Phase::Inspect, || {
        let reply = context.backend.release(request, timeout);
        Box::pin(async {
            let reply = reply.await;
            reply_lost.fetch_or(reply.as_ref().is_err_and(|error| error.may_have_run), Ordering::Relaxed);
            reply
        })
    })
    .await?;
    crate::engine::handle_reply_grants(context, keys, &reply, sent);
    match reply.body {
        ReleaseReply::Released { .. } => {
            warn!(lock = keys.name(), ?target, "released by force");
            Ok(Evicted::Freed)
        }
        ReleaseReply::NotHeld { .. } if reply_lost.into_inner() => {
            let text = "the inspected hold has ended, but a reply was lost, so it is unknown whether this call ended it".to_owned();
            let error = BackendError { kind: BackendErrorKind::TimedOut, message: text, may_have_run: true };
            Err(Error::from(error).with_lock(keys.name()).at(
                Phase::Inspect,
                context.backend.address(),
                clock::now().since(sent),
            ))
        }
        ReleaseReply::NotHeld { .. } => Ok(Evicted::Changed),
    }
}
