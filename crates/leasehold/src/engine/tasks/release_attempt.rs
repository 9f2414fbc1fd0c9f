//! One attempt of the cleanup task to send a release, and what follows from its result.

use std::fmt::Display;
use std::pin::pin;

use tokio_util::sync::CancellationToken;
use tracing::{debug, warn};

use crate::backend::api::{BackendError, ReleaseReply};
use crate::base::{Keys, Outcome};
use crate::engine::context::Context;
use crate::engine::events::waitlist;
use crate::engine::ops::dead_server;
use crate::engine::ops::release::{outcome, report_late_loss, send_release};
use crate::engine::state::{HoldEnding, ReleaseJob, ReleaseKind};

/// What follows an attempt.
pub(super) enum Next<'a> {
    /// The release was answered, or has failed permanently.
    Done,
    Retry(ActiveJob<'a>),
    /// The client is stopping and the server does not reply, so its remaining holds are left to expire.
    GiveUp,
}

/// Sends one release. After a temporary failure, also waits for the backoff delay.
pub(super) async fn attempt<'a>(active: ActiveJob<'a>, stop: &CancellationToken) -> Next<'a> {
    let context = active.context;
    let job = &active.job;
    // If the client stops first, the release is not sent, and the remaining votes expire.
    if let ReleaseKind::Hold { end: HoldEnding::LostMajority { deadline }, .. } = job.kind
        && context.now() < deadline
        && stop.run_until_cancelled(context.clock.sleep_until(deadline)).await.is_none()
    {
        return Next::Done;
    }
    let mut abandoned = pin!(until_abandoned(context, job.keys.clone(), job.is_for_queue_entry()));
    let result = tokio::select! {
        biased;
        error = &mut abandoned => {
            report_failure(context, job, &error);
            return Next::Done;
        }
        result = admit_and_send(context, job) => result,
    };
    let next = settle(active, result, stop);
    if let Next::Retry(active) = &next {
        // The next attempt gives up at once if the client has abandoned the job.
        tokio::select! {
            biased;
            () = active.back_off(stop) => {}
            _ = abandoned => {}
        }
    }
    next
}

async fn admit_and_send(context: &Context, job: &ReleaseJob) -> Result<ReleaseReply, BackendError> {
    if job.waits_for_room() {
        context.admit_continuation(&job.keys).await?;
    }
    send_release(context, job).await
}

/// Completes when a closing client gives up on a job. The server skips the queue entry of a client that has disconnected,
/// so the client does not wait for a connection to remove one.
async fn until_abandoned(context: &Context, keys: Keys, is_queue_entry: bool) -> BackendError {
    context.until_closing().await;
    loop {
        if is_queue_entry && context.backend.ready(&keys, context.settings.command_timeout).is_some() {
            return BackendError::closed();
        }
        if let Err(error) = dead_server::ensure_worth_trying(context, &keys) {
            return error;
        }
        tokio::time::sleep(dead_server::POLL_INTERVAL).await;
    }
}

/// Decides from its `result` what follows an attempt.
fn settle<'a>(
    mut active: ActiveJob<'a>,
    result: Result<ReleaseReply, BackendError>,
    stop: &CancellationToken,
) -> Next<'a> {
    let context = active.context;
    let job = &mut active.job;
    let attempt = active.failures;
    let is_retry = attempt > 0;
    // A withdrawal is not retried, because its call has already reached its time limit or been dropped. If it has
    // failed, a release removes the owner from the queue later.
    if job.is_withdrawal() {
        // This reply means that the owner had no grant, and that the server has removed it from the queue.
        active.left_queue = matches!(result, Ok(ReleaseReply::NotHeld { queued: true, .. }));
        return Next::Done;
    }
    // Dropping `pending` lets the requests that wait for this release continue. The first attempt may have used a dead
    // connection, so they wait for the second attempt too.
    if is_retry {
        job.pending = None;
    }
    let error = match result {
        Ok(reply) => {
            if let ReleaseKind::Hold { end: HoldEnding::Dropped { class, deadline }, .. } = &job.kind
                && context.now() < *deadline
                && let Outcome::Lost(reason) = outcome(&reply, is_retry)
            {
                report_late_loss(context, class, &job.keys, job.owner, reason);
            }
            return Next::Done;
        }
        Err(error) => error,
    };
    debug!(lock = job.keys.name(), owner = %job.owner, fault = %error, attempt, "a background release failed");
    // Only a temporary error is worth a retry, or a refused login, which often lasts only while a password is changed.
    // A client that is stopping gives up only after a second attempt, because the first may have used a dead
    // connection.
    if !error.may_recover() {
        report_failure(context, job, &error);
        return Next::Done;
    } else if stop.is_cancelled() && is_retry {
        report_failure(context, job, &error);
        return Next::GiveUp;
    }
    // A retry also makes the server reject any acquire request of this owner that arrives late.
    job.tombstone = true;
    active.failures = attempt.saturating_add(1);
    Next::Retry(active)
}

/// Logs that the release of a hold will not be sent again, unless there was such a warning in the last minute.
pub(super) fn report_failure(context: &Context, job: &ReleaseJob, cause: &dyn Display) {
    // The server skips a queue entry that is left behind, or its grant expires within seconds.
    if !matches!(job.kind, ReleaseKind::Hold { .. }) {
        return;
    }
    let Some(releases) = context.failed_releases.lock().count(context.now()) else { return };
    warn!(
        lock = job.keys.name(),
        releases,
        "the client has given up a background release, so the lock may stay taken until its lease expires: {cause}"
    );
}

/// Marks a job as finished and updates its owner when dropped, whether the job succeeded, panicked or never ran.
pub(super) struct ActiveJob<'a> {
    context: &'a Context,
    pub(super) job: ReleaseJob,
    /// The number of failed attempts, which determines the backoff delay.
    failures: u32,
    /// The job is a withdrawal that has removed its owner from the queue, so the owner may need no release.
    left_queue: bool,
}

impl<'a> ActiveJob<'a> {
    pub(super) fn new(context: &'a Context, job: ReleaseJob) -> Self {
        Self { context, job, failures: 0, left_queue: false }
    }

    /// Waits before a retry. Stopping cuts the delay short for one last attempt.
    async fn back_off(&self, stop: &CancellationToken) {
        stop.run_until_cancelled(self.context.back_off(self.failures.saturating_sub(1))).await;
    }

    /// Returns `true` if the client currently has no connection to the server of this job's lock.
    pub(super) fn is_unreachable(&self) -> bool {
        // `ready` returns a future to wait on only during an outage. It is dropped here without being polled.
        self.context.backend.ready(&self.job.keys, self.context.settings.command_timeout).is_some()
    }
}

impl Drop for ActiveJob<'_> {
    fn drop(&mut self) {
        if self.job.is_withdrawal() {
            waitlist::end_withdrawal(self.context, self.job.owner, self.left_queue);
        } else {
            // Removes the entry that made the client ignore messages about this owner during its release.
            self.context.table().end_release(self.job.owner.count);
        }
        // Closing the client waits until the count of unfinished releases is zero.
        self.context.cleanup.release_finished();
    }
}
