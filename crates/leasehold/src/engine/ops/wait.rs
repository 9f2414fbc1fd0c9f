//! Waits in a lock's queue for a hold.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use super::acquisition::{Accepted, Acquired, Acquisition};
use super::claim::accept_win;
use super::inherit;
use super::local_wait::{self, LocalWait};
use super::nested_permit::NestedWarning;
use super::queue::{OnWait, Progress, wait_for_turn};
use super::try_acquire::try_now;
use crate::engine::context::Context;
use crate::engine::state::{Spec, Stage};
use crate::types::Error;

/// Waits for the lock in queue order. Without a time limit (`within`), an unreachable server is retried indefinitely.
/// `on_wait` is called when the holder or the caller's place in the queue changes.
pub(crate) async fn wait(
    context: &Context,
    spec: &Arc<Spec>,
    within: Option<Duration>,
    on_wait: Option<&OnWait>,
) -> Result<Acquired, Error> {
    let mut acquisition = Acquisition::new(context, spec)?;
    acquisition.limit_to(within);
    // While queued, the owner stores who holds the lock only if a timeout or the callback may report that.
    acquisition.with_pending(|pending| pending.wants_busy = within.is_some() || on_wait.is_some())?;
    let mut progress = on_wait.map(Progress::new).map(Box::new);
    let warning = NestedWarning::start(context, &spec.keys);
    if within.is_some() {
        // Boxed, to keep the future of a waiter without a limit small.
        let mut call = Box::pin(wait_within_limit(&mut acquisition, progress.as_deref_mut()));
        return warning.during(call.as_mut()).await;
    }
    let acquired = warning.during(pin!(wait_for_hold(&mut acquisition, progress.as_deref_mut()))).await?;
    // `acquired` is `None` only after a time limit, so the fallback is not expected here.
    acquired.ok_or_else(|| acquisition.no_reply_error())
}

/// Waits for the lock until the time limit. If no reply from about that time shows a holder, the call tries the lock
/// once more, so that it never reports a free lock as busy.
async fn wait_within_limit(
    acquisition: &mut Acquisition<'_>,
    progress: Option<&mut Progress<'_>>,
) -> Result<Acquired, Error> {
    let Acquisition { context, spec, limit, .. } = *acquisition;
    // A request for a large share (a writer or several permits) takes the ticket of an earlier one that gave up at the
    // head of the queue. An inherited ticket is not passed on again.
    let has_inherited_ticket = inherit::take_ticket(acquisition);
    let call = async {
        if let Some(acquired) = wait_for_hold(acquisition, progress).await? {
            return Ok(acquired);
        }
        // The limit has passed. `busy` is the holder that a reply from about that time has shown.
        if let Some(busy) = acquisition.busy_at_limit()? {
            if !has_inherited_ticket {
                // Keeps the ticket for a later call, if smaller holds have blocked this one at the head of the queue.
                inherit::leave_ticket(acquisition, &busy);
            }
            // Reports the lock as busy, unless the replicas that must acknowledge holds are missing.
            return Box::pin(acquisition.confirm_busy(busy)).await;
        }
        // The withdrawal has failed or has found the lock free, so no reply shows a holder.
        acquisition.leave_queue_and_try()?;
        // The call's previous owner may have a grant, which would make the lock look busy.
        context.earlier_releases(&spec.keys).await;
        Box::pin(try_now(acquisition)).await
    };
    let result = limit.run_with_grace(context, &spec.keys, pin!(call)).await;
    // Reports a full queue as `Busy`. If the grace period has ended first (`None`), the result is `Busy` or an error,
    // depending on the latest reply.
    acquisition.result_of_limited_call(result)
}

/// Waits for the owner's turn and starts the hold. Queues again if the lease or grant turns out to be unusable. Returns
/// `None` if the owner has withdrawn from the server's queue at the time limit.
async fn wait_for_hold(
    acquisition: &mut Acquisition<'_>,
    mut progress: Option<&mut Progress<'_>>,
) -> Result<Option<Acquired>, Error> {
    let Acquisition { context, spec, .. } = *acquisition;
    let mut crowd = context.crowds.find(spec);
    let mut retry = 0;
    loop {
        let win = if let Some(crowd) = crowd.take() {
            match Box::pin(local_wait::wait(acquisition, crowd, progress.as_deref_mut())).await? {
                LocalWait::Won(win) => win,
                LocalWait::Busy(busy) => return Ok(Some(Acquired::Busy(busy))),
                LocalWait::Dismissed => continue,
            }
        } else if let Some(win) = wait_for_turn(acquisition, progress.as_deref_mut(), &mut retry).await? {
            win
        } else if matches!(acquisition.stage()?, Stage::Recalled) {
            context.table().stop_waiting(acquisition.owner.count);
            crowd = context.crowds.find(spec);
            continue;
        } else {
            return Ok(None);
        };
        // `Unconfirmed` means that only another request can show whether the owner holds the lock. `Unusable` means
        // that the hold must be released, because too little of its lease is left or the replicas did not acknowledge
        // it.
        match Box::pin(accept_win(acquisition, win)).await? {
            Accepted::Held(record) => return Ok(Some(Acquired::Held(record))),
            Accepted::Unconfirmed => acquisition.resume_waiting(),
            Accepted::Unusable => {
                acquisition.restart()?;
                // Without a pause, the next request could overtake the old owner's release.
                Box::pin(context.back_off(retry)).await;
                retry += 1;
            }
        }
    }
}
