//! Blocking guards.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use leasehold_fencing::Holding;
use tokio_util::sync::CancellationToken;

use crate::base::background::Background;
use crate::engine::{Driver, SHUTDOWN_WAIT};
use crate::guard::attempt::attempt_accessors;
use crate::guard::held::{SCOPE, scope_with};
use crate::{Busy, Error, HandOff, HoldState, LostReason, Outcome, Owner, Token};

/// The result of a try. See [`Attempt`](crate::Attempt).
#[derive(Debug)]
#[must_use = "a guard that is dropped releases the lock at once"]
pub enum Attempt {
    /// The lock is held until the guard is released or dropped, or the hold is lost.
    Acquired(Guard),
    /// The lock has another holder.
    Busy(Busy),
}

attempt_accessors!(Attempt, Guard);

impl From<crate::Attempt> for Attempt {
    fn from(attempt: crate::Attempt) -> Self {
        match attempt {
            crate::Attempt::Acquired(guard) => Self::Acquired(guard.into()),
            crate::Attempt::Busy(busy) => Self::Busy(busy),
        }
    }
}

/// A view of one hold that does not keep it alive. [`Guard`] dereferences to it. See [`Held`](crate::Held).
#[derive(Debug, Clone)]
pub struct Held {
    inner: crate::Held,
    background: Background,
}

impl From<crate::Held> for Held {
    fn from(inner: crate::Held) -> Self {
        Self { background: inner.driver.background.clone(), inner }
    }
}

impl Held {
    forward! { Held:
        /// Returns the lock's key, including the prefix.
        get fn lock() -> &str;
        /// Returns the owner ID that other clients see.
        get fn owner_id() -> String;
        /// Returns the fencing token, which is larger than that of every earlier holder.
        get fn token() -> Token;
        /// Returns `true` while the lock is certain to be held. Sends nothing.
        get fn is_held() -> bool;
        /// Returns how long the hold is certain to last if it is not renewed.
        get fn remaining() -> Duration;
        /// Returns the current state of the hold.
        get fn state() -> HoldState;
        /// Returns a token that is cancelled when the hold is lost.
        get fn cancellation_token() -> CancellationToken;
        /// Checks with the server that the lock is still held, and returns the remaining time.
        wait fn confirm() -> Duration;
    }

    /// Returns a watch on [`state`](Self::state).
    #[must_use]
    pub fn states(&self) -> States {
        States { inner: self.inner.states(), background: self.background.clone() }
    }

    /// Blocks until the hold ends, and returns why. Unlike the async method it also returns after a release,
    /// with [`LostReason::Released`], so that a thread that watches the hold can end.
    #[must_use]
    pub fn lost(&self) -> LostReason {
        self.background.block_on(ended(&self.inner))
    }

    /// Runs `work`, in which this client re-enters the hold instead of waiting for its lock. The scope covers
    /// the calling thread only. See [`Held::scope`](crate::Held::scope).
    pub fn scope<T>(&self, work: impl FnOnce() -> T) -> T {
        SCOPE.sync_scope(scope_with(std::slice::from_ref(&self.inner)), work)
    }

    /// Returns the async view of this hold, for example to repair its token with
    /// [`claim_repairing`](leasehold_fencing::claim_repairing).
    #[must_use]
    pub fn as_async(&self) -> &crate::Held {
        &self.inner
    }
}

/// Completes when the hold is lost or released.
pub(super) async fn ended(held: &crate::Held) -> LostReason {
    let mut states = held.states();
    while states.changed().await.is_some() {}
    held.record.lost_reason().unwrap_or(LostReason::Released)
}

/// A watch on the state of a hold. See [`States`](crate::States).
#[derive(Debug, Clone)]
pub struct States {
    inner: crate::States,
    background: Background,
}

impl States {
    forward! { States:
        /// Returns the latest state.
        get fn get() -> HoldState;
        /// Returns `true` if [`changed`](Self::changed) has a change to report.
        get fn has_changed() -> bool;
    }

    /// Blocks until the state changes and returns it. Returns `None` once the end of the hold has been reported.
    pub fn changed(&mut self) -> Option<HoldState> {
        self.background.block_on(self.inner.changed())
    }
}

/// Waits for the client's background releases when it is dropped. Declared after the guards of a struct, it is
/// dropped after them.
pub(super) struct AwaitRelease(pub(super) Arc<Driver>);

impl Drop for AwaitRelease {
    fn drop(&mut self) {
        self.0.context.releases.block_until_attempted(SHUTDOWN_WAIT);
    }
}

/// A held lock. See [`Guard`](crate::Guard).
///
/// Dropping it releases the lock and waits for the server's reply, for at most 2 s. Prefer
/// [`release`](Self::release), which reports whether the lock was held to the end.
#[must_use = "a guard that is dropped releases the lock at once"]
pub struct Guard {
    inner: crate::Guard,
    _await_release: AwaitRelease,
    held: Held,
    background: Background,
}

impl From<crate::Guard> for Guard {
    fn from(inner: crate::Guard) -> Self {
        let held = Held::from(inner.held());
        Self {
            _await_release: AwaitRelease(inner.driver.clone()),
            inner,
            background: held.background.clone(),
            held,
        }
    }
}

impl Guard {
    forward! { Guard:
        /// Returns a handle with which other code can re-enter this hold.
        get fn owner() -> Owner;
        /// Gives the hold to another process, which adopts it. Sends nothing.
        get fn hand_off() -> Result<HandOff, Error>;
        /// Moves the end of the hold to `duration` from now, if that is later.
        wait fn extend_to(duration: Duration) -> Duration;
        /// Turns a writer into a reader.
        wait fn downgrade() -> ();
        /// Turns the only reader into the writer. Returns `false` if there are other readers.
        wait fn upgrade() -> bool;
    }

    /// Returns a view of the hold that does not keep it alive.
    #[must_use]
    pub fn held(&self) -> Held {
        self.held.clone()
    }

    /// Returns another guard of the same hold. The last guard releases the lock.
    pub fn reenter(&self) -> Self {
        self.inner.reenter().into()
    }

    /// Releases the lock, and reports whether it was held to the end.
    ///
    /// # Errors
    ///
    /// See [`Guard::release`](crate::Guard::release).
    pub fn release(self) -> Result<Outcome, Error> {
        self.background.block_on(self.inner.release())
    }
}

impl Deref for Guard {
    type Target = Held;

    fn deref(&self) -> &Held {
        &self.held
    }
}

impl fmt::Debug for Guard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}

impl Holding for Held {
    fn token(&self) -> Token {
        self.inner.token()
    }

    fn remaining(&self) -> Duration {
        self.inner.remaining()
    }
}

impl Holding for Guard {
    fn token(&self) -> Token {
        self.held.token()
    }

    fn remaining(&self) -> Duration {
        self.held.remaining()
    }
}
