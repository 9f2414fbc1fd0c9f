//! The guard of a numbered permit.

use std::ops::Deref;

use super::held::Held;
use super::single::Guard;
use crate::base::Outcome;
use crate::types::{Done, Error, ErrorKind};

/// One number of a set of [`NumberedPermits`](crate::NumberedPermits), which has an example.
///
/// It dereferences to [`Guard`]. Like a guard, it is renewed in the background, and dropping it frees the number.
#[derive(Debug)]
#[must_use = "a permit that is dropped frees its number at once"]
pub struct Permit {
    number: u32,
    guard: Guard,
}

impl Permit {
    pub(crate) fn new(guard: Guard) -> Result<Self, Error> {
        let missing = || Error::new(ErrorKind::Protocol, "the server did not report the permit's number");
        let number = guard.permit_number().ok_or_else(|| missing().with_lock(guard.lock()))?;
        Ok(Self { number, guard })
    }

    /// Returns the number, which is below the handle's size. It stays the same for the whole hold.
    #[must_use]
    pub fn number(&self) -> u32 {
        self.number
    }

    /// Returns the guard, for code that handles any kind of hold. [`Held::permit_number`] still has the number.
    pub fn into_guard(self) -> Guard {
        self.guard
    }

    /// Runs `work` with the number, and then frees it.
    #[doc = behaves_like!("Guard::run")]
    pub async fn run<F, W>(self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(u32, Held) -> W,
        W: Future,
    {
        self.guard.run(|held| work(self.number, held)).await
    }

    /// Like [`run`](Self::run), but `work` runs in a task of its own and keeps the number until it ends.
    #[doc = behaves_like!("Guard::run_spawned")]
    pub async fn run_spawned<F, W>(self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(u32, Held) -> W + Send + 'static,
        W: Future<Output: Send + 'static> + Send + 'static,
    {
        let number = self.number;
        self.guard.run_spawned(move |held| work(number, held)).await
    }

    /// Frees the number, and reports whether it was held to the end.
    #[doc = behaves_like!("Guard::release")]
    pub async fn release(self) -> Result<Outcome, Error> {
        self.guard.release().await
    }
}

impl Deref for Permit {
    type Target = Guard;

    fn deref(&self) -> &Guard {
        &self.guard
    }
}
