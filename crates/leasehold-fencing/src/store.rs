//! The trait for fenced stores.

use std::error::Error;

use crate::error::FenceError;
use crate::token::Token;

/// A store with one value per resource, which can only be accessed through a claim.
///
/// Implement it for your own store and run [`conformance`](crate::conformance()) to find common mistakes.
/// The implementation only has to cover enough of the store's API to read and write one value.
///
/// # Requirements
///
/// 1. `claim` applies [`Token::check`] and records a newer token in one atomic step. Once it returns,
///    every `write` under an older claim is rejected, and every write accepted earlier is visible.
/// 2. Only `claim` can create a `Claim`, so give that type private fields. A holder that reads before it
///    claims can overwrite the previous holder's last write.
/// 3. `write` checks the mark again, atomically with the write. Only the currently recorded claim can
///    write, and it can do so any number of times.
/// 4. `claim` waits only for operations that are already open. Operations that an older holder starts
///    later must not overtake it, or that holder could keep its successor waiting indefinitely.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// async fn append<S: FencedStore>(store: &S, token: &Token, byte: u8) -> Result<(), FenceError<S::Error>> {
///     let claim = store.claim(token).await?;
///     let mut value = store.read(&claim).await?.unwrap_or_default();
///     value.push(byte);
///     store.write(&claim, &value).await
/// }
///
/// append(&Memory::new(), &Token::new("log", 7, [1; 16])?, b'a').await?;
/// # Ok(()) }
/// ```
pub trait FencedStore: Sync {
    /// The store's own error.
    type Error: Error + Send + Sync + 'static;
    /// Proof that the mark was raised.
    type Claim: Send + Sync;

    /// Raises the store's mark for the token's resource.
    fn claim(
        &self,
        token: &Token,
    ) -> impl Future<Output = Result<Self::Claim, FenceError<Self::Error>>> + Send;

    /// Returns the value, if any. May reject a claim that is no longer the recorded one.
    fn read(
        &self,
        claim: &Self::Claim,
    ) -> impl Future<Output = Result<Option<Vec<u8>>, FenceError<Self::Error>>> + Send;

    /// Replaces the value if `claim` is the recorded one.
    fn write(
        &self,
        claim: &Self::Claim,
        value: &[u8],
    ) -> impl Future<Output = Result<(), FenceError<Self::Error>>> + Send;
}
