//! The result of work that ran under a lock.

use super::error::Error;
#[cfg(doc)]
use super::error::ErrorKind;
use crate::base::Outcome;

/// The result of [`Lock::run`](crate::Lock::run): the output of the work, and the outcome of the release.
///
/// Call [`into_result`](Self::into_result) if the work returns a `Result`, and [`into_output`](Self::into_output)
/// otherwise. Read the fields to handle the two parts separately.
#[derive(Debug)]
#[must_use = "the work may have failed or lost its lock; call `into_result` or `into_output`"]
#[non_exhaustive]
pub struct Done<T> {
    /// The value that the work returned.
    pub output: T,
    /// The outcome of the release. It is separate so that a failed release does not hide the output.
    pub release: Result<Outcome, Error>,
    /// The name for the error of a loss.
    pub(crate) lock: String,
    /// The error to report if the work may have returned early on request.
    pub(crate) stopped: Option<Error>,
}

impl<T> Done<T> {
    /// Returns `true` if the work has seen a [request to stop](crate::Held::stop_requested), so that its
    /// output may be incomplete.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        self.stopped.is_some()
    }

    /// Returns the output of the work, if the lock was held to the end.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let lock = client.lock("report")?;
    /// let answer = lock.run(async |_held| 6 * 7).await?.into_output()?;
    /// assert_eq!(answer, 42);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Lost`] if the work may have overlapped with another holder's, and the error
    /// of the release if the server refused it. Unless the work was stopped, it has run to its end in both cases,
    /// which [`Error::is_work_finished`] reports. An
    /// [unknown](Outcome::Unknown) outcome is not an error, because the work finished within its lease.
    ///
    /// Otherwise, if the work [was stopped](Self::is_stopped), [`ErrorKind::Stopped`] after another client's request, and
    /// [`ErrorKind::Closed`] if only the closing client has asked.
    pub fn into_output(self) -> Result<T, Error> {
        let Some(request) = self.stopped else {
            return check_release(self.release, &self.lock).map(|()| self.output);
        };
        let failed_release = self.release.and_then(Outcome::into_result).err();
        Err(failed_release.unwrap_or(request).with_lock(&self.lock))
    }
}

impl<T, E: From<Error>> Done<Result<T, E>> {
    /// Returns the value of the work, if it succeeded and the lock was held to the end.
    ///
    /// The work's error type must be able to hold an [`Error`]. That is true of `anyhow::Error`, `Box<dyn Error>`,
    /// [`std::io::Error`], and a `thiserror` enum with a `#[from]` variant for it. Convert any other error in the work,
    /// as in `async |held| anyhow::Ok(query(held).await?)`.
    ///
    /// ```
    /// # async fn write_report(_: leasehold::Held) -> std::io::Result<u32> { Ok(3) }
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let lock = client.lock("report")?;
    /// let pages = lock.run(write_report).await?.into_result()?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// The error of the work, or else that of [`into_output`](Self::into_output). A release reports an outage as
    /// [`Outcome::Unknown`], so a [temporary](Error::is_temporary) error is always the work's own, as from a second lock.
    pub fn into_result(self) -> Result<T, E> {
        let Self { output, release, lock, stopped } = self;
        Ok(Done { output: output?, release, lock, stopped }.into_output()?)
    }
}

impl Outcome {
    /// Turns a loss into an error, as in `guard.release().await?.into_result()?`.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Lost`] if the work may have overlapped with another holder's. An [unknown](Self::Unknown) outcome is
    /// not an error, because the work finished within its lease.
    pub fn into_result(self) -> Result<(), Error> {
        match self {
            Self::Lost(reason) => Err(Error::lost(reason)),
            Self::Released | Self::Unknown | Self::StillHeld => Ok(()),
        }
    }
}

/// Fails if the release of `lock`, whose work has finished, failed or found the lock lost.
pub(crate) fn check_release(release: Result<Outcome, Error>, lock: &str) -> Result<(), Error> {
    release.and_then(Outcome::into_result).map_err(|error| error.with_lock(lock).after_finished_work())
}
