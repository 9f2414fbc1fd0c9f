//! The exclusive lock.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use crate::backend::api::Share;
use crate::base::{AcquireTimer, Keys, holder_info};
use crate::engine::{self, Acquired, Driver, Nesting, OnWait, Patience, Spec};
use crate::guard::{Guard, Owner, scope};
use crate::types::{ClientHolder, Error, ErrorKind, Evicted, HandOff, Seen, StopOutcome, limits};

/// A distributed exclusive lock. Created by [`Client::lock`](crate::Client::lock). Cheap to clone.
///
/// Take it with [`run`](Self::run), or with [`run_spawned`](Self::run_spawned) if the caller can be dropped, as in a
/// request handler. [`acquire`](Self::acquire) returns a guard instead. To limit the wait, call
/// [`max_wait`](Self::max_wait) or [`no_wait`](Self::no_wait) first.
///
/// A nested call for the same lock waits for itself, unless it is made inside [`Held::scope`](crate::Held::scope), or in the
/// work of a [reentrant](crate::ClientBuilder::reentrant) client.
///
/// A `Lock` is only a name and options; creating it sends nothing. Options that can be invalid return a `Result`, so
/// that a mistake is reported where it is made.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// use std::time::Duration;
///
/// let lock = client.lock("lock:daily-report")?.renewed(Duration::from_secs(10))?.label("web-1")?;
/// let guard = lock.acquire().await?;
/// println!("working with token {}", guard.token());
/// guard.release().await?.into_result()?;
/// # Ok(()) }
/// ```
#[doc(alias("RLock", "RFencedLock", "FairLock", "Mutex"))]
#[derive(Clone)]
pub struct Lock {
    pub(crate) driver: Arc<Driver>,
    pub(crate) spec: Arc<Spec>,
    pub(crate) on_wait: Option<Arc<OnWait>>,
    pub(crate) patience: Patience,
}

/// # Inspecting and stopping the holder
///
/// These methods do not take the lock.
impl Lock {
    pub(crate) fn new(
        driver: Arc<Driver>,
        keys: Keys,
        lease: Duration,
        lease_may_grow: bool,
        label: &str,
    ) -> Self {
        Self {
            driver,
            spec: Arc::new(Spec { lease_may_grow, ..Spec::new(keys, lease, holder_info::encode(label)) }),
            on_wait: None,
            patience: Patience::Unlimited,
        }
    }

    /// Returns a handle that requests `share`. The other primitives are built from such handles.
    pub(crate) fn for_share(&self, share: Share) -> Self {
        self.clone().with(|spec| spec.share = share)
    }

    /// Returns a handle for a caller that is expected to wait for as long as another instance works.
    pub(crate) fn for_standby(&self) -> Self {
        self.clone().with(|spec| spec.is_standby = true)
    }

    /// Returns the lock's name, including the prefix.
    ///
    /// This is also its Redis key, unless the name could be one of another lock's keys, such as `{a}:queue`.
    #[must_use]
    pub fn name(&self) -> &str {
        self.spec.keys.full_name()
    }

    pub(crate) fn with(self, change: impl FnOnce(&mut Spec)) -> Self {
        let mut spec = Spec::clone(&self.spec);
        change(&mut spec);
        spec.cap_lease();
        Self { spec: Arc::new(spec), ..self }
    }

    /// Returns `true` if the current task is in the [scope](crate::Held::scope) of a hold of this lock.
    pub(crate) fn is_held_by_scope(&self) -> bool {
        scope::find(&self.driver, &self.spec.keys).is_some()
    }

    /// Returns whether a call that is made now would wait for the work that makes it.
    pub(super) fn nesting(&self) -> Nesting {
        scope::nesting(&self.driver, &self.spec.keys)
    }

    pub(crate) fn invalid(&self, message: String) -> Error {
        Error::invalid(message).with_lock(self.name())
    }

    /// Reads the holder and the length of the queue. Sends one command. See [`Seen`] for an example.
    ///
    /// # Errors
    ///
    /// Fails if the server refuses, or cannot be reached in three attempts. On a quorum, it also fails if the result
    /// depends on servers that do not answer.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. It changes nothing.
    #[doc(alias("is_locked", "isLocked"))]
    pub async fn inspect(&self) -> Result<Seen, Error> {
        engine::inspect(&self.driver.context, &self.spec.keys).await
    }

    /// Asks the holder in `seen` to finish, and returns without waiting for it. No later holder is affected.
    ///
    /// The holder learns of it through [`Held::stop_requested`](crate::Held::stop_requested), and keeps the lock until
    /// it releases it, so two jobs never overlap. If it does not react, [`force_release`](Self::force_release) is the
    /// next step. `reason` can be empty, and anyone who may read the lock can read it. A hold keeps its first request,
    /// also through a [hand-off](Guard::hand_off).
    ///
    /// The request is pushed if the holder's push connection is open. That is the case once the hold is a second old,
    /// except on a quorum, on Redis 6 and behind a proxy. Otherwise, or if the message is lost, the next renewal
    /// delivers it.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let lock = client.lock("report")?;
    /// # let holder = lock.acquire().await?;
    /// # tokio::spawn(async move { holder.stop_requested().await });
    /// let seen = lock.inspect().await?;
    /// match lock.request_stop(&seen, "database maintenance").await? {
    ///     leasehold::StopOutcome::Requested => lock.wait_until_free().await?,
    ///     outcome => println!("not asked: {outcome:?}"),
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`] if `reason` exceeds 256 bytes, in which case nothing is sent. It also fails if the server
    /// refuses or cannot be reached in three attempts, or if no majority of a quorum stores the request. If a reply or an
    /// acknowledgement is missing and the hold then ends, the call fails, because it is unknown whether the holder was asked.
    ///
    /// # Cancel safety
    ///
    /// After cancellation the holder may or may not have been asked. Calling this again is safe.
    #[doc(alias("interrupt", "revoke", "cancel"))]
    pub async fn request_stop(&self, seen: &Seen, reason: &str) -> Result<StopOutcome, Error> {
        limits::check_stop_reason(reason).map_err(|message| self.invalid(message))?;
        match seen {
            Seen::Held(hold) => self.ask_to_stop(hold.holder(), reason).await,
            Seen::Free { .. } | Seen::Resting(_) => Ok(StopOutcome::Changed),
            Seen::Foreign(_) => Ok(StopOutcome::Unsupported),
        }
    }

    pub(super) async fn ask_to_stop(
        &self,
        holder: &ClientHolder,
        reason: &str,
    ) -> Result<StopOutcome, Error> {
        limits::check_stop_reason(reason).map_err(|message| self.invalid(message))?;
        let context = &self.driver.context;
        let keys = &self.spec.keys;
        let outcome = engine::request_stop(context, keys, holder, reason).await?;
        if outcome == StopOutcome::Requested
            && let Err(error) = engine::stop_attempt(context, keys, holder.owner()).await
        {
            tracing::warn!(
                lock = self.name(),
                "if the holder runs a job and is killed, the run may be repeated: {error}"
            );
        }
        Ok(outcome)
    }

    /// Ends the hold in `seen` and serves the next waiter. Does nothing if the lock has changed hands since.
    ///
    /// The evicted holder is notified at once if its hold is older than a second or its client has waited in the last
    /// minute, and otherwise at its next renewal. Its work may still be running, and only a fencing token stops its
    /// writes. Try [`request_stop`](Self::request_stop) first. A [foreign value](crate::SeenForeign) is deleted,
    /// whatever it is.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let lock = client.lock("report")?;
    /// # let _holder = lock.acquire().await?;
    /// let seen = lock.inspect().await?;
    /// if lock.force_release(&seen).await? == leasehold::Evicted::Freed {
    ///     println!("evicted {seen:?}");
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails if the server refuses or cannot be reached in three attempts, if a lost reply leaves the result unknown,
    /// or if no majority of a quorum confirms the release. Fails with [`ErrorKind::WrongKind`] if another primitive
    /// uses the name.
    ///
    /// # Cancel safety
    ///
    /// After cancellation the inspected hold may or may not have ended. No other hold is affected.
    #[doc(alias("force_unlock", "forceUnlock"))]
    pub async fn force_release(&self, seen: &Seen) -> Result<Evicted, Error> {
        engine::evict(&self.driver.context, &self.spec.keys, seen).await
    }

    /// Waits until the current holder and all earlier waiters are done, without taking the lock.
    ///
    /// Callers that are next to each other in the queue pass together. Another client may hold the lock by the time this
    /// returns. In a [scope](crate::Held::scope) of this lock it would deadlock, so it fails with [`ErrorKind::Invalid`].
    ///
    /// While a lock is [hot](Self::max_wait), most calls wait in their clients. This method does not wait for those.
    #[doc = behaves_like!("Lock::acquire")]
    #[tracing::instrument(level = "debug", skip_all, fields(lock = self.name()))]
    pub async fn wait_until_free(&self) -> Result<(), Error> {
        if self.is_held_by_scope() {
            return Err(self
                .invalid("waiting would deadlock, because the enclosing scope holds this lock".to_owned()));
        }
        let spec = Arc::new(Spec { share: Share::UNTIL_FREE, ..Spec::clone(&self.spec) });
        let context = &self.driver.context;
        match engine::pass(context, &spec, self.nesting(), self.patience, self.on_wait.as_deref()).await? {
            Acquired::Held(()) => Ok(()),
            Acquired::Busy(busy) => Err(Error::from_busy(busy)),
        }
    }

    /// Waits until a latch or barrier lets the caller pass. Returns `false` if `within` elapses first.
    pub(crate) async fn wait_to_pass(&self, within: Option<Duration>) -> Result<bool, Error> {
        let patience = within.map_or(Patience::Unlimited, Patience::Limited);
        let result =
            engine::pass(&self.driver.context, &self.spec, Nesting::Elsewhere, patience, None).await?;
        Ok(matches!(result, Acquired::Held(())))
    }
}

/// # Using an existing hold
///
/// Re-enter a hold of this process, or take one over from another.
impl Lock {
    /// Re-enters the hold of `owner`, with the same token, without a command. See [`Owner`] for an example.
    ///
    /// It opens no [scope](crate::Held::scope), so the guard's work does not wait for concurrent calls. A nested
    /// `acquire` re-enters the hold only in the work of a [reentrant](crate::ClientBuilder::reentrant) client.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Lost`] if the hold is lost, and [`ErrorKind::Invalid`] if it was released or belongs to
    /// another lock.
    pub fn acquire_as(&self, owner: &Owner) -> Result<Guard, Error> {
        if owner.0.record.keys == self.spec.keys {
            Guard::from_held(owner.0.clone())
        } else {
            Err(self.invalid(format!("the owner holds another lock, {:?}", owner.lock())))
        }
    }

    /// Takes over a hold that another process has [handed off](Guard::hand_off). See [`HandOff`] for an example.
    ///
    /// The lock stays held throughout. The hold gets this handle's options and a larger fencing token. Its
    /// expiry is never moved earlier, except to the cap that this handle's [`max_hold`](Self::max_hold) sets.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Lost`] if the hold has ended or was already adopted, and [`ErrorKind::Invalid`] if it belongs to
    /// another lock or the client uses a quorum.
    ///
    /// It also fails if the server refuses, or cannot be reached in three attempts. The hold can then
    /// still be adopted. Once a request [may have changed the server](Error::may_have_changed_server), as when a
    /// replica does not acknowledge it, temporary failures are retried for one lease, and an error releases the lock.
    ///
    /// # Cancel safety
    ///
    /// If the server had already transferred the hold, cancelling releases the lock.
    #[tracing::instrument(level = "debug", skip_all, fields(lock = self.name()))]
    pub async fn adopt(&self, hand_off: &HandOff) -> Result<Guard, Error> {
        if hand_off.lock() != self.name() {
            return Err(self.invalid(format!("the hand-off is for another lock, {:?}", hand_off.lock())));
        }
        let timer = AcquireTimer::begin(&self.spec.class);
        let adopted = engine::adopt(&self.driver.context, &self.spec, hand_off).await;
        timer.end(if adopted.is_ok() { "acquired" } else { "failed" });
        Ok(Guard::new(self.driver.clone(), adopted?))
    }
}

/// Returns the `outcome` label for the metrics.
pub(super) fn outcome_label<T>(result: &Result<T, Error>) -> &'static str {
    let Err(error) = result else { return "acquired" };
    match error.busy() {
        Some(busy) if busy.is_queue_full() => "queue_full",
        Some(_) => "busy",
        None if error.kind() == ErrorKind::QueueFull => "queue_full",
        None => "failed",
    }
}

impl fmt::Debug for Lock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lock")
            .field("name", &self.name())
            .field("kind", &self.spec.lease_kind)
            .field("lease", &self.spec.lease)
            .field("max_hold", &self.spec.max_hold)
            .field("max_wait", &self.patience.max_wait())
            .finish_non_exhaustive()
    }
}
