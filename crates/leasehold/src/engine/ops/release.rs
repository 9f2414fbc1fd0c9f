//! Releases a hold, in the caller's task or in the background.

use std::time::Duration;

use tracing::{debug, info, trace, warn};

use super::retry::retry;
use crate::backend::api::{BackendError, ReleaseReply, Reply};
use crate::base::{Class, HoldState, Keys, Kind, LostReason, Moment, Outcome, OwnerId, metrics, panic};
use crate::engine::context::Context;
use crate::engine::events::{loss, waitlist, work};
use crate::engine::shutdown;
use crate::engine::state::{
    HoldEnding, IfAbandoned, Record, ReleaseJob, ReleaseKind, Unserved, UnservedCall, Weight,
};
use crate::types::{Error, ErrorKind, Phase};

const FOREIGN_FIELDS: &str = "other data was written to the lock's key. The hold has ended and the data was kept, so the \
                              lock cannot be acquired again; use another name or a prefix";

/// Releases a hold whose last guard is gone. If the release fails or the future is dropped, the cleanup task takes
/// over.
pub(crate) async fn release(context: &Context, record: &Record) -> Result<Outcome, Error> {
    let started = context.now();
    work::end_guards(context, record);
    // The client releases a lost hold in the background, so nothing is sent here.
    if let HoldState::Lost(reason) = loss::hold_state(context, record) {
        return Ok(Outcome::Lost(reason));
    }
    record.cancel_abandoned_work();
    // Another task may have ended the hold since the check above.
    let Some(mut guard) = ReleaseGuard::begin(context, record) else {
        // There is no reason if another task has released the hold or handed it off.
        return Ok(record.lost_reason().map_or(Outcome::Unknown, Outcome::Lost));
    };
    // If this fails, dropping `guard` passes the release to the cleanup task.
    context.ensure_can_send(&record.keys)?;
    // Set before the first await, because the future may be dropped after the request has left.
    guard.progress = Progress::Sent;
    let job = &ReleaseJob::for_hold(record, HoldEnding::Reported);
    let request = |attempt| async move { Ok((send_release(context, job).await?, attempt > 0)) };
    let (reply, is_retry) = match retry(context, &record.keys, request).await {
        Ok(answer) => answer,
        // An attempt may have released the lock. Dropping `guard` makes the cleanup task keep trying.
        Err(error) if error.is_temporary() => return Ok(Outcome::Unknown),
        Err(error) => return Err(context.annotate(error.into(), &record.keys, Phase::Release, started)),
    };
    guard.progress = Progress::Answered;
    drop(guard);
    if reply.has_foreign_fields() {
        let error = Error::new(ErrorKind::Foreign, FOREIGN_FIELDS);
        return Err(context.annotate(error.with_may_have_run(true), &record.keys, Phase::Release, started));
    }
    let outcome = outcome(&reply, is_retry);
    if let Outcome::Lost(reason) = outcome {
        report_late_loss(context, &record.class, &record.keys, record.owner, reason);
    }
    let held_for = context.now().since(record.acquired_at);
    let name = match outcome {
        Outcome::Lost(_) => "lost",
        Outcome::Unknown => "unknown",
        Outcome::Released | Outcome::StillHeld => "ok",
    };
    debug!(lock = record.keys.name(), owner = %record.owner, token = record.sequence(), ?held_for, outcome = name, "released");
    Ok(outcome)
}

/// Queues the release of a hold whose last guard was dropped. Never blocks or panics, and needs no runtime.
pub(crate) fn release_in_background(context: &Context, record: &Record) {
    work::end_guards(context, record);
    // Report a loss that has not been noticed yet. That logs an event, and the `tracing` subscriber may panic.
    panic::contain("drop", || loss::hold_state(context, record));
    record.cancel_abandoned_work();
    // `Some` if work under this hold was dropped before it completed. The value says when to release the lock,
    // and whether to log a warning.
    let abandoned = record.abandoned_work();
    if abandoned == Some(IfAbandoned::LeaveToExpire) {
        panic::contain("drop", || leave_after_shutdown(context, record));
        return;
    }
    // A hold that had already ended is not released by this drop, so it gets no warning.
    let Some(mut guard) = ReleaseGuard::begin(context, record) else { return };
    if matches!(abandoned, Some(IfAbandoned::ReleaseLater | IfAbandoned::ReleaseAndWarn)) {
        let now = context.now();
        let is_allowed = || context.release_delays.lock().allows_delay(&record.keys, record.has_waited, now);
        let delay = Some(record.release_delay()).filter(|delay| !delay.is_zero() && is_allowed());
        // A runtime that shuts down polls no work, so the delays of all its tasks count from the start of the shutdown.
        guard.not_before = delay.map(|delay| now + delay.saturating_sub(shutdown::time_waited()));
    }
    // This passes the release to the cleanup task.
    drop(guard);
    if abandoned == Some(IfAbandoned::ReleaseAndWarn) {
        panic::contain("drop", || work::report_abandoned(context, record));
    }
}

/// Ends a hold without a release, and logs a warning. The runtime has dropped its spawned work, whose threads and
/// requests may still have effects.
fn leave_after_shutdown(context: &Context, record: &Record) {
    // Marks the hold as lost. Returns `false` if it had already ended.
    if work::leave_to_expire(context, record) {
        warn!(
            lock = record.keys.name(),
            "the runtime shut down during spawned work, so its lock stays taken until its lease expires. Call \
             `close_within` before this runtime shuts down. With actix-web, that is in `shutdown_signal`, because its \
             workers have stopped when `run` returns"
        );
    }
}

/// Sends one release request, and applies what its reply means for this client's waiters.
pub(crate) async fn send_release(context: &Context, job: &ReleaseJob) -> Result<ReleaseReply, BackendError> {
    let sent = context.now();
    let reply = context.backend.release(job.request(), context.settings.command_timeout).await?;
    Ok(apply_reply(context, job, reply, sent))
}

/// Applies what the reply to a release that was sent at `sent` means for this client's waiters. Returns its body.
fn apply_reply(
    context: &Context,
    job: &ReleaseJob,
    reply: Reply<ReleaseReply>,
    sent: Moment,
) -> ReleaseReply {
    let ReleaseJob { ref keys, owner, .. } = *job;
    // A withdrawal leaves a grant valid.
    if !job.is_withdrawal() {
        context.table().waitlist.on_own_release(keys, context.now());
    }
    if let ReleaseKind::Departure { waiter: Some(waiter), cause, .. } = &job.kind
        && matches!(reply.body, ReleaseReply::Released { .. })
    {
        // The call left just as it got a grant. If most calls do, even a short queue starts no holds.
        context.note_unserved(UnservedCall {
            spec: waiter,
            unserved: Unserved::WastedGrant(*cause),
            weight: Weight::One,
            started: sent,
        });
    }
    match &reply.body {
        // This client's waiters get no message, and must find the foreign value too.
        ReleaseReply::Released { has_foreign_fields: true, .. } => {
            warn!(lock = keys.name(), %owner, "{FOREIGN_FIELDS}");
            waitlist::recheck_after_release(context, keys, Duration::ZERO);
        }
        // A side key of the wrong type, or a channel that the ACL denies, has prevented the hand-over.
        ReleaseReply::Released { broken_key: Some(broken), .. } => {
            warn!(lock = keys.name(), %owner, broken, "the lock was released, but its waiters could not be notified");
        }
        // `min_hold` delays the hand-over. If the next waiter belongs to this client, it gets no other notice, so it
        // must recheck when the delay ends.
        ReleaseReply::Released { min_hold_remaining: delay, .. } if !delay.is_zero() => {
            waitlist::recheck_after_release(context, keys, *delay);
        }
        ReleaseReply::Released { .. } => {}
        ReleaseReply::NotHeld { queued: true, .. } => trace!(lock = keys.name(), %owner, "left the queue"),
        body @ ReleaseReply::NotHeld { .. } => {
            trace!(lock = keys.name(), %owner, ?body, "nothing to release");
            recheck_for_missed_grants(context, keys);
        }
    }
    if job.is_withdrawal() {
        waitlist::handle_withdrawal_reply(context, owner, &reply, sent);
    }
    // Delivers the grants that the reply reports for this client's waiters.
    waitlist::handle_reply_grants(context, keys, &reply, sent);
    reply.body
}

/// Rechecks a shared primitive after a release that found nothing. That may have been a repeated request, whose first
/// reply carried grants and was lost. A recheck reports them. It has to read many holds for that, which would be too
/// slow in each repeated release, because those are most frequent when the server is already behind.
fn recheck_for_missed_grants(context: &Context, keys: &Keys) {
    if matches!(keys.kind(), Kind::Semaphore | Kind::RwLock | Kind::NumberedPermits) {
        let conditions = waitlist::conditions(context, keys);
        waitlist::transition(context, |waitlist| waitlist.recheck_within(keys, Duration::ZERO, &conditions));
    }
}

/// Interprets the reply to a release. A retry proves less: the first request may have released the lock, and
/// another owner may have acquired and released it since.
pub(crate) fn outcome(reply: &ReleaseReply, is_retry: bool) -> Outcome {
    match reply {
        ReleaseReply::Released { .. } => Outcome::Released,
        // The server remembers this owner as the last to release the lock, so an earlier attempt has succeeded.
        ReleaseReply::NotHeld { already_released: true, .. } if is_retry => Outcome::Released,
        ReleaseReply::NotHeld { .. } if is_retry => Outcome::Unknown,
        ReleaseReply::NotHeld { found, .. } => Outcome::Lost(loss::reason_for(*found)),
    }
}

/// Reports a loss that was first noticed by the release.
pub(crate) fn report_late_loss(
    context: &Context,
    class: &Class,
    keys: &Keys,
    owner: OwnerId,
    reason: LostReason,
) {
    context.backend.note_vanished_hold(keys);
    metrics::lost(class, reason);
    warn!(lock = keys.name(), %owner, %reason, "lock lost before its release");
}

/// A release in progress. Dropping it before the server has answered passes the release to the cleanup task.
struct ReleaseGuard<'a> {
    /// The client whose cleanup task takes over.
    context: &'a Context,
    /// The hold that is being released.
    record: &'a Record,
    /// Decides whether the cleanup task must send a release, and whether a missing hold then counts as lost.
    progress: Progress,
    /// Delays the cleanup task's release.
    not_before: Option<Moment>,
}

/// How far the caller's own release request has got.
#[derive(PartialEq, Eq)]
enum Progress {
    NotSent,
    Sent,
    Answered,
}

impl<'a> ReleaseGuard<'a> {
    /// Ends the hold locally. Returns `None` if it had already ended.
    fn begin(context: &'a Context, record: &'a Record) -> Option<Self> {
        if !record.mark_released() {
            return None;
        }
        // Makes `close` wait for this release.
        context.cleanup.release_started();
        // Stops the renewals. Messages about this owner are ignored from now on, so that a late copy of its grant does
        // not cause a second release.
        context.table().begin_release(record.owner.count);
        // Wakes the tasks that wait for the end of the hold.
        record.publish_end();
        Some(Self { context, record, progress: Progress::NotSent, not_before: None })
    }
}

impl Drop for ReleaseGuard<'_> {
    fn drop(&mut self) {
        let Self { context, record, .. } = *self;
        if self.progress == Progress::Answered {
            // The client forgets the owner, which it has kept only to ignore messages about it.
            context.table().end_release(record.owner.count);
        } else {
            // A release that has been sent could itself have removed the hold, so a missing hold then proves no loss.
            let end = if self.progress == Progress::NotSent {
                HoldEnding::Dropped { class: record.class.clone(), deadline: record.deadline() }
            } else {
                HoldEnding::Reported
            };
            context.queue_release(ReleaseJob {
                not_before: self.not_before,
                ..ReleaseJob::for_hold(record, end)
            });
        }
        if record.is_leadership() {
            // After the release, which a blocked writer must not delay. This is a destructor, and a subscriber may panic.
            panic::contain("drop", || report_resignation(context, record));
        }
        // This comes after `queue_release`. Otherwise the count could reach zero in between, and `close` would stop the
        // cleanup task before it has the job.
        context.cleanup.release_finished();
    }
}

fn report_resignation(context: &Context, record: &Record) {
    let held_for = context.now().since(record.acquired_at);
    info!(
        lock = record.keys.name(),
        token = record.sequence(),
        ?held_for,
        "the term as the leader has ended"
    );
}

#[cfg(test)]
mod tests;
