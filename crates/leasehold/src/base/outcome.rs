//! The states of a hold, and the ways in which it ends.

use std::fmt;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, Stream};
use parking_lot::Mutex;
use tokio::sync::watch;

/// The reason why a hold ended before it was released.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # let guard = client.lock("report")?.max_hold(std::time::Duration::from_secs(60))?.acquire().await?;
/// match guard.lost().await {
///     leasehold::LostReason::MaxHold => eprintln!("the job took too long"),
///     reason => eprintln!("lock lost: {reason}"),
/// }
/// # Ok(()) }
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, thiserror::Error)]
#[non_exhaustive]
pub enum LostReason {
    /// A fixed lease ran out, or the process was paused past the end of a renewed one.
    #[error("the lease expired")]
    Expired,
    /// The lease ran out because the server could not be reached to renew it.
    #[error("the lease ended while the server could not be reached")]
    Unreachable,
    /// Another owner holds the lock, or the server reported a forced release.
    #[error("the lock was taken, or released by force")]
    Taken,
    /// The lock's key was deleted, evicted or lost by the server. A forced release that is only noticed at the
    /// next renewal is also reported this way.
    #[error("the lock's record is gone from the server")]
    Gone,
    /// The hold reached its [`max_hold`](crate::Lock::max_hold).
    #[error("the maximum hold time was reached")]
    MaxHold,
    /// The client was closed, or this process is a forked child of the one that has the hold.
    #[error("the client was closed")]
    Closed,
    /// The guard was released, dropped or handed off while work was running under
    /// [`Held::timeout`](crate::Held::timeout). Other async methods do not report a release as a loss.
    #[error("the hold was released")]
    Released,
    /// The holder reported no [progress](crate::Held::progress) for [`stall_after`](crate::Lock::stall_after).
    #[error("the holder stopped reporting progress")]
    Stalled,
    /// [`Election::run`](crate::Election::run) has ended the term, because another client asked the leader to stop or the
    /// work panicked.
    #[error("the leader stepped down after a request to stop or a panic")]
    SteppedDown,
}

/// The state of a hold, from [`Held::state`](crate::Held::state).
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # let guard = client.lock("report")?.acquire().await?;
/// if guard.state().is_at_risk() {
///     println!("renewal is failing; not starting another batch");
/// }
/// # Ok(()) }
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum HoldState {
    /// The last renewal succeeded, or none has been due yet.
    Safe,
    /// A renewal failed and is being retried. Do not start new work.
    AtRisk {
        /// The time from entering this state until the hold counts as lost.
        remaining: Duration,
    },
    /// The hold is lost. This is final, even if a late renewal succeeds.
    Lost(LostReason),
    /// The hold was released, or handed off to another process.
    Released,
}

impl HoldState {
    /// Returns `true` if a renewal has failed and the lease has not run out yet.
    #[must_use]
    pub fn is_at_risk(&self) -> bool {
        matches!(self, Self::AtRisk { .. })
    }

    /// Returns `true` if the hold is lost.
    #[must_use]
    pub fn is_lost(&self) -> bool {
        matches!(self, Self::Lost(_))
    }
}

/// How a hold has ended, from [`Held::ended`](crate::Held::ended), which has an example.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum HoldEnd {
    /// The last guard was released or dropped.
    Released,
    /// The hold was [handed off](crate::Guard::hand_off) to another process.
    HandedOff,
    /// The hold was lost.
    Lost(LostReason),
}

impl fmt::Display for HoldEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Released => f.write_str("released"),
            Self::HandedOff => f.write_str("handed off"),
            Self::Lost(reason) => write!(f, "lost: {reason}"),
        }
    }
}

/// Watches the state of a hold. Created by [`Held::states`](crate::Held::states). As a [`Stream`], it yields what
/// [`changed`](Self::changed) returns.
///
/// Unlike [`tokio::sync::watch::Receiver`], it returns copies: a borrowed state would block the thread that
/// publishes states and renews leases.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # let guard = client.lock("report")?.max_hold(std::time::Duration::from_secs(60))?.acquire().await?;
/// let mut states = guard.states();
/// while let Some(state) = states.changed().await {
///     println!("{state:?}");
/// }
/// # Ok(()) }
/// ```
pub struct States {
    receiver: watch::Receiver<HoldState>,
    /// Wakes a stream's task, and returns whether the sender still exists. The mutex only makes the type `Sync`.
    wake_up: Mutex<Option<BoxFuture<'static, bool>>>,
}

impl States {
    pub(crate) fn new(states: watch::Receiver<HoldState>) -> Self {
        Self { receiver: states, wake_up: Mutex::new(None) }
    }

    /// Returns the latest state.
    #[must_use]
    pub fn get(&self) -> HoldState {
        *self.receiver.borrow()
    }

    /// Returns `true` if [`changed`](Self::changed) has a change to report.
    #[must_use]
    pub fn has_changed(&self) -> bool {
        // `Receiver::has_changed` fails once the sender is dropped, even if a change is unseen.
        self.receiver.borrow().has_changed()
    }

    /// Waits for the next change and returns the new state.
    ///
    /// Returns `None` once the end of the hold has been reported, or if the hold had already ended when this
    /// watcher was created.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. The next call reports the change that a cancelled one missed.
    pub async fn changed(&mut self) -> Option<HoldState> {
        std::future::poll_fn(|context| Pin::new(&mut *self).poll_next(context)).await
    }
}

impl Stream for States {
    type Item = HoldState;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<HoldState>> {
        let Self { receiver, wake_up } = self.get_mut();
        let mut has_sender = true;
        loop {
            let state = receiver.borrow_and_update();
            if state.has_changed() {
                return Poll::Ready(Some(*state));
            } else if !has_sender || matches!(*state, HoldState::Lost(_) | HoldState::Released) {
                return Poll::Ready(None);
            }
            drop(state);
            let change = wake_up.get_mut().get_or_insert_with(|| {
                let mut receiver = receiver.clone();
                async move { receiver.changed().await.is_ok() }.boxed()
            });
            has_sender = ready!(change.poll_unpin(context));
            *wake_up.get_mut() = None;
        }
    }
}

impl Clone for States {
    fn clone(&self) -> Self {
        Self::new(self.receiver.clone())
    }
}

impl fmt::Debug for States {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("States").field(&self.get()).finish()
    }
}

/// The result of [`Guard::release`](crate::Guard::release).
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # let guard = client.lock("report")?.acquire().await?;
/// if let leasehold::Outcome::Lost(reason) = guard.release().await? {
///     eprintln!("the work may have overlapped with another holder's: {reason}");
/// }
/// # Ok(()) }
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
#[must_use = "`Lost` means that the protected work may have overlapped with another holder's; call `into_result`"]
pub enum Outcome {
    /// The lock was held until now. It is free, handed over to the next waiter, or reserved for the rest of its
    /// [`min_hold`](crate::Lock::min_hold).
    Released,
    /// The hold had already ended, so the protected work may have overlapped with another holder's.
    Lost(LostReason),
    /// The server did not reply. The release is retried in the background; at the latest, the lease expires.
    Unknown,
    /// Nothing was released, because the hold has other guards (re-entry) or was handed off.
    StillHeld,
}
