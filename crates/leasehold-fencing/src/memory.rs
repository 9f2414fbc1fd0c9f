//! A fenced in-memory store.

use std::collections::HashMap;
use std::convert::Infallible;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::error::FenceError;
use crate::store::FencedStore;
use crate::token::Token;
use crate::verdict::{Mark, Verdict};

/// An in-memory store with one value per resource, which only the newest holder can access.
///
/// One mutex protects the marks and the values, so the check and the update are atomic. Use it for a
/// service that keeps its state in memory, or read it as a minimal example of a [`FencedStore`]. Clones
/// share their data.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use leasehold_fencing::{FenceError, Memory, Token};
///
/// let stock = Memory::new();
/// let old = stock.claim(&Token::new("stock/42", 7, [1; 16])?)?;
/// old.update(|quantity| *quantity = Some(1))?;
///
/// let new = stock.claim(&Token::new("stock/42", 8, [2; 16])?)?;
/// assert_eq!(new.read()?, Some(1));
/// assert!(matches!(old.update(|quantity| *quantity = Some(0)), Err(FenceError::Stale { .. })));
/// # Ok(()) }
/// ```
pub struct Memory<T> {
    values: Arc<Mutex<HashMap<Arc<str>, Slot<T>>>>,
}

struct Slot<T> {
    mark: Mark,
    value: Option<T>,
}

impl<T> Memory<T> {
    /// Creates an empty store.
    #[must_use]
    pub fn new() -> Self {
        Self { values: Arc::default() }
    }

    /// Raises the mark of the token's resource and returns a handle to its value.
    ///
    /// # Errors
    ///
    /// Returns [`FenceError::Stale`] or [`FenceError::Duplicate`] if the token is rejected.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let stock = Memory::<u32>::new();
    /// stock.claim(&Token::new("stock/42", 8, [2; 16])?)?;
    /// assert!(stock.claim(&Token::new("stock/42", 7, [1; 16])?).is_err());
    /// # Ok(()) }
    /// ```
    pub fn claim(&self, token: &Token) -> Result<MemoryClaim<T>, FenceError> {
        let mut values = lock(&self.values);
        match values.get_mut(token.resource()) {
            Some(slot) => {
                if FenceError::unless_accepted(token, Some(slot.mark))? == Verdict::Newer {
                    slot.mark = token.mark();
                }
            }
            None => {
                values.insert(token.resource_arc(), Slot { mark: token.mark(), value: None });
            }
        }
        Ok(MemoryClaim { values: Arc::clone(&self.values), token: token.clone() })
    }
}

/// A handle to one value in a [`Memory`], valid until a newer token claims the resource.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let claim = Memory::new().claim(&Token::new("stock/42", 7, [1; 16])?)?;
/// claim.update(|quantity| *quantity = Some(10))?;
/// assert_eq!(claim.read()?, Some(10));
/// # Ok(()) }
/// ```
pub struct MemoryClaim<T> {
    values: Arc<Mutex<HashMap<Arc<str>, Slot<T>>>>,
    token: Token,
}

impl<T> MemoryClaim<T> {
    /// Calls `change` on the value if this is still the newest claim, and returns its result.
    ///
    /// `change` runs under the store's mutex, so it must not access the same [`Memory`].
    ///
    /// # Errors
    ///
    /// Returns [`FenceError::Stale`] or [`FenceError::Duplicate`] without calling `change` if the token is
    /// rejected.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let claim = Memory::new().claim(&Token::new("visits", 7, [1; 16])?)?;
    /// let visits = claim.update(|count| *count.insert(count.unwrap_or(0) + 1))?;
    /// assert_eq!(visits, 1);
    /// # Ok(()) }
    /// ```
    pub fn update<R>(&self, change: impl FnOnce(&mut Option<T>) -> R) -> Result<R, FenceError> {
        let mut values = lock(&self.values);
        let Some(slot) = values.get_mut(self.token.resource()) else {
            return Err(FenceError::NoClaim { ours: self.token.clone() });
        };
        FenceError::unless_claimed(&self.token, Some(slot.mark))?;
        Ok(change(&mut slot.value))
    }

    /// Returns a clone of the value if this is still the newest claim.
    ///
    /// # Errors
    ///
    /// See [`update`](Self::update).
    pub fn read(&self) -> Result<Option<T>, FenceError>
    where
        T: Clone,
    {
        self.update(|value| value.clone())
    }
}

/// Ignores poisoning. A panic in `change` can leave its value partly updated, but never a mark.
fn lock<T>(values: &Mutex<T>) -> MutexGuard<'_, T> {
    values.lock().unwrap_or_else(PoisonError::into_inner)
}

impl FencedStore for Memory<Vec<u8>> {
    type Error = Infallible;
    type Claim = MemoryClaim<Vec<u8>>;

    async fn claim(&self, token: &Token) -> Result<Self::Claim, FenceError> {
        self.claim(token)
    }

    async fn read(&self, claim: &Self::Claim) -> Result<Option<Vec<u8>>, FenceError> {
        claim.read()
    }

    async fn write(&self, claim: &Self::Claim, value: &[u8]) -> Result<(), FenceError> {
        claim.update(|stored| *stored = Some(value.to_vec()))
    }
}

impl<T> Clone for Memory<T> {
    fn clone(&self) -> Self {
        Self { values: Arc::clone(&self.values) }
    }
}

impl<T> Default for Memory<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T> fmt::Debug for Memory<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Memory").field("resources", &lock(&self.values).len()).finish()
    }
}

impl<T> fmt::Debug for MemoryClaim<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MemoryClaim").field("token", &self.token).finish_non_exhaustive()
    }
}
