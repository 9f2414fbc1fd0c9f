//! Limits how many runs several schedulers have at the same time.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::types::Error;

/// A limit on the concurrent runs of the schedulers that [share it](crate::Scheduler::run_limit). Clones are the same limit.
///
/// After a restart, all jobs of a process can be due together. Without a limit, they all start, and spend their
/// [`max_hold`](crate::Lock::max_hold) waiting for the database.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # async fn export(_: leasehold::Held, _: leasehold::SlotAttempt) -> std::io::Result<()> { Ok(()) }
/// use leasehold::jobs::{RunLimit, Schedule, Slot};
///
/// let limit = RunLimit::new(10)?;
/// let hourly = Slot::cron(Schedule::new("@hourly", "UTC")?);
/// for tenant in 0..100 {
///     let scheduler = client.lock(&format!("lock:export:{tenant}"))?.scheduler(hourly.clone())?;
///     tokio::spawn(scheduler.run_limit(&limit).run(export));
/// }
/// # Ok(()) }
/// ```
#[derive(Debug, Clone)]
pub struct RunLimit(Arc<Semaphore>);

/// Counts one run until it is dropped.
#[derive(Debug)]
pub(super) struct Place {
    _permit: Option<OwnedSemaphorePermit>,
}

impl RunLimit {
    /// Creates a limit of `runs` at a time. It applies within this process.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if `runs` is zero.
    pub fn new(runs: usize) -> Result<Self, Error> {
        if runs == 0 {
            return Err(Error::invalid("the limit of concurrent runs must be at least 1"));
        }
        Ok(Self(Arc::new(Semaphore::new(runs.min(Semaphore::MAX_PERMITS)))))
    }

    pub(super) fn unlimited() -> Self {
        Self(Arc::new(Semaphore::new(Semaphore::MAX_PERMITS)))
    }

    /// Waits for a place. Loops get theirs in the order of their calls.
    pub(super) async fn enter(&self) -> Place {
        // The semaphore is never closed, so this cannot fail.
        Place { _permit: self.0.clone().acquire_owned().await.ok() }
    }

    pub(super) fn try_enter(&self) -> Option<Place> {
        Some(Place { _permit: Some(self.0.clone().try_acquire_owned().ok()?) })
    }
}
