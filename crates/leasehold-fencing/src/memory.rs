//! A fenced in-memory store.

use std::collections::HashMap;
use std::convert::Infallible;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::error::FenceError;
use crate::gate::Gate;
use crate::store::FencedStore;
use crate::token::Token;

/// An in-memory store with one value per resource, which only the newest holder can access.
///
/// One mutex protects the values, and an update checks the mark while it holds that mutex. A claim raises
/// the mark without it, so a stale holder cannot delay a claim: it can only finish the update that is open,
/// which the next holder then sees. Use this type for a service that keeps its state in memory, or read it as
/// a minimal example of a [`FencedStore`]. Clones share their data.
///
/// Setting a value to `None` keeps its mark, so a stale holder cannot bring the value back. The store forgets the
/// [old marks](Gate#old-marks) of resources without a value, as a [`Gate`] does.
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
    shared: Arc<Shared<T>>,
}

struct Shared<T> {
    /// The mark of each resource in `values` is pinned.
    marks: Gate,
    values: Mutex<HashMap<Arc<str>, Option<T>>>,
}

impl<T> Memory<T> {
    /// Creates an empty store.
    #[must_use]
    pub fn new() -> Self {
        Self { shared: Arc::new(Shared { marks: Gate::new(), values: Mutex::default() }) }
    }

    /// Raises the mark of the token's resource and returns a handle to its value.
    ///
    /// # Errors
    ///
    /// Returns [`FenceError::Stale`], [`FenceError::Duplicate`] or [`FenceError::TooOld`] if the token is rejected.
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
        self.shared.marks.admit(token)?;
        Ok(MemoryClaim { shared: Arc::clone(&self.shared), token: token.clone() })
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
    shared: Arc<Shared<T>>,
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
    /// rejected, and [`FenceError::NoClaim`] if the store has forgotten the mark.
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
        let mut values = lock(&self.shared.values);
        self.shared.marks.pin(&self.token)?;
        let value = values.entry(self.token.resource_arc()).or_default();
        let result = change(value);
        if value.is_none() {
            values.remove(self.token.resource());
            self.shared.marks.unpin(self.token.resource());
        }
        Ok(result)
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
        Self { shared: Arc::clone(&self.shared) }
    }
}

impl<T> Default for Memory<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T> fmt::Debug for Memory<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Memory").field("resources", &self.shared.marks.len()).finish()
    }
}

impl<T> fmt::Debug for MemoryClaim<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MemoryClaim").field("token", &self.token).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;
    use std::thread;
    use std::time::Duration;

    use super::*;

    #[test]
    fn mark_outlives_a_removed_value_and_a_panic() {
        let store = Memory::new();
        let claim = store.claim(&Token::new("stock", 2, [2; 16]).unwrap()).unwrap();
        claim.update(|value| *value = Some(1)).unwrap();
        claim.update(Option::take).unwrap();
        let panicked = thread::scope(|scope| scope.spawn(|| claim.update(|_| panic!("on purpose"))).join());
        assert!(panicked.is_err());
        assert!(store.claim(&Token::new("stock", 1, [1; 16]).unwrap()).unwrap_err().is_refused());
        assert_eq!(claim.read(), Ok(None));
    }

    /// The conformance suite runs on one thread, so it never contends for the mutex.
    #[test]
    fn claim_takes_effect_during_an_open_update() {
        let store = Memory::new();
        let old = store.claim(&Token::new("stock", 1, [1; 16]).unwrap()).unwrap();
        let open_update = old.update(|value| {
            let (sender, claimed) = channel();
            thread::spawn(move || sender.send(store.claim(&Token::new("stock", 2, [2; 16]).unwrap())));
            let new = claimed.recv_timeout(Duration::from_secs(30)).expect("the claim is blocked").unwrap();
            let first_read = thread::spawn(move || new.read());
            *value = Some(1);
            first_read
        });
        assert!(matches!(old.update(|value| *value = Some(2)), Err(FenceError::Stale { .. })));
        assert_eq!(open_update.unwrap().join().unwrap(), Ok(Some(1)));
    }
}
