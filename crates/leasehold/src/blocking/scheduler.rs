//! The blocking schedule loop.

use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use super::call::block_on;
use super::guard::Held;
use super::once::execute;
use super::primitives::Lock;
use crate::jobs::scheduler::describe;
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
/// use leasehold::{CancellationToken, Schedule, Slot};
///
/// # fn write_report(_: &str, _: leasehold::Token) -> std::io::Result<()> { Ok(()) }
/// # fn main() -> Result<(), leasehold::Error> {
/// let nightly = Slot::cron(Schedule::new("0 2 * * *", "Europe/Berlin")?);
/// let lock = Client::connect("redis://127.0.0.1")?.lock("lock:report")?;
/// let scheduler = lock.max_hold(std::time::Duration::from_secs(3600))?.scheduler(nightly)?;
/// let shutdown = CancellationToken::new();
/// scheduler.run(&shutdown, |held, attempt| write_report(&attempt.slot(), held.token()))?;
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

    /// Runs `work` for each occurrence that this instance wins, until another thread cancels `shutdown`. A run that is
    /// in progress then finishes first.
    ///
    /// `work` is not interrupted if the lock is lost, so it should check [`Held::is_held`] between steps.
    ///
    /// # Errors
    ///
    /// See [`Scheduler::run`](crate::Scheduler::run).
    pub fn run<E: Display>(
        mut self,
        shutdown: &CancellationToken,
        mut work: impl FnMut(Held, SlotAttempt) -> Result<(), E>,
    ) -> Result<(), Error> {
        while let Some(run) = block_on(self.0.next_in_loop(shutdown.cancelled()))? {
            let attempt = run.attempt.clone();
            let held = run.guard.held();
            let result = execute(run, |held| {
                describe(
                    held.as_async(),
                    catch_unwind(AssertUnwindSafe(|| work(held.clone(), attempt.clone()))),
                )
            });
            self.0.report(&attempt, &held, result);
        }
        Ok(())
    }
}
