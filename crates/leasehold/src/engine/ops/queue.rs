//! The steps that all waits have in common: joining the queue, sleeping, and recovering from errors.
//!
//! A client may have 100,000 sleeping waiters, so the steps before and after the sleep are boxed to keep their
//! futures small.
//!
//! A client that *polls* gets no push messages, and learns of a grant from its rechecks.

use std::future::poll_fn;
use std::task::Poll;

use tracing::{debug, warn};

use super::acquisition::Acquisition;
use super::join;
use crate::backend::api::{BackendError, BackendErrorKind};
use crate::base::{Kind, LostReason};
use crate::engine::events::{timers, withdrawal};
use crate::engine::state::{Purpose, Stage, Weight, Win};
use crate::types::{Busy, ClientHolder, Error, ErrorKind, Holder, Phase};

/// A callback that reports who holds the lock while the caller waits.
pub(crate) type OnWait = dyn Fn(&Busy) + Send + Sync;

/// Joins the queue and sleeps until it is the owner's turn. Returns how the owner has won, or `None` at the time limit
/// and if it was recalled.
///
/// `retry` counts the call's backoffs. The caller keeps it, so that the delay still grows if it has to queue again.
pub(crate) async fn wait_for_turn(
    acquisition: &mut Acquisition<'_>,
    mut progress: Option<&mut Progress<'_>>,
    retry: &mut u32,
) -> Result<Option<Win>, Error> {
    loop {
        Box::pin(join_queue(acquisition)).await?;
        if !matches!(acquisition.stage()?, Stage::Won(_)) {
            acquisition.become_waiter();
            acquisition.mark_blocked();
        }
        if acquisition.limit.is_set() {
            Box::pin(withdraw_at_limit(acquisition, progress.as_deref_mut())).await?;
        }
        let recovery = match next_stage(acquisition, progress.as_deref_mut()).await? {
            Stage::Won(win) => return Ok(Some(win)),
            Stage::Withdrawn | Stage::Recalled => return Ok(None),
            // A failure or a refusal. The wait continues with a new request, unless `recover` returns an error.
            stage => Box::pin(recover(acquisition, stage, retry)),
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
        let ready = join::ready(acquisition).await;
        // `None` means that the client is already subscribed or has to poll, so one request is enough.
        if subscribe().is_none() {
            // A grant can arrive before the reply, and is ignored unless the owner is registered as a waiter.
            acquisition.become_waiter();
            acquisition.send_if_ready(Purpose::Wait, ready).await;
            break;
        }
        // Only a stage of `Waiting` afterwards means that the lock is busy, and that a subscription is worth opening.
        join::send_unsubscribed(acquisition, ready).await?;
        if !matches!(acquisition.stage()?, Stage::Waiting) {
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
                    _ = next_stage(acquisition, None) => Ok(()),
                    result = subscription => result,
                }
            };
            // `run` returns `None` if the time limit passes first.
            if let Some(Err(error)) = acquisition.limit.run(subscribed_or_served).await {
                back_off_or_fail(acquisition, error, &mut retry).await?;
            }
        }
        // This comes before the phase is reset, so that an error from closing the client names `Subscribe`.
        let stage = acquisition.stage().map_err(|closed| acquisition.annotate(closed))?;
        acquisition.phase = Phase::Acquire;
        if !matches!(stage, Stage::Waiting) {
            break;
        }
    }
    Ok(())
}

/// Returns `true` if the call must not queue again: its time limit has passed, and it has a holder or an error to
/// report. A call that has neither would have no result, so it sends a request even after its limit.
fn is_out_of_time(acquisition: &Acquisition<'_>) -> Result<bool, Error> {
    Ok(acquisition.limit.has_passed()
        && acquisition.with_pending(|pending| pending.sighting.is_some() || pending.error.is_some())?)
}

/// Sleeps until the owner's stage needs action, and begins its withdrawal if the time limit passes first.
async fn withdraw_at_limit(
    acquisition: &mut Acquisition<'_>,
    progress: Option<&mut Progress<'_>>,
) -> Result<(), Error> {
    if acquisition.limit.run(next_stage(acquisition, progress)).await.is_some() {
        return Ok(());
    }
    // A waiter that wants no hold may have passed without knowing it, if the push message was lost. A party that a
    // barrier has counted must not report a timeout. A withdrawal would not reveal the pass, so the waiter repeats its
    // acquire request. It skips that if its latest request has failed, because the call then reports that error.
    if !acquisition.spec.share.is_hold() && acquisition.last_error().is_none() {
        acquisition.send(Purpose::Wait).await;
        // Nothing was sent if a recheck is in flight.
        acquisition.until_request_has_ended().await;
        // `Ok(None)` means that no sighting is recent enough to describe the moment of the limit.
        if matches!(acquisition.busy_at_limit(), Ok(None)) {
            // The recheck was sent too long before the limit.
            acquisition.send(Purpose::Wait).await;
        }
    }
    // Queues the withdrawal, or sets `Withdrawn` at once if there is none to send. Does nothing if the owner has a
    // result by now.
    withdrawal::begin(acquisition.context, acquisition.owner);
    Ok(())
}

/// Sleeps until the owner's stage needs action, and returns that stage. Meanwhile, it tells `progress` of the holder.
fn next_stage(
    acquisition: &Acquisition<'_>,
    mut progress: Option<&mut Progress<'_>>,
) -> impl Future<Output = Result<Stage, Error>> {
    poll_fn(move |task| {
        let mut table = acquisition.context.table();
        timers::note_running_caller(acquisition.context, &mut table, &acquisition.spec.keys);
        let Some(pending) = table.pending(acquisition.owner.count) else {
            return Poll::Ready(Err(acquisition.closed_error()));
        };
        match pending.stage {
            Stage::Waiting | Stage::Withdrawing => {}
            // The call waits for the reply to its request in flight. That reply may give the grant a safe deadline, so
            // that the hold can start without waiting for a claim.
            Stage::Won(Win::Granted(_)) if pending.in_flight.is_some() => {}
            _ => return Poll::Ready(Ok(pending.stage.clone())),
        }
        // The table has stayed locked since the stage was read, so a grant cannot arrive unnoticed in between.
        pending.waker = Some(task.waker().clone());
        if let Some(progress) = &mut progress
            && let Some(busy) = pending.busy().cloned()
        {
            // The callback may call into the client.
            drop(table);
            progress.report(&busy);
        }
        Poll::Pending
    })
}

/// Prepares the acquisition for another request, or returns the error that ends the wait.
pub(super) async fn recover(
    acquisition: &mut Acquisition<'_>,
    stage: Stage,
    retry: &mut u32,
) -> Result<(), Error> {
    fail_if_forgotten(acquisition, &stage)?;
    match stage {
        Stage::Failed(error) => {
            // The owner holds the lock on the primary, but a failover could lose that hold. Restarting releases it.
            if error.kind == BackendErrorKind::Unacknowledged {
                acquisition.restart()?;
            }
            back_off_or_fail(acquisition, error, retry).await?;
            acquisition.resume_waiting();
            Ok(())
        }
        // The key holds another program's value that is not a lock or never expires.
        Stage::Foreign(message) => Err(acquisition.annotate(Error::new(ErrorKind::Foreign, message))),
        Stage::QueueFull => Err(acquisition.queue_full_error(Weight::One)),
        // The owner has a tombstone, so only a new owner can acquire the lock.
        _ => acquisition.restart(),
    }
}

/// Fails for a barrier party that may or may not have passed. If it queued again, it could count towards two openings
/// of the barrier.
fn fail_if_forgotten(acquisition: &Acquisition<'_>, stage: &Stage) -> Result<(), Error> {
    // At a barrier, `Tombstoned` means that the server no longer knows whether the party has passed.
    if !matches!(stage, Stage::Tombstoned) || acquisition.spec.keys.kind() != Kind::Barrier {
        return Ok(());
    }
    let message =
        "this party was out of contact with the server for too long to learn whether the barrier opened";
    // `may_have_run` tells the user that the barrier may have counted this party.
    Err(acquisition.annotate(Error::lost_with(LostReason::Unreachable, message).with_may_have_run(true)))
}

/// Sleeps before a retry. Fails if the error is permanent or the client is closed meanwhile.
async fn back_off_or_fail(
    acquisition: &Acquisition<'_>,
    error: BackendError,
    retry: &mut u32,
) -> Result<(), Error> {
    let lock = acquisition.spec.keys.name();
    let owner = acquisition.owner;
    if !error.is_temporary() {
        return Err(acquisition.error(error));
    }
    let context = acquisition.context;
    // The number of calls that have begun to retry since the last warning, if another warning is due.
    let calls = if *retry == 0 { context.outage_retries.lock().count(context.now()) } else { None };
    if let Some(calls) = calls {
        warn!(lock, %owner, calls, fault = %error, "the server is unavailable; retrying");
    } else {
        debug!(lock, %owner, fault = %error, retry, "the server is still unavailable");
    }
    acquisition.limit.run(acquisition.context.back_off(*retry)).await;
    *retry += 1;
    // This fails if the client was closed during the sleep.
    acquisition.with_pending(|_| ())
}

/// Calls the `on_wait` callback when the holder or the waiter's place changes.
pub(crate) struct Progress<'a> {
    /// The user's `on_wait` callback.
    callback: &'a OnWait,
    /// The previous report, so that it is not repeated: whether the lock had a holder, the holder's token, and the
    /// waiter's place in the queue. `None` before the first report.
    reported: Option<(bool, Option<u64>, Option<u64>)>,
}

impl<'a> Progress<'a> {
    pub(super) fn new(callback: &'a OnWait) -> Self {
        Self { callback, reported: None }
    }

    /// Calls the callback, unless `busy` has the same holder and place as the previous report.
    pub(super) fn report(&mut self, busy: &Busy) {
        // `None` if there is no holder, or if it is not a client of this library.
        let token = busy.holder().and_then(Holder::client).map(ClientHolder::token);
        let current = (busy.holder().is_some(), token, busy.place());
        if self.reported.replace(current) != Some(current) {
            (self.callback)(busy);
        }
    }
}
