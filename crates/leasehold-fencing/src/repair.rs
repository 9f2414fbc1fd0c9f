//! Recovery when a store's mark is ahead of the lock's counter.

use crate::error::FenceError;
use crate::token::Token;
use crate::verdict::Mark;

/// The maximum number of repairs in [`claim_or_repair`]. A lost counter needs one, and a concurrent repair
/// by another holder needs a second. If three are not enough, the cause is something else.
const MAX_ROUNDS: u32 = 3;

/// Raises a token counter and issues a new token for the same hold. Lock guards and `Issuer` implement
/// this trait.
///
/// An implementation must verify that the caller still holds the lock, atomically with issuing the token.
/// Giving a newer token to a stale holder would defeat fencing.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use std::sync::atomic::{AtomicU64, Ordering};
///
/// /// A counter for a process that is known to be the only writer.
/// struct LocalCounter(AtomicU64);
///
/// impl Reissue for LocalCounter {
///     type Error = MalformedToken;
///
///     async fn reissue(&self, refused: &Token, past: Mark) -> Result<Token, MalformedToken> {
///         self.0.fetch_max(past.sequence(), Ordering::SeqCst);
///         let sequence = self.0.fetch_add(1, Ordering::SeqCst).saturating_add(1);
///         Token::new(refused.resource(), sequence, refused.holder())
///     }
/// }
/// # Ok(()) }
/// ```
pub trait Reissue {
    /// The error returned when no new token can be issued.
    type Error;

    /// Raises the counter above the mark `past` and issues a new token to the holder of `refused`.
    fn reissue(&self, refused: &Token, past: Mark)
    -> impl Future<Output = Result<Token, Self::Error>> + Send;
}

/// The error returned by [`claim_or_repair`].
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// fn is_still_rejected<E, R>(error: &RepairError<E, R>) -> bool {
///     matches!(error, RepairError::Claim(cause) if cause.is_refused())
/// }
/// # Ok(()) }
/// ```
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RepairError<E, R> {
    /// The store still rejected the token after three repairs, or failed for another reason.
    #[error("the claim failed: {0}")]
    Claim(FenceError<E>),
    /// No new token could be issued. Usually the hold has ended, and the store was right to reject it.
    #[error("the store rejected the token, and a new one could not be issued: {0}")]
    Reissue(R),
}

/// Calls `claim`, and retries up to three times with a new token if the store rejects it. Returns the
/// accepted token and the claim.
///
/// If a store rejects a holder that still has the lock, the lock server has lost its counter through a
/// flush, a failover or a clock that was set back. The data stays safe, but no holder can write until the
/// counter is raised. Each repair raises it above the store's mark and, with the `tracing` feature, logs
/// an error. A hold whose token is [too old](FenceError::TooOld) gets a new one in the same way, without that log.
///
/// `claim` can run several times, so it should only claim and read. Discard anything read under the rejected token. Each
/// attempt calls a clone of `claim`, so the closure must not borrow anything mutably, such as a connection.
///
/// With a lock guard, the hold and its lease are unchanged, and the guard returns the new token from then on. A stale
/// holder cannot get a new token, because the script that issues it checks the lock's owner. An `Issuer` has no owner
/// to check, so repair through it only if you know that you are still the holder.
///
/// # Errors
///
/// See [`RepairError`].
///
/// # Cancel safety
///
/// If the future is dropped, the counter may have been raised, a new token issued and the claim made.
///
/// # Examples
///
/// ```no_run
/// # use leasehold_fencing::*;
/// # async fn run(guard: impl Reissue<Error = std::io::Error> + Holding, stock: Memory<u32>)
/// # -> Result<(), Box<dyn std::error::Error>> {
/// let (token, claim) =
///     claim_or_repair(&guard, guard.token(), async |token| stock.claim(&token)).await?;
/// claim.update(|quantity| *quantity = Some(9))?;
/// # Ok(()) }
/// ```
pub async fn claim_or_repair<R: Reissue, C, E>(
    issuer: &R,
    mut token: Token,
    claim: impl AsyncFnOnce(Token) -> Result<C, FenceError<E>> + Clone,
) -> Result<(Token, C), RepairError<E, R::Error>> {
    let mut rounds = 0;
    loop {
        let error = match claim.clone()(token.clone()).await {
            Ok(claimed) => return Ok((token, claimed)),
            Err(error) => error,
        };
        let Some(stored) = error.stored().filter(|_| rounds < MAX_ROUNDS) else {
            return Err(RepairError::Claim(error));
        };
        rounds += 1;
        // A long hold is no sign of a lost counter.
        if !matches!(error, FenceError::TooOld { .. }) {
            log_repair(&token, stored, rounds);
        }
        token = issuer.reissue(&token, stored).await.map_err(RepairError::Reissue)?;
    }
}

#[cfg(feature = "tracing")]
fn log_repair(token: &Token, stored: Mark, round: u32) {
    tracing::error!(
        counter_regressed = true,
        resource = token.resource(),
        sequence = token.sequence(),
        stored = stored.sequence(),
        round,
        "the store rejected the fencing token; trying to raise the lock's counter, which may have been lost"
    );
}

#[cfg(not(feature = "tracing"))]
fn log_repair(_: &Token, _: Mark, _: u32) {}
