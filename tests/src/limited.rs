//! Tells a busy lock from a failure in the result of a limited wait.

use leasehold::{Busy, Error};

/// Each method panics on any error other than a busy lock.
#[allow(clippy::wrong_self_convention, reason = "a guard in the result is dropped")]
pub trait Limited<T>: Sized {
    /// Returns the output, or the description of the holder.
    #[allow(clippy::missing_errors_doc, clippy::result_large_err, reason = "a busy lock is expected")]
    #[track_caller]
    fn or_busy(self) -> Result<T, Busy>;

    /// Returns the output, or `None` if the lock was busy.
    #[track_caller]
    fn unless_busy(self) -> Option<T> {
        self.or_busy().ok()
    }

    /// Returns whether the lock was busy.
    #[track_caller]
    fn is_busy(self) -> bool {
        self.or_busy().is_err()
    }

    /// Returns the description of the holder, and panics if the lock was acquired.
    #[track_caller]
    fn unwrap_busy(self) -> Busy {
        self.or_busy().err().expect("the lock is not busy")
    }
}

impl<T> Limited<T> for Result<T, Error> {
    fn or_busy(self) -> Result<T, Busy> {
        match self {
            Ok(output) => Ok(output),
            Err(error) => Err(error.busy().ok_or(&error).expect("the call failed").clone()),
        }
    }
}

/// Turns a busy lock into `None`, for a test that expects other errors too.
///
/// # Errors
///
/// Any other error of `result`.
pub fn busy_as_none<T>(result: Result<T, Error>) -> Result<Option<T>, Error> {
    result.map(Some).or_else(|error| error.busy().map(|_| None).ok_or(error))
}
