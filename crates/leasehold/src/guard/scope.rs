//! Re-entry without a handle: within a scope that was opened on purpose, code that takes the same lock
//! enters the hold again.

use std::future::Future;
use std::sync::Arc;

use crate::engine::{Driver, Spec};
use crate::guard::single::{Guard, Held, Owner};
use crate::types::error::Error;

tokio::task_local! {
    /// The holds of the scopes that this task is in, the innermost last.
    static HELD: Vec<Held>;
}

impl Held {
    /// Runs `work`, in which every acquisition of this lock by this client gives one more guard of this
    /// hold, as [`Guard::reenter`] does: for nested code that takes the lock itself and would wait for its
    /// caller for ever. Options of the nested handle (lease, kind, limits) change nothing.
    ///
    /// The scope is that of the task: tasks that `work` spawns are outside, and can be given an
    /// [`owner`](Guard::owner) handle. When the hold is lost, an acquisition within fails with
    /// [`ErrorKind::Lost`](crate::ErrorKind::Lost) instead of taking the lock anew.
    ///
    /// ```no_run
    /// # async fn restock(_: &leasehold::Client) -> Result<(), leasehold::Error> { Ok(()) }
    /// # async fn doc(client: leasehold::Client) -> Result<(), leasehold::Error> {
    /// let guard = client.lock("stock")?.acquire().await?;
    /// guard.scope(restock(&client)).await?; // `restock` acquires "stock" too
    /// # Ok(()) }
    /// ```
    ///
    /// # Cancel safety
    ///
    /// That of `work`.
    pub async fn scope<F: Future>(&self, work: F) -> F::Output {
        within(std::slice::from_ref(self), work).await
    }
}

/// Runs `work` in the scope of these holds, and of those that the task is in already.
pub(crate) async fn within<F: Future>(holds: &[Held], work: F) -> F::Output {
    HELD.scope(extended_by(holds), work).await
}

/// Runs synchronous `work` in the scope of these holds, and of those that the thread is in already.
#[cfg(feature = "blocking")]
pub(crate) fn within_sync<T>(holds: &[Held], work: impl FnOnce() -> T) -> T {
    HELD.sync_scope(extended_by(holds), work)
}

fn extended_by(holds: &[Held]) -> Vec<Held> {
    let mut held = HELD.try_with(Clone::clone).unwrap_or_default();
    held.extend_from_slice(holds);
    held
}

/// One more guard, if the task is in a scope of this client's hold of what is asked for.
#[inline]
pub(crate) fn enter(driver: &Arc<Driver>, spec: &Spec) -> Option<Result<Guard, Error>> {
    let held = HELD.try_with(|held| held.iter().rev().find(|held| held.is_of(driver, &spec.keys)).cloned());
    held.ok().flatten().map(|held| {
        if held.record.share() < spec.share.count {
            // It would wait for its own caller, for ever.
            let text =
                "the scope's hold is less than what is asked for: `upgrade` it, or take it whole at first";
            return Err(Error::invalid(text).with_lock(spec.keys.name()));
        }
        Owner(held).enter()
    })
}
