//! The semaphore: so many at a time.

use std::fmt;
use std::time::Duration;

use crate::backend::api::{ChangeOp, Share};
use crate::engine;
use crate::guard::attempt::Attempt;
use crate::guard::single::{Guard, Held};
use crate::primitives::inspect::{Evicted, SeenHold};
use crate::primitives::lock::Lock;
use crate::primitives::run::Done;
use crate::primitives::shares::{self, SeenShares};
use crate::types::error::Error;
use crate::types::limits::as_lock;

/// A semaphore: `size` permits, and as many users at a time. Cheap to clone; no command is sent when it is made.
/// From [`Client::semaphore`](crate::Client::semaphore).
///
/// A permit is held as a lock is, by a [`Guard`], with a lease that is renewed while the guard lives: what a
/// crashed process had comes back when its lease is over. Permits are given out in the order in which they were
/// asked for, so that small requests do not starve a big one.
///
/// The size is what each handle says, and counts for its own requests; [`resize`](Self::resize) sets one for
/// everyone.
///
/// ```no_run
/// # async fn doc(client: leasehold::Client) -> Result<(), leasehold::Error> {
/// let scrapers = client.semaphore("scrapers", 10)?;
/// let one = scrapers.acquire().await?;
/// let three = scrapers.acquire_many(3).await?; // all at once or none
/// # drop((one, three)); Ok(()) }
/// ```
#[derive(Clone)]
pub struct Semaphore {
    /// For one permit.
    lock: Lock,
    size: u32,
}

impl Semaphore {
    pub(crate) fn new(lock: &Lock, size: u32) -> Result<Self, Error> {
        if size == 0 {
            return Err(
                lock.invalid("a semaphore of no permits lets nobody in; `resize(0)` pauses one".to_owned())
            );
        }
        Ok(Self { lock: lock.for_share(Share { count: 1, of: size.into() }), size })
    }

    fn many(&self, count: u32) -> Result<Lock, Error> {
        if count == 0 || count > self.size {
            let text = format!(
                "{count} permits cannot be had at a time by a handle of {}; make another after a `resize`",
                self.size
            );
            return Err(self.lock.invalid(text));
        }
        Ok(self.lock.for_share(Share { count: count.into(), of: self.size.into() }))
    }

    /// How many permits there are, as this handle was told.
    #[must_use]
    pub fn size(&self) -> u32 {
        self.size
    }

    // Options.

    as_lock!();

    // Acquiring.

    /// Waits for a permit: first come, first served.
    ///
    /// # Errors
    ///
    /// As [`Lock::acquire`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::acquire`].
    pub async fn acquire(&self) -> Result<Guard, Error> {
        self.lock.acquire().await
    }

    /// Waits for `count` permits, all at once. They are one hold, and are released together.
    ///
    /// # Errors
    ///
    /// As [`Lock::acquire`]; and [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) for none, or for more than there
    /// are.
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::acquire`].
    pub async fn acquire_many(&self, count: u32) -> Result<Guard, Error> {
        self.many(count)?.acquire().await
    }

    /// Takes a permit if there is one left and nobody waits for it, and says who has one otherwise.
    ///
    /// # Errors
    ///
    /// As [`Lock::try_acquire`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::try_acquire`].
    pub async fn try_acquire(&self) -> Result<Attempt, Error> {
        self.lock.try_acquire().await
    }

    /// The same for `count` permits, all or none.
    ///
    /// # Errors
    ///
    /// As [`Lock::try_acquire`]; and [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) for none, or for more than
    /// there are.
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::try_acquire`].
    pub async fn try_acquire_many(&self, count: u32) -> Result<Attempt, Error> {
        self.many(count)?.try_acquire().await
    }

    /// As [`acquire`](Self::acquire), but `within` this time at the most.
    ///
    /// # Errors
    ///
    /// As [`Lock::acquire_within`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::acquire`].
    pub async fn acquire_within(&self, within: Duration) -> Result<Attempt, Error> {
        self.lock.acquire_within(within).await
    }

    /// As [`acquire_many`](Self::acquire_many), but `within` this time at the most.
    ///
    /// # Errors
    ///
    /// As [`Lock::acquire_within`] and [`acquire_many`](Self::acquire_many).
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::acquire`].
    pub async fn acquire_many_within(&self, count: u32, within: Duration) -> Result<Attempt, Error> {
        self.many(count)?.acquire_within(within).await
    }

    /// Runs `work` with a permit. As [`Lock::run`].
    ///
    /// # Errors
    ///
    /// As [`Lock::run`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::run`].
    pub async fn run<F, W>(&self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(Held) -> W,
        W: Future,
    {
        self.lock.run(work).await
    }

    /// Runs `work` with `count` permits. As [`Lock::run`].
    ///
    /// # Errors
    ///
    /// As [`Lock::run`] and [`acquire_many`](Self::acquire_many).
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::run`].
    pub async fn run_many<F, W>(&self, count: u32, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(Held) -> W,
        W: Future,
    {
        self.many(count)?.run(work).await
    }

    // What there is.

    /// Sets the size for everyone, whatever their handles say, until [`unset_size`](Self::unset_size). It stays on
    /// the server, also while nobody uses the semaphore.
    ///
    /// Larger, it lets waiters in at once. Smaller, it takes nothing away: whoever comes next waits until enough was
    /// released. `0` pauses the semaphore. Who asks for more than there is now waits, and is in nobody's way.
    ///
    /// # Errors
    ///
    /// When the server cannot be asked after three tries, or refuses.
    ///
    /// # Cancel safety
    ///
    /// The size may or may not have changed.
    pub async fn resize(&self, size: u32) -> Result<(), Error> {
        self.set(Some(size.into())).await
    }

    /// Ends what [`resize`](Self::resize) set: each handle's own size counts again.
    ///
    /// # Errors
    ///
    /// As [`resize`](Self::resize).
    ///
    /// # Cancel safety
    ///
    /// As [`resize`](Self::resize).
    pub async fn unset_size(&self) -> Result<(), Error> {
        self.set(None).await
    }

    async fn set(&self, size: Option<u64>) -> Result<(), Error> {
        let context = &self.lock.driver.context;
        engine::change(context, &self.lock.spec.keys, context.fresh_owner(), ChangeOp::Size(size))
            .await
            .map(drop)
    }

    /// How many permits nobody has: none, while more are in use than there are since a [`resize`](Self::resize).
    /// Out of date when it is read; [`try_acquire`](Self::try_acquire) asks and takes in one.
    ///
    /// # Errors
    ///
    /// As [`inspect`](Self::inspect).
    ///
    /// # Cancel safety
    ///
    /// Safe: it changes nothing.
    pub async fn available(&self) -> Result<u64, Error> {
        let seen = self.inspect().await?;
        Ok(seen.size().unwrap_or(self.size.into()).saturating_sub(seen.used()))
    }

    /// Who has how many permits, and how many wait. One command; changes nothing.
    ///
    /// # Errors
    ///
    /// As [`Lock::inspect`]; and [`ErrorKind::WrongKind`](crate::ErrorKind::WrongKind) when the name is in use by
    /// another kind.
    ///
    /// # Cancel safety
    ///
    /// Safe: it changes nothing.
    pub async fn inspect(&self) -> Result<SeenShares, Error> {
        shares::look(&self.lock).await
    }

    /// Takes back exactly the permits of the hold that was seen. As [`Lock::force_release`].
    ///
    /// # Errors
    ///
    /// As [`Lock::force_release`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::force_release`].
    pub async fn force_release(&self, seen: &SeenHold) -> Result<Evicted, Error> {
        shares::evict(&self.lock, seen).await
    }
}

impl fmt::Debug for Semaphore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Semaphore").field("size", &self.size).field("lock", &self.lock).finish()
    }
}
