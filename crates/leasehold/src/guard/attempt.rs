//! The results of an acquisition that may find the lock busy.

use super::multi::AllGuard;
use super::single::Guard;
use crate::types::busy::Busy;

/// The result of an acquisition that does not wait, or waits for a limited time. A busy lock is not an error.
///
/// See [`Lock::try_acquire`](crate::Lock::try_acquire) for an example.
#[derive(Debug)]
#[must_use = "a guard that is dropped releases the lock at once"]
pub enum Attempt {
    /// The lock is held until the guard is released or dropped, or the hold is lost.
    Acquired(Guard),
    /// The lock has another holder.
    Busy(Busy),
}

/// The result of an attempt to acquire several locks. See [`AllLocks`](crate::AllLocks) for an example.
#[derive(Debug)]
#[must_use = "a guard that is dropped releases the locks at once"]
pub enum AllAttempt {
    /// All of the locks are held.
    Acquired(AllGuard),
    /// None is held, because one of them has another holder.
    Busy(Busy),
}

/// Implements the accessors of an enum with the variants `Acquired($guard)` and `Busy`.
macro_rules! attempt_accessors {
    ($attempt:ty, $guard:ty) => {
        impl $attempt {
            /// Returns the guard, if the attempt succeeded.
            #[must_use]
            pub fn acquired(self) -> Option<$guard> {
                match self {
                    Self::Acquired(guard) => Some(guard),
                    Self::Busy(_) => None,
                }
            }

            /// Returns `true` if the attempt failed because of another holder.
            #[must_use]
            pub fn is_busy(&self) -> bool {
                matches!(self, Self::Busy(_))
            }
        }
    };
}
#[cfg(feature = "blocking")]
pub(crate) use attempt_accessors;

attempt_accessors!(Attempt, Guard);
attempt_accessors!(AllAttempt, AllGuard);
