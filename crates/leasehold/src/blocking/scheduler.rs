//! The blocking schedule loop.

use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use super::call::block_on;
use super::guard::Held;
use super::primitives::Lock;
use crate::jobs::RunLimit;
use crate::jobs::slot_run::RunEnd;
use crate::{CancellationToken, Error, Slot, SlotAttempt};

impl Lock {
    forward! { Lock:
        /// Returns a loop that runs a job under this lock at each occurrence of a schedule.
        handle fn scheduler(slot: Slot) -> Scheduler;
    }
}

/// Runs a blocking job at each occurrence of a schedule. See [`Scheduler`](crate::Scheduler).
///
/// ```no_run
/// use leasehold::blocking::Client;
/// use leasehold::{Schedule, Slot};
///
/// # fn write_report(_: &str, _: leasehold::Token) -> std::io::Result<()> { Ok(()) }
/// # fn main() -> Result<(), leasehold::Error> {
/// let nightly = Slot::cron(Schedule::new("0 2 * * *", "Europe/Berlin")?);
/// let lock = Client::connect("redis://127.0.0.1")?.lock("lock:report")?;
/// let scheduler = lock.max_hold(std::time::Duration::from_secs(3600))?.scheduler(nightly)?;
/// scheduler.run(|held, attempt| write_report(&attempt.slot(), held.token()))?;
/// # Ok(()) }
/// ```
#[derive(Debug, Clone)]
#[must_use = "a scheduler does nothing until it runs"]
pub struct Scheduler(crate::Scheduler);

impl Scheduler {
    forward! { Scheduler:
        /// Sets how late an occurrence may start. The default is one hour.
        checked fn max_lateness(limit: Duration);
    }

    /// Makes this loop's runs count towards `limit`. See [`Scheduler::run_limit`](crate::Scheduler::run_limit).
    pub fn run_limit(self, limit: &RunLimit) -> Self {
        Self(self.0.run_limit(limit))
    }

    /// Ends this loop after its run when `token` is cancelled. See [`Scheduler::until`](crate::Scheduler::until).
    pub fn until(self, token: CancellationToken) -> Self {
        Self(self.0.until(token))
    }

    /// Runs `work` for each occurrence that this instance wins, until another thread
    /// [closes](super::Client::close_within) the client.
    ///
    /// `work` cannot be interrupted, so it should check [`Held::is_held`] and [`Held::is_stop_requested`] before each step.
    ///
    /// # Errors
    ///
    /// See [`Scheduler::run`](crate::Scheduler::run), which also describes the hand-over at a shutdown.
    pub fn run<E: Display>(
        mut self,
        mut work: impl FnMut(Held, SlotAttempt) -> Result<(), E>,
    ) -> Result<(), Error> {
        self.0.begin_loop()?;
        while let Some(scheduled) = block_on(self.0.next_in_loop())? {
            let run = &scheduled.run;
            let work = AssertUnwindSafe(|| work(run.held().into(), run.attempt.clone()));
            let end = run.guard.run_blocking(&scheduled.call, || scheduled.end_of(catch_unwind(work)));
            block_on(scheduled.finish(end.unwrap_or_else(RunEnd::Lost)));
        }
        Ok(())
    }
}
