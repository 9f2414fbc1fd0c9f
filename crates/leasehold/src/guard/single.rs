//! The guard of a single hold.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use super::held::{Held, SCOPE};
use crate::backend::api::Share;
use crate::base::{HoldState, Kind, Outcome};
use crate::engine::{self, Driver, Record, Spec};
use crate::types::{Done, Error, HandOff, Refused, limits};

/// A held lock. It dereferences to [`Held`], which has the token and the state.
///
/// The background thread renews the lease until the guard is released or dropped, whatever the caller's runtime is
/// doing. A task that hangs therefore keeps its lock; [`max_hold`](crate::Lock::max_hold) sets a limit.
///
/// Dropping the guard releases the lock in the background. It never blocks or panics, and needs no runtime. A runtime
/// that shuts down waits up to 2 s for such releases, so a guard that is alive when `main` returns is released.
/// Prefer [`release`](Self::release), which reports whether the lock was held to the end.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # let lock = client.lock("report")?;
/// let guard = lock.acquire().await?;
/// println!("working with token {}", guard.token());
/// guard.release().await?.into_result()?;
/// # Ok(()) }
/// ```
#[must_use = "a guard that is dropped releases the lock at once"]
pub struct Guard {
    held: Held,
    /// [`release`](Self::release) has been called, so `drop` has nothing to do.
    released: bool,
}

impl Guard {
    pub(crate) fn new(driver: Arc<Driver>, record: Arc<Record>) -> Self {
        Self { held: Held { driver, record, work: None }, released: false }
    }

    /// Re-enters the hold if the current task is in its [scope](Held::scope). Returns `None` otherwise.
    pub(crate) fn from_scope(driver: &Arc<Driver>, spec: &Spec) -> Option<Result<Self, Error>> {
        let matches = |held: &&Held| Arc::ptr_eq(&held.driver, driver) && held.record.keys == spec.keys;
        let held = SCOPE.try_with(|scope| scope.iter().rev().find(matches).cloned()).ok()??;
        if held.record.share() < spec.share.count {
            let message = "waiting would deadlock, because the enclosing scope holds a smaller share; \
                           upgrade that hold, or acquire the larger share first";
            return Some(Err(Error::invalid(message).with_lock(held.lock())));
        }
        Some(Self::from_held(held))
    }

    /// Adds a guard to a hold, unless the hold has ended.
    pub(crate) fn from_held(held: Held) -> Result<Self, Error> {
        let error = match held.state() {
            HoldState::Safe | HoldState::AtRisk { .. } if held.record.add_guard() => {
                return Ok(Self { held, released: false });
            }
            HoldState::Lost(reason) => Error::lost(reason),
            _ => Error::invalid("the hold was released, so it cannot be re-entered"),
        };
        Err(error.with_lock(held.lock()))
    }

    /// Returns a view of the hold that does not keep it alive.
    #[must_use]
    pub fn held(&self) -> Held {
        self.held.clone()
    }

    /// Returns another guard of the same hold, without a command. The last guard releases the lock.
    #[doc(alias("reentrant"))]
    pub fn reenter(&self) -> Self {
        // Cannot fail, because this guard keeps the count above zero.
        self.held.record.add_guard();
        Self { held: self.held.clone(), released: false }
    }

    /// Returns a handle with which other code can re-enter this hold. See [`Owner`].
    #[must_use]
    pub fn owner(&self) -> Owner {
        Owner(self.held.clone())
    }

    /// Moves the end of the hold to `duration` from now if that is later, and returns the remaining time.
    ///
    /// A renewed hold returns to its usual lease at the next renewal that is due.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let guard = client.lock("report")?.acquire().await?;
    /// guard.extend_to(std::time::Duration::from_secs(120)).await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if `duration` is not a valid lease, and
    /// [`ErrorKind::Lost`](crate::ErrorKind::Lost) if the hold has ended. After any other error, the hold keeps
    /// its old deadline.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. The hold keeps its old deadline, although the server may have extended it.
    #[doc(alias("extend", "renew"))]
    pub async fn extend_to(&self, duration: Duration) -> Result<Duration, Error> {
        limits::check("the lease", duration, limits::LEASES)
            .map_err(|message| Error::invalid(message).with_lock(self.held.lock()))?;
        engine::confirm(&self.held.driver.context, &self.held.record, Some(duration)).await
    }

    /// Gives the hold to another process, which must [adopt](crate::Client::adopt) it before the lease expires. Sends
    /// nothing. See [`HandOff`] for an example.
    ///
    /// This client stops renewing the hold, and dropping the guard does nothing. If the hold is not adopted in time,
    /// this client frees the lock, or the lease expires. Closing the client does not free it.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Lost`](crate::ErrorKind::Lost) if the hold has ended.
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if it has other guards, or less than a third of its lease is
    /// left (see [`confirm`](Held::confirm) and [`confirm_first`](crate::Lock::confirm_first)). The guard then keeps
    /// the hold, which is why this method does not consume it.
    pub fn hand_off(&self) -> Result<HandOff, Error> {
        engine::hand_off(&self.held.driver.context, &self.held.record)
    }

    /// Turns a writer into a reader without releasing the lock. Readers at the front of the queue enter at once.
    ///
    /// This affects every guard of the hold, and does nothing for a reader. See [`RwLock`](crate::RwLock) for an example.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if this is not a read-write lock, and
    /// [`ErrorKind::Lost`](crate::ErrorKind::Lost) if the hold has ended. After an error that
    /// [may have changed the server](Error::may_have_changed_server), treat the hold as a reader.
    ///
    /// # Cancel safety
    ///
    /// After cancellation the hold may be a reader or a writer. Treat it as a reader, or call this again.
    pub async fn downgrade(&self) -> Result<(), Error> {
        self.change_share(Share::READER).await.map(drop)
    }

    /// Turns the only reader into the writer without releasing the lock, ahead of any queued writer.
    ///
    /// The inner result is [`Refused::OtherReaders`] if there are other readers. It does not wait for them, because two
    /// upgrading readers would deadlock. In that case release the lock, call [`write`](crate::RwLock::write), and read
    /// the data again. See [`Refused`] for an example.
    #[doc = behaves_like!("Guard::downgrade")]
    pub async fn try_upgrade(&self) -> Result<Result<(), Refused>, Error> {
        Ok(Refused::OtherReaders.unless(self.change_share(Share::WRITER).await?))
    }

    /// Like [`try_upgrade`](Self::try_upgrade), but returns `false` if there are other readers.
    #[doc = behaves_like!("Guard::downgrade")]
    #[deprecated(since = "0.3.0", note = "use `try_upgrade`, whose refusal cannot be ignored by mistake")]
    pub async fn upgrade(&self) -> Result<bool, Error> {
        Ok(self.try_upgrade().await?.is_ok())
    }

    async fn change_share(&self, share: Share) -> Result<bool, Error> {
        if self.record.keys.kind() != Kind::RwLock {
            let message = "only a read-write lock can be upgraded or downgraded";
            return Err(Error::invalid(message).with_lock(self.lock()));
        }
        engine::change_share(&self.driver.context, &self.record, share).await
    }

    /// Runs `work` as [`Lock::run`](crate::Lock::run) does, and then releases this guard.
    ///
    /// ```
    /// # async fn migrate(_: leasehold::Held) -> std::io::Result<()> { Ok(()) }
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let client = leasehold::memory::Store::new().client();
    /// let writer = client.rw_lock("schema")?.write().await?;
    /// writer.run(migrate).await?.into_result()?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Lost`](crate::ErrorKind::Lost) if the lock is lost before `work` completes.
    ///
    /// # Cancel safety
    ///
    /// Cancelling drops `work` and releases the lock in the background.
    pub async fn run<F, W>(self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(Held) -> W,
        W: Future,
    {
        match self.held.run_work(work).await {
            Ok(output) => Ok(Done {
                output,
                stopped: self.stop_message(),
                lock: self.lock().to_owned(),
                release: self.release().await,
            }),
            Err(reason) => Err(Error::lost(reason).with_lock(self.lock())),
        }
    }

    /// Releases the lock, and reports whether it was held to the end. See [`Outcome`] for an example.
    ///
    /// If the hold has other guards, the last one releases it. If the server does not reply, the result is
    /// [`Outcome::Unknown`] and not an error, because the work remains valid and the lease still ends the hold.
    ///
    /// # Errors
    ///
    /// Fails if the server refuses permanently, for example after a permission was revoked. The hold has still
    /// ended for this process, and the lock is freed when the lease expires.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. The hold ends at the first poll, and the release continues in the background.
    #[doc(alias("unlock"))]
    pub async fn release(mut self) -> Result<Outcome, Error> {
        self.released = true;
        let Held { driver, record, .. } = &self.held;
        if record.remove_guard() {
            return engine::release(&driver.context, record).await;
        }
        match self.held.state() {
            HoldState::Lost(reason) => Ok(Outcome::Lost(reason)),
            _ => Ok(Outcome::StillHeld),
        }
    }

    /// Releases the lock for a caller that has another result to report.
    pub(crate) async fn release_or_warn(self) {
        if let Err(error) = self.release().await {
            tracing::warn!(
                lock = error.lock(),
                "cannot release the lock, so it stays taken until its lease expires: {error}"
            );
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
    fn drop(&mut self) {
        if !self.released && self.held.record.remove_guard() {
            engine::release_in_background(&self.held.driver.context, &self.held.record);
        }
    }
}

impl fmt::Debug for Guard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Guard").field(&self.held).finish()
    }
}

/// A handle for re-entering a hold from nested code or another task. It does not keep the lock held.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # let lock = client.lock("report")?;
/// let guard = lock.acquire().await?;
/// let owner = guard.owner();
/// let nested = lock.acquire_as(&owner)?; // the same hold, without a command
/// # Ok(()) }
/// ```
#[derive(Debug, Clone)]
pub struct Owner(pub(crate) Held);

impl Owner {
    /// Returns the lock's name, including the prefix.
    #[must_use]
    pub fn lock(&self) -> &str {
        self.0.lock()
    }
}
