//! In-memory marks, for data that only this process writes.

use std::collections::HashMap;
use std::fmt;
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};
use std::time::UNIX_EPOCH;

use crate::error::FenceError;
use crate::token::Token;
use crate::verdict::{Mark, Verdict};

/// A day in microseconds, the unit of a clock-based sequence.
const DAY: u64 = 86_400_000_000;

/// How long an unused mark is kept. That is 40 days, and one more by which the gate's time can lag.
const KEEP: u64 = 41 * DAY;

/// A lower sequence is plain. The clock passed this one in 2001.
const FIRST_CLOCK_BASED: u64 = 1_000_000_000_000_000;

/// A gate with fewer marks forgets none.
const FIRST_SWEEP: usize = 10_000;

/// The name under which the floor is saved. No token has it.
const FLOOR_NAME: &str = "";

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
/// The gate takes the time from the tokens of new resources, but never runs ahead of the system clock. A restored gate
/// counts all its marks as just used, so it forgets none in its first 40 days.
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

#[derive(Default)]
struct State {
    entries: HashMap<Arc<str>, Entry>,
    /// The highest sequence with which a resource was added, capped by the system clock.
    time: u64,
    /// Above the sequence of every mark that a sweep has removed.
    floor: u64,
    /// The number of entries after the latest sweep.
    swept_size: usize,
}

impl State {
    /// Needs only one map lookup for a known resource, because a consumer calls it for every message.
    fn admit(&mut self, token: &Token) -> Result<Verdict, FenceError> {
        let Some(entry) = self.entries.get_mut(token.resource()) else {
            return self.add(token).map(|()| Verdict::Newer);
        };
        let verdict = FenceError::unless_accepted(token, Some(entry.mark))?;
        if verdict == Verdict::Newer {
            entry.raise(token.mark());
        }
        entry.used_at = self.time;
        Ok(verdict)
    }

    fn add(&mut self, token: &Token) -> Result<(), FenceError> {
        if (FIRST_CLOCK_BASED..self.floor).contains(&token.sequence()) {
            return Err(FenceError::too_old(token, self.floor));
        }
        self.advance_time(token.sequence());
        self.entries.insert(token.resource_arc(), Entry::new(token.mark(), self.time));
        if self.entries.len() >= FIRST_SWEEP.max(self.swept_size + self.swept_size / 2) {
            self.sweep();
        }
        Ok(())
    }

    fn advance_time(&mut self, sequence: u64) {
        if sequence < FIRST_CLOCK_BASED {
            return;
        }
        let clock = UNIX_EPOCH.elapsed().ok().and_then(|clock| clock.as_micros().try_into().ok());
        let previous = self.time;
        self.time = previous.max(sequence.min(clock.unwrap_or(0)));
        if self.time - previous > DAY {
            // The time has stood still, so these entries may have been used just now.
            for entry in self.entries.values_mut().filter(|entry| entry.used_at == previous) {
                entry.used_at = self.time;
            }
        }
    }

    fn sweep(&mut self) {
        let cutoff = self.time.saturating_sub(KEEP);
        self.entries.retain(|_, entry| {
            let sequence = entry.mark.sequence();
            let is_old = (FIRST_CLOCK_BASED..cutoff).contains(&sequence) && entry.used_at < cutoff;
            let is_forgotten = is_old && entry.is_idle() && !entry.is_pinned;
            if is_forgotten {
                self.floor = self.floor.max(sequence + 1);
            }
            !is_forgotten
        });
        self.swept_size = self.entries.len();
        self.entries.shrink_to(self.swept_size * 2);
    }
}

/// The state of one resource.
///
/// Invariants:
///
/// 1. `current` counts the open passages with `mark`, and `older` those with lower marks.
/// 2. No passage opens while `older` is above 0.
/// 3. All `waiting` tasks are woken when `older` reaches 0 or `mark` is raised.
struct Entry {
    mark: Mark,
    current: usize,
    older: usize,
    waiting: Vec<Waker>,
    /// The gate's time at the latest use.
    used_at: u64,
    /// No sweep removes a pinned entry.
    is_pinned: bool,
}

impl Entry {
    fn new(mark: Mark, used_at: u64) -> Self {
        Self { mark, current: 0, older: 0, waiting: Vec::new(), used_at, is_pinned: false }
    }

    fn is_idle(&self) -> bool {
        self.current == 0 && self.older == 0 && self.waiting.is_empty()
    }

    fn raise(&mut self, mark: Mark) {
        self.mark = mark;
        self.older += std::mem::take(&mut self.current);
        self.wake();
    }

    fn wake(&mut self) {
        self.waiting.drain(..).for_each(Waker::wake);
    }
}

impl Gate {
    /// Creates an empty gate.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates a gate from saved marks. If a resource appears more than once, its newest mark is used.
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
        let mut marks: Vec<_> = marks.into_iter().collect();
        marks.sort_by_key(|(_, mark)| mark.sequence());
        let mut state = State::default();
        state.advance_time(marks.last().map_or(0, |(_, mark)| mark.sequence()));
        let entries =
            marks.into_iter().map(|(resource, mark)| (resource.into(), Entry::new(mark, state.time)));
        state.entries = entries.collect();
        state.floor = state.entries.remove(FLOOR_NAME).map_or(0, |entry| entry.mark.sequence());
        Self { state: Mutex::new(state) }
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
    /// Once the gate has forgotten [old marks](Self#old-marks), its floor is among them, under the empty name. **Save
    /// that too,** or the restored gate accepts the stale tokens of the forgotten marks.
    #[must_use]
    pub fn marks(&self) -> Vec<(Arc<str>, Mark)> {
        let state = self.lock();
        let floor = (state.floor > 0).then(|| (FLOOR_NAME.into(), Mark::new(state.floor, [0; 16])));
        state
            .entries
            .iter()
            .map(|(resource, entry)| (Arc::clone(resource), entry.mark))
            .chain(floor)
            .collect()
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
    use std::task::Context;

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
