//! The error returned by fenced stores.

use std::convert::Infallible;
use std::sync::Arc;

use crate::token::Token;
use crate::verdict::{Mark, Verdict};

/// The reason why a store rejected a token or failed.
///
/// `E` is the store's own error type. In-memory stores have none.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let gate = Gate::new();
/// gate.admit(&Token::new("stock", 8, [2; 16])?)?;
///
/// let error = gate.admit(&Token::new("stock", 7, [1; 16])?).unwrap_err();
/// assert!(error.is_refused());
/// assert_eq!(error.stored().map(Mark::sequence), Some(8));
/// # Ok(()) }
/// ```
#[doc(alias = "FencingError")]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum FenceError<E = Infallible> {
    /// The store has seen a newer token. Stop working, even if the lock still appears to be held.
    ///
    /// If the hold is in fact still valid, the lock server has lost its counter.
    /// [`claim_or_repair`](crate::claim_or_repair) raises the counter above `stored` and retries with a
    /// new token.
    #[error("stale token {ours}: the store has seen sequence {}", stored.sequence())]
    Stale {
        /// The rejected token.
        ours: Token,
        /// The store's mark for the resource.
        stored: Mark,
    },
    /// The store has seen the same sequence from another holder. This proves that the issuer has lost
    /// state, which is worth an alert. Recover as for `Stale`.
    #[error(
        "duplicate token {ours}: another holder was given the same sequence, so the issuer has lost state"
    )]
    Duplicate {
        /// The rejected token.
        ours: Token,
        /// The store's mark for the resource.
        stored: Mark,
    },
    /// The store has no mark for the token, which is so old that the store may have forgotten a newer one. `RedisFence`,
    /// [`Gate`](crate::Gate) and [`Memory`](crate::Memory) forget a mark that has not been used for 40 days.
    ///
    /// If the hold is still valid, it needs a new token. Acquire the lock again, or claim through
    /// [`claim_or_repair`](crate::claim_or_repair). Only the latter helps if the lock's counter has stopped following the clock.
    #[error(
        "token {ours} is over 40 days old and has no mark, so the store may have forgotten a newer one; acquire the \
         lock again, or get a new token with `claim_or_repair`"
    )]
    TooOld {
        /// The rejected token.
        ours: Token,
        /// A mark above every forgotten one. It has no holder.
        stored: Mark,
    },
    /// The store has lost a claim that it had confirmed, for example in a crash or failover: its mark is
    /// missing or lower. Discard everything read under the claim, then claim and read again.
    ///
    /// A `SqlFence` also returns this if it is used with several databases or schemas. Create one fence for each.
    #[error(
        "the store lost the claim of token {ours}; claim again and repeat any reads. If one SQL fence serves several \
         databases or schemas, create one for each instead"
    )]
    NoClaim {
        /// The token whose claim was lost.
        ours: Token,
    },
    /// The object has changed since this handle last read or wrote it, usually through another handle of the same hold.
    /// Claim again, and repeat the change on the new content. Only a `FencedObject` returns this.
    ///
    /// If the store's reply was lost, the put may have been applied before the other one. So check whether the new
    /// content already has the change.
    #[error(
        "the object has changed since this handle of token {ours} last read or wrote it; claim again, and repeat the \
         change unless the content already has it"
    )]
    Conflict {
        /// The token of the put, which is still valid.
        ours: Token,
    },
    /// The token is for another resource. For example, a lock on `invoices` does not protect `orders`.
    #[error("token {ours} is not valid for {scope:?}")]
    WrongResource {
        /// The rejected token.
        ours: Token,
        /// The scope of the fence, or the resource or key of the conflicting mark.
        scope: Arc<str>,
    },
    /// No row has the given key. Only a row-level fence returns this.
    #[error("the row for token {ours} does not exist")]
    NoSuchRow {
        /// The token that could not be checked.
        ours: Token,
    },
    /// The resource name is too long for the store.
    #[error("the resource name is {length} bytes long, but this store allows at most {limit}")]
    NameTooLong {
        /// The length of the name in bytes.
        length: usize,
        /// The store's limit in bytes.
        limit: usize,
    },
    /// The store failed, and the claim or write may or may not have been applied. The token is still
    /// valid, but repeating a write can apply it twice.
    #[error("the store failed: {0}")]
    Store(#[source] E),
}

impl<E> FenceError<E> {
    /// Applies [`Token::check`] and turns a rejection into an error. Use it to implement a claim in your
    /// own [`FencedStore`](crate::FencedStore).
    ///
    /// # Errors
    ///
    /// Returns [`Stale`](Self::Stale) or [`Duplicate`](Self::Duplicate) if the token is rejected.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let token = Token::new("stock", 7, [1; 16])?;
    /// assert_eq!(<FenceError>::unless_accepted(&token, None)?, Verdict::Newer);
    /// assert!(<FenceError>::unless_accepted(&token, Some(Mark::new(8, [2; 16]))).is_err());
    /// # Ok(()) }
    /// ```
    pub fn unless_accepted(token: &Token, stored: Option<Mark>) -> Result<Verdict, Self> {
        let verdict = token.check(stored);
        match (verdict, stored) {
            (Verdict::Stale, Some(stored)) => Err(Self::Stale { ours: token.clone(), stored }),
            (Verdict::Duplicate, Some(stored)) => {
                log_duplicate(token, stored);
                Err(Self::Duplicate { ours: token.clone(), stored })
            }
            (accepted, _) => Ok(accepted),
        }
    }

    /// Checks that `stored` is the token's own mark. Use it before a write under a claim that the store
    /// has already confirmed.
    ///
    /// # Errors
    ///
    /// Returns the errors of [`unless_accepted`](Self::unless_accepted), or [`NoClaim`](Self::NoClaim) if
    /// the mark is missing or lower.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let token = Token::new("stock", 7, [1; 16])?;
    /// <FenceError>::unless_claimed(&token, Some(token.mark()))?;
    /// assert!(matches!(<FenceError>::unless_claimed(&token, None), Err(FenceError::NoClaim { .. })));
    /// # Ok(()) }
    /// ```
    pub fn unless_claimed(token: &Token, stored: Option<Mark>) -> Result<(), Self> {
        match Self::unless_accepted(token, stored)? {
            Verdict::Same => Ok(()),
            _ => Err(Self::NoClaim { ours: token.clone() }),
        }
    }

    pub(crate) fn too_old(token: &Token, floor: u64) -> Self {
        Self::TooOld { ours: token.clone(), stored: Mark::new(floor, [0; 16]) }
    }

    /// Returns whether the store rejected the token as `Stale`, `Duplicate` or `TooOld`.
    #[doc(alias("is_rejected", "is_stale"))]
    #[must_use]
    pub const fn is_refused(&self) -> bool {
        matches!(self, Self::Stale { .. } | Self::Duplicate { .. } | Self::TooOld { .. })
    }

    /// Returns the mark that caused the rejection, if any. A new token must be above it.
    #[must_use]
    pub const fn stored(&self) -> Option<Mark> {
        match self {
            Self::Stale { stored, .. } | Self::Duplicate { stored, .. } | Self::TooOld { stored, .. } => {
                Some(*stored)
            }
            _ => None,
        }
    }

    /// Converts the store's own error with `map`, and leaves the other variants unchanged.
    pub fn map_store<F>(self, map: impl FnOnce(E) -> F) -> FenceError<F> {
        match self {
            Self::Stale { ours, stored } => FenceError::Stale { ours, stored },
            Self::Duplicate { ours, stored } => FenceError::Duplicate { ours, stored },
            Self::TooOld { ours, stored } => FenceError::TooOld { ours, stored },
            Self::NoClaim { ours } => FenceError::NoClaim { ours },
            Self::Conflict { ours } => FenceError::Conflict { ours },
            Self::WrongResource { ours, scope } => FenceError::WrongResource { ours, scope },
            Self::NoSuchRow { ours } => FenceError::NoSuchRow { ours },
            Self::NameTooLong { length, limit } => FenceError::NameTooLong { length, limit },
            Self::Store(error) => FenceError::Store(map(error)),
        }
    }
}

#[cfg(feature = "redis")]
impl FenceError<fred::error::Error> {
    /// Returns `true` if the server or its replicas were unavailable or too slow, so that the same call may succeed later
    /// without intervention.
    ///
    /// Repeat the command only if it is idempotent, or if
    /// [`may_have_changed_server`](Self::may_have_changed_server) returns `false`.
    #[doc(alias("is_retryable", "is_transient"))]
    #[must_use]
    pub fn is_temporary(&self) -> bool {
        matches!(self, Self::Store(error) if crate::redis_error::is_temporary(error))
    }

    /// Returns `false` only if the call has certainly neither run its command nor raised the mark.
    #[must_use]
    pub fn may_have_changed_server(&self) -> bool {
        matches!(self, Self::Store(error) if crate::redis_error::may_have_run(error))
    }
}

/// Logs where the error is created, so that a caller who ignores it cannot hide that the issuer has lost
/// state.
#[cfg(feature = "tracing")]
fn log_duplicate(token: &Token, stored: Mark) {
    tracing::error!(
        resource = token.resource(),
        sequence = token.sequence(),
        stored = stored.sequence(),
        "duplicate fencing token: one sequence was issued to two holders"
    );
}

#[cfg(not(feature = "tracing"))]
fn log_duplicate(_: &Token, _: Mark) {}
