//! Ends the loops of elections and schedulers when their client closes.
//!
//! A loop returns `Ok` at closing. One that starts later fails, because a caller that restarts it would otherwise spin.

use super::lock::Lock;
use crate::backend::api::BackendError;
use crate::types::{Error, ErrorKind};

impl Lock {
    pub(crate) fn ensure_not_closing(&self) -> Result<(), Error> {
        if self.driver.context.is_closing() { Err(self.closed_error()) } else { Ok(()) }
    }

    /// Runs a step of a loop. Fails if the client closes first, even if the loop is a part of work that may continue.
    pub(crate) async fn unless_closing<T>(
        &self,
        step: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        tokio::select! {
            biased;
            () = self.driver.context.until_closing() => Err(self.closed_error()),
            result = step => result,
        }
    }

    pub(crate) fn is_caused_by_closing(&self, error: &Error) -> bool {
        // A forked child gets this kind too, but has closed nothing.
        error.kind() == ErrorKind::Closed && !self.driver.context.is_forked()
    }

    fn closed_error(&self) -> Error {
        Error::from(BackendError::closed()).with_lock(self.name())
    }
}
