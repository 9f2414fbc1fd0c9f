//! Sends the requests for slots and jobs.
//!
//! Slot requests are among the backend's *extended* operations, which need one server to decide atomically.
//! `require_extended` therefore fails on a quorum, and succeeds on every other backend.

use tracing::debug;

use super::admission::CallAdmission;
use super::dead_server;
use super::retry::{may_retry, send_with_retries};
use crate::backend::api::{BackendError, SlotOp, SlotRecords, SlotReply, SlotRequest};
use crate::base::{Keys, Kind};
use crate::engine::context::Context;
use crate::engine::events::loss;
use crate::engine::state::{Record, Spec};
use crate::types::{Error, Phase};

/// Sends a request that needs no hold, and returns the records that the server has for the job and the slot.
pub(crate) async fn slot_request(
    context: &Context,
    keys: &Keys,
    op: SlotOp<'_>,
) -> Result<Box<SlotRecords>, Error> {
    let failed = |error: BackendError| Error::from(error).with_lock(keys.full_name());
    let backend = context.backend.require_extended().map_err(failed)?;
    let timeout = context.settings.command_timeout;
    let request = || backend.slot(SlotRequest { keys, op }, timeout);
    match send_with_retries(context, keys, phase(op), request).await? {
        SlotReply::Records(records) => Ok(records),
        SlotReply::NotHeld(_) => Err(failed(BackendError::unexpected_reply("the request has no owner"))),
    }
}

/// Waits until the server has room for the first request of a call that checks a slot.
pub(crate) async fn admit_slot_check(context: &Context, spec: &Spec) -> Result<(), Error> {
    context.ensure_not_forked()?;
    context.ensure_can_send(&spec.keys)?;
    let started = context.now();
    let mut admission = CallAdmission::new(context, spec, started);
    admission.limit_to_attempts();
    let mut attempt = 0;
    loop {
        match admission.admit_read().await {
            Err(error) if error.is_temporary() && may_retry(attempt) => attempt += 1,
            result => {
                return result
                    .map_err(|error| context.annotate(error.into(), &spec.keys, Phase::Inspect, started));
            }
        }
    }
}

/// Waits until a scheduler loop may send the requests that plan its next step. They count as one until the result is
/// dropped.
#[cfg(feature = "schedule")]
pub(crate) async fn begin_planning(context: &Context, keys: &Keys) -> Option<impl Sized + use<>> {
    // The loops run in the user's tasks, which may stop polling them. The others then continue after this time.
    const MAX_WAIT: std::time::Duration = std::time::Duration::from_secs(60);
    // The wait needs a timer. If the requests need a runtime too, or the process has forked, they report that.
    context.ensure_not_forked().and_then(|()| crate::engine::context::ensure_runtime()).ok()?;
    context.begin_request_within(crate::engine::state::RequestKind::Schedule, keys, MAX_WAIT).await
}

/// Marks the attempt that `owner` is running as stopped, if there is one. The client that asks for the stop records
/// this itself, because the owner's process may be killed before it can. The attempt would then look like a crash, and
/// could be retried.
pub(crate) async fn stop_attempt(context: &Context, keys: &Keys, owner: &str) -> Result<(), Error> {
    // Only the holder of an exclusive lock or the writer of a read-write lock can run a job, and never on a quorum.
    // `Read(None)` reads the job's record without naming a slot. `job` is `None` if there is no such record.
    if matches!(keys.kind(), Kind::Lock | Kind::RwLock)
        && context.backend.require_extended().is_ok()
        && let Some(job) = slot_request(context, keys, SlotOp::Read(None)).await?.job
        && let Some(attempt) = job.running().filter(|attempt| attempt.holder.owner == owner)
    {
        slot_request(context, keys, SlotOp::Stop(attempt)).await?;
    }
    Ok(())
}

/// Sends a request of the lock's holder, and retries temporary failures until the hold ends. There is no limit of
/// attempts, because a success that is not recorded lets the work run again.
pub(crate) async fn slot_request_while_held(
    context: &Context,
    record: &Record,
    op: SlotOp<'_>,
) -> Result<Box<SlotRecords>, Error> {
    let backend = context.backend.require_extended()?;
    let timeout = context.settings.command_timeout;
    let started = context.now();
    let keys = &record.keys;
    // A result keeps waiting for a server that is down, because the run could otherwise repeat or be lost.
    let outlasts_server = matches!(op, SlotOp::Succeed { .. } | SlotOp::Fail { .. });
    let mut attempt = 0_u32;
    let mut may_have_run = false;
    let error = loop {
        if let Err(error) = loss::ensure_held(context, record) {
            break error;
        }
        let send = || backend.slot(SlotRequest { keys, op }, timeout);
        let result = if outlasts_server {
            send().await
        } else {
            dead_server::unless_given_up(context, keys, send).await
        };
        match result {
            Ok(SlotReply::Records(records)) => return Ok(records),
            Ok(SlotReply::NotHeld(found)) => {
                // Marks the hold as lost, notifies its observers and queues its release.
                loss::lose(context, record, loss::reason_for(found));
                break loss::ended_error(record);
            }
            Err(error) => {
                debug!(lock = record.keys.name(), fault = %error, attempt, "a request failed");
                may_have_run |= error.may_have_run;
                // Besides temporary errors, this retries a refused login, which often lasts only while a password is
                // being changed.
                let is_given_up =
                    !outlasts_server && dead_server::ensure_worth_trying(context, keys).is_err();
                if !error.may_recover() || is_given_up {
                    break error.into();
                }
            }
        }
        // If this ends early, the next attempt of a result spends its timeout waiting for a connection.
        dead_server::back_off(context, keys, attempt).await;
        attempt = attempt.saturating_add(1);
    };
    let error = context.annotate(error.with_may_have_run(may_have_run), &record.keys, phase(op), started);
    Err(if matches!(op, SlotOp::Start { .. }) { error.before_work() } else { error })
}

/// Lets a default lease grow from now on, and renews it at once if a failover would outlast it.
pub(crate) fn grow_lease(context: &Context, record: &Record) {
    let now = context.now();
    let must_grow = context.backend.needs_grown_lease(&record.keys);
    context.table().update_hold(record.owner.count, |hold| {
        if hold.schedule.allow_growth_at_once(now) && must_grow {
            hold.schedule.invalidate(now);
        }
    });
    if must_grow {
        context.wake_renewal.notify_one();
    }
}

/// Returns the phase that the errors of `op` report. `Start` counts as an inspection, because it checks whether the
/// slot allows an attempt.
fn phase(op: SlotOp<'_>) -> Phase {
    if matches!(op, SlotOp::Read(_) | SlotOp::Start { .. }) { Phase::Inspect } else { Phase::Record }
}
