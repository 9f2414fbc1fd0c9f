//! Several blocking locks that are held together.

use std::time::Duration;

use futures_util::future::select_all;

use super::call::block_on;
use super::guard::{AwaitRelease, Held, guard, lost_reason, stop_or_end};
use super::primitives::{Lock, hold_options};

use crate::engine::{CallStart, IfAbandoned, RunningCall, WorkKind};
use crate::guard::scope::Scope;
use crate::guard::work::Executing;
use crate::{Done, Error, HoldEnd, HoldState, LostReason, Token, Tokens};

/// Several locks that are held together or not at all. Cheap to clone. See [`AllLocks`](crate::AllLocks).
#[derive(Debug, Clone)]
pub struct AllLocks(pub(super) crate::AllLocks);

impl AllLocks {
    /// Runs `work` with all of the locks, like [`Lock::run`].
    ///
    /// # Errors
    ///
    /// See [`acquire`](Self::acquire). `work` has not run then.
    pub fn run<T>(&self, work: impl FnOnce(AllHeld) -> T) -> Result<Done<T>, Error> {
        let start = CallStart::now();
        self.wait_for(self.0.acquire_for_work())?.run_if_held(start, work)
    }

    /// Waits for all of the locks. If one stays busy, the others are released before this returns.
    ///
    /// # Errors
    ///
    /// See [`AllLocks::acquire`](crate::AllLocks::acquire).
    pub fn acquire(&self) -> Result<AllGuard, Error> {
        self.wait_for(self.0.acquire())
    }

    fn wait_for(
        &self,
        acquire: impl Future<Output = Result<crate::AllGuard, Error>> + Send,
    ) -> Result<AllGuard, Error> {
        block_on(acquire).map(Into::into).inspect_err(|error| {
            if let Some(lock) = self.0.locks().next().filter(|_| error.busy().is_some()) {
                drop(AwaitRelease(lock.driver.clone()));
            }
        })
    }
}

hold_options!(AllLocks);

impl AllLocks {
    forward! { AllLocks:
        /// Keeps each lock taken for at least `minimum`, even if it is released earlier.
        checked fn min_hold(minimum: Duration);
        /// Returns the keys in the order in which they are acquired.
        get fn names() -> impl Iterator<Item = &str>;
    }

    /// Returns a handle to each lock, in the order of [`names`](Self::names).
    pub fn locks(&self) -> impl Iterator<Item = Lock> {
        self.0.locks().cloned().map(Lock)
    }
}

/// A view of several holds. [`AllGuard`] dereferences to it. See [`AllHeld`](crate::AllHeld).
#[derive(Debug, Clone)]
pub struct AllHeld(crate::AllHeld);

impl AllHeld {
    forward! { AllHeld:
        /// Returns the fencing token of the lock with this key.
        get fn token(lock: &str) -> Option<Token>;
        /// Returns the fencing tokens of all of the locks.
        get fn tokens() -> Tokens;
        /// Returns `true` while all of the locks are certain to be held.
        get fn is_held() -> bool;
        /// Reports progress for all of the holds.
        get fn progress() -> ();
        /// Returns the shortest remaining time of the holds.
        get fn remaining() -> Duration;
        /// Returns the worst state of the holds.
        get fn state() -> HoldState;
        /// Returns `true` if the holder of any of the locks was asked to stop.
        get fn is_stop_requested() -> bool;
        /// Checks with the server that all of the locks are still held.
        wait fn confirm() -> Duration;
    }

    /// Returns a view of each hold, in the order of their names.
    pub fn holds(&self) -> impl Iterator<Item = Held> {
        self.0.holds().cloned().map(Held::from)
    }

    /// Blocks until the first of the holds ends, and returns why. See [`Held::lost`].
    #[must_use]
    pub fn lost(&self) -> LostReason {
        lost_reason(self.ended())
    }

    /// Blocks until the first of the holds ends, and returns how it has ended. See [`Held::ended`].
    #[must_use]
    pub fn ended(&self) -> HoldEnd {
        block_on(self.0.ended())
    }

    /// Blocks until one of the holds is asked to stop or ends. See [`Held::stop_requested`].
    #[must_use]
    pub fn stop_requested(&self) -> Option<String> {
        block_on(select_all(self.0.holds().map(|held| Box::pin(stop_or_end(held))))).0
    }

    /// Runs `work`, in which this client re-enters any of these holds. See [`Held::scope`].
    pub fn scope<T>(&self, work: impl FnOnce() -> T) -> T {
        Scope::with(&self.0.0).enter(work)
    }
}

guard! {
    /// Several held locks. Dropping it releases them as a [`Guard`](super::Guard) does. See
    /// [`AllGuard`](crate::AllGuard).
    AllGuard, AllHeld, name_for_error, |all| all.0[0].driver
}

impl AllGuard {
    forward! { AllGuard:
        /// Moves the end of each hold to `duration` from now, if that is later.
        wait fn extend_to(duration: Duration) -> Duration;
    }
}
