//! The results of an acquisition that may find the lock busy.

use super::multi::AllGuard;
use super::single::Guard;

/// Defines an enum with the variants `Acquired($guard)` and `Busy`.
macro_rules! attempt {
    ($(#[$doc:meta])* $name:ident($guard:ty)) => {
        $(#[$doc])*
        #[derive(Debug)]
        #[must_use = "a guard that is dropped releases its lock at once"]
        pub enum $name {
            /// The attempt succeeded. The hold lasts until the guard is released or dropped, or until it is lost.
            Acquired($guard),
            /// Nothing was acquired, because of another holder.
            Busy(crate::types::Busy),
        }

        impl $name {
            pub(crate) fn new(result: Result<$guard, crate::types::Busy>) -> Self {
                result.map_or_else(Self::Busy, Self::Acquired)
            }

            /// Returns the guard, if the attempt succeeded.
            #[must_use]
            pub fn acquired(self) -> Option<$guard> {
                match self {
                    Self::Acquired(guard) => Some(guard),
                    Self::Busy(_) => None,
                }
            }

            /// Returns the guard as a `Result`, for callers to which a busy lock is a failure.
            ///
            /// # Errors
            ///
            /// Returns the description of the other holder.
            #[allow(clippy::result_large_err, reason = "`Busy` is no larger here than in this enum")]
            pub fn into_result(self) -> Result<$guard, crate::types::Busy> {
                match self {
                    Self::Acquired(guard) => Ok(guard),
                    Self::Busy(busy) => Err(busy),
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
pub(crate) use attempt;

attempt! {
    /// The result of the deprecated methods that [`Lock::max_wait`](crate::Lock::max_wait) replaces.
    Attempt(Guard)
}

attempt! {
    /// The result of the deprecated methods that [`AllLocks::max_wait`](crate::AllLocks::max_wait) replaces.
    AllAttempt(AllGuard)
}
