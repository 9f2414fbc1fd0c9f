//! The renewal task, which Redisson calls the watchdog. It renews the client's holds in batches, and marks a hold as
//! lost at its deadline. It also claims the grants on which work has started, and checks that shared holds still exist.

use std::iter::repeat;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use tokio_util::sync::CancellationToken;

use super::batches::{MIN_TIMEOUT, Ticket, Unsent, reply_timeout};
use super::share_check;
use crate::backend::api::{BackendError, BackendErrorKind, Call, Renew, Timeout};
use crate::base::{Keys, Moment, metrics};
use crate::engine::context::Context;
use crate::engine::events::{loss, renewal_reply};
use crate::engine::state::{Due, Hold, Record, ReleaseJob, RequestKind, Spec};
use crate::types::failover::LOST_REPLICA_PAUSE;

/// Renewals that are due within this time are sent early, together with those that are due now.
const HORIZON: Duration = Duration::from_millis(10);

/// The longest time after which the reply to a claim is overdue. It leaves time for a retry within a grant of 1 s.
const MAX_CLAIM_TIMEOUT: Duration = Duration::from_millis(500);

/// The longest time for which an overdue reply is still awaited.
const MAX_GRACE: Duration = Duration::from_secs(60);

/// Renews, claims and expires holds as they become due, until `stop` is cancelled.
pub(crate) async fn run(context: &Context, stop: &CancellationToken) {
    // After a panic, this function starts again. The requests of the previous run were dropped, so their holds must
    // stop waiting for replies.
    context.table().abandon_renewals(context.now());
    let unsent = Unsent::new(context.settings.command_timeout);
    // Has both renewals and claims. `left_future` and `right_future` give their futures the same type.
    let mut in_flight = FuturesUnordered::new();
    let mut share_checks = pin!(share_check::run(context));
    loop {
        // The table also remembers this time, so that a new hold notifies this task only if it is due earlier.
        let wakeup = context.table().next_renewal(context.now());
        tokio::select! {
            biased;
            () = stop.cancelled() => return,
            Some(rejected) = in_flight.next() => {
                // The server has rejected these as a batch, perhaps because of only one key. Each is now sent alone.
                for ticket in unsent.add_singly(rejected) {
                    in_flight.push(renew(context, &unsent, ticket).left_future());
                }
            }
            // This future never completes. It is here only to be polled.
            never = &mut share_checks => match never {},
            () = context.wake_renewal.notified() => {}
            () = context.clock.sleep_until(wakeup) => {
                metrics::renewal_timer(&context.clock, wakeup);
                // A timer that fires late increases the safety margin of the next deadlines.
                context.lateness.lock().record(wakeup, context.now());
            }
        }
        let now = context.now();
        // `take_due` marks the renewals and claims as in flight. `expired` has the holds that have reached their
        // deadline, their longest allowed duration (`max_hold`) or their longest time without reported progress
        // (`stall_after`). `expired_hand_offs` has the handed-off holds whose deadline has passed.
        let Due { renewals, claims, expired, expired_hand_offs } =
            context.table().take_due(now, now + HORIZON);
        for record in expired_hand_offs {
            // This frees the lock if the hold was not adopted. An adopted hold has a new owner, so the release does not
            // affect it. `needs_tombstone` is set if an acquire request of the old owner may still arrive.
            context.queue_release(ReleaseJob {
                tombstone: record.needs_tombstone,
                ..ReleaseJob::for_unused_win(&record.keys, record.owner)
            });
        }
        loss::lose_all(context, expired);
        for ticket in unsent.add(context, renewals) {
            in_flight.push(renew(context, &unsent, ticket).left_future());
        }
        for (record, spec) in claims {
            // A claim has no requests to resend. The empty list gives it the same output type as a renewal.
            in_flight.push(claim(context, record, spec).map(|()| Vec::new()).right_future());
        }
    }
}

/// Renews a batch. If the server rejects it permanently, returns its requests to be resent one by one, because a
/// missing permission for one key fails the whole batch.
async fn renew(context: &Context, unsent: &Unsent, ticket: Ticket) -> Vec<Renew> {
    // The schedules already count this request as in flight, so they add no other while it waits.
    let _in_flight = context.begin_request(RequestKind::Renewal, &ticket.keys).await;
    let mut batch = unsent.take(&ticket);
    let sent = context.now();
    refresh(context, &mut batch, sent);
    if batch.is_empty() {
        return Vec::new();
    }
    let owners: Vec<u64> = batch.iter().map(|request| request.owner.count).collect();
    // The requests of a batch have the same timeout.
    let within = reply_timeout(&batch[0], context.settings.command_timeout);
    let call = |timeout| context.backend.renew(&batch, timeout);
    let results = match await_reply(context, &batch[0].keys, &owners, sent, within, call).await {
        // The reply was overdue and then failed. `await_reply` has already recorded the failure.
        None => return Vec::new(),
        Some(Ok(results)) if results.len() == batch.len() => results,
        // Results are matched to holds by position, so none can be used if their number is wrong.
        Some(Ok(_)) => vec![Err(BackendError::unexpected_reply("renew")); batch.len()],
        // Resending singly helps only if one key may be the cause. That is not so for a temporary error,
        // such as an outage, or for a closed client.
        Some(Err(error))
            if batch.len() > 1 && !error.may_recover() && error.kind != BackendErrorKind::Closed =>
        {
            return batch;
        }
        Some(Err(error)) => vec![Err(error); batch.len()],
    };
    renewal_reply::handle(context, &owners, results, sent);
    Vec::new()
}

/// Updates a batch that may have waited. Removes the holds that have ended, and shortens the requests of fixed leases,
/// which would otherwise extend their keys by the time of the wait. It also grows the default leases that need it.
fn refresh(context: &Context, batch: &mut Vec<Renew>, now: Moment) {
    // The locks of a batch are on one server.
    let must_grow = batch.first().is_some_and(|first| context.backend.needs_grown_lease(&first.keys));
    let mut table = context.table();
    batch.retain_mut(|request| {
        let updated = table.update_hold(request.owner.count, |Hold { schedule, .. }| {
            if must_grow {
                schedule.grow_if_old_enough(now);
            }
            request.lease = schedule.lease_to_request(now);
            request.records_lease = schedule.has_grown();
        });
        updated.is_some()
    });
}

/// Claims the grant of a hold that started early.
async fn claim(context: &Context, record: Arc<Record>, spec: Arc<Spec>) {
    let _in_flight = context.begin_request(RequestKind::Claim, &spec.keys).await;
    if context.table().hold(record.owner.count).is_none() {
        return;
    }
    let owners = [record.owner.count];
    let sent = context.now();
    // The reply is overdue after half of the time that the grant has left. A tenth, as for a renewal, would be too
    // short for an ordinary round trip.
    let within = (record.deadline().since(sent) / 2).clamp(MIN_TIMEOUT, MAX_CLAIM_TIMEOUT);
    let within = within.min(context.settings.command_timeout);
    let call = |timeout| context.backend.claim(spec.claim(record.owner), timeout);
    if let Some(result) = await_reply(context, &spec.keys, &owners, sent, within, call).await {
        renewal_reply::handle(context, &owners, [result.map(|reply| reply.body)], sent);
    }
}

/// Makes a call for the holds of `owners`, and waits for its reply for as long as one of them lasts. `within` is the
/// shortest time after which the reply is overdue, and `keys` identifies the server whose round trip is added to it.
///
/// When the reply is overdue, the holds are at risk and are retried, because the connection may be dead. A late
/// reply still counts. That is safe, since a deadline is computed from the time the request was sent. Returns
/// `None` for a late failure, which has been handled already.
async fn await_reply<'a, T>(
    context: &Context,
    keys: &Keys,
    owners: &[u64],
    sent: Moment,
    within: Duration,
    call: impl FnOnce(Timeout) -> Call<'a, T>,
) -> Option<Result<T, BackendError>> {
    let remaining = {
        let table = context.table();
        let deadlines = owners.iter().filter_map(|owner| Some(table.hold(*owner)?.schedule.deadline()));
        // If all the holds have ended, no time remains.
        deadlines.max().unwrap_or(sent).since(sent)
    };
    // After `overdue_after`, the backend checks whether the connection is dead. It accepts the reply for `grace`
    // longer, because a late renewal can still save a hold until its deadline.
    let mut reply = call(Timeout { overdue_after: within, grace: remaining.min(MAX_GRACE) });
    // Two round trips are added, or every reply on a slow link would be overdue. The addition must not use the second
    // half of the remaining time, which is kept for a retry. It never shortens `within`.
    let overdue = (within + context.backend.status(keys).round_trip * 2).min(remaining / 2).max(within);
    if let Ok(result) = tokio::time::timeout(overdue, &mut reply).await {
        return Some(result);
    }
    let mut cause = "the server did not reply in time";
    if context.backend.status(keys).is_ack_overdue {
        // The server has replied, and the client is about to do without a replica. A retry would only queue behind that.
        let pause = LOST_REPLICA_PAUSE.min((remaining / 2).saturating_sub(overdue));
        if let Ok(result) = tokio::time::timeout(pause, &mut reply).await {
            return Some(result);
        }
        cause = "the replicas did not acknowledge in time";
    }
    let error = BackendError::maybe_applied(BackendErrorKind::TimedOut, cause);
    renewal_reply::handle(context, owners, repeat(Err(error)), sent);
    // The failure has scheduled retries, so the loop in `run` must compute its wake-up time again.
    context.wake_renewal.notify_one();
    reply.await.ok().map(Ok)
}
