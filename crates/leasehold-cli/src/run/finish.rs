//! Records a job's failure and releases its lock, also during an outage or a shutdown.

use std::pin::pin;
use std::time::Duration;

use futures_util::future::{join, maybe_done};
use leasehold::{CancellationToken, Client, Guard, HoldState, LostReason, Outcome};
use tokio::time::{sleep, timeout};
use tracing::warn;

use super::attempt::Attempt;
use super::job::Plan;
use super::shutdown::{Shutdown, interrupted};
use crate::acquire::{CLOSE_TIMEOUT, CONNECT_RETRY_DELAY};
use crate::clock;
use crate::log::SCHEDULE;
use crate::signals::Signals;

/// How long a release or a failure record is retried while the server is unreachable, unless the lease is shorter.
pub(super) const RETRY_LIMIT: Duration = Duration::from_secs(30);

/// The lock under which a job runs and, for a scheduled job, its attempt.
pub(super) struct Hold {
    pub(super) client: Client,
    pub(super) guard: Guard,
    pub(super) attempt: Option<Attempt>,
}

/// Why an attempt has failed.
#[derive(Clone, Copy)]
pub(super) struct JobFailure<'a> {
    pub(super) reason: &'a str,
    pub(super) exit_code: Option<u8>,
}

impl Hold {
    /// Records the failure `reason`, and keeps the lock taken until its lease expires.
    pub(super) async fn leave_to_expire(
        self,
        reason: &str,
        plan: &Plan,
        signals: &Signals,
        mut shutdown: Shutdown,
    ) {
        let Self { guard, attempt, .. } = self;
        // Dropping the guard would release the lock, and closing the client would wait for the guard.
        std::mem::forget(guard);
        let Some(mut attempt) = attempt else { return };
        let record = async {
            attempt.fail(&plan.name, reason, None).await;
            attempt.flush(plan.lease.min(RETRY_LIMIT)).await;
        };
        let give_up = async {
            shutdown.begun(signals).await;
            sleep(CLOSE_TIMEOUT).await;
        };
        tokio::select! {
            () = record => {}
            () = give_up => {}
        }
    }

    /// Records the failure of the attempt, if any, and releases the lock. Returns the reason if it was lost while the job ran.
    ///
    /// Both are retried during an outage. A shutdown closes the client, which soon gives up on a dead server without replicas.
    /// A signal does not change the exit code, which belongs to the job.
    pub(super) async fn finish(
        self,
        failure: Option<JobFailure<'_>>,
        plan: &Plan,
        signals: &Signals,
        mut shutdown: Shutdown,
    ) -> Option<LostReason> {
        let Self { client, guard, attempt } = self;
        let retry_until = clock::now() + guard.remaining().min(RETRY_LIMIT);
        let name = &plan.name;
        let held = guard.held();
        let close = async || client.close_within(retry_until.since(clock::now()).max(CLOSE_TIMEOUT)).await;
        let record_tried = CancellationToken::new();
        let mut record = pin!(maybe_done(record(attempt, failure, plan, &record_tried)));
        let mut released = None;
        let release = async {
            // The next holder would take an attempt without a result for a crash. The release does not wait for the retries
            // of the record, because a lease that expires meanwhile would look like a loss while the job ran.
            record_tried.cancelled().await;
            match *released.insert(release(guard, name).await) {
                Some(Outcome::Unknown) => {
                    timeout(retry_until.since(clock::now()), wait_for_server(&client, name)).await.is_ok()
                }
                outcome => matches!(outcome, Some(Outcome::Lost(_))),
            }
        };
        let in_order = async {
            let ((), has_background_release) = join(record.as_mut(), release).await;
            if has_background_release {
                close().await;
            }
        };
        let is_overdue = tokio::select! {
            biased;
            () = in_order => false,
            () = shutdown.overdue(signals) => true,
        };
        if is_overdue {
            // The guard has been dropped, so the client releases the lock in the background, and closing does not report
            // the hold as lost.
            let mut closed = pin!(async {
                tokio::select! {
                    () = close() => {}
                    () = interrupted(signals) => {}
                }
            });
            tokio::select! {
                biased;
                () = record => closed.await,
                () = &mut closed => {}
            }
            if !record_tried.is_cancelled() {
                warn!(target: SCHEDULE, lock = name, "cannot record why {name} failed: the server has not replied");
            }
        }
        match (released, held.state()) {
            (Some(Some(Outcome::Lost(reason))), _) | (None, HoldState::Lost(reason)) => Some(reason),
            _ => None,
        }
    }
}

/// Records `failure`, cancels `tried`, and then retries any record of the attempt that has not reached the server.
async fn record(
    mut attempt: Option<Attempt>,
    failure: Option<JobFailure<'_>>,
    plan: &Plan,
    tried: &CancellationToken,
) {
    if let (Some(attempt), Some(JobFailure { reason, exit_code })) = (&mut attempt, failure) {
        attempt.fail(&plan.name, reason, exit_code).await;
    }
    tried.cancel();
    if let Some(attempt) = attempt {
        attempt.flush(plan.lease.min(RETRY_LIMIT)).await;
    }
}

/// Releases the lock, and warns unless the server confirms that. Returns `None` if the server refuses.
async fn release(guard: Guard, name: &str) -> Option<Outcome> {
    let released = guard.release().await;
    match &released {
        Ok(Outcome::Unknown) => warn!(lock = name, "the server has not confirmed the release of {name} yet"),
        Ok(_) => {}
        Err(error) => warn!(lock = name, "{error}; {name} is freed when its lease expires"),
    }
    released.ok()
}

/// Waits until the server of `name` replies. An open client keeps retrying its releases, whereas a closing one gives up on
/// a server that is down.
async fn wait_for_server(client: &Client, name: &str) {
    while client.inspect(name).await.is_err() {
        sleep(CONNECT_RETRY_DELAY).await;
    }
}
