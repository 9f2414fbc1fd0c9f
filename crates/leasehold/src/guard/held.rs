//! A view of a hold's state and fencing token, which does not keep the hold alive.

use std::fmt;
use std::future::pending;
use std::sync::{Arc, Weak};
use std::time::Duration;

use leasehold_fencing::Token;
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;
use tracing::{Span, info_span};

use super::turn::Turn;
use crate::base::{HoldEnd, HoldState, LostReason, States};
use crate::engine::{self, Driver, Record, Stop};
use crate::job_records::SlotAttempt;
use crate::types::Error;

/// The `tracing` target of the span in which a user's work runs.
pub(super) const SPAN_TARGET: &str = "leasehold::hold";

/// A view of a hold, for reading its token and watching its state from any task. It does not keep the lock held.
///
/// [`Guard`](crate::Guard) dereferences to it, and [`Lock::run`](crate::Lock::run) passes one to the work.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # let guard = client.lock("report")?.acquire().await?;
/// let held = guard.held();
/// tokio::spawn(async move { println!("{} was {}", held.lock(), held.ended().await) });
/// # Ok(()) }
/// ```
#[derive(Clone)]
pub struct Held {
    pub(crate) driver: Arc<Driver>,
    pub(crate) record: Arc<Record>,
    /// Set only in the view that the work of a slot receives.
    pub(crate) work: Option<Arc<SlotWork>>,
    /// The turn of the call whose work has this view, if that call has re-entered the hold and is still running.
    pub(crate) turn: Weak<Turn>,
    /// Where the work of a call that has re-entered the hold gets its requests to stop.
    pub(crate) reentry_stop: Option<Arc<Stop>>,
}

/// What the work of a slot shares with its caller.
pub(crate) struct SlotWork {
    pub(crate) attempt: SlotAttempt,
    /// The description that is recorded if the work fails.
    pub(crate) error: Mutex<Option<String>>,
}

/// # Token and state
///
/// Read the hold's fencing token, and learn when the hold ends.
impl Held {
    /// Returns the fencing token, which is larger than that of every earlier holder.
    ///
    /// Send it with each write to a store that rejects smaller tokens. **Do not do that for a reader or a semaphore's permit.**
    /// Several such holds exist at once, and the store would reject all but the newest.
    ///
    /// The token stays the same for the whole hold, unless
    /// [`claim_or_repair`](leasehold_fencing::claim_or_repair) replaces it.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let guard = client.lock("report")?.acquire().await?;
    /// let header = ("Fence-Token", guard.token().to_string());
    /// # Ok(()) }
    /// ```
    #[doc(alias("fencing_token"))]
    #[must_use]
    pub fn token(&self) -> Token {
        self.record.token()
    }

    /// Returns `true` until the hold is released, or the client considers it lost. Sends nothing. Once it is `false`, it
    /// stays `false`.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let guard = client.lock("report")?.acquire().await?;
    /// # let batches = [1, 2, 3];
    /// for batch in batches.iter().take_while(|_| guard.is_held()) {
    ///     println!("processing {batch}");
    /// }
    /// # Ok(()) }
    /// ```
    #[doc(alias("isHeldByCurrentThread"))]
    #[must_use]
    pub fn is_held(&self) -> bool {
        matches!(self.state(), HoldState::Safe | HoldState::AtRisk { .. })
    }

    /// Waits until the hold is lost, and returns the reason. Never completes if the hold is released first, so a task
    /// that waits for nothing else should use [`ended`](Self::ended).
    ///
    /// Expiry is reported before another client can acquire the lock. Deletion, eviction, failover and forced release
    /// are reported afterwards, by a push message or at the next renewal (at most a third of the lease later). The
    /// background thread detects the loss, so a blocked runtime delays only the task that awaits this future.
    ///
    /// To stop work at a loss, use [`timeout`](Self::timeout). After a pause of the process, a `select!` with this future
    /// can poll the work past the hold's deadline.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let guard = client.lock("report")?.fixed(std::time::Duration::from_secs(1))?.acquire().await?;
    /// let reason = guard.lost().await;
    /// eprintln!("lost {}: {reason}", guard.lock());
    /// # Ok(()) }
    /// ```
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. The next call reports a loss that a cancelled one missed.
    pub async fn lost(&self) -> LostReason {
        match self.ended().await {
            HoldEnd::Lost(reason) => reason,
            HoldEnd::Released | HoldEnd::HandedOff => pending().await,
        }
    }

    /// Returns a token that is cancelled when work under the hold must stop. Give it to the work's tasks and threads.
    ///
    /// It is cancelled when the hold is lost. If any work under the hold has panicked or was dropped, it is also cancelled
    /// when the hold ends, before the release is sent. Dropping a call of `run` or `once`, or the loop of an election or
    /// scheduler, drops its work. Dropping a call of `run_spawned` does not.
    ///
    /// Nested calls share the token of their hold, so one that is dropped cancels nothing while the enclosing work continues.
    ///
    /// No other release cancels it. To wait for any end of the hold, use [`ended`](Self::ended).
    ///
    /// Do not wrap [`Guard::run`](crate::Guard::run) in [`run_until_cancelled`](CancellationToken::run_until_cancelled).
    /// `run` already stops at a loss, and the wrapper discards finished work if a timeout has dropped a nested `run` of the
    /// same lock.
    #[must_use]
    pub fn cancellation_token(&self) -> CancellationToken {
        let _ = self.state();
        self.record.cancellation_token()
    }

    /// Reports that the work is still advancing, which restarts the [`stall_after`](crate::Lock::stall_after) timer.
    ///
    /// It sends nothing, and is cheap enough to call for every item. It has no effect without that option, or once the
    /// hold has stalled.
    pub fn progress(&self) {
        self.record.progress(self.driver.context.now());
    }

    /// Returns how long the hold is certain to last if it is not renewed, or zero if it has ended.
    ///
    /// Margins for clock drift and late timers are already subtracted. The result never exceeds what is left of
    /// [`max_hold`](crate::Lock::max_hold) or [`stall_after`](crate::Lock::stall_after).
    #[doc(alias("ttl"))]
    #[must_use]
    pub fn remaining(&self) -> Duration {
        if self.is_held() { self.record.remaining(self.driver.context.now()) } else { Duration::ZERO }
    }

    /// Checks with the server that the lock is still held, and returns the [remaining](Self::remaining) time.
    ///
    /// This also renews the lease, unless the lease is fixed.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Lost`](crate::ErrorKind::Lost) if the hold is lost, and
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if it was released or handed off. Any other error leaves
    /// the hold unchanged.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. The lease may have been renewed.
    pub async fn confirm(&self) -> Result<Duration, Error> {
        engine::confirm(&self.driver.context, &self.record, None).await
    }

    /// Returns a new span for work that runs under this hold.
    pub(crate) fn span(&self) -> Span {
        info_span!(target: SPAN_TARGET, "hold", lock = self.lock(), token = self.record.sequence())
    }

    /// Returns the lock's name, including the prefix.
    #[must_use]
    pub fn lock(&self) -> &str {
        self.record.keys.full_name()
    }

    /// Waits until the hold ends in any way, and returns how it has ended. A loss is reported as by
    /// [`lost`](Self::lost).
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let guard = client.lock("report")?.acquire().await?;
    /// let held = guard.held();
    /// let watcher = tokio::spawn(async move {
    ///     if let leasehold::HoldEnd::Lost(reason) = held.ended().await {
    ///         eprintln!("lost {}: {reason}", held.lock());
    ///     }
    /// });
    /// guard.release().await?.into_result()?;
    /// watcher.await?; // the task ends with the hold
    /// # Ok(()) }
    /// ```
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. The next call reports an end that a cancelled one missed.
    pub async fn ended(&self) -> HoldEnd {
        // Reading the state records an expiry whose timer has not fired yet.
        let _ = self.state();
        self.record.ended().await
    }

    /// Returns the current state of the hold.
    #[must_use]
    pub fn state(&self) -> HoldState {
        engine::hold_state(&self.driver.context, &self.record)
    }

    /// Returns a watcher that reports each change of [`state`](Self::state).
    #[must_use]
    pub fn states(&self) -> States {
        // Reading the state records an expiry whose timer has not fired yet.
        let _ = self.state();
        States::new(self.record.states(self.driver.context.now()))
    }

    /// Returns the slot and the number of the attempt, if this is the view that [`Lock::once`](crate::Lock::once)
    /// passed to its work. See [`SlotAttempt`] for an example.
    #[must_use]
    pub fn slot_attempt(&self) -> Option<&SlotAttempt> {
        self.work.as_ref().map(|work| &work.attempt)
    }

    /// Sets the description that [`Lock::once`](crate::Lock::once) records if its work then returns an error. The
    /// default is the name of the error's type. It sends nothing, and has no effect in any other view.
    ///
    /// It is formatted with `{:#}`, which includes the causes of an `anyhow::Error`.
    /// The first 512 bytes are kept, and anyone who may read the lock can read them.
    ///
    /// ```
    /// # async fn write_report() -> std::io::Result<()> { Ok(()) }
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let (lock, slot) = (client.lock("report")?, leasehold::Slot::named("today", std::time::Duration::from_secs(90 * 24 * 3600))?);
    /// let result = lock.once(&slot, async |held| {
    ///     write_report().await.inspect_err(|error| held.describe_failure(error))
    /// }).await?;
    /// # Ok(()) }
    /// ```
    pub fn describe_failure(&self, error: impl fmt::Display) {
        if let Some(work) = &self.work {
            let error = format!("{error:#}");
            *work.error.lock() = Some(error);
        }
    }

    /// Returns the owner ID that other clients see in [`Lock::inspect`](crate::Lock::inspect).
    #[must_use]
    pub fn owner_id(&self) -> String {
        self.record.owner.to_string()
    }

    /// Returns the number if this is a [numbered permit](crate::NumberedPermits).
    #[must_use]
    pub fn permit_number(&self) -> Option<u32> {
        self.record.number().map(u32::from)
    }

    /// Returns the number of guards that share this hold, which grows with each [re-entry](crate::Guard::reenter).
    /// Sends nothing.
    ///
    /// The count is zero after the last release or a hand-off. A loss does not change it.
    #[doc(alias("getHoldCount"))]
    #[must_use]
    pub fn hold_count(&self) -> u32 {
        self.record.guards()
    }
}

impl fmt::Debug for Held {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Held")
            .field("lock", &self.lock())
            .field("token", &self.record.sequence())
            .field("state", &self.record.state(self.driver.context.now()))
            .finish_non_exhaustive()
    }
}
