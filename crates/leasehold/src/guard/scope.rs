//! Scopes, in which an acquisition re-enters a hold instead of waiting for its lock.

use std::cell::RefCell;
use std::mem::{self, ManuallyDrop};
use std::pin::Pin;
use std::slice;
use std::sync::Arc;
use std::task::{Context, Poll};

use pin_project_lite::pin_project;

use super::held::Held;
use crate::base::{HoldState, Keys};
use crate::engine::{Driver, EnclosingWork, Nesting, RunningCall};

thread_local! {
    /// The entries of the scope that this thread is running or polling in, which are empty between those calls.
    ///
    /// It has no destructor, so the blocking API can enter a scope in the destructor of another thread-local value. With
    /// tokio's `task_local!`, that would panic.
    static CURRENT: RefCell<ManuallyDrop<Vec<Entry>>> = const { RefCell::new(ManuallyDrop::new(Vec::new())) };
}

/// The holds of some work and of the work that encloses it.
#[derive(Clone)]
pub(crate) struct Scope {
    /// Innermost last.
    entries: Vec<Entry>,
    /// The engine's view of the same work.
    work: EnclosingWork,
}

#[derive(Clone)]
struct Entry {
    held: Held,
    reentry: Reentry,
    /// The work under this hold is being dropped, so it does not continue.
    is_dropped: bool,
}

/// Whether calls in the scope re-enter a hold, and why.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reentry {
    /// The user has opened a scope for the hold.
    Explicit,
    /// The client has the option `reentrant`.
    Automatic,
    /// Calls wait for the lock. The entry only shows that work is running under the hold.
    Off,
}

/// # Nested calls
///
/// Let code under this hold take the same lock again.
impl Held {
    /// Runs `work` in a scope where this client re-enters the hold instead of waiting for its lock.
    ///
    /// Use this for nested code that acquires the lock itself and would otherwise deadlock. To open a scope for all work of
    /// a client, use [`ClientBuilder::reentrant`](crate::ClientBuilder::reentrant). Of the nested handle's
    /// options, only [`max_wait`](crate::Lock::max_wait) applies. If the hold is lost, an acquisition in the scope fails
    /// with [`ErrorKind::Lost`](crate::ErrorKind::Lost).
    ///
    /// The scope covers the current task, and work that it starts with [`run_spawned`](crate::Lock::run_spawned).
    /// [`Guard::run`](crate::Guard::run) opens a scope only on a reentrant client.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let client = leasehold::memory::Store::new().client();
    /// let guard = client.lock("lock:stock")?.acquire().await?;
    /// let nested = guard.scope(async { client.lock("lock:stock")?.acquire().await }).await?;
    /// assert_eq!(nested.token(), guard.token());
    /// # Ok(()) }
    /// ```
    ///
    /// # Other tasks
    ///
    /// A task without a scope waits for the lock like any other caller. Awaiting it under the lock is then a deadlock.
    ///
    /// **Open a scope in another task only if the holder awaits that task to its end,** without a timeout, and leaves the data
    /// alone meanwhile. Move [`guard.reenter()`](crate::Guard::reenter) or a clone of the `Held` into the task, and call this
    /// method there. Unlike a guard, a clone of the `Held` does not keep the lock after the outer work has ended.
    ///
    /// In the work of a nested `run`, clone the `Held` of the innermost call of that lock. With an outer `Held` or a guard, the
    /// task waits for that call, which is a deadlock.
    ///
    /// # Concurrent calls
    ///
    /// Calls of `run`, `run_spawned` and `once` that are concurrent in the scope, as with `join!`, exclude each other
    /// as they do outside it. They share only what this hold has: in the scope of two permits, two calls for one
    /// permit run at a time. A call inside the work of another call re-enters at once.
    ///
    /// **Nested calls do not exclude the outer work's own code,** which must leave the data alone while they run.
    ///
    /// Concurrent calls can also deadlock as they do outside a scope, for example if they nest two locks in opposite orders.
    /// A call that is no longer polled, as in a buffered stream, still gets its turn and keeps it. Calling `run`
    /// for the same lock while you consume such a stream is therefore a deadlock. The client logs a
    /// warning when another call has waited 10 s for its turn.
    ///
    /// `acquire` always re-enters at once, because the client cannot tell whether two guards are nested or concurrent.
    ///
    /// # Requests to stop
    ///
    /// Calls in the scope receive this hold's [requests to stop](Self::stop_requested). A call of the same lock also counts as
    /// stopped if other work under this hold sees a request while that call runs, because it could be using that work's `Held`.
    ///
    /// While the client [closes](crate::Client::close_within), a task in the scope can use it for as long as the hold's work
    /// can.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe if `work` is.
    #[doc(alias("reentrant"))]
    pub async fn scope<F: Future>(&self, work: F) -> F::Output {
        Scope::with(slice::from_ref(self)).around(work).await
    }
}

impl Scope {
    pub(crate) fn current() -> Self {
        Self { entries: CURRENT.with_borrow(|entries| entries.to_vec()), work: EnclosingWork::current() }
    }

    /// Returns the current scope, for the work of `call`.
    pub(super) fn for_call(call: &RunningCall) -> Self {
        Self { entries: CURRENT.with_borrow(|entries| entries.to_vec()), work: call.inner() }
    }

    /// Returns the scope that a task of `run_spawned` inherits, which has only the holds that it keeps.
    pub(super) fn for_spawned_work() -> Self {
        let mut scope = Self::current();
        scope.entries.retain(|entry| entry.reentry != Reentry::Off);
        scope
    }

    /// Returns the current scope, extended by `holds` for the user.
    pub(crate) fn with(holds: &[Held]) -> Self {
        let mut scope = Self::current();
        for held in holds {
            let view = innermost_view(held);
            scope.work.add_scope(&view.record, view.stop());
            scope.add(view, Reentry::Explicit);
        }
        scope
    }

    /// Adds the hold of a guard whose work is about to run.
    pub(super) fn add_for_work(&mut self, held: &Held, has_turn: bool) {
        let is_automatic = held.driver.context.reenters_automatically(&held.record.keys);
        match (has_turn, is_automatic) {
            // The calls in the work take their turns within this guard's.
            (true, true) => self.add(held.clone(), Reentry::Automatic),
            (true, false) => self.add(held.clone(), Reentry::Explicit),
            // A guard from `acquire_as` has no turn, and must not hide the turn of an enclosing call.
            (false, true) => self.add(innermost_view(held), Reentry::Automatic),
            (false, false) => self.add(held.clone(), Reentry::Off),
        }
    }

    fn add(&mut self, held: Held, reentry: Reentry) {
        self.entries.push(Entry { held, reentry, is_dropped: false });
    }

    /// Returns the holds that calls in this scope re-enter.
    pub(super) fn holds(&self) -> impl DoubleEndedIterator<Item = &Held> {
        self.entries.iter().filter(|entry| entry.reentry != Reentry::Off).map(|entry| &entry.held)
    }

    /// Returns the holds for which the user has opened a scope.
    pub(super) fn into_explicit_holds(self) -> impl Iterator<Item = Held> {
        self.entries.into_iter().filter(|entry| entry.reentry == Reentry::Explicit).map(|entry| entry.held)
    }

    /// Records that the work of this scope is being dropped. Only the work that drops it continues.
    fn mark_dropped(&mut self) {
        CURRENT.with_borrow(|current| {
            for (index, entry) in self.entries.iter_mut().enumerate() {
                // A nested scope begins with the entries of the enclosing one. Searching for each of those would take
                // quadratic time under a large multi-lock.
                entry.is_dropped = match current.get(index) {
                    Some(enclosing) if Arc::ptr_eq(&enclosing.held.record, &entry.held.record) => {
                        enclosing.is_dropped
                    }
                    _ => !is_work_running(&entry.held),
                };
            }
        });
    }

    /// Makes this the current scope while `work` runs.
    pub(crate) fn enter<T>(&mut self, work: impl FnOnce() -> T) -> T {
        /// Restores the previous scope, also after a panic.
        struct Exit<'a>(&'a mut Scope);

        impl Drop for Exit<'_> {
            fn drop(&mut self) {
                self.0.swap_with_current();
            }
        }

        self.swap_with_current();
        let _exit = Exit(self);
        work()
    }

    fn swap_with_current(&mut self) {
        CURRENT.with_borrow_mut(|current| mem::swap(&mut self.entries, current));
        self.work.swap_with_current();
    }

    /// Makes this the current scope whenever `work` is polled, and when it is dropped.
    pub(crate) fn around<F: Future>(self, work: F) -> Scoped<F> {
        Scoped { scope: self, has_completed: false, work: Some(work) }
    }
}

pin_project! {
    pub(crate) struct Scoped<F> {
        scope: Scope,
        has_completed: bool,
        // `None` only during the drop.
        #[pin]
        work: Option<F>,
    }

    impl<F> PinnedDrop for Scoped<F> {
        fn drop(this: Pin<&mut Self>) {
            let mut this = this.project();
            if !*this.has_completed {
                this.scope.mark_dropped();
            }
            this.scope.enter(|| this.work.set(None));
        }
    }
}

impl<F: Future> Future for Scoped<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let this = self.project();
        let poll =
            this.scope.enter(|| this.work.as_pin_mut().map_or(Poll::Pending, |work| work.poll(context)));
        *this.has_completed = poll.is_ready();
        poll
    }
}

/// Returns the hold that an acquisition of `keys` by this client re-enters.
pub(crate) fn find(driver: &Arc<Driver>, keys: &Keys) -> Option<Held> {
    innermost(|held| is_hold_of(held, driver, keys))
}

/// Returns whether this thread is running, polling or dropping work that holds `keys` on this client, with or without re-entry.
pub(crate) fn nesting(driver: &Arc<Driver>, keys: &Keys) -> Nesting {
    let has_lock = |entry: &&Entry| is_hold_of(&entry.held, driver, keys);
    let held = CURRENT.with_borrow(|entries| entries.iter().rfind(has_lock).map(|entry| entry.held.clone()));
    // Blocking work continues after a loss, and then waits for another holder.
    if held.is_some_and(|held| held.is_held()) { Nesting::InsideOwnWork } else { Nesting::Elsewhere }
}

fn is_hold_of(held: &Held, driver: &Arc<Driver>, keys: &Keys) -> bool {
    Arc::ptr_eq(&held.driver, driver) && held.record.keys == *keys
}

/// Returns the current scope's view of a hold, or else `held` itself.
///
/// `held` may come from outside a call whose work is now running. A call that used it would wait for that call's turn,
/// and deadlock.
pub(super) fn innermost_view(held: &Held) -> Held {
    innermost(|other| Arc::ptr_eq(&other.record, &held.record)).unwrap_or_else(|| held.clone())
}

fn innermost(matches: impl Fn(&Held) -> bool) -> Option<Held> {
    let is_match = |entry: &&Entry| entry.reentry != Reentry::Off && matches(&entry.held);
    CURRENT.with_borrow(|entries| entries.iter().rfind(is_match).map(|entry| entry.held.clone()))
}

/// Returns whether this thread is running, polling or dropping work under a hold that is lost.
pub(super) fn has_lost_hold() -> bool {
    // `Held::state` could log the loss, which must not happen in a destructor or while the scope is borrowed.
    let is_lost = |held: &Held| matches!(held.record.state(held.driver.context.now()), HoldState::Lost(_));
    CURRENT.with_borrow(|entries| entries.iter().any(|entry| is_lost(&entry.held)))
}

/// Runs `drop_work`, which drops the work of `held` after its end. The calls in that work can then see the cause.
pub(super) fn drop_under(held: &Held, drop_work: impl FnOnce()) {
    let mut scope = Scope::current();
    scope.entries.push(Entry { held: held.clone(), reentry: Reentry::Off, is_dropped: true });
    scope.enter(drop_work);
}

/// Returns whether this thread is running or polling work under `held`. Work that it is dropping does not count.
pub(super) fn is_work_running(held: &Held) -> bool {
    let is_running = |entry: &Entry| !entry.is_dropped && Arc::ptr_eq(&entry.held.record, &held.record);
    CURRENT.with_borrow(|entries| entries.iter().any(is_running))
}
