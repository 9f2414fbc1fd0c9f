//! The read-write lock: many readers, or one writer.

use std::time::Duration;

use super::lock::Lock;
use super::shared_options::{HoldOptions, MapLocks, shared_holds, shared_options};
use crate::backend::api::Share;
use crate::engine;
use crate::guard::{Guard, Held, Owner};
use crate::types::{Done, Error, Evicted, SeenHold, SeenShares, StopOutcome};

/// A distributed read-write lock: many readers, or one writer. Created by [`Client::rw_lock`](crate::Client::rw_lock).
/// Cheap to clone.
///
/// Requests are served in order of arrival, so neither side starves: consecutive readers enter together, and a reader
/// waits behind a waiting writer. Each hold has its own lease, so a crashed reader blocks a writer for at most one
/// lease.
///
/// For work that must outlive its caller, call [`Guard::run_spawned`] on the result of [`read`](Self::read) or
/// [`write`](Self::write).
///
/// Use fencing tokens only for writers. Readers have tokens too, but a store that checked them would reject all
/// concurrent readers except the newest.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// let schema = client.rw_lock("lock:schema")?;
/// let reader = schema.read().await?; // shared with other readers
/// drop(reader);
/// let writer = schema.write().await?; // exclusive
/// writer.downgrade().await?; // shared again, without releasing the lock
/// # Ok(()) }
/// ```
#[doc(alias("RReadWriteLock", "ReadWriteLock"))]
#[derive(Debug, Clone)]
pub struct RwLock {
    /// Requests the share of a reader.
    lock: Lock,
}

impl RwLock {
    pub(crate) fn new(lock: &Lock) -> Self {
        Self { lock: lock.for_share(Share::READER) }
    }

    fn writer(&self) -> Lock {
        self.lock.for_share(Share::WRITER)
    }

    /// Runs `work` with shared access. It equals [`read`](Self::read) followed by [`Guard::run`].
    #[doc = behaves_like!("Lock::run")]
    pub async fn run_reading<F, W>(&self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(Held) -> W,
        W: Future,
    {
        self.lock.run(work).await
    }

    /// Runs `work` with exclusive access. It equals [`write`](Self::write) followed by [`Guard::run`].
    #[doc = behaves_like!("Lock::run")]
    pub async fn run_writing<F, W>(&self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(Held) -> W,
        W: Future,
    {
        self.writer().run(work).await
    }

    /// Waits for shared access: until no writer holds the lock or is ahead in the queue.
    #[doc = behaves_like!("Lock::acquire")]
    pub async fn read(&self) -> Result<Guard, Error> {
        self.lock.acquire().await
    }

    /// Waits for exclusive access.
    ///
    /// In the [scope](Held::scope) of a reader it would deadlock, so it fails at once with
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid).
    #[doc = behaves_like!("Lock::acquire")]
    pub async fn write(&self) -> Result<Guard, Error> {
        self.writer().acquire().await
    }

    shared_options!(pub);
    shared_holds!();
}

impl HoldOptions for RwLock {}

impl MapLocks for RwLock {
    fn try_map_locks<E>(self, change: impl Fn(Lock) -> Result<Lock, E>) -> Result<Self, E> {
        Ok(Self { lock: change(self.lock)? })
    }
}
