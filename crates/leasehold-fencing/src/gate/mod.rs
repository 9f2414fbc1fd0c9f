//! In-memory marks, for data that only this process writes.

mod saved;
mod state;

use std::fmt;
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Poll;

use self::state::{Entry, State};
use crate::error::FenceError;
use crate::token::Token;
use crate::verdict::{Mark, Verdict};

/// Protects data in this process's memory, by tracking the newest token of each resource and rejecting older ones.
///
/// **A gate cannot stop a write that outlives its [`Passage`].** A statement that has been sent to another store, or a
/// call of `spawn_blocking`, continues when its future is dropped, as after a timeout. It can then overwrite the next
/// holder's write. Fence such a write in its store, for example with `SqlFence`. If the store cannot check tokens, enter
/// the gate and write in a spawned task, and put a timeout only around the wait for that task.
///
/// Use [`admit`](Gate::admit) to filter messages if each one's write ends before the next is admitted. Otherwise, use
/// [`enter`](Gate::enter), which makes a newer holder wait until the passages of older holders have been dropped.
///
/// A gate does not detect repeated work: it admits a redelivered message of the newest holder, and one that a new
/// holder sends again. It also rejects a message that was sent under a valid hold, if a newer holder's overtakes it.
///
/// The marks are lost when the process exits. To keep them, save [`marks`](Gate::marks) together with the
/// consumer's offsets and restore them with [`from_marks`](Gate::from_marks). A gate that has lost a mark accepts a
/// stale token, and cannot tell the valid holder that it has. So keep the mark when you delete the data that it protects.
///
/// # Old marks
///
/// From 10,000 marks on, each growth by half makes the gate forget the clock-based marks that have not been used for 40
/// days. Its *floor* is above every forgotten mark. It rejects a clock-based token that has no mark and is below the floor
/// with [`TooOld`](FenceError::TooOld). A hold that keeps using its mark keeps working, however old it is.
///
/// The gate takes the time from the tokens of new resources, but never runs ahead of the system clock.
///
/// A [restored](Gate::from_marks) gate knows when its marks were last used, and goes on forgetting. It takes more than 8
/// days without a new resource for downtime, in which holders could not use their marks. For the next 40 days, it then
/// forgets only marks that have not been used for 400 days.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use leasehold_fencing::{FenceError, Gate, Token};
///
/// let gate = Gate::new();
/// let (old, new) = (Token::new("stock", 7, [1; 16])?, Token::new("stock", 8, [2; 16])?);
/// gate.admit(&old)?;
/// gate.admit(&new)?;
/// gate.admit(&new)?; // A holder can write many times.
/// assert!(matches!(gate.admit(&old), Err(FenceError::Stale { .. })));
/// # Ok(()) }
/// ```
#[doc(alias = "FencingFilter")]
#[derive(Default)]
pub struct Gate {
    state: Mutex<State>,
}

impl Gate {
    /// Creates an empty gate.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates a gate from saved marks. If a resource appears more than once, its newest mark is used.
    ///
    /// Pass all entries of one call of [`marks`](Self::marks), in any order. If entries were added or left out, or if
    /// version 0.15.0 has saved them, all marks count as just used. A gate that is always restored from such a list
    /// forgets [old marks](Self#old-marks) only after it has run for 40 days.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let gate = Gate::new();
    /// gate.admit(&Token::new("stock", 8, [2; 16])?)?;
    ///
    /// let restored = Gate::from_marks(gate.marks());
    /// assert!(restored.admit(&Token::new("stock", 7, [1; 16])?).is_err());
    /// # Ok(()) }
    /// ```
    pub fn from_marks<R: Into<Arc<str>>>(marks: impl IntoIterator<Item = (R, Mark)>) -> Self {
        let marks = marks.into_iter().map(|(resource, mark)| (resource.into(), mark));
        Self { state: Mutex::new(saved::restore(marks.collect())) }
    }

    /// Checks the token against the mark of its resource, and raises the mark if the token is newer.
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
    /// let gate = Gate::new();
    /// let token = Token::new("stock", 7, [1; 16])?;
    /// assert_eq!(gate.admit(&token)?, Verdict::Newer);
    /// assert_eq!(gate.admit(&token)?, Verdict::Same);
    /// # Ok(()) }
    /// ```
    #[doc(alias = "check")]
    pub fn admit(&self, token: &Token) -> Result<Verdict, FenceError> {
        self.lock().admit(token)
    }

    /// Admits the token and keeps newer holders waiting until the returned [`Passage`] is dropped.
    ///
    /// This raises the mark immediately, so that no older holder can enter, and then waits until the
    /// passages of older holders are dropped. Any number of passages with the same token can be open at
    /// once.
    ///
    /// # Errors
    ///
    /// See [`admit`](Self::admit). The token also becomes stale if a newer one arrives during the wait.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the mark stays raised and no passage is opened.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let gate = Gate::new();
    /// let passage = gate.enter(&Token::new("stock", 7, [1; 16])?).await?;
    /// // Read and write the data in memory here.
    /// drop(passage);
    /// # Ok(()) }
    /// ```
    pub async fn enter(&self, token: &Token) -> Result<Passage<'_>, FenceError> {
        poll_fn(|context| {
            let mut state = self.lock();
            if let Err(rejected) = state.admit(token) {
                return Poll::Ready(Err(rejected));
            }
            // `admit` has created the entry if it did not exist.
            if let Some(entry) = state.entries.get_mut(token.resource()) {
                if entry.older > 0 {
                    if !entry.waiting.iter().any(|waker| waker.will_wake(context.waker())) {
                        entry.waiting.push(context.waker().clone());
                    }
                    return Poll::Pending;
                }
                entry.current += 1;
            }
            Poll::Ready(Ok(Passage { gate: self, token: token.clone() }))
        })
        .await
    }

    /// Returns the mark of `resource`, or `None` if the gate has none.
    #[must_use]
    pub fn mark(&self, resource: &str) -> Option<Mark> {
        self.lock().entries.get(resource).map(|entry| entry.mark)
    }

    /// Returns all marks in arbitrary order, for use with [`from_marks`](Self::from_marks).
    ///
    /// **Save every entry unchanged, in place of the previous list.** If the gate has had clock-based marks, some entries
    /// belong to no resource:
    ///
    /// - The entry with the empty name has the [floor](Self#old-marks). Without it, the restored gate accepts the stale
    ///   tokens of forgotten marks.
    /// - Entries whose names start with `leasehold:gate:` tell when marks were last used. Do not give a resource such a name.
    #[must_use]
    pub fn marks(&self) -> Vec<(Arc<str>, Mark)> {
        saved::save(&self.lock())
    }

    /// Removes the mark of `resource` unless a passage is open or waiting. Returns whether it was removed.
    ///
    /// This does not raise the [floor](Self#old-marks), so the gate then accepts stale tokens of the resource. Remove a
    /// mark only when no older holder or message can still arrive.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let gate = Gate::new();
    /// gate.admit(&Token::new("stock", 7, [1; 16])?)?;
    /// assert!(gate.forget("stock"));
    /// assert_eq!(gate.mark("stock"), None);
    /// # Ok(()) }
    /// ```
    pub fn forget(&self, resource: &str) -> bool {
        let entries = &mut self.lock().entries;
        entries.get(resource).is_some_and(Entry::is_idle) && entries.remove(resource).is_some()
    }

    /// Checks that the mark is the token's own, and keeps it until [`unpin`](Self::unpin).
    pub(crate) fn pin(&self, token: &Token) -> Result<(), FenceError> {
        let mut state = self.lock();
        let entry = state.entries.get_mut(token.resource());
        FenceError::unless_claimed(token, entry.as_ref().map(|entry| entry.mark))?;
        if let Some(entry) = entry {
            entry.is_pinned = true;
        }
        Ok(())
    }

    /// Lets the gate forget the mark of `resource` again. This counts as a use.
    pub(crate) fn unpin(&self, resource: &str) {
        let state = &mut *self.lock();
        if let Some(entry) = state.entries.get_mut(resource) {
            entry.is_pinned = false;
            entry.used_at = state.time;
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.lock().entries.len()
    }

    /// Ignores poisoning: no caller code runs under this lock, and every update is complete before
    /// anything can panic.
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Gate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Gate").field("resources", &self.len()).finish()
    }
}

/// A guard returned by [`Gate::enter`]. Newer holders wait until it is dropped, so keep it until the write has ended.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let (gate, token) = (Gate::new(), Token::new("stock", 7, [1; 16])?);
/// let passage = gate.enter(&token).await?;
/// assert_eq!(passage.token(), &token);
/// # Ok(()) }
/// ```
#[derive(Debug)]
#[must_use = "dropping the passage lets the next holder enter"]
pub struct Passage<'a> {
    gate: &'a Gate,
    token: Token,
}

impl Passage<'_> {
    /// Returns the token that opened this passage.
    #[must_use]
    pub fn token(&self) -> &Token {
        &self.token
    }
}

impl Drop for Passage<'_> {
    fn drop(&mut self) {
        let state = &mut *self.gate.lock();
        let Some(entry) = state.entries.get_mut(self.token.resource()) else { return };
        entry.used_at = state.time;
        if entry.mark == self.token.mark() {
            entry.current = entry.current.saturating_sub(1);
        } else {
            entry.older = entry.older.saturating_sub(1);
            if entry.older == 0 {
                entry.wake();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Waker};

    use super::*;

    fn token(sequence: u64, holder: u8) -> Token {
        Token::new("stock", sequence, [holder; 16]).unwrap()
    }

    fn poll<F: Future>(future: std::pin::Pin<&mut F>) -> Poll<F::Output> {
        future.poll(&mut Context::from_waker(Waker::noop()))
    }

    #[test]
    fn restores_saved_marks() {
        let gate = Gate::new();
        gate.admit(&token(7, 1)).unwrap();
        let next = Gate::from_marks(gate.marks());
        assert!(next.admit(&token(6, 1)).unwrap_err().is_refused());
        assert!(matches!(next.admit(&token(7, 2)), Err(FenceError::Duplicate { .. })));
        assert_eq!(next.admit(&token(7, 1)), Ok(Verdict::Same));

        let old = ("stock", token(7, 1).mark());
        let new = ("stock", token(8, 1).mark());
        for marks in [[old, new], [new, old]] {
            assert!(Gate::from_marks(marks).admit(&token(7, 1)).unwrap_err().is_refused(), "{marks:?}");
        }
    }

    #[test]
    fn newer_holder_waits_for_open_passages() {
        let gate = Gate::new();
        let old = token(1, 1);
        let new = token(2, 2);
        let Poll::Ready(Ok(open)) = poll(pin!(gate.enter(&old))) else { panic!("the gate is free") };
        let Poll::Ready(Ok(also_open)) = poll(pin!(gate.enter(&old))) else {
            panic!("a token can enter twice")
        };
        let mut waiting = pin!(gate.enter(&new));
        assert!(poll(waiting.as_mut()).is_pending());
        assert!(matches!(poll(pin!(gate.enter(&old))), Poll::Ready(Err(FenceError::Stale { .. }))));
        assert!(!gate.forget("stock"), "a passage is open");
        drop(open);
        assert!(poll(waiting.as_mut()).is_pending());
        drop(also_open);
        let Poll::Ready(Ok(passage)) = poll(waiting) else { panic!("the older passages are closed") };
        drop(passage);
        assert!(gate.forget("stock"));
    }

    #[test]
    fn cancelled_waiter_keeps_its_mark_and_can_enter_later() {
        let gate = Gate::new();
        let old = token(1, 1);
        let new = token(2, 2);
        let Poll::Ready(Ok(open)) = poll(pin!(gate.enter(&old))) else { panic!("the gate is free") };
        assert!(poll(pin!(gate.enter(&new))).is_pending());
        drop(open);
        assert!(gate.admit(&old).unwrap_err().is_refused());
        assert!(matches!(poll(pin!(gate.enter(&new))), Poll::Ready(Ok(_))));
        assert!(gate.forget("stock"), "the cancelled wait has left nothing behind");
    }

    #[test]
    fn overtaken_waiter_is_stale() {
        let gate = Gate::new();
        let first = token(1, 1);
        let second = token(2, 2);
        let third = token(3, 3);
        let Poll::Ready(Ok(open)) = poll(pin!(gate.enter(&first))) else { panic!("the gate is free") };
        let mut overtaken = pin!(gate.enter(&second));
        assert!(poll(overtaken.as_mut()).is_pending());
        let mut last = pin!(gate.enter(&third));
        assert!(poll(last.as_mut()).is_pending());
        assert!(matches!(poll(overtaken), Poll::Ready(Err(FenceError::Stale { .. }))));
        drop(open);
        assert!(matches!(poll(last), Poll::Ready(Ok(_))));
    }
}
