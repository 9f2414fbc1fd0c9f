//! Blocking numbered permits.

use std::ops::Deref;
use std::time::Duration;

use super::guard::{Guard, Held};
use super::primitives::{hold_options, named_lock};
use crate::{Done, Error, Evicted, Outcome, Owner, SeenHold, SeenShares, StopOutcome};

/// The numbers from 0 to N − 1, each of which is an exclusive lock. Cheap to clone. See
/// [`NumberedPermits`](crate::NumberedPermits).
#[derive(Debug, Clone)]
pub struct NumberedPermits(pub(super) crate::NumberedPermits);

impl NumberedPermits {
    /// Waits for any number and runs `work` with it, like [`Lock::run`](super::Lock::run).
    ///
    /// # Errors
    ///
    /// See [`acquire`](Self::acquire). `work` has not run then.
    pub fn run<T>(&self, work: impl FnOnce(u32, Held) -> T) -> Result<Done<T>, Error> {
        let start = crate::engine::CallStart::now();
        let Permit { number, guard } = self.acquire()?;
        guard.run_if_held(start, |held| work(number, held))
    }

    forward! { NumberedPermits:
        /// Waits for any number.
        wait fn acquire() -> Permit;
    }
}

hold_options!(NumberedPermits);

impl NumberedPermits {
    named_lock!(NumberedPermits);

    forward! { NumberedPermits:
        /// Returns the number of permits that this handle was created with.
        get fn size() -> u32;
        /// Reads who holds which number, and how many wait.
        wait fn inspect() -> SeenShares;
        /// Asks the holder of one inspected hold to finish.
        wait fn request_stop(seen: &SeenHold, reason: &str) -> StopOutcome;
        /// Ends the one hold that was seen.
        wait fn force_release(seen: &SeenHold) -> Evicted;
    }
}

/// One number. Dropping it frees the number, and waits like a [`Guard`]. See [`Permit`](crate::Permit).
#[derive(Debug)]
#[must_use = "a permit that is dropped frees its number at once"]
pub struct Permit {
    number: u32,
    guard: Guard,
}

impl Permit {
    /// Returns the number, which is below the handle's size.
    #[must_use]
    pub fn number(&self) -> u32 {
        self.number
    }

    /// Returns the guard, for code that handles any kind of hold.
    pub fn into_guard(self) -> Guard {
        self.guard
    }

    /// Runs `work` with the number, and then frees it.
    pub fn run<T>(self, work: impl FnOnce(u32, Held) -> T) -> Done<T> {
        self.guard.run(|held| work(self.number, held))
    }

    /// Frees the number, and reports whether it was held to the end.
    ///
    /// # Errors
    ///
    /// See [`Permit::release`](crate::Permit::release).
    pub fn release(self) -> Result<Outcome, Error> {
        self.guard.release()
    }
}

impl From<crate::Permit> for Permit {
    fn from(permit: crate::Permit) -> Self {
        Self { number: permit.number(), guard: permit.into_guard().into() }
    }
}

crate::guard::fencing::impl_holding!(Held: Permit);

impl Deref for Permit {
    type Target = Guard;

    fn deref(&self) -> &Guard {
        &self.guard
    }
}
