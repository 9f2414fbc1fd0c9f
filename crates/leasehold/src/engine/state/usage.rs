//! What the guards of a hold use it for: the work that executes under it, and the access that they rely on.

use std::sync::Arc;

use tokio::sync::Semaphore;

use super::attempts::RunningAttempts;
use super::lifecycle::Work;

#[derive(Debug, Default)]
pub(crate) struct Usage {
    /// The number of futures and blocking closures that are executing under the hold.
    executing: u32,
    /// The work that has acquired the hold. A closing client keeps the hold for as long as that work continues.
    pub(crate) acquired_by: Option<Arc<Work>>,
    /// The work of each running call that relies on the hold.
    calls: Vec<Arc<Work>>,
    /// The client is closing, and ends the hold when no work and no guard is left.
    pub(crate) is_closing: bool,
    /// Closing has timed out while only guards relied on the hold. The last of them releases the lock, although the hold
    /// has ended.
    pub(crate) is_released_late: bool,
    /// Set if work was dropped before it completed. It decides how the hold ends if the last guard is dropped too.
    pub(super) abandoned: Option<IfAbandoned>,
    /// The number of guards that rely on the write side of a read-write lock. A downgrade takes effect on the server
    /// only when none is left.
    pub(crate) writers: u32,
    /// Divides the hold's share among the concurrent calls that re-enter it, so that together they never use more than
    /// the hold has. The first of them creates it.
    pub(crate) turns: Option<Arc<Semaphore>>,
    pub(crate) attempts: RunningAttempts,
}

/// What the client does when a hold's last guard is dropped, if work under the hold was dropped before it completed.
/// With any variant, and also if that guard is released instead, it first cancels the hold's cancellation token. If several
/// pieces of work were dropped, the last of their variants in this list applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum IfAbandoned {
    /// Release the lock at once. This applies to work that has panicked, for example.
    Release,
    /// Release the lock after a [delay](super::release_delay). This applies to a loop, for which a drop is an ordinary
    /// end, and to a call whose enclosing hold was lost.
    ReleaseLater,
    /// Like `ReleaseLater`, but also count the event and log a warning.
    ReleaseAndWarn,
    /// Leave the lock to expire. Spawned work is dropped only when its runtime shuts down, and its threads and
    /// requests may still have effects then.
    LeaveToExpire,
}

impl Usage {
    pub(crate) fn begin_work(&mut self) {
        self.executing += 1;
    }

    pub(crate) fn end_work(&mut self) {
        self.executing -= 1;
    }

    pub(crate) fn begin_call(&mut self, work: Arc<Work>) {
        self.calls.push(work);
    }

    pub(crate) fn end_call(&mut self, work: &Arc<Work>) {
        if let Some(index) = self.calls.iter().position(|other| Arc::ptr_eq(other, work)) {
            self.calls.swap_remove(index);
        }
    }

    /// Returns the work that has acquired the hold, followed by that of the calls that are running under it.
    pub(crate) fn relying_work(&self) -> impl Iterator<Item = &Arc<Work>> {
        self.acquired_by.iter().chain(&self.calls)
    }

    pub(crate) fn has_work(&self) -> bool {
        self.executing > 0 || !self.calls.is_empty()
    }
}
