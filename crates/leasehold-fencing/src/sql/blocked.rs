//! The error of a claim that has given up waiting.

use std::borrow::Cow;
use std::error::Error as StdError;

use sqlx::Error;
use sqlx::error::{DatabaseError, ErrorKind};

/// Adds the blocking sessions to the message of a lock timeout. Its code and its downcasts stay the same.
pub(super) fn name_blockers(error: Error, blockers: &str) -> Error {
    let Error::Database(timeout) = error else { return error };
    let message = format!("{}: the mark is locked by {blockers}", timeout.message());
    Error::Database(Box::new(Blocked { message, timeout }))
}

#[derive(Debug, thiserror::Error)]
#[error("{message}")]
struct Blocked {
    message: String,
    timeout: Box<dyn DatabaseError>,
}

impl DatabaseError for Blocked {
    fn message(&self) -> &str {
        &self.message
    }

    fn code(&self) -> Option<Cow<'_, str>> {
        self.timeout.code()
    }

    fn kind(&self) -> ErrorKind {
        self.timeout.kind()
    }

    fn as_error(&self) -> &(dyn StdError + Send + Sync + 'static) {
        self.timeout.as_error()
    }

    fn as_error_mut(&mut self) -> &mut (dyn StdError + Send + Sync + 'static) {
        self.timeout.as_error_mut()
    }

    fn into_error(self: Box<Self>) -> Box<dyn StdError + Send + Sync + 'static> {
        self.timeout.into_error()
    }
}
