//! Numbered permits: any one of N, and the holder learns which.

use std::time::Duration;

use super::lock::Lock;
use super::shared_options::{HoldOptions, MapLocks, shared_holds, shared_options};
use crate::backend::api::Share;
use crate::engine;
use crate::guard::{Guard, Held, Owner, Permit};
use crate::types::limits::MAX_NUMBERS;
use crate::types::{Done, Error, Evicted, SeenHold, SeenShares, StopOutcome};

/// The numbers from 0 to N − 1, each of which is an exclusive lock: a GPU, an API account or a worker ID. Created by
/// [`Client::numbered_permits`](crate::Client::numbered_permits). Cheap to clone.
///
/// Waiters share one queue, in order of arrival. Each gets the number that has been free longest, and a number that has
/// never been used comes first. The server forgets that order a day after the last hold.
///
/// Each number has its own rising [tokens](Held::token), whose resource is `<name>#<number>`. A fence with the scope
/// `<name>` accepts them all. In Redis, give each number its own mark. Do not fence the same store with a lock that is named
/// like such a resource.
///
/// Each handle applies its own size, so a rolling deployment can change it. Two clients never share a number, whatever
/// their sizes. While they differ, a waiter for which no number is free also delays those behind it.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// let gpus = client.numbered_permits("lock:gpus", 4)?;
/// let gpu = gpus.acquire().await?;
/// println!("using GPU {} with token {}", gpu.number(), gpu.token());
/// gpu.release().await?.into_result()?;
/// # Ok(()) }
/// ```
#[doc(alias("one_of", "pool", "worker_id"))]
#[derive(Debug, Clone)]
pub struct NumberedPermits {
    lock: Lock,
    size: u32,
}

impl NumberedPermits {
    pub(crate) fn new(lock: &Lock, size: u32) -> Result<Self, Error> {
        if !(1..=MAX_NUMBERS).contains(&size) {
            return Err(
                lock.invalid(format!("there must be from 1 to {MAX_NUMBERS} numbered permits, not {size}"))
            );
        }
        Ok(Self { lock: lock.for_share(Share { count: 1, capacity: size.into() }), size })
    }

    /// Waits for any number, and runs `work` with it.
    #[doc = behaves_like!("Lock::run")]
    pub async fn run<F, W>(&self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(u32, Held) -> W,
        W: Future,
    {
        self.acquire_for_work().await?.run(work).await
    }

    /// Like [`run`](Self::run), but `work` runs in a task of its own and keeps the number until it ends.
    #[doc = behaves_like!("Lock::run_spawned")]
    pub async fn run_spawned<F, W>(&self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(u32, Held) -> W + Send + 'static,
        W: Future<Output: Send + 'static> + Send + 'static,
    {
        self.acquire_for_work().await?.run_spawned(work).await
    }

    async fn acquire_for_work(&self) -> Result<Permit, Error> {
        Permit::new(self.lock.acquire_for_work().await?)
    }

    /// Waits for any number. In the [scope](Held::scope) of a permit, it re-enters that permit.
    #[doc = behaves_like!("Lock::acquire")]
    pub async fn acquire(&self) -> Result<Permit, Error> {
        Permit::new(self.lock.acquire().await?)
    }

    shared_options!(pub);

    /// Returns the number of permits that this handle was created with.
    #[must_use]
    pub fn size(&self) -> u32 {
        self.size
    }

    shared_holds!();
}

impl HoldOptions for NumberedPermits {}

impl MapLocks for NumberedPermits {
    fn try_map_locks<E>(self, change: impl Fn(Lock) -> Result<Lock, E>) -> Result<Self, E> {
        Ok(Self { lock: change(self.lock)?, ..self })
    }
}
