//! Records the result of a scheduled job.

use std::time::Duration;

use leasehold::__command::OpenSlot;
use leasehold::{Guard, LostReason, Scheduler, SlotAttempt};
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use super::shutdown::interrupted;
use crate::acquire::CONNECT_RETRY_DELAY;
use crate::log::SCHEDULE;
use crate::signals::Signals;

/// An attempt that has started, and the slot that records its result.
pub(super) struct Attempt {
    slot: OpenSlot,
    pub(super) started: SlotAttempt,
    /// For `cron`, the loop.
    scheduler: Option<Box<Scheduler>>,
    /// The reason and exit code of a failure that did not reach the server.
    unrecorded: Option<(String, Option<i32>)>,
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
    pub(super) fn new(slot: OpenSlot, started: SlotAttempt, scheduler: Option<Scheduler>) -> Self {
        Self { slot, started, scheduler: scheduler.map(Box::new), unrecorded: None }
    }

    /// Notes that a shutdown has cut the job short, so that `cron` repeats it without its default delay.
    pub(super) fn note_shutdown(&mut self) {
        self.started = self.slot.interrupted_attempt(&self.started);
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
            () = interrupted(signals) => ("a signal interrupted the wait for the server".to_owned(), false),
        };
        warn!(
            target: SCHEDULE,
            lock = name,
            "{name} succeeded, but may run again or count as failed, because its record is not confirmed: {cause}"
        );
        if lost || !was_held { Recorded::Lost } else { Recorded::Unconfirmed }
    }

    /// Logs and records why the job failed. Without that record, the attempt still counts as failed.
    pub(super) async fn fail(&mut self, name: &str, reason: &str, exit_code: Option<u8>) {
        // cron mails a job's output, but ignores its exit code.
        warn!(target: SCHEDULE, lock = name, "{} failed: {reason}", self.describe(name));
        let exit_code = exit_code.map(i32::from);
        if let Err(error) = self.slot.record_failure(&self.started, reason, exit_code).await {
            self.unrecorded = error.is_temporary().then(|| (reason.to_owned(), exit_code));
            warn!(target: SCHEDULE, lock = name, "cannot record why {name} failed: {error}");
        }
    }

    /// Retries a record that did not reach the server: `cron` until its client closes, and `run` for at most `limit`.
    pub(super) async fn flush(self, limit: Duration) {
        if let Some(mut scheduler) = self.scheduler {
            let _ = scheduler.flush().await;
        } else if let Some((reason, exit_code)) = &self.unrecorded {
            let record = async {
                while self.slot.record_failure(&self.started, reason, *exit_code).await.is_err() {
                    sleep(CONNECT_RETRY_DELAY).await;
                }
            };
            if timeout(limit, record).await.is_ok() {
                info!("the failure is now recorded");
            }
        }
    }
}
