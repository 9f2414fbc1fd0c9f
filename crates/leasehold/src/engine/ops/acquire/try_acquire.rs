//! Acquires a lock without waiting for it. Concurrent tries share their requests through `state/shared_tries`.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tracing::debug;

use super::acquisition::{Accepted, Acquired, Acquisition};
use super::busy::unreleased_attempt;
use super::claim::accept_win;
use crate::backend::api::{BackendError, BackendErrorKind};
use crate::base::{Kind, Moment, ServerTime};
use crate::engine::context::Context;
use crate::engine::ops::retry::{may_retry, time_of_attempts};
use crate::engine::ops::time_limit::TimeLimit;
use crate::engine::state::waitlist::{Failure, PendingAcquire, Purpose, Stage, WaitEnd};
use crate::engine::state::{Answer, Followed, Follower, Record, Role, Sender, Spec, TryTerms};
use crate::types::{Busy, ClientHolder, Error, ErrorKind, Holder, Remaining};

/// Outlasts the wait for a replica that has died, which does not depend on the command timeout.
const MIN_FOLLOWER_LIMIT: Duration = Duration::from_secs(3);

/// Acquires the lock if it is free, and otherwise reports its holder.
///
/// `within` is `Some` for a call with a time limit of zero, which gets only the grace period for its requests. With
/// `None`, each request gets its full timeout and its retries.
pub(crate) async fn try_acquire(
    context: &Context,
    spec: &Arc<Spec>,
    within: Option<Duration>,
) -> Result<Acquired, Error> {
    // Declared first, so that the next sender wakes after `acquisition` has queued its release, and waits for that.
    let mut sender = Sender::default();
    let mut acquisition = Acquisition::new(context, spec)?;
    acquisition.limit_to(within)?;
    if within.is_none() {
        acquisition.admission.limit_to_attempts();
    }
    let role = join_concurrent_tries(&acquisition);
    let is_follower = matches!(role, Role::Follower(_));
    let limit = if is_follower && within.is_none() { limit_of_follower(context) } else { acquisition.limit };
    let call = async {
        sender = match role {
            Role::Sender(sender) => sender,
            Role::Follower(follower) => match follow(&mut acquisition, follower).await? {
                Followed::Promoted(sender) => sender,
                Followed::Answered(answer) => return accept_answer(&mut acquisition, answer),
            },
        };
        // Waits for this client's background releases of the lock, which would otherwise make it look busy.
        context.earlier_releases(&spec.keys).await;
        let result = try_now(&mut acquisition).await;
        share_result(&acquisition, &sender, &result);
        result
    };
    let result = limit.run_with_grace(context, &spec.keys, pin!(call)).await;
    if is_follower && result.is_none() {
        // If the senders are waiting for the replicas, the error must not blame the server.
        acquisition.admission.end_following(context.backend.status(&spec.keys).is_ack_overdue);
        // Without a connection, the last attempt of a call without a limit would have failed with the cause.
        if within.is_none()
            && let Some(connected) = context.backend.ready(&spec.keys, Duration::ZERO)
        {
            connected.await.map_err(|error| acquisition.error(error))?;
        }
    }
    // `result` is `None` if the grace period has ended first, which this reports as an error.
    acquisition.result_of_limited_call(result)
}

/// Returns the limit of a follower that has none of its own. It can become a sender late, and must not then take the time of all
/// attempts again.
fn limit_of_follower(context: &Context) -> TimeLimit {
    TimeLimit::after(Some(time_of_attempts(context).max(MIN_FOLLOWER_LIMIT)))
}

fn join_concurrent_tries(acquisition: &Acquisition<'_>) -> Role {
    let Acquisition { context, spec, .. } = *acquisition;
    // Several tries can win a shared hold. The in-memory store accepts calls from outside a runtime, which cannot set a timer.
    if spec.keys.kind() != Kind::Lock || !context.backend.needs_runtime() {
        return Role::Sender(Sender::default());
    }
    let terms = TryTerms {
        keys: spec.keys.clone(),
        has_time_limit: acquisition.limit.is_set(),
        has_priority: acquisition.admission.is_continuation(),
    };
    context.tries.join(terms, acquisition.started)
}

async fn follow(acquisition: &mut Acquisition<'_>, follower: Follower) -> Result<Followed, Error> {
    acquisition.admission.begin_following();
    // Only closing changes the stage of an owner that has sent nothing.
    let closed = acquisition.sleep_while(PendingAcquire::is_waiting);
    tokio::select! {
        biased;
        () = closed => Err(acquisition.closed_error()),
        followed = follower.wait(&acquisition.context.clock) => Ok(followed),
    }
}

fn accept_answer(acquisition: &mut Acquisition<'_>, answer: Answer) -> Result<Acquired, Error> {
    acquisition.admission.end_following(answer.was_sent);
    answer.result.map(Acquired::Busy).map_err(|error| acquisition.annotate(error.with_may_have_run(false)))
}

fn share_result(acquisition: &Acquisition<'_>, sender: &Sender, result: &Result<Acquired, Error>) {
    let Acquisition { context, spec, .. } = *acquisition;
    let was_sent = acquisition.admission.is_admitted();
    match result {
        Ok(Acquired::Held(record)) => sender.win(|| describe_hold(spec, record, context.now())),
        Ok(Acquired::Busy(busy)) => sender.answer(|| Answer { result: Ok(busy.clone()), was_sent }),
        Err(error) if error.kind() != ErrorKind::Closed && has_server_failed(acquisition) => {
            sender.answer(|| Answer { result: Err(error.clone()), was_sent });
        }
        Err(_) => {}
    }
}

/// Returns `true` if a try has ended because its request or the probe of the replicas has failed. Other errors, such as a lease
/// that is too short, need not apply to another call.
fn has_server_failed(acquisition: &Acquisition<'_>) -> bool {
    // An owner leaves before that probe.
    acquisition.has_left() || matches!(acquisition.stage(), Ok(Stage::Ready(Err(_))))
}

/// Describes a new hold of this client for the tries that it refuses.
fn describe_hold(spec: &Spec, record: &Record, now: Moment) -> Busy {
    let holder = ClientHolder {
        owner: record.owner.to_string(),
        token: record.sequence(),
        since: None,
        lease: Some(spec.lease),
        observed_at: ServerTime::default(),
        holder_info: spec.holder_info.clone(),
    };
    Busy::new(Remaining::For(record.remaining(now)), Some(Holder::Client(holder)))
        .with_lock(spec.keys.full_name())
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
