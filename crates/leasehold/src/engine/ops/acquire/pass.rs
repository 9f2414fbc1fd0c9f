//! Waits without taking a hold: until a lock is free, or until a latch or barrier opens.
//!
//! A latch opens when its count reaches zero, and a barrier when enough parties have arrived. In this file,
//! `Kind::Lock` means a caller that waits until an exclusive lock is free.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use super::acquisition::{Acquired, Acquisition};
use super::progress::{OnWait, Progress};
use super::wait::{recover, wait_in_queue};
use crate::base::{Kind, Moment};
use crate::engine::context::Context;
use crate::engine::ops::release::send_release;
use crate::engine::ops::retry::may_retry;
use crate::engine::ops::time_limit::Patience;
use crate::engine::state::waitlist::{Failure, PendingAcquire, Purpose, Stage, WaitEnd, Win};
use crate::engine::state::{Nesting, ReleaseJob, Spec};
use crate::types::Error;

/// How long the next holder may have had a quorum lock when a caller learns that it has passed. A hold that has expired
/// on one server is older than this, unless its lease is very short.
const MAX_AGE_OF_NEXT_HOLD: Duration = Duration::from_secs(1);

/// Waits until the server lets the caller pass, which the result reports as `Held(())`. `patience` says how long the
/// caller waits. `on_wait` is called when the holder or the caller's place in the queue changes.
pub(crate) async fn pass(
    context: &Context,
    spec: &Arc<Spec>,
    nesting: Nesting,
    patience: Patience,
    on_wait: Option<&OnWait>,
) -> Result<Acquired<()>, Error> {
    let mut acquisition = Acquisition::new(context, spec)?;
    acquisition.nesting = nesting;
    acquisition.limit_to(patience.time_limit())?;
    if patience == Patience::NoWait {
        acquisition.admission.limit_to_attempts();
    }
    // Registers the owner before its first request, because a push message can arrive before the reply.
    acquisition.become_waiter();
    let limit = acquisition.limit;
    let started = context.now();
    let mut progress = on_wait.map(Progress::new).map(Box::new);
    let call = async {
        if patience.max_wait() == Some(Duration::ZERO) {
            return Box::pin(pass_now(&mut acquisition)).await;
        }
        let mut retry = 0;
        while let WaitEnd::Won(win) =
            wait_in_queue(&mut acquisition, progress.as_deref_mut(), &mut retry).await?
        {
            if needs_acknowledged_reply(&acquisition, &win) {
                context.table().waitlist.doubt_pass(acquisition.owner.count);
            } else if Box::pin(confirm_pass(&mut acquisition, started, &mut retry)).await? {
                return finish(&acquisition, win).await;
            }
        }
        // The time limit has passed. The call reports `Busy` only if a reply from about that time shows it.
        match acquisition.busy_at_limit()? {
            Some(busy) => Box::pin(acquisition.confirm_busy(busy)).await,
            None => Err(acquisition.no_reply_error()),
        }
    };
    let result = limit.run_with_grace(context, &spec.keys, pin!(call)).await;
    if patience == Patience::Unlimited {
        // `result` is `None` only after a time limit, so the fallback is not expected here. Unlike a limited call, this
        // one reports a full queue as an error.
        return result.unwrap_or_else(|| Err(acquisition.no_reply_error()));
    }
    acquisition.result_of_limited_call(result)
}

/// Returns `true` if a barrier's party must repeat its request, whose reply waits for the replicas. A grant does not, so a
/// failover could undo it, and the barrier would then count the party towards two groups.
fn needs_acknowledged_reply(acquisition: &Acquisition<'_>, win: &Win) -> bool {
    let keys = &acquisition.spec.keys;
    let (Kind::Barrier, Win::Granted(grant)) = (keys.kind(), win) else { return false };
    let shard = acquisition.context.backend.status(keys);
    !shard.needs_no_ack || grant.start() < shard.run_id_since
}

/// Returns whether a caller that has passed may return. Otherwise it queues again as a new owner.
///
/// On a quorum, the server with the queue can lose its record of a holder that still has a majority, and then lets the
/// waiters pass. A caller therefore ignores only a hold that can have followed a real hand-over: one that has just
/// begun, and after the call `started`.
async fn confirm_pass(
    acquisition: &mut Acquisition<'_>,
    started: Moment,
    retry: &mut u32,
) -> Result<bool, Error> {
    let Acquisition { context, spec, .. } = *acquisition;
    // The quorum itself checks a caller that passes without having queued.
    if !acquisition.read(PendingAcquire::has_ticket)? {
        return Ok(true);
    }
    let max_age_at_pass = context.now().since(started).min(MAX_AGE_OF_NEXT_HOLD);
    let passed_at = context.now();
    let mut attempt = 0;
    let error = loop {
        let max_age = max_age_at_pass + context.now().since(passed_at);
        match context.backend.age_of_majority_hold(&spec.keys, context.settings.command_timeout).await {
            Ok(age) if age.is_none_or(|age| age < max_age) => return Ok(true),
            // The holder's release may not have reached the other servers yet.
            Ok(_) if may_retry(attempt) => context.back_off(attempt).await,
            result => break result.err(),
        }
        attempt += 1;
    };
    // The old ticket would pass again at once.
    acquisition.restart_without_ticket()?;
    if let Some(error) = error {
        recover(acquisition, Failure::Request(error), retry).await?;
    }
    Ok(false)
}

/// Asks with one request whether the caller may pass. At a barrier, the caller counts as an arrived party until it has
/// read the reply and left.
async fn pass_now(acquisition: &mut Acquisition<'_>) -> Result<Acquired<()>, Error> {
    let Acquisition { context, spec, .. } = *acquisition;
    // A try does not join the queue. A barrier counts only queued parties, so it needs `Wait`, which does. A latch uses
    // the same request.
    let purpose = if spec.keys.kind() == Kind::Lock { Purpose::Try } else { Purpose::Wait };
    // Waits for this client's background releases, so that the request does not see a hold or a party that has left.
    context.earlier_releases(&spec.keys).await;
    let mut retry = 0;
    loop {
        acquisition.send(purpose).await;
        match acquisition.stage()? {
            Stage::Ready(Ok(WaitEnd::Won(win))) if needs_acknowledged_reply(acquisition, &win) => {
                context.table().waitlist.doubt_pass(acquisition.owner.count);
            }
            Stage::Ready(Ok(WaitEnd::Won(win))) => return finish(acquisition, win).await,
            // The reply did not let the caller pass.
            Stage::Waiting
            | Stage::Withdrawing
            | Stage::Ready(Ok(WaitEnd::Withdrawn | WaitEnd::Recalled)) => {
                let busy = acquisition.busy().ok_or_else(|| acquisition.no_reply_error())?;
                return acquisition.confirm_busy(busy).await;
            }
            Stage::Ready(Err(Failure::Request(error))) if !may_retry(retry) => {
                return Err(acquisition.error(error));
            }
            Stage::Ready(Err(Failure::Tombstoned)) => {
                acquisition.count_tombstone()?;
                recover(acquisition, Failure::Tombstoned, &mut retry).await?;
            }
            // Backs off after a temporary error, or fails.
            Stage::Ready(Err(failure)) => recover(acquisition, failure, &mut retry).await?,
        }
    }
}

/// Ends the acquisition of a caller that has passed. The server stores nothing for it, so no release is needed.
///
/// The exception is a hand-over that grants the lock to such a caller, in the two cases that `hand_over.lua` describes.
/// That grant is released in the caller's task, because the caller may try to acquire the lock next.
async fn finish(acquisition: &Acquisition<'_>, win: Win) -> Result<Acquired<()>, Error> {
    let Acquisition { context, spec, owner, .. } = *acquisition;
    // True if one of the owner's requests may still reach the server after the release.
    let needs_tombstone = acquisition.read(PendingAcquire::needs_tombstone)?;
    // `is_hold` means that the server has stored a hold for this owner, which is the exception described above.
    if spec.keys.kind() == Kind::Lock && win.is_hold() {
        let job = ReleaseJob { tombstone: needs_tombstone, ..ReleaseJob::for_unused_win(&spec.keys, owner) };
        if Box::pin(async move { send_release(context, &job).await }).await.is_err() {
            // The caller has passed even though the release has failed. Dropping the acquisition queues another
            // release.
            return Ok(Acquired::Held(()));
        }
    } else if spec.keys.kind() == Kind::Lock && context.backend.capabilities().is_quorum {
        // A quorum remembers each owner, and may have queued it on several servers. Returning
        // here leaves the owner registered, so that dropping the acquisition releases it.
        return Ok(Acquired::Held(()));
    }
    acquisition.leave_without_release().map(Acquired::Held)
}
