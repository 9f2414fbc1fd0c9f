//! The cleanup task, which sends withdrawals, and the releases that no caller waits for.
//!
//! A release is retried for as long as the client exists, because the client cannot tell when expiry has made it
//! unnecessary. A renewal whose reply was lost may have extended the lease, and the server keeps a queue entry for as
//! long as its client has other waiters.
//!
//! A *job* here is one queued release or withdrawal. `backlog` has the jobs that have not been tried, and `failing`
//! those that wait for a retry or for their server. An *abandoned* owner belongs to a call that has ended, and is kept
//! so that another waiter can use its grant.

use std::collections::VecDeque;
use std::fmt::Display;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use tracing::{debug, warn};

use crate::backend::api::ReleaseReply;
use crate::base::{Outcome, panic};
use crate::engine::context::Context;
use crate::engine::events::withdrawal;
use crate::engine::ops::release::{outcome, report_late_loss, send_release};
use crate::engine::state::ReleaseJob;

/// The most releases in flight. A low limit would make releasing many locks on a distant server slow.
const MAX_IN_FLIGHT: usize = 1_024;

/// The most releases that wait to be sent, which bounds memory during a long outage. Newer ones are dropped and left to
/// expire: an older owner is more likely to have acquired or queued before the outage, and so to need its release.
const MAX_BACKLOG: usize = 100_000;

/// Releases for failing servers start only while fewer than this are in flight. The remaining capacity keeps a failed
/// shard from delaying the others.
const MAX_WITH_FAILING: usize = MAX_IN_FLIGHT / 2;

/// Runs until `stop` is cancelled and the jobs queued before that have finished.
pub(crate) async fn run(
    context: &Context,
    jobs: &mut mpsc::UnboundedReceiver<ReleaseJob>,
    stop: &CancellationToken,
) {
    let mut backlog = VecDeque::<ActiveJob<'_>>::new();
    let mut failing = VecDeque::new();
    let mut in_flight = FuturesUnordered::new();
    let mut stopping = false;
    loop {
        // New jobs start before retries. Once half of the capacity is in use, a job whose server is unreachable waits
        // with the retries.
        while in_flight.len() < MAX_IN_FLIGHT {
            // `has_room` means that a job for a failing server may start.
            let has_room = in_flight.len() < MAX_WITH_FAILING;
            match backlog.pop_front().or_else(|| has_room.then(|| failing.pop_front())?) {
                Some(active) if !has_room && active.is_unreachable() => failing.push_back(active),
                Some(active) => in_flight.push(panic::contain_async("cleanup", attempt(active, stop))),
                None => break,
            }
        }
        tokio::select! {
            biased;
            Some(result) = in_flight.next() => match result {
                Some(Next::Retry(active)) => failing.push_back(active),
                // The client is stopping and a release has failed repeatedly. Each further attempt could take a command
                // timeout, so all waiting retries are dropped, as are the new jobs for unreachable servers.
                Some(Next::GiveUp) => {
                    // Dropping a job counts it as finished, so these jobs no longer delay the closing.
                    failing.clear();
                    backlog.retain(|active| !active.is_unreachable());
                }
                // `None` means that the attempt has panicked. The panic was logged, and the job is not retried.
                Some(Next::Done) | None => {}
            },
            Some(job) = jobs.recv() => {
                let active = ActiveJob { context, job, failures: 0, left_queue: false };
                if backlog.len() + failing.len() < MAX_BACKLOG {
                    backlog.push_back(active);
                } else {
                    report_failure(context, &active.job, &format_args!("{MAX_BACKLOG} releases are waiting to be sent"));
                }
            }
            () = stop.cancelled(), if !stopping => {
                // The releases of abandoned owners are not queued yet, and must be before the channel closes.
                withdrawal::release_all(context);
                // Jobs that are already queued are still received. Later ones are left to expire.
                jobs.close();
                stopping = true;
            }
            // The channel is closed and empty, and no job is in flight. `backlog` and `failing` are then empty too, or
            // the loop above would have started a job.
            else => return,
        }
    }
}

/// What follows an attempt.
enum Next<'a> {
    /// The release was answered, or has failed permanently.
    Done,
    Retry(ActiveJob<'a>),
    /// The client is stopping and the server does not reply, so its remaining holds are left to expire.
    GiveUp,
}

/// Sends one release. After a temporary failure, also waits for the backoff delay.
async fn attempt<'a>(mut active: ActiveJob<'a>, stop: &CancellationToken) -> Next<'a> {
    let context = active.context;
    let job = &mut active.job;
    let attempt = active.failures;
    // `not_before` delays the release of a lost quorum hold until its deadline, because the holder may not have noticed
    // the loss yet. If the client stops first, the release is not sent, and the remaining votes expire.
    if let Some(time) = job.not_before.filter(|time| context.now() < *time)
        && stop.run_until_cancelled(context.clock.sleep_until(time)).await.is_none()
    {
        return Next::Done;
    }
    let result = send_release(context, job).await;
    // A withdrawal is not retried, because its call has already reached its time limit or been dropped. If it has
    // failed, a release removes the owner from the queue later.
    if job.is_withdrawal {
        // This reply means that the owner had no grant, and that the server has removed it from the queue.
        active.left_queue = matches!(result, Ok(ReleaseReply::NotHeld { queued: true, .. }));
        return Next::Done;
    }
    // Dropping `pending` lets the requests that wait for this release continue. The first attempt may have used a dead
    // connection, so they wait for the second attempt too.
    if attempt > 0 {
        job.pending = None;
    }
    let error = match result {
        Ok(reply) => {
            // This task reports that the hold was already gone if:
            // - its guard was dropped, so no caller sees the reply. `report_loss` then has its metrics label and
            // deadline;
            // - the deadline has not passed, since after it the lease may simply have expired while the job waited;
            // - `outcome` finds a loss. Its second argument marks a retry, which never proves a loss because the first
            //   attempt may have released the hold.
            if let Some((class, deadline)) = &job.report_loss
                && context.now() < *deadline
                && let Outcome::Lost(reason) = outcome(&reply, attempt > 0)
            {
                report_late_loss(class, &job.keys, job.owner, reason);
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
    } else if stop.is_cancelled() && attempt > 0 {
        report_failure(context, job, &error);
        return Next::GiveUp;
    }
    // Stopping cuts the delay short for one last attempt.
    stop.run_until_cancelled(context.back_off(attempt)).await;
    // A retry also makes the server reject any acquire request of this owner that arrives late.
    job.tombstone = true;
    active.failures = attempt.saturating_add(1);
    Next::Retry(active)
}

/// Logs that the release of a hold will not be sent again, unless there was such a warning in the last minute.
fn report_failure(context: &Context, job: &ReleaseJob, cause: &dyn Display) {
    // The server skips a queue entry that is left behind, or its grant expires within seconds.
    if job.is_departure {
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
struct ActiveJob<'a> {
    context: &'a Context,
    job: ReleaseJob,
    /// The number of failed attempts, which determines the backoff delay.
    failures: u32,
    /// The job is a withdrawal that has removed its owner from the queue, so the owner may need no release.
    left_queue: bool,
}

impl ActiveJob<'_> {
    /// Returns `true` if the client currently has no connection to the server of this job's lock.
    fn is_unreachable(&self) -> bool {
        // `ready` returns a future to wait on only during an outage. It is dropped here without being polled.
        self.context.backend.ready(&self.job.keys, self.context.settings.command_timeout).is_some()
    }
}

impl Drop for ActiveJob<'_> {
    fn drop(&mut self) {
        if self.job.is_withdrawal {
            // Wakes the caller that waits for the withdrawal, or removes or releases an abandoned owner.
            withdrawal::finish(self.context, self.job.owner.count, self.left_queue);
        } else {
            // Removes the entry that made the client ignore messages about this owner during its release.
            self.context.table().end_release(self.job.owner.count);
        }
        // Closing the client waits until the count of unfinished releases is zero.
        self.context.cleanup.release_finished();
    }
}
