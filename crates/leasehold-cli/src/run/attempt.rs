//! Records the result of a scheduled job.

use std::time::Duration;

use leasehold::{Guard, LostReason, OpenSlot, Scheduler, SlotAttempt};
use tokio::io::AsyncReadExt as _;
use tokio::net::UnixStream;
use tokio::time::sleep;
use tracing::{info, warn};

use crate::acquire::CONNECT_RETRY_DELAY;
use crate::args::Retries;
use crate::log::SCHEDULE;
use crate::signals::{Signals, next_fatal};

/// How long the record may take before a signal abandons it. Abandoning it loses the job's result.
const SIGNAL_GRACE: Duration = Duration::from_secs(1);

/// An attempt that has started, and the slot that records its result.
pub(super) struct Attempt {
    slot: OpenSlot,
    pub(super) started: SlotAttempt,
    /// For `cron`, the loop and the socket that is closed at shutdown.
    schedule: Option<Box<(Scheduler, UnixStream)>>,
    /// The reason and exit code of a failure that did not reach the server.
    unrecorded: Option<(String, Option<i32>)>,
    /// What the warning about a failure adds after the reason.
    advice: &'static str,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Recorded {
    Yes,
    /// The lock was lost while the job ran.
    Lost,
    /// The lock was held until the job ended, as far as is known, but the server did not confirm the record.
    Unconfirmed,
}

impl Attempt {
    pub(super) fn new(
        slot: OpenSlot,
        started: SlotAttempt,
        schedule: Option<(Scheduler, UnixStream)>,
    ) -> Self {
        Self { slot, started, schedule: schedule.map(Box::new), unrecorded: None, advice: "" }
    }

    /// Makes a failure advise `--retry-after`, if this is the last of several attempts and that option is not set.
    pub(super) fn with_retry_advice(mut self, retries: &Retries) -> Self {
        let number = self.started.number();
        if number > 1 && retries.attempts == Some(number) && retries.retry_after.is_none() {
            self.advice =
                "; all attempts ran without a delay between them, so set --retry-after to outlast an outage";
        }
        self
    }

    pub(super) fn describe(&self, name: &str) -> String {
        format!("attempt {} of {name} for {}", self.started.number(), self.started.slot())
    }

    /// Records the job's success, and warns if that fails.
    pub(super) async fn succeed(&self, name: &str, guard: &Guard, signals: &Signals) -> Recorded {
        let was_held = guard.is_held();
        let (cause, lost) = tokio::select! {
            recorded = self.slot.record_success(guard) => match recorded {
                Ok(_) => return Recorded::Yes,
                Err(error) => (error.to_string(), matches!(error.lost_reason(), Some(LostReason::Gone | LostReason::Taken))),
            },
            cause = abandon(signals) => (cause, false),
        };
        warn!(
            target: SCHEDULE,
            lock = name,
            "{name} succeeded, but may run again or count as failed, because its record is not confirmed: {cause}"
        );
        if lost || !was_held { Recorded::Lost } else { Recorded::Unconfirmed }
    }

    /// Logs and records why the job failed. Without that record, the attempt still counts as failed.
    pub(super) async fn fail(&mut self, name: &str, reason: &str, exit_code: Option<u8>, signals: &Signals) {
        // cron mails a job's output, but ignores its exit code.
        warn!(target: SCHEDULE, lock = name, "{} failed: {reason}{}", self.describe(name), self.advice);
        let exit_code = exit_code.map(i32::from);
        let cause = tokio::select! {
            recorded = self.slot.record_failure(&self.started, reason, exit_code) => match recorded {
                Ok(()) => return,
                Err(error) => {
                    self.unrecorded = error.is_temporary().then(|| (reason.to_owned(), exit_code));
                    error.to_string()
                }
            },
            cause = abandon(signals) => cause,
        };
        warn!(target: SCHEDULE, lock = name, "cannot record why {name} failed: {cause}");
    }

    /// Retries a record that did not reach the server: `cron` until its shutdown, and `run` for at most `limit`. Returns
    /// `false` if a signal ends the wait.
    pub(super) async fn flush(self, limit: Duration, signals: &Signals) -> bool {
        if let Some((mut scheduler, mut keep_running)) = self.schedule.map(|schedule| *schedule) {
            tokio::select! {
                _ = scheduler.flush() => {}
                _ = keep_running.read_u8() => {}
            }
        } else if let Some((reason, exit_code)) = &self.unrecorded {
            let record = async {
                while self.slot.record_failure(&self.started, reason, *exit_code).await.is_err() {
                    sleep(CONNECT_RETRY_DELAY).await;
                }
            };
            tokio::select! {
                () = record => info!("the failure is now recorded"),
                () = sleep(limit) => {}
                _ = next_fatal(signals) => return false,
            }
        }
        true
    }
}

/// Completes when a signal ends the wait for a record, and returns that as the cause.
async fn abandon(signals: &Signals) -> String {
    sleep(SIGNAL_GRACE).await;
    let _ = next_fatal(signals).await;
    "a signal interrupted the wait for the server".to_owned()
}
