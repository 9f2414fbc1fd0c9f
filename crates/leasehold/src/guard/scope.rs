//! Scopes, in which an acquisition re-enters a hold instead of waiting for its lock.

use std::sync::Arc;

use super::held::Held;
use crate::base::Keys;
use crate::engine::Driver;

tokio::task_local! {
    /// The holds that the current task re-enters, innermost last.
    pub(crate) static SCOPE: Vec<Held>;
}

/// # Nested calls
///
/// Let code under this hold take the same lock again.
impl Held {
    /// Runs `work` in a scope where this client re-enters the hold instead of waiting for its lock.
    ///
    /// Use this for nested code that acquires the lock itself and would otherwise deadlock. Of the nested handle's
    /// options, only [`max_wait`](crate::Lock::max_wait) applies. If the hold is lost, an acquisition in the scope fails
    /// with [`ErrorKind::Lost`](crate::ErrorKind::Lost).
    ///
    /// The scope covers the current task, and work that it starts with [`run_spawned`](crate::Lock::run_spawned). For
    /// any other task, move [`guard.reenter()`](crate::Guard::reenter) into it, and open a scope of that guard there. Work
    /// that has only a `Held` can move a clone instead, but must await the task, because a `Held` does not keep the lock.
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
    /// # Concurrent calls
    ///
    /// Calls of `run`, `run_spawned` and `once` that are concurrent in the scope, as with `join!`, exclude each other
    /// as they do outside it. They share only what this hold has: in the scope of two permits, two calls for one
    /// permit run at a time. A call inside the work of another call re-enters at once.
    ///
    /// Such calls can also deadlock as they do outside a scope, for example if they nest two locks in opposite orders.
    /// A call that is no longer polled, as in a buffered stream, still gets its turn and keeps it. Calling `run`
    /// for the same lock while you consume such a stream is therefore a deadlock. The client logs a
    /// warning when another call has waited 10 s for its turn.
    ///
    /// `acquire` always re-enters at once, because the client cannot tell whether two guards are nested or concurrent.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe if `work` is.
    #[doc(alias("reentrant"))]
    pub async fn scope<F: Future>(&self, work: F) -> F::Output {
        SCOPE.scope(scope_with(std::slice::from_ref(self)), work).await
    }
}

/// Returns the holds of the current scope.
pub(super) fn current() -> Vec<Held> {
    SCOPE.try_with(Clone::clone).unwrap_or_default()
}

/// Returns the holds of the current scope, followed by `holds`.
pub(crate) fn scope_with(holds: &[Held]) -> Vec<Held> {
    let mut scope = current();
    scope.extend(holds.iter().map(innermost_view));
    scope
}

/// Returns the hold that an acquisition of `keys` by this client re-enters.
pub(crate) fn find(driver: &Arc<Driver>, keys: &Keys) -> Option<Held> {
    innermost(|held| Arc::ptr_eq(&held.driver, driver) && held.record.keys == *keys)
}

/// Returns the current scope's view of a hold, or else `held` itself.
///
/// `held` may come from outside a call whose work is now running. A call that used it would wait for that call's turn,
/// and deadlock.
pub(super) fn innermost_view(held: &Held) -> Held {
    innermost(|other| Arc::ptr_eq(&other.record, &held.record)).unwrap_or_else(|| held.clone())
}

fn innermost(matches: impl Fn(&Held) -> bool) -> Option<Held> {
    SCOPE.try_with(|scope| scope.iter().rev().find(|held| matches(held)).cloned()).ok()?
}
