//! The interface through which the driver uses a library.

use std::error::Error;
use std::future::pending;
use std::time::Duration;

pub(crate) type Failure = Box<dyn Error + Send + Sync>;

/// The lease of every command but `hold`.
pub(crate) const LEASE: Duration = Duration::from_secs(30);

/// One client of the library.
pub(crate) trait Peer: Sized + Send + Sync + 'static {
    /// The handle that a task reuses for each acquisition.
    type Lock: Send + 'static;
    type Guard: Send;

    /// Connects a client whose locks all use `lease`.
    async fn connect(url: &str, lease: Duration) -> Result<Self, Failure>;
    fn lock(&self, name: &str) -> Result<Self::Lock, Failure>;
    /// Acquires the lock, using the library's own way of waiting.
    fn acquire(lock: &Self::Lock) -> impl Future<Output = Result<Self::Guard, Failure>> + Send;
    /// Acquires the lock with the library's own limited wait. Returns `None` if the lock stays busy.
    fn acquire_limited(
        _: &Self::Lock,
        _limit: Duration,
    ) -> impl Future<Output = Result<Option<Self::Guard>, Failure>> + Send {
        async { Err("this driver has no limited wait".into()) }
    }
    /// Acquires the lock without waiting. Returns `None` if the lock is busy.
    fn try_acquire(lock: &Self::Lock) -> impl Future<Output = Result<Option<Self::Guard>, Failure>> + Send {
        Self::acquire_limited(lock, Duration::ZERO)
    }
    /// Returns whether [`acquire`](Self::acquire) failed because the library limits the number of waiters.
    fn is_queue_full(_: &Failure) -> bool {
        false
    }
    fn release(guard: Self::Guard) -> impl Future<Output = Result<(), Failure>> + Send;
    /// Completes when the library reports that the lock is lost.
    async fn lost(_: &Self::Guard) {
        pending::<()>().await;
    }
}
