//! The error returned by the issuer.

use crate::malformed::MalformedToken;
use crate::redis_error;

/// The error returned by [`Issuer`](crate::Issuer).
///
/// # Examples
///
/// ```no_run
/// # use leasehold_fencing::*;
/// # async fn run(issuer: Issuer)
/// # -> Result<(), Box<dyn std::error::Error>> {
/// match issuer.issue("reports", uuid::Uuid::new_v4().into_bytes()).await {
///     Ok(token) => println!("issued {token}"),
///     Err(error) if error.is_temporary() => eprintln!("try again: {error}"),
///     Err(error) => return Err(error.into()),
/// }
/// # Ok(()) }
/// ```
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum IssueError {
    /// The resource name is empty.
    #[error("invalid resource name {0:?}: it must not be empty")]
    BadResource(String),
    /// The counter's key holds another kind of value, or the counter has reached its maximum of 2^53-2.
    /// The key keeps its value and its expiry.
    #[error("the fencing counter is invalid: {0}")]
    BrokenCounter(String),
    /// The counter was not raised, because the sequence is too far ahead to be explained by a wrong clock.
    #[error("sequence {0} is too far ahead of the counter; it is corrupt or from another numbering scheme")]
    AbsurdMark(u64),
    /// The server returned a number that is not a valid sequence.
    #[error(transparent)]
    Malformed(#[from] MalformedToken),
    /// The server failed or did not reply. A token may have been issued, which leaves a harmless gap in
    /// the sequence.
    #[error("the server failed: {0}")]
    Server(#[source] fred::error::Error),
}

impl IssueError {
    /// Returns `true` if the server or its replicas were unavailable or too slow, so that the same call may succeed later
    /// without intervention.
    #[doc(alias("is_retryable", "is_transient"))]
    #[must_use]
    pub fn is_temporary(&self) -> bool {
        matches!(self, Self::Server(error) if redis_error::is_temporary(error))
    }

    /// Returns `false` only if the call has certainly not changed the counter.
    #[must_use]
    pub fn may_have_changed_server(&self) -> bool {
        match self {
            Self::BadResource(_) | Self::BrokenCounter(_) | Self::AbsurdMark(_) => false,
            Self::Malformed(_) => true,
            Self::Server(error) => redis_error::may_have_run(error),
        }
    }

    pub(super) fn from_server(error: fred::error::Error) -> Self {
        match error.details().trim_start_matches('-').strip_prefix("COUNTER ") {
            Some(reason) => Self::BrokenCounter(reason.to_owned()),
            None => Self::Server(error),
        }
    }
}
