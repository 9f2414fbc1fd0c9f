//! The semaphore: a limit on concurrent holders.

use std::time::Duration;

use super::lock::Lock;
use super::shared_options::{HoldOptions, MapLocks, shared_holds, shared_options};
use crate::backend::api::{ChangeOp, Share};
use crate::engine;
use crate::guard::{Guard, Held, Owner};
use crate::types::{Done, Error, Evicted, SeenHold, SeenShares, StopOutcome};

/// A distributed semaphore. Created by [`Client::semaphore`](crate::Client::semaphore). Cheap to clone.
///
/// Permits are held by a [`Guard`] with a renewed lease, so the permits of a crashed process return when its lease
/// expires. Requests are served in order of arrival, so small requests do not starve a large one.
///
/// Each handle applies its own size to its requests, which lets a rolling deployment change the size.
/// [`resize`](Self::resize) overrides the size for all clients.
///
/// Do not fence writes with the [token](crate::Held::token) of a permit.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// let scrapers = client.semaphore("lock:scrapers", 10)?;
/// let one = scrapers.acquire().await?;
/// let three = scrapers.acquire_many(3).await?; // all at once
/// # Ok(()) }
/// ```
#[doc(alias("RSemaphore", "RPermitExpirableSemaphore"))]
#[derive(Debug, Clone)]
pub struct Semaphore {
    /// Requests one permit.
    lock: Lock,
    size: u32,
}

impl Semaphore {
    pub(crate) fn new(lock: &Lock, size: u32) -> Result<Self, Error> {
        if size == 0 {
            return Err(
                lock.invalid("a semaphore needs at least 1 permit; use `resize(0)` to pause one".to_owned())
            );
        }
        Ok(Self { lock: lock.for_share(Share { count: 1, capacity: size.into() }), size })
    }

    fn lock_for(&self, count: u32) -> Result<Lock, Error> {
        if count == 0 || count > self.size {
            let message = format!(
                "cannot acquire {count} permits: the count must be from 1 to this handle's size, {}",
                self.size
            );
            return Err(self.lock.invalid(message));
        }
        Ok(self.lock.for_share(Share { count: count.into(), capacity: self.size.into() }))
    }

    /// Runs `work` with one permit.
    #[doc = behaves_like!("Lock::run")]
    pub async fn run<F, W>(&self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(Held) -> W,
        W: Future,
    {
        self.lock.run(work).await
    }

    /// Like [`run`](Self::run), but `work` runs in a task of its own and keeps the permit until it ends. For several
    /// permits, call [`Guard::run_spawned`] on the result of [`acquire_many`](Self::acquire_many).
    #[doc = behaves_like!("Lock::run_spawned")]
    pub async fn run_spawned<F, W>(&self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(Held) -> W + Send + 'static,
        W: Future<Output: Send + 'static> + Send + 'static,
    {
        self.lock.run_spawned(work).await
    }

    /// Waits for one permit.
    #[doc = behaves_like!("Lock::acquire")]
    pub async fn acquire(&self) -> Result<Guard, Error> {
        self.lock.acquire().await
    }

    /// Like [`run`](Self::run), with `count` permits. See [`acquire_many`](Self::acquire_many) for valid counts.
    #[doc = behaves_like!("Lock::run")]
    pub async fn run_many<F, W>(&self, count: u32, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(Held) -> W,
        W: Future,
    {
        self.lock_for(count)?.run(work).await
    }

    /// Waits for `count` permits, which are acquired and released together.
    ///
    /// Fails with [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if `count` is zero or exceeds this handle's size.
    #[doc = behaves_like!("Lock::acquire")]
    pub async fn acquire_many(&self, count: u32) -> Result<Guard, Error> {
        self.lock_for(count)?.acquire().await
    }

    shared_options!(pub);

    /// Returns the number of free permits. It can be outdated at once, so use
    /// [`no_wait`](Self::no_wait) to act on it.
    #[doc = behaves_like!("Lock::inspect")]
    pub async fn available(&self) -> Result<u64, Error> {
        let seen = self.inspect().await?;
        Ok(seen.size().unwrap_or(self.size.into()).saturating_sub(seen.used()))
    }

    /// Returns the number of permits that this handle was created with.
    #[must_use]
    pub fn size(&self) -> u32 {
        self.size
    }

    /// Sets the size for all clients until [`unset_size`](Self::unset_size) is called. The setting never expires.
    ///
    /// Growing admits waiters at once. Shrinking revokes no permits; new requests wait until enough are released.
    /// `0` pauses the semaphore. A request for more than the current size waits without blocking others.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let scrapers = client.semaphore("scrapers", 10)?;
    /// scrapers.resize(0).await?; // pause during an incident
    /// scrapers.unset_size().await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails if the server refuses, or cannot be reached in three attempts.
    ///
    /// # Cancel safety
    ///
    /// After cancellation the size may or may not have changed.
    pub async fn resize(&self, size: u32) -> Result<(), Error> {
        self.store_size(Some(size.into())).await
    }

    /// Undoes [`resize`](Self::resize), so that each handle's own size applies again.
    #[doc = behaves_like!("Semaphore::resize")]
    pub async fn unset_size(&self) -> Result<(), Error> {
        self.store_size(None).await
    }

    async fn store_size(&self, size: Option<u64>) -> Result<(), Error> {
        let context = &self.lock.driver.context;
        engine::change(context, &self.lock.spec.keys, context.new_owner(), ChangeOp::Resize(size))
            .await
            .map(drop)
    }

    shared_holds!();
}

impl HoldOptions for Semaphore {}

impl MapLocks for Semaphore {
    fn try_map_locks<E>(self, change: impl Fn(Lock) -> Result<Lock, E>) -> Result<Self, E> {
        Ok(Self { lock: change(self.lock)?, ..self })
    }
}
