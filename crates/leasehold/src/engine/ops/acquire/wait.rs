//! Waits in a lock's queue. The steps are in the order in which they happen.
//!
//! 1. [`join_queue`] acquires the lock or joins its queue. Calls join in the order in which their requests arrive.
//! 2. [`until_wait_ends`] sleeps until `events/waitlist` has given the owner a result, such as a grant.
//! 3. At the time limit, [`withdraw_at_limit`] asks the cleanup task to leave the queue, and the call sleeps again.
//!    [`waitlist::handle_withdrawal_reply`] stores the holder that the reply shows, and [`waitlist::end_withdrawal`] wakes
//!    the call.
//! 4. [`accept_win`] starts the hold, or [`recover`] prepares another request.
//!
//! If the future is dropped at any step, its [`Acquisition`] cleans up. A call for a hot lock skips the steps 1 to 3,
//! and waits in its client's *crowd* instead ([`local_wait`]).
//!
//! A client may have 100,000 sleeping waiters, so the steps before and after the sleep are boxed to keep their futures
//! small. A client that *polls* gets no push messages, and learns of a grant from its rechecks.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use super::acquisition::{Accepted, Acquired, Acquisition};
use super::claim::accept_win;
use super::inherit;
use super::local_wait::{self, LocalWait};
use super::long_wait::LongWait;
use super::progress::{OnWait, Progress};
use super::retry_log::{log_failed_request, log_unusable_hold};
use super::try_acquire::try_now;
use crate::backend::api::{BackendError, BackendErrorKind};
use crate::base::{Kind, LostReason};
use crate::engine::context::Context;
use crate::engine::events::waitlist;
use crate::engine::ops::nested_permit::NestedWarning;
use crate::engine::state::waitlist::{Failure, PendingAcquire, Purpose, WaitEnd};
use crate::engine::state::{Nesting, Spec, Weight};
use crate::types::{Error, ErrorKind, Phase};

/// Waits for the lock in queue order. Without a time limit (`within`), an unreachable server is retried indefinitely.
/// `on_wait` is called when the holder or the caller's place in the queue changes.
pub(crate) async fn wait(
    context: &Context,
    spec: &Arc<Spec>,
    nesting: Nesting,
    within: Option<Duration>,
    on_wait: Option<&OnWait>,
) -> Result<Acquired, Error> {
    let may_report_holder = within.is_some() || on_wait.is_some();
    let pending = if may_report_holder { PendingAcquire::new } else { PendingAcquire::without_sightings };
    let mut acquisition = Acquisition::with_state(context, spec, pending(spec.clone()))?;
    acquisition.nesting = nesting;
    acquisition.limit_to(within)?;
    let mut progress = on_wait.map(Progress::new).map(Box::new);
    let warning = NestedWarning::start(context, &spec.keys);
    let result = if within.is_some() {
        // Boxed, to keep the future of a waiter without a limit small.
        let mut call = Box::pin(wait_within_limit(&mut acquisition, progress.as_deref_mut()));
        warning.during(call.as_mut()).await
    } else {
        let result = warning.during(pin!(wait_for_hold(&mut acquisition, progress.as_deref_mut()))).await;
        // `acquired` is `None` only after a time limit, so the fallback is not expected here.
        result.and_then(|acquired| acquired.ok_or_else(|| acquisition.no_reply_error()))
    };
    // Otherwise a call that has failed would count as dropped.
    acquisition.leave();
    result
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

/// Waits in the queue and starts the hold. Queues again if the lease or grant turns out to be unusable. Returns
/// `None` if the owner has given up at the time limit.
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
        } else {
            match wait_in_queue(acquisition, progress.as_deref_mut(), &mut retry).await? {
                WaitEnd::Won(win) => win,
                WaitEnd::Withdrawn => return Ok(None),
                WaitEnd::Recalled => {
                    context.table().waitlist.stop_waiting(acquisition.owner.count);
                    crowd = context.crowds.find(spec);
                    continue;
                }
            }
        };
        match Box::pin(accept_win(acquisition, win)).await? {
            Accepted::Held(record) => return Ok(Some(Acquired::Held(record))),
            Accepted::Unconfirmed => acquisition.resume_waiting(),
            Accepted::Unusable => {
                log_unusable_hold(acquisition, retry);
                acquisition.restart()?;
                // Without a pause, the next request could overtake the old owner's release.
                Box::pin(context.back_off(retry)).await;
                retry += 1;
            }
        }
    }
}

/// Joins the queue and sleeps until the owner's wait ends.
///
/// `retry` counts the call's backoffs. The caller keeps it, so that the delay still grows if it has to queue again.
pub(crate) async fn wait_in_queue(
    acquisition: &mut Acquisition<'_>,
    mut progress: Option<&mut Progress<'_>>,
    retry: &mut u32,
) -> Result<WaitEnd, Error> {
    loop {
        Box::pin(join_queue(acquisition)).await?;
        if acquisition.read(PendingAcquire::win)?.is_none() {
            acquisition.become_waiter();
            acquisition.mark_blocked();
        }
        if acquisition.limit.is_set() {
            Box::pin(withdraw_at_limit(acquisition, progress.as_deref_mut())).await?;
        }
        let recovery = match until_wait_ends(acquisition, progress.as_deref_mut()).await? {
            Ok(end) => return Ok(end),
            Err(failure) => Box::pin(recover(acquisition, failure, retry)),
        };
        recovery.await?;
    }
}

/// Acquires the lock or joins its queue, at the old ticket if there is one.
///
/// A client that has not subscribed yet joins at once, as a client that polls, so that later calls cannot overtake it
/// while it subscribes. It subscribes only if it has to wait. It then repeats the request, which asks for messages from
/// now on and reports a grant that was made meanwhile.
async fn join_queue(acquisition: &mut Acquisition<'_>) -> Result<(), Error> {
    let Acquisition { context, spec, .. } = *acquisition;
    let subscribe = || context.backend.subscribe(&spec.keys, context.settings.command_timeout);
    let mut retry = 0;
    // The phase only labels errors.
    acquisition.phase = Phase::Acquire;
    while !is_out_of_time(acquisition)? {
        let ready = until_ready(acquisition).await;
        // `None` means that the client is already subscribed or has to poll, so one request is enough.
        if subscribe().is_none() {
            // A grant can arrive before the reply, and is ignored unless the owner is registered as a waiter.
            acquisition.become_waiter();
            acquisition.send_if_ready(Purpose::Wait, ready).await;
            break;
        }
        // Only a stage of `Waiting` afterwards means that the lock is busy, and that a subscription is worth opening.
        send_unsubscribed(acquisition, ready).await?;
        if !acquisition.read(PendingAcquire::is_waiting)? {
            break;
        }
        acquisition.become_waiter();
        acquisition.mark_blocked();
        acquisition.phase = Phase::Subscribe;
        if let Some(subscription) = subscribe() {
            // This client's own release reports a grant in its reply, so the turn can come before the subscription.
            let subscribed_or_served = async {
                tokio::select! {
                    biased;
                    _ = until_wait_ends(acquisition, None) => Ok(()),
                    result = subscription => result,
                }
            };
            // `run` returns `None` if the time limit passes first.
            if let Some(Err(error)) = acquisition.limit.run(subscribed_or_served).await {
                back_off_or_fail(acquisition, error, &mut retry).await?;
            }
        }
        // This comes before the phase is reset, so that an error from closing the client names `Subscribe`.
        let is_waiting =
            acquisition.read(PendingAcquire::is_waiting).map_err(|closed| acquisition.annotate(closed))?;
        acquisition.phase = Phase::Acquire;
        if !is_waiting {
            break;
        }
    }
    Ok(())
}

/// Returns `true` if the call must not queue again: its time limit has passed, and it has a holder or an error to
/// report. A call that has neither would have no result, so it sends a request even after its limit.
fn is_out_of_time(acquisition: &Acquisition<'_>) -> Result<bool, Error> {
    Ok(acquisition.limit.has_passed()
        && acquisition.read(|pending| pending.sighting().is_some() || pending.error().is_some())?)
}

/// Waits for a connection. Before the call's first request, also waits for the releases that it must not overtake. The
/// caller handles an error as the failure of its request.
async fn until_ready(acquisition: &mut Acquisition<'_>) -> Result<(), BackendError> {
    let Acquisition { context, spec, .. } = *acquisition;
    let releases = if acquisition.is_first_request() { conflicting_releases(context, spec) } else { None };
    acquisition.until_connected().await?;
    context.until_attempted(&spec.keys, releases).await;
    Ok(())
}

/// Acquires the lock or joins its queue, for a client that has not subscribed to its push messages yet. `ready` is the
/// result of [`until_ready`].
async fn send_unsubscribed(
    acquisition: &mut Acquisition<'_>,
    ready: Result<(), BackendError>,
) -> Result<(), Error> {
    let Acquisition { context, spec, .. } = *acquisition;
    // On a quorum, a try acquires a free lock in one round trip, and a request to wait needs two. A try would not use
    // the owner's position in the queue, so it is only for an owner without a ticket.
    let is_quorum = context.backend.capabilities().is_quorum;
    if is_quorum && spec.share.is_hold() && !acquisition.read(PendingAcquire::has_ticket)? {
        if acquisition.read(PendingAcquire::needs_tombstone)? {
            // The quorum is still undoing this owner's failed attempt, which leaves tombstones. A retry by the same
            // owner would report those instead of the error that made the attempt fail.
            acquisition.restart()?;
            // The previous owner may still have the lock on the leader, which would make the lock look busy.
            context.earlier_releases(&spec.keys).await;
        }
        acquisition.send_if_ready(Purpose::Try, ready.clone()).await;
        // The stage is still `Waiting` if the try found the lock busy. After the time limit, the caller reports the
        // holder that the try found, and does not queue.
        if !acquisition.read(PendingAcquire::is_waiting)? || acquisition.limit.has_passed() {
            return Ok(());
        }
        // The failed try may have left tombstones for this owner on some servers. They would never vote for it, so a
        // later hold would depend on the remaining servers alone.
        acquisition.restart()?;
    }
    // This queues the owner as one that polls, so the server does not expect it to receive a pushed grant. The caller
    // repeats the request with `Wait` once it has subscribed.
    acquisition.send_if_ready(Purpose::WaitUnsubscribed, ready).await;
    Ok(())
}

/// Returns a token for the client's pending releases that a new wait must not overtake.
fn conflicting_releases(context: &Context, spec: &Spec) -> Option<tokio_util::sync::CancellationToken> {
    let all = context.releases.attempted(&spec.keys)?;
    if spec.keys.kind() == Kind::Barrier {
        // A party that has left would otherwise be counted together with the new one.
        return Some(all);
    }
    if spec.max_waiters > 0 {
        // Waiters that have left would otherwise count towards the limit.
        return Some(all);
    }
    if context
        .table()
        .waitlist
        .locks()
        .get(&spec.keys)
        .is_some_and(|lock| lock.with_ticket().next().is_some())
    {
        // The call has to queue in any case.
        return None;
    }
    // The call must wait for the release of a dropped guard, or it would queue behind that hold. It must also wait for
    // a waiter of another kind of primitive with this name, or the server would refuse it. It need not wait for a
    // *departure* from the same kind, which is the release of a call that never got a guard. That usually removes only
    // a queue entry.
    context.releases.attempted_except_departures(&spec.keys)
}

/// Sleeps until the owner has a result, and begins its withdrawal if the time limit passes first.
async fn withdraw_at_limit(
    acquisition: &mut Acquisition<'_>,
    progress: Option<&mut Progress<'_>>,
) -> Result<(), Error> {
    if acquisition.limit.run(until_wait_ends(acquisition, progress)).await.is_some() {
        return Ok(());
    }
    // A waiter that wants no hold may have passed without knowing it, if the push message was lost. A party that a
    // barrier has counted must not report a timeout. A withdrawal would not reveal the pass, so the waiter repeats its
    // acquire request. It skips that if its latest request has failed, because the call then reports that error.
    if !acquisition.spec.share.is_hold() && acquisition.last_error().is_none() {
        acquisition.send(Purpose::Wait).await;
        // Nothing was sent if a recheck is in flight.
        acquisition.sleep_while(|pending| pending.has_request_in_flight() && pending.is_waiting()).await;
        // `Ok(None)` means that no sighting is recent enough to describe the moment of the limit.
        if matches!(acquisition.busy_at_limit(), Ok(None)) {
            // The recheck was sent too long before the limit.
            acquisition.send(Purpose::Wait).await;
        }
    }
    waitlist::transition(acquisition.context, |waitlist| waitlist.withdraw(acquisition.owner));
    Ok(())
}

/// Sleeps until the owner has a result. Meanwhile, it tells `progress` of the holder, and warns of a long wait.
fn until_wait_ends(
    acquisition: &Acquisition<'_>,
    mut progress: Option<&mut Progress<'_>>,
) -> impl Future<Output = Result<Result<WaitEnd, Failure>, Error>> {
    poll_fn(move |task| {
        let Acquisition { context, spec, owner, .. } = *acquisition;
        let mut table = context.table();
        let effects = table.waitlist.on_caller_running(&spec.keys, context.now());
        let result = table.waitlist.poll_wait(owner.count, task.waker());
        let busy = progress.as_ref().and_then(|_| table.waitlist.get(owner.count)?.busy().cloned());
        let long_wait = LongWait::take(acquisition, &mut table);
        waitlist::unlock_and_apply(context, table, effects);
        if let Some(warning) = long_wait {
            warning.log(acquisition);
        }
        let result = result.ok_or_else(|| acquisition.closed_error())?;
        if let (Poll::Pending, Some(progress), Some(busy)) = (&result, &mut progress, busy) {
            progress.report(&busy);
        }
        result.map(Ok)
    })
}

/// Prepares the acquisition for another request, or returns the error that ends the wait.
pub(super) async fn recover(
    acquisition: &mut Acquisition<'_>,
    failure: Failure,
    retry: &mut u32,
) -> Result<(), Error> {
    match failure {
        Failure::Request(error) => {
            // The owner holds the lock on the primary, but a failover could lose that hold. Restarting releases it.
            // A barrier's party has passed there, and would count twice as a new owner.
            if error.kind == BackendErrorKind::Unacknowledged && acquisition.spec.share.is_hold() {
                acquisition.restart()?;
            }
            back_off_or_fail(acquisition, error, retry).await?;
            acquisition.resume_waiting();
            Ok(())
        }
        // The key holds another program's value that is not a lock or never expires.
        Failure::Foreign(message) => Err(acquisition.annotate(Error::new(ErrorKind::Foreign, message))),
        Failure::QueueFull => Err(acquisition.queue_full_error(Weight::One)),
        // The party may have passed. If it queued again, it could count towards two openings of the barrier.
        Failure::Tombstoned if acquisition.spec.keys.kind() == Kind::Barrier => {
            let message = "this party was out of contact with the server for too long to learn whether the barrier opened";
            let error = Error::lost_with(LostReason::Unreachable, message).with_may_have_run(true);
            Err(acquisition.annotate(error))
        }
        Failure::Tombstoned if acquisition.spec.keys.kind() == Kind::Latch => {
            let message = "the latch is gone from the server, which has no record that it opened";
            Err(acquisition.annotate(Error::lost_with(LostReason::Gone, message)))
        }
        Failure::Tombstoned => acquisition.restart(),
    }
}

/// Sleeps before a retry. Fails if the error is permanent or the client is closed meanwhile.
async fn back_off_or_fail(
    acquisition: &Acquisition<'_>,
    error: BackendError,
    retry: &mut u32,
) -> Result<(), Error> {
    if !error.is_temporary() {
        return Err(acquisition.error(error));
    }
    log_failed_request(acquisition, &error, *retry);
    acquisition.limit.run(acquisition.context.back_off(*retry)).await;
    *retry += 1;
    acquisition.ensure_not_closed()
}
