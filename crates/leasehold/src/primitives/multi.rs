//! Several locks that are acquired together.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use super::deadline::Deadline;
use super::lock::{Lock, outcome_label};
use super::shared_options::{HoldOptions, MapLocks, shared_options};
use crate::base::{AcquireTimer, HoldState};
use crate::engine::{self, Acquired, TriedOwners};
use crate::guard::{AllGuard, AllHeld, Guard};
use crate::lease::LeaseKind;
use crate::types::{Done, Error};

/// The most locks in a set. One script may acquire them all, and blocks the server meanwhile.
const MAX_LOCKS: usize = 1_000;

/// Several locks that are held together or not at all. Created by [`Client::all`](crate::Client::all). Cheap to clone.
///
/// If all are free, one command acquires them. Otherwise the client waits for each in turn and keeps those it already
/// has. It always waits in order of name, so overlapping sets cannot deadlock.
///
/// Under overload, it needs a longer [`max_wait`](Self::max_wait) than the callers of its single locks, or it spends
/// all its time in the first queue.
///
/// A [`fixed`](Self::fixed) lease and [`max_hold`](Self::max_hold) count from when all of the locks are held. Until
/// then the client renews those it has, so they are free within one lease if it crashes.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// let accounts = client.all(["lock:account:1", "lock:account:2"])?;
/// let both = accounts.acquire().await?;
/// println!("{:?}", both.token("lock:account:1")); // each lock has its own token
/// both.release().await?.into_result()?;
/// # Ok(()) }
/// ```
#[doc(alias("MultiLock", "RedissonMultiLock"))]
#[derive(Clone)]
pub struct AllLocks {
    /// Sorted by name, without duplicates.
    locks: Vec<Lock>,
}

/// How an acquisition re-enters the locks that the current scope holds.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reentry {
    AtOnce,
    /// The call waits for each turn where it would otherwise wait for that lock. In any other order, it could hold a
    /// lock or a turn that a concurrent call needs to finish.
    WithTurn,
}

impl Reentry {
    /// Re-enters the hold of `lock`, or returns `None` if the current scope has none.
    async fn enter(self, lock: &Lock, max_wait: Option<Duration>) -> Result<Option<Guard>, Error> {
        let max_wait = if self == Self::WithTurn { max_wait } else { lock.patience.max_wait() };
        let Some(entered) = Guard::from_scope(&lock.driver, &lock.spec, max_wait) else { return Ok(None) };
        let mut guard = entered?;
        if self == Self::WithTurn {
            guard.take_turn().await?;
        }
        Ok(Some(guard))
    }
}

impl AllLocks {
    pub(crate) fn new(locks: impl Iterator<Item = Result<Lock, Error>>) -> Result<Self, Error> {
        let mut locks = locks.take(MAX_LOCKS + 1).collect::<Result<Vec<_>, _>>()?;
        if locks.is_empty() || locks.len() > MAX_LOCKS {
            let found = if locks.is_empty() { "none" } else { "more" };
            return Err(Error::invalid(format!(
                "a multi-lock needs 1 to {MAX_LOCKS} names, but has {found}"
            )));
        }
        locks.sort_by(|a, b| a.name().cmp(b.name()));
        if let Some(pair) = locks.windows(2).find(|pair| pair[0].name() == pair[1].name()) {
            return Err(pair[0].invalid("the name is listed twice".to_owned()));
        }
        Ok(Self { locks })
    }

    /// Runs `work` with all of the locks, and drops it if any of them is lost.
    #[doc = behaves_like!("Lock::run")]
    pub async fn run<F, W>(&self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(AllHeld) -> W,
        W: Future,
    {
        self.acquire_for_work().await?.run(work).await
    }

    /// Like [`run`](Self::run), but `work` runs in a task of its own and keeps the locks until it ends.
    #[doc = behaves_like!("Lock::run_spawned")]
    pub async fn run_spawned<F, W>(&self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(AllHeld) -> W + Send + 'static,
        W: Future<Output: Send + 'static> + Send + 'static,
    {
        self.acquire_for_work().await?.run_spawned(work).await
    }

    /// Like [`acquire`](Self::acquire), but also takes the turns of the locks that the current scope holds.
    pub(crate) async fn acquire_for_work(&self) -> Result<AllGuard, Error> {
        let locks = self.locks.iter().map(Lock::for_work).collect();
        let start = engine::CallStart::now();
        let mut guard = Self { locks }.acquire_with(Reentry::WithTurn).await?;
        guard.set_call_start(start);
        Ok(guard)
    }

    /// Waits for the locks in turn, after the try for all of them has failed.
    async fn wait_for_each(&self, deadline: Deadline<'_>, reentry: Reentry) -> Result<AllGuard, Error> {
        // An early return drops the guards, which releases them.
        let mut guards = Vec::with_capacity(self.locks.len());
        let mut fresh = Vec::new();
        for lock in &self.locks {
            if let Some(entered) = reentry.enter(lock, deadline.left()).await? {
                guards.push(entered);
                continue;
            }
            let next = deadline.apply(lock).with(|spec| *spec = spec.provisional()).acquire().await?;
            fresh.push(next.held());
            guards.push(next);
        }
        let all = AllGuard::new(guards);
        if fresh.is_empty() {
            // The call has waited only for turns, and the holds keep the terms of their scope.
            return Ok(all);
        }
        if self.is_fixed() {
            self.restart_leases(&all, deadline).await?;
        } else if let Some(Err(error)) = deadline.cut_off(all.confirm()).await
            // One hold may have been lost during the wait for another. A missing reply is left to the renewal task.
            && !error.is_temporary()
        {
            return Err(error);
        }
        self.start_terms(all, &AllHeld(fresh))
    }

    /// Renews the holds for the last time before their leases become fixed. Retries until a loss, or the end of
    /// the grace period.
    async fn restart_leases(&self, all: &AllHeld, deadline: Deadline<'_>) -> Result<(), Error> {
        let context = &self.locks[0].driver.context;
        let renew = async {
            let mut retry = 0;
            loop {
                match all.confirm().await {
                    Err(error) if error.is_temporary() => context.back_off(retry).await,
                    result => return result.map(drop),
                }
                retry += 1;
            }
        };
        deadline.reply(renew).await
    }

    /// Waits for all of the locks.
    ///
    /// Fails with [`ErrorKind::Lost`](crate::ErrorKind::Lost) if one is lost during the wait for another. After
    /// any error, none is held.
    ///
    /// [`max_wait`](Self::max_wait) limits the total wait, and a busy error describes the holder of one lock. Restarting
    /// a fixed lease after a wait adds a round trip.
    ///
    /// With [`no_wait`](Self::no_wait) this is one command, except in a cluster or behind a proxy when the names have
    /// different hash tags. The locks are then tried in order, and released again at the first one that is busy.
    #[doc = behaves_like!("Lock::acquire")]
    pub async fn acquire(&self) -> Result<AllGuard, Error> {
        self.acquire_with(Reentry::AtOnce).await
    }

    #[tracing::instrument(name = "acquire", level = "debug", skip_all, fields(locks = ?self))]
    async fn acquire_with(&self, reentry: Reentry) -> Result<AllGuard, Error> {
        engine::as_one_call(Box::pin(self.try_and_wait(reentry))).await
    }

    async fn try_and_wait(&self, reentry: Reentry) -> Result<AllGuard, Error> {
        let deadline = Deadline::start(&self.locks[0]);
        // The metrics count one acquisition per lock.
        let timers: Vec<_> = self.locks.iter().map(|lock| AcquireTimer::begin(&lock.spec.class)).collect();
        let mut tried = TriedOwners::new(&self.locks[0].driver.context);
        let result = match self.try_all(deadline, reentry, &mut tried).await {
            // The waits retry during an outage, and record their own metrics.
            Err(error) if deadline.continues_after_first_try(&error) => {
                timers.into_iter().for_each(AcquireTimer::forget);
                self.wait_for_each(deadline, reentry).await
            }
            result => {
                for timer in timers {
                    timer.end(outcome_label(&result));
                }
                result
            }
        };
        result.map_err(|error| tried.replace_own_busy(error).before_work())
    }

    shared_options!(pub);

    /// Keeps each lock reserved until `minimum` after it was acquired. An attempt that does not get all of the locks
    /// reserves none.
    ///
    /// # Errors
    ///
    /// See [`Lock::min_hold`].
    pub fn min_hold(self, minimum: Duration) -> Result<Self, Error> {
        self.try_map_locks(|lock| lock.min_hold(minimum))
    }

    async fn try_all(
        &self,
        deadline: Deadline<'_>,
        reentry: Reentry,
        tried: &mut TriedOwners<'_>,
    ) -> Result<AllGuard, Error> {
        let driver = &self.locks[0].driver;
        let mut guards = Vec::with_capacity(self.locks.len());
        let mut specs = Vec::new();
        for lock in &self.locks {
            match reentry.enter(lock, Some(Duration::ZERO)).await? {
                Some(entered) => guards.push(entered),
                None => specs.push(lock.spec.clone()),
            }
        }
        let hold = |record| Guard::new(driver.clone(), record);
        let one_script = || {
            specs.iter().all(|spec| driver.context.backend.status(&spec.keys).can_mix_hash_tags)
                || specs.windows(2).all(|pair| pair[0].keys.hashed_part() == pair[1].keys.hashed_part())
        };
        if one_script() {
            match deadline.reply(Box::pin(engine::try_acquire_all(&driver.context, &specs, tried))).await {
                Ok(Acquired::Held(records)) => {
                    guards.extend(records.into_iter().map(hold));
                    return Ok(AllGuard::new(guards));
                }
                Ok(Acquired::Busy(busy)) if busy.holder().is_some() => return Err(Error::from_busy(busy)),
                // One lock has waiters but no holder. They may be dead, which only the single-lock script detects.
                Ok(Acquired::Busy(_)) => {}
                // The server has just turned out to enforce slots.
                Err(_) if !one_script() => {}
                Err(error) => return Err(error),
            }
        }
        let mut fresh = Vec::with_capacity(specs.len());
        for spec in &specs {
            let spec = Arc::new(spec.provisional());
            match deadline.reply(Box::pin(engine::try_acquire_one(&driver.context, &spec, tried))).await? {
                Acquired::Held(record) => {
                    let guard = hold(record);
                    fresh.push(guard.held());
                    guards.push(guard);
                }
                Acquired::Busy(busy) => {
                    // A release that fails is retried in the background.
                    drop(deadline.reply(AllGuard::new(guards).release()).await);
                    return Err(Error::from_busy(busy));
                }
            }
        }
        let all = AllGuard::new(guards);
        let fresh = AllHeld(fresh);
        if self.is_fixed() {
            deadline.reply(fresh.confirm()).await?;
        }
        self.start_terms(all, &fresh)
    }

    fn is_fixed(&self) -> bool {
        self.locks[0].spec.lease_kind == LeaseKind::Fixed
    }

    /// Completes an acquisition that took the locks one by one. `fresh` has the holds that were not re-entered.
    fn start_terms(&self, all: AllGuard, fresh: &AllHeld) -> Result<AllGuard, Error> {
        let Lock { driver, spec, .. } = &self.locks[0];
        engine::start_terms(&driver.context, fresh.holds().map(|held| &*held.record), spec);
        match all.state() {
            HoldState::Lost(reason) => Err(Error::lost(reason).with_lock(all.name_for_error())),
            _ => Ok(all),
        }
    }

    /// Returns the keys, including the prefix, in the order in which they are acquired.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.locks.iter().map(Lock::name)
    }

    /// Returns a handle to each lock, in the order of [`names`](Self::names).
    pub fn locks(&self) -> impl Iterator<Item = &Lock> {
        self.locks.iter()
    }
}

impl fmt::Debug for AllLocks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.names()).finish()
    }
}

impl HoldOptions for AllLocks {}

impl MapLocks for AllLocks {
    fn try_map_locks<E>(self, change: impl Fn(Lock) -> Result<Lock, E>) -> Result<Self, E> {
        Ok(Self { locks: self.locks.into_iter().map(change).collect::<Result<_, _>>()? })
    }
}
