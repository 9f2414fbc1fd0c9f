//! The guard of a single hold. A hold that is re-entered has several guards, and the last one releases it.

use std::fmt;
use std::ops::Deref;
use std::pin::pin;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use std::time::Duration;

use super::held::Held;
use super::scope;
use super::turn::{NoTurn, Turn};
use super::work::while_held;
use crate::backend::api::Share;
use crate::base::{HoldState, Kind, Outcome};
use crate::engine::{self, CallStart, Driver, Record, RunningAttempt, Spec, Stop};
use crate::job_records::SlotAttempt;
use crate::types::{Busy, Error, HandOff, Refused, Remaining, limits};

/// A held lock. It dereferences to [`Held`], which has the token and the state.
///
/// The background thread renews the lease until the guard is released or dropped, whatever the caller's runtime is
/// doing. A task that hangs therefore keeps its lock; [`max_hold`](crate::Lock::max_hold) sets a limit.
///
/// Dropping the guard releases the lock in the background. It never blocks or panics, and needs no runtime. A runtime
/// that shuts down waits up to 2 s for such releases, so a guard that is alive when `main` returns is released.
/// Prefer [`release`](Self::release), which reports whether the lock was held to the end.
///
/// The lock stays taken until its lease expires if the process ends through `process::exit` or a fatal signal. The same
/// can happen if the guard is dropped after the last runtime has shut down, because nothing then waits for the release.
/// On a platform that freezes a function after its reply, such as AWS Lambda, await each `release`.
///
/// A guard in a future is dropped with that future, even if a write is still in flight. If a timeout or a closed
/// connection can drop the future, do the work in [`run_spawned`](Self::run_spawned).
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
    /// This guard relies on the write side of a read-write lock, and is counted among the hold's writers.
    is_writer: AtomicBool,
    /// The attempt of a job for which this guard was acquired. It is dropped before `entry`, so that the call that gets the
    /// next turn does not count as nested in it.
    attempt: Option<RunningAttempt>,
    entry: Entry,
    /// The start of the call that will run work under this guard, if that call has had to wait.
    call_start: Option<CallStart>,
}

/// Whether a guard must wait for concurrent calls in its scope before it runs work.
enum Entry {
    /// The guard has acquired the lock, or was created explicitly from another guard or an owner.
    Direct,
    /// The guard has re-entered the hold of a scope, with this share and time limit.
    NeedsTurn {
        share: u64,
        max_wait: Option<Duration>,
    },
    HasTurn {
        _turn: Arc<Turn>,
    },
}

impl Guard {
    pub(crate) fn new(driver: Arc<Driver>, record: Arc<Record>) -> Self {
        let share = record.share();
        Self::with_share(Held { driver, record, work: None, turn: Weak::new(), reentry_stop: None }, share)
    }

    /// Creates a guard that the hold already counts.
    fn with_share(held: Held, share: u64) -> Self {
        let guard = Self {
            held,
            released: false,
            is_writer: AtomicBool::new(false),
            attempt: None,
            entry: Entry::Direct,
            call_start: None,
        };
        if share == Share::WRITER.count {
            guard.start_writing();
        }
        guard
    }

    /// Re-enters the hold if the current task is in its [scope](Held::scope). Returns `None` otherwise.
    pub(crate) fn from_scope(
        driver: &Arc<Driver>,
        spec: &Spec,
        max_wait: Option<Duration>,
    ) -> Option<Result<Self, Error>> {
        let held = scope::find(driver, &spec.keys)?;
        let share = spec.share.count;
        Some(Self::add_to(held, share).and_then(|mut guard| {
            // The guard already counts as a writer, so the hold cannot be downgraded after this check.
            if guard.record.share() < share {
                let message = "waiting would deadlock, because the enclosing scope holds a smaller share; \
                               upgrade that hold, or acquire the larger share first";
                return Err(Error::invalid(message).with_lock(guard.lock()));
            }
            guard.entry = Entry::NeedsTurn { share, max_wait };
            Ok(guard)
        }))
    }

    /// Adds a guard to a hold, unless the hold has ended.
    pub(crate) fn from_held(held: Held) -> Result<Self, Error> {
        let share = held.record.share();
        Self::add_to(held, share)
    }

    fn add_to(held: Held, share: u64) -> Result<Self, Error> {
        let error = match held.state() {
            HoldState::Safe | HoldState::AtRisk { .. } if held.record.add_guard() => {
                return Ok(Self::with_share(held, share));
            }
            HoldState::Lost(reason) => Error::lost(reason),
            _ => Error::invalid("the hold was released, so it cannot be re-entered"),
        };
        Err(error.with_lock(held.lock()))
    }

    /// Waits until concurrent calls in the scope leave room for this guard's work, and fails if the hold ends first.
    /// Does nothing outside a scope.
    pub(crate) async fn take_turn(&mut self) -> Result<(), Error> {
        let Entry::NeedsTurn { max_wait, .. } = self.entry else { return Ok(()) };
        self.note_call_start();
        // Boxed, because this rare wait would otherwise enlarge the future of every `run`.
        Box::pin(async {
            let held = self.held();
            let result = while_held(pin!(self.wait_for_turn(max_wait)), || held.state(), held.ended()).await;
            result.map_err(|reason| Error::lost(reason).with_lock(held.lock()))?
        })
        .await
    }

    /// Like [`take_turn`](Self::take_turn), but waits without a limit, and also after the hold has ended.
    #[cfg(feature = "blocking")]
    pub(crate) async fn take_turn_without_limit(&mut self) -> Result<(), Error> {
        self.note_call_start();
        self.wait_for_turn(None).await
    }

    async fn wait_for_turn(&mut self, max_wait: Option<Duration>) -> Result<(), Error> {
        let Entry::NeedsTurn { share, .. } = self.entry else { return Ok(()) };
        // A reader may have been upgraded since it re-entered.
        let share = if *self.is_writer.get_mut() { Share::WRITER.count } else { share };
        let enclosing = scope::innermost_view(&self.held).turn.upgrade();
        let turn = Turn::take(&self.record, enclosing, share, max_wait).await;
        let turn = Arc::new(turn.map_err(|refusal| self.turn_error(&refusal))?);
        self.held.turn = Arc::downgrade(&turn);
        self.entry = Entry::HasTurn { _turn: turn };
        Ok(())
    }

    fn turn_error(&self, refusal: &NoTurn) -> Error {
        let error = match refusal {
            NoTurn::Busy => {
                let busy = Busy { is_in_scope: true, ..Busy::new(Remaining::For(self.remaining()), None) };
                Error::from_busy(busy.with_lock(self.lock()))
            }
            NoTurn::NoRuntime(error) => error.clone(),
            NoTurn::WouldDeadlock => Error::invalid(
                "waiting could deadlock, because the enclosing call has a smaller share and concurrent calls use \
                 the rest; request the larger share in the enclosing call",
            ),
        };
        error.with_lock(self.lock())
    }

    /// Records that the call for which this guard was acquired began at `start`.
    pub(crate) fn set_call_start(&mut self, start: CallStart) {
        self.call_start = Some(start);
    }

    /// Records that the call starts now, unless it has started earlier.
    pub(super) fn note_call_start(&mut self) {
        self.call_start.get_or_insert_with(CallStart::now);
    }

    pub(super) fn take_call_start(&mut self) -> CallStart {
        self.call_start.take().unwrap_or_else(CallStart::now)
    }

    pub(super) fn set_reentry_stop(&mut self, stop: Option<Arc<Stop>>) {
        self.held.reentry_stop = stop;
    }

    pub(super) fn has_turn(&self) -> bool {
        matches!(self.entry, Entry::HasTurn { .. })
    }

    /// Makes other attempts under the hold count as nested in `attempt`, until this guard or the returned value is dropped.
    pub(crate) fn begin_attempt(&mut self, attempt: &SlotAttempt) -> RunningAttempt {
        let running = self.held.record.usage().attempts.insert(attempt);
        self.attempt.insert(running).clone()
    }

    fn start_writing(&self) {
        let mut usage = self.record.usage();
        if !self.is_writer.swap(true, Relaxed) {
            usage.writers += 1;
        }
    }

    fn stop_writing(&self) {
        if self.is_writer.swap(false, Relaxed) {
            self.record.usage().writers -= 1;
        }
    }

    /// Releases the lock, and reports whether it was held to the end. See [`Outcome`] for an example.
    ///
    /// If the hold has other guards, the last one releases it. If the server does not reply, the result is
    /// [`Outcome::Unknown`] and not an error, because the work remains valid and the lease still ends the hold. The call
    /// returns that after three attempts, which take about 3 s with the default
    /// [command timeout](crate::ClientBuilder::command_timeout).
    ///
    /// # Errors
    ///
    /// Fails if the server refuses permanently, for example after a permission was revoked. The hold has still
    /// ended for this process, and the lock is freed when the lease expires.
    ///
    /// Fails with [`Foreign`](crate::ErrorKind::Foreign) if other data was written to the lock's key during the hold. The
    /// hold has ended, and the data stays without an expiry. With several holders, only the last release reports this.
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
        warn_if_unreleased(&self.release().await);
    }

    /// Returns a view of the hold that does not keep it alive.
    #[must_use]
    pub fn held(&self) -> Held {
        self.held.clone()
    }

    /// Moves the end of the lease to `duration` from now if that is later, and returns the remaining time.
    ///
    /// A renewed hold returns to its usual lease at the next renewal that is due.
    ///
    /// This moves neither [`max_hold`](crate::Lock::max_hold) nor [`stall_after`](crate::Lock::stall_after). For work of
    /// unknown length, use `stall_after` instead of `max_hold`, and call [`progress`](Held::progress) for each batch.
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
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if `duration` is not a valid lease or the hold was handed off, and
    /// [`ErrorKind::Lost`](crate::ErrorKind::Lost) if the hold is lost. After any other error, the hold keeps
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

    /// Returns another guard of the same hold, without a command. The last guard releases the lock.
    #[doc(alias("reentrant"))]
    pub fn reenter(&self) -> Self {
        // Cannot fail, because this guard keeps the count above zero.
        self.held.record.add_guard();
        let guard = Self::with_share(self.held.clone(), Share::READER.count);
        if self.is_writer.load(Relaxed) {
            guard.start_writing();
        }
        guard
    }

    /// Returns a handle with which other code can re-enter this hold. See [`Owner`].
    #[must_use]
    pub fn owner(&self) -> Owner {
        Owner(self.held.clone())
    }

    /// Turns a writer into a reader without releasing the lock. Readers at the front of the queue enter at once.
    ///
    /// It does nothing for a reader. See [`RwLock`](crate::RwLock) for an example.
    ///
    /// After [re-entry](Self::reenter), the hold stays a writer while another of its guards is one, so nested code
    /// cannot admit readers under its caller. The hold becomes a reader when this is called and no such guard is left.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if this is not a read-write lock, and
    /// [`ErrorKind::Lost`](crate::ErrorKind::Lost) if the hold is lost. After any other error, treat the hold as a reader.
    ///
    /// # Cancel safety
    ///
    /// After cancellation the hold may be a reader or a writer. Treat it as a reader, or call this again.
    pub async fn downgrade(&self) -> Result<(), Error> {
        self.ensure_rw_lock()?;
        self.stop_writing();
        let change = {
            let usage = self.record.usage();
            if usage.writers > 0 {
                drop(usage);
                return engine::ensure_held(&self.driver.context, &self.record);
            }
            // `usage` is still locked, so a guard that becomes a writer on another thread comes after this change.
            engine::change_share(&self.driver.context, &self.record, Share::READER)
        };
        change.await.map(drop)
    }

    /// Turns the only reader into the writer without releasing the lock, ahead of any queued writer.
    ///
    /// The inner result is [`Refused::OtherReaders`] if there are other readers. It does not wait for them, because two
    /// upgrading readers would deadlock. In that case release the lock, call [`write`](crate::RwLock::write), and read
    /// the data again. See [`Refused`] for an example.
    #[doc = behaves_like!("Guard::downgrade")]
    pub async fn try_upgrade(&self) -> Result<Result<(), Refused>, Error> {
        self.ensure_rw_lock()?;
        // The guard counts as a writer from now on. Otherwise another guard's downgrade could undo the upgrade before
        // its reply arrives.
        let was_writer = self.is_writer.load(Relaxed);
        self.start_writing();
        let result = engine::change_share(&self.driver.context, &self.record, Share::WRITER).await;
        if !was_writer && !matches!(result, Ok(true)) {
            self.stop_writing();
        }
        Ok(Refused::OtherReaders.unless(result?))
    }

    /// Gives the hold to another process, which must [adopt](crate::Client::adopt) it before the lease expires. Sends
    /// nothing. See [`HandOff`] for an example.
    ///
    /// This client stops renewing the hold, and dropping the guard does nothing. If the hold is not adopted in time,
    /// this client frees the lock, or the lease expires. Closing the client does not free it.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Lost`](crate::ErrorKind::Lost) if the hold is lost.
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if it was already handed off, is not of a [`Lock`](crate::Lock), is
    /// on a quorum, has other guards, or has less than a third of its lease
    /// left (see [`confirm`](Held::confirm) and [`confirm_first`](crate::Lock::confirm_first)). The guard then keeps
    /// the hold, which is why this method does not consume it.
    pub fn hand_off(&self) -> Result<HandOff, Error> {
        engine::hand_off(&self.held.driver.context, &self.held.record)
    }

    fn ensure_rw_lock(&self) -> Result<(), Error> {
        if self.record.keys.kind() != Kind::RwLock {
            let message = "only a read-write lock can be upgraded or downgraded";
            return Err(Error::invalid(message).with_lock(self.lock()));
        }
        Ok(())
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
        self.stop_writing();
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

/// A handle for re-entering a hold with [`Lock::acquire_as`](crate::Lock::acquire_as). It does not keep the lock held.
///
/// Nested code that calls `run` or `acquire` needs [`Held::scope`] instead, also in another task.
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

/// Logs the error of a release whose result no caller receives.
pub(crate) fn warn_if_unreleased(release: &Result<Outcome, Error>) {
    if let Err(error) = release {
        tracing::warn!(
            lock = error.lock(),
            "cannot release the lock, so it stays taken until its lease expires: {error}"
        );
    }
}
