//! Several blocking locks that are held together.

use std::fmt;
use std::ops::Deref;
use std::time::Duration;

use futures_util::future::select_all;

use super::guard::{AwaitRelease, Held, ended};
use super::primitives::{Lock, hold_options};
use crate::base::background::Background;
use crate::guard::attempt::attempt_accessors;
use crate::guard::held::{SCOPE, scope_with};
use crate::{Busy, Done, Error, HoldState, LostReason, Outcome, Token};

/// Several locks that are held together or not at all. Cheap to clone. See [`AllLocks`](crate::AllLocks).
#[derive(Debug, Clone)]
pub struct AllLocks {
    pub(super) inner: crate::AllLocks,
    pub(super) background: Background,
}

impl AllLocks {
    hold_options!(AllLocks);

    forward! { AllLocks:
        /// Returns the keys in the order in which they are acquired.
        get fn names() -> impl Iterator<Item = &str>;
        /// Waits for all of the locks.
        wait fn acquire() -> AllGuard;
    }

    /// Acquires all of the locks if all are free.
    ///
    /// # Errors
    ///
    /// See [`AllLocks::try_acquire`](crate::AllLocks::try_acquire).
    pub fn try_acquire(&self) -> Result<AllAttempt, Error> {
        self.acquire_within(Duration::ZERO)
    }

    /// Waits for all of the locks for at most `within` in total. If one stays busy, the others are released before
    /// this returns.
    ///
    /// # Errors
    ///
    /// See [`AllLocks::acquire_within`](crate::AllLocks::acquire_within).
    pub fn acquire_within(&self, within: Duration) -> Result<AllAttempt, Error> {
        let attempt = self.background.block_on(self.inner.acquire_within(within))?;
        if let Some(lock) = self.inner.locks().next().filter(|_| attempt.is_busy()) {
            drop(AwaitRelease(lock.driver.clone()));
        }
        Ok(attempt.into())
    }

    /// Returns a handle to each lock, in the order of [`names`](Self::names).
    pub fn locks(&self) -> impl Iterator<Item = Lock> {
        self.inner.locks().map(|lock| Lock { inner: lock.clone(), background: self.background.clone() })
    }

    /// Runs `work` with all of the locks, like [`Lock::run`].
    ///
    /// # Errors
    ///
    /// See [`acquire`](Self::acquire).
    pub fn run<T>(&self, work: impl FnOnce(AllHeld) -> T) -> Result<Done<T>, Error> {
        let guard = self.acquire()?;
        Ok(Done { output: work(guard.held()), release: guard.release() })
    }
}

/// The result of a try of several locks. See [`AllAttempt`](crate::AllAttempt).
#[derive(Debug)]
#[must_use = "a guard that is dropped releases the locks at once"]
pub enum AllAttempt {
    /// All of the locks are held.
    Acquired(AllGuard),
    /// None is held, because one of them has another holder.
    Busy(Busy),
}

attempt_accessors!(AllAttempt, AllGuard);

impl From<crate::AllAttempt> for AllAttempt {
    fn from(attempt: crate::AllAttempt) -> Self {
        match attempt {
            crate::AllAttempt::Acquired(guard) => Self::Acquired(guard.into()),
            crate::AllAttempt::Busy(busy) => Self::Busy(busy),
        }
    }
}

/// A view of several holds. [`AllGuard`] dereferences to it. See [`AllHeld`](crate::AllHeld).
#[derive(Debug, Clone)]
pub struct AllHeld {
    inner: crate::AllHeld,
    background: Background,
}

impl AllHeld {
    forward! { AllHeld:
        /// Returns the fencing token of the lock with this key.
        get fn token(lock: &str) -> Option<Token>;
        /// Returns `true` while all of the locks are certain to be held.
        get fn is_held() -> bool;
        /// Returns the shortest remaining time of the holds.
        get fn remaining() -> Duration;
        /// Returns the worst state of the holds.
        get fn state() -> HoldState;
        /// Checks with the server that all of the locks are still held.
        wait fn confirm() -> Duration;
    }

    /// Returns a view of each hold, in the order of their names.
    pub fn holds(&self) -> impl Iterator<Item = Held> {
        self.inner.holds().cloned().map(Held::from)
    }

    /// Blocks until the first of the holds ends, and returns why. See [`Held::lost`].
    #[must_use]
    pub fn lost(&self) -> LostReason {
        self.background.block_on(select_all(self.inner.holds().map(|held| Box::pin(ended(held))))).0
    }

    /// Runs `work`, in which this client re-enters any of these holds. See [`Held::scope`].
    pub fn scope<T>(&self, work: impl FnOnce() -> T) -> T {
        SCOPE.sync_scope(scope_with(&self.inner.holds().cloned().collect::<Vec<_>>()), work)
    }
}

/// Several held locks. Dropping it releases them as a [`Guard`](super::Guard) does. See
/// [`AllGuard`](crate::AllGuard).
#[must_use = "a guard that is dropped releases the locks at once"]
pub struct AllGuard {
    inner: crate::AllGuard,
    _await_release: AwaitRelease,
    held: AllHeld,
    background: Background,
}

impl From<crate::AllGuard> for AllGuard {
    fn from(inner: crate::AllGuard) -> Self {
        let driver = inner.driver().clone();
        let background = driver.background.clone();
        let held = AllHeld { inner: inner.held(), background: background.clone() };
        Self { inner, _await_release: AwaitRelease(driver), held, background }
    }
}

impl AllGuard {
    forward! { AllGuard:
        /// Moves the end of each hold to `duration` from now, if that is later.
        wait fn extend_to(duration: Duration) -> Duration;
    }

    /// Returns a view of the holds that does not keep them alive.
    #[must_use]
    pub fn held(&self) -> AllHeld {
        self.held.clone()
    }

    /// Returns another guard of the same holds. The last guard releases the locks.
    pub fn reenter(&self) -> Self {
        self.inner.reenter().into()
    }

    /// Releases all of the locks, and returns the worst of their outcomes.
    ///
    /// # Errors
    ///
    /// See [`AllGuard::release`](crate::AllGuard::release).
    pub fn release(self) -> Result<Outcome, Error> {
        self.background.block_on(self.inner.release())
    }
}

impl Deref for AllGuard {
    type Target = AllHeld;

    fn deref(&self) -> &AllHeld {
        &self.held
    }
}

impl fmt::Debug for AllGuard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}
