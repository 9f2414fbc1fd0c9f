//! Assertions that report a [`Violation`] instead of panicking.

use std::task::Poll;

use crate::error::FenceError;
use crate::store::FencedStore;
use crate::token::Token;

/// A rule that a store broke in [`conformance`](crate::conformance()).
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let store = Memory::<Vec<u8>>::new();
/// conformance(&store, "run-1").await?;
/// // Each run needs a new prefix.
/// let violation = conformance(&store, "run-1").await.unwrap_err();
/// assert_eq!(violation.rule(), "a holder can write repeatedly");
/// # Ok(()) }
/// ```
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{rule}: {detail}")]
pub struct Violation {
    rule: &'static str,
    detail: String,
}

impl Violation {
    /// Returns a description of the rule.
    #[must_use]
    pub fn rule(&self) -> &'static str {
        self.rule
    }
}

/// The store under test, and the prefix for this run's resources.
pub(super) struct Harness<'a, S> {
    pub(super) store: &'a S,
    pub(super) prefix: &'a str,
}

impl<S: FencedStore> Harness<'_, S> {
    /// Creates a token whose holder ID repeats the byte `holder`.
    pub(super) fn token(&self, resource: &str, sequence: u64, holder: u8) -> Result<Token, Violation> {
        self.token_of(resource, sequence, [holder; 16])
    }

    pub(super) fn token_of(
        &self,
        resource: &str,
        sequence: u64,
        holder: [u8; 16],
    ) -> Result<Token, Violation> {
        Token::new(format!("{}/{resource}", self.prefix), sequence, holder)
            .map_err(|error| violation("the test tokens are valid", &error))
    }

    pub(super) async fn claim(&self, rule: &'static str, token: &Token) -> Result<S::Claim, Violation> {
        let claimed = self.store.claim(token).await;
        claimed.map_err(|error| violation(rule, &format!("claim of {token} failed: {error}")))
    }

    pub(super) async fn read(
        &self,
        rule: &'static str,
        claim: &S::Claim,
    ) -> Result<Option<Vec<u8>>, Violation> {
        self.store.read(claim).await.map_err(|error| violation(rule, &format!("read failed: {error}")))
    }

    pub(super) async fn write(
        &self,
        rule: &'static str,
        claim: &S::Claim,
        value: &[u8],
    ) -> Result<(), Violation> {
        let written = self.store.write(claim, value).await;
        written.map_err(|error| violation(rule, &format!("write failed: {error}")))
    }

    pub(super) async fn expect_value(
        &self,
        rule: &'static str,
        claim: &S::Claim,
        value: &[u8],
    ) -> Result<(), Violation> {
        let read = self.read(rule, claim).await?;
        if read.as_deref() == Some(value) {
            return Ok(());
        }
        Err(violation(rule, &format!("read {read:?} instead of {value:?}")))
    }
}

pub(super) fn violation(rule: &'static str, detail: &(impl std::fmt::Display + ?Sized)) -> Violation {
    Violation { rule, detail: detail.to_string() }
}

/// Checks that the call was rejected as stale by a mark with the given sequence.
pub(super) fn expect_stale<T, E: std::error::Error>(
    rule: &'static str,
    outcome: Result<T, FenceError<E>>,
    sequence: u64,
) -> Result<(), Violation> {
    match outcome {
        Err(FenceError::Stale { stored, .. }) if stored.sequence() == sequence => Ok(()),
        Err(other) => {
            Err(violation(rule, &format!("expected a stale error with mark {sequence}, got: {other}")))
        }
        Ok(_) => Err(violation(rule, &format!("accepted a stale token although the mark is {sequence}"))),
    }
}

/// Checks that the call was rejected as a duplicate.
pub(super) fn expect_duplicate<T, E: std::error::Error>(
    rule: &'static str,
    outcome: Result<T, FenceError<E>>,
) -> Result<(), Violation> {
    match outcome {
        Err(FenceError::Duplicate { .. }) => Ok(()),
        Err(other) => Err(violation(rule, &format!("expected a duplicate error, got: {other}"))),
        Ok(_) => Err(violation(rule, "accepted a sequence that belongs to another holder")),
    }
}

/// Lets other futures run, on any async runtime.
pub(super) async fn yield_now() {
    let mut yielded = false;
    std::future::poll_fn(|context| {
        context.waker().wake_by_ref();
        if std::mem::replace(&mut yielded, true) { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
}
