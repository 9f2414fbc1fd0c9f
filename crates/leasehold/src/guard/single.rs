//! What an acquisition gives: a guard that keeps the hold, and views of it.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use leasehold_fencing::Token;
use tokio_util::sync::CancellationToken;

use crate::base::clock;
use crate::base::key::Keys;
use crate::base::outcome::{HoldState, LostReason, Outcome, States};
use crate::engine::{self, Driver, Record};
use crate::types::error::Error;
use crate::types::hand_off::HandOff;

/// A view of one hold: what it says can be read, watched and asked from anywhere, and it keeps
/// nothing held. [`Guard`] dereferences to it, and [`Lock::run`](crate::Lock::run) gives one to the
/// protected work.
#[derive(Clone)]
pub struct Held {
    pub(crate) driver: Arc<Driver>,
    pub(crate) record: Arc<Record>,
}

impl Held {
    pub(crate) fn new(driver: Arc<Driver>, record: Arc<Record>) -> Self {
        Self { driver, record }
    }

    /// Whether it is this client's hold of that name, and of that kind.
    pub(crate) fn is_of(&self, driver: &Arc<Driver>, keys: &Keys) -> bool {
        Arc::ptr_eq(&self.driver, driver) && self.record.keys == *keys
    }

    /// The lock's key, prefix included.
    #[must_use]
    pub fn lock(&self) -> &str {
        self.record.keys.name()
    }

    /// The owner id, as others see it in [`Lock::inspect`](crate::Lock::inspect).
    #[must_use]
    pub fn owner_id(&self) -> String {
        self.record.owner.to_string()
    }

    /// The fencing token of this hold: larger than that of every earlier holder. Send it with each
    /// write, to a store that refuses smaller ones. Re-entry keeps it. It changes only where a store was
    /// ahead of it and [`claim_repairing`](leasehold_fencing::claim_repairing) got a new one.
    #[must_use]
    pub fn token(&self) -> Token {
        self.record.token()
    }

    /// Whether the hold is certain to be ours now: neither lost nor released, and its deadline not
    /// past. Costs no command. Once `false`, always `false`.
    #[must_use]
    pub fn is_held(&self) -> bool {
        matches!(self.state(), HoldState::Safe | HoldState::AtRisk { .. })
    }

    /// How long the hold is certain to be ours from now, if nothing renews it; zero when it is over.
    /// Margins for clock rates and late timers are taken off. It is never longer than what is left of
    /// [`max_hold`](crate::Lock::max_hold).
    #[must_use]
    pub fn remaining(&self) -> Duration {
        if self.is_held() { self.record.remaining(clock::now()) } else { Duration::ZERO }
    }

    /// How the hold stands now.
    #[must_use]
    pub fn state(&self) -> HoldState {
        self.driver.context.stand(&self.record)
    }

    /// A watch on [`state`](Self::state): each change is published once.
    #[must_use]
    pub fn states(&self) -> States {
        let _ = self.state();
        States::new(self.record.states(clock::now()))
    }

    /// A token that is cancelled when the hold is lost. A release does not cancel it.
    #[must_use]
    pub fn cancellation_token(&self) -> CancellationToken {
        let _ = self.state();
        self.record.cancellation_token()
    }

    /// Ends when the hold is lost, with the reason; never, if it is released first.
    ///
    /// For an expiry it ends before anybody else can hold the lock. For force, deletion, eviction and
    /// failover it ends at a push notice or at the next renewal, a third of the lease later at most.
    ///
    /// The background thread reports the loss, so a blocked runtime delays only the task that awaits this future.
    ///
    /// # Cancel safety
    ///
    /// Safe: it changes nothing, and a loss that was missed is told at the next call.
    pub async fn lost(&self) -> LostReason {
        let _ = self.state();
        self.record.lost().await
    }

    /// Asks the server whether the hold is still ours, and how long it is certain to be.
    ///
    /// A renewed hold is renewed by it.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Lost`](crate::ErrorKind::Lost) when it is over: nothing is asked after the
    /// deadline. Otherwise the server could not be asked, and the hold stands as it stood.
    ///
    /// # Cancel safety
    ///
    /// Safe: at worst the hold was lengthened to its lease.
    pub async fn confirm(&self) -> Result<Duration, Error> {
        engine::confirm(&self.driver.context, &self.record, None).await
    }
}

impl fmt::Debug for Held {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Held")
            .field("lock", &self.lock())
            .field("token", &self.record.sequence())
            .field("state", &self.record.state(clock::now()))
            .finish_non_exhaustive()
    }
}

/// A lock that is held. Renewed until it is released or dropped, or fixed to its time.
///
/// The background thread renews it, whatever the caller's runtime is doing. A task that hangs therefore keeps its
/// lock; [`max_hold`](crate::Lock::max_hold) sets a limit.
///
/// Dropping it releases in the background and returns at once; it never blocks, never panics and needs no runtime.
/// A runtime that shuts down waits up to 2 s for such releases, so a guard that is alive when `main` returns is
/// released. Prefer [`release`](Self::release), which reports whether the lock was held to the end.
#[must_use = "a guard that is dropped releases the lock at once"]
pub struct Guard {
    held: Held,
    /// It has left the count of guards: `release` settles what follows.
    parted: bool,
}

impl Guard {
    pub(crate) fn new(driver: Arc<Driver>, record: Arc<Record>) -> Self {
        Self { held: Held::new(driver, record), parted: false }
    }

    /// A view of the hold for code that only looks.
    #[must_use]
    pub fn held(&self) -> Held {
        self.held.clone()
    }

    /// Enters again: one more guard of the same hold, with the same token and no command. The last
    /// guard out releases.
    pub fn reenter(&self) -> Self {
        // This guard is one of them, so there is at least one.
        self.held.record.join();
        Self { held: self.held.clone(), parted: false }
    }

    /// A handle that nested code can carry, and enter again with:
    /// [`Lock::acquire_as`](crate::Lock::acquire_as). It keeps nothing held.
    #[must_use]
    pub fn owner(&self) -> Owner {
        Owner(self.held.clone())
    }

    /// Moves the end of the hold to `duration` from now, if that is later. It never adds up, and it
    /// never shortens. A renewed hold is renewed at its own lease again when that is due.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) for a duration outside the limits of a
    /// lease, [`ErrorKind::Lost`](crate::ErrorKind::Lost) when the hold is over. Otherwise the server
    /// could not be asked: the end may or may not have moved, and the hold counts on the old one.
    ///
    /// # Cancel safety
    ///
    /// As for an error of the server: the end may have moved, and the hold counts on the old one.
    pub async fn extend_to(&self, duration: Duration) -> Result<Duration, Error> {
        crate::types::limits::check_lease(duration)
            .map_err(|text| Error::invalid(text).with_lock(self.held.lock()))?;
        engine::confirm(&self.held.driver.context, &self.held.record, Some(duration)).await
    }

    /// Gives the hold to another process, which [adopts](crate::Client::adopt) it within what is left of the
    /// lease. Sends nothing.
    ///
    /// From here on the hold is over for this process, as after a release: it is not renewed, and dropping
    /// the guard does nothing. The lock stays taken. If nobody adopts it in time, this client frees it, or
    /// its lease does when the client is gone; closing the client does not.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Lost`](crate::ErrorKind::Lost) when the hold is over;
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) when it has other guards (re-entry), or less than a
    /// third of its lease is left: [`confirm`](Held::confirm) renews it, and
    /// [`confirm_first`](crate::Lock::confirm_first) has the whole lease from the start. The guard keeps the
    /// hold then, which is why it is not consumed.
    pub fn hand_off(&self) -> Result<HandOff, Error> {
        engine::hand_off(&self.held.driver.context, &self.held.record)
    }

    /// Releases the lock, or leaves one of several guards of the hold.
    ///
    /// The outcome says whether the hold was whole. A server that does not answer is no error here but
    /// [`Outcome::Unknown`]: the release goes on in the background, and the lease ends it at last.
    ///
    /// # Errors
    ///
    /// When the server refuses for good, a permission that was taken away for one. Nothing was
    /// released; the hold is over for this process all the same, and the lease ends it.
    ///
    /// # Cancel safety
    ///
    /// From the first poll on the hold is over for this process. A dropped future leaves the rest to
    /// the background.
    pub async fn release(mut self) -> Result<Outcome, Error> {
        self.parted = true;
        let Held { driver, record } = &self.held;
        if record.part() {
            return engine::release(&driver.context, record).await;
        }
        match self.held.state() {
            HoldState::Lost(reason) => Ok(Outcome::Lost(reason)),
            _ => Ok(Outcome::StillHeld),
        }
    }
}

impl Deref for Guard {
    type Target = Held;

    fn deref(&self) -> &Held {
        &self.held
    }
}

impl Drop for Guard {
    #[inline]
    fn drop(&mut self) {
        if !self.parted && self.held.record.part() {
            self.held.driver.context.release_later(&self.held.record);
        }
    }
}

impl fmt::Debug for Guard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Guard").field(&self.held).finish()
    }
}

/// Who holds a lock, as a handle that nested code can carry. From [`Guard::owner`].
///
/// It keeps nothing held. While the hold lives, [`Lock::acquire_as`](crate::Lock::acquire_as) gives
/// one more guard of it without a command.
#[derive(Debug, Clone)]
pub struct Owner(pub(crate) Held);

impl Owner {
    /// The lock's key, prefix included.
    #[must_use]
    pub fn lock(&self) -> &str {
        self.0.lock()
    }

    /// Whether it holds this name, and as this kind.
    pub(crate) fn is_of(&self, keys: &Keys) -> bool {
        self.0.record.keys == *keys
    }

    /// One more guard of the hold, if it is whole and has one.
    pub(crate) fn enter(&self) -> Result<Guard, Error> {
        let refuse = |error: Error| Err(error.with_lock(self.lock()));
        match self.0.state() {
            HoldState::Lost(reason) => refuse(Error::lost(reason)),
            HoldState::Safe | HoldState::AtRisk { .. } if self.0.record.join() => {
                Ok(Guard { held: self.0.clone(), parted: false })
            }
            _ => refuse(Error::invalid("this owner's hold was released: an owner is good for one hold")),
        }
    }
}
