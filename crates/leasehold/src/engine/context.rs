//! The settings and state that a client's handles and tasks share.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::runtime::Handle;
use tokio::sync::{Notify, mpsc};
use tokio::task::unconstrained;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use uuid::Uuid;

use super::shutdown::ShutdownHooks;
use super::state::{
    CleanupQueue, Crowds, EnclosingWork, HoldEnding, InFlight, Lateness, PendingReleases, ReleaseDelays,
    ReleaseJob, ReleaseKind, ReportedOutage, RequestKind, RequestLimits, SharedTries, Table, UnservedCall,
    Watches, Work,
};
use crate::backend::api::{Admit, Backend, BackendError, Priority};
use crate::base::backstop::Backstop;
use crate::base::warning_limit::{BurstLimit, WarningLimit};
use crate::base::{Arrival, Background, Backoff, Clock, Keys, Moment, OwnerId, Rng};
use crate::types::{Error, ErrorKind, Phase};

/// The client options that the engine uses.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Settings {
    /// How long the client waits for the reply to one request.
    pub(crate) command_timeout: Duration,
    /// The delays between the retries of a failed request.
    pub(crate) backoff: Backoff,
    /// The smallest safety margin that is subtracted from a deadline.
    pub(crate) margin: Duration,
    /// Whether work runs in the scope of its own locks.
    pub(crate) is_reentrant: bool,
}

/// The shared part of a client. Tasks own this directly, and handles own it through the driver.
pub(crate) struct Context {
    pub(crate) backend: Arc<dyn Backend>,
    pub(crate) settings: Settings,
    pub(crate) clock: Clock,
    /// The background releases that have not been attempted yet. New requests for the same name wait for them.
    pub(crate) releases: Arc<PendingReleases>,
    /// Counts the calls that run work, for which `close` waits.
    pub(crate) calls: TaskTracker,
    /// The number of those calls whose work closing does not ask to stop at once.
    pub(super) calls_asked_later: AtomicUsize,
    /// When `close` was first called.
    pub(super) closing_since: OnceLock<Moment>,
    /// Cancelled when `close` is called.
    pub(super) closing: CancellationToken,
    /// Cancelled when closing has so little time left that no release may be delayed.
    pub(super) delays_ended: CancellationToken,
    /// Part of every owner ID, by which the client recognizes its own owners in replies and push messages.
    pub(crate) client_id: Uuid,
    pub(super) rng: Rng,
    /// Passes releases to the cleanup task, and counts the unfinished ones so that `close` can wait for them.
    pub(super) cleanup: CleanupQueue,
    pub(super) hooks: Arc<ShutdownHooks>,
    /// Wakes the renewal task when work becomes due earlier than it planned to wake.
    pub(super) wake_renewal: Notify,
    /// Ends expired holds while the renewal task cannot run.
    pub(super) backstop: Option<Arc<Backstop>>,
    /// Wakes the recheck task when a timer is set earlier than it planned to wake, or waiters must rejoin a queue.
    pub(super) wake_recheck: Notify,
    /// Wakes the watch task when a lock must be read or untracked.
    pub(super) wake_watch: Notify,
    /// Wakes the check of shared holds when one of their records has changed.
    pub(super) wake_share_check: Notify,
    /// The calls that wait in the client, because their lock is hot.
    pub(super) crowds: Crowds,
    /// The tries that wait for the request of another.
    pub(crate) tries: SharedTries,
    /// The locks whose state callers follow without acquiring them. The watch task reads them from the server.
    pub(super) watches: Mutex<Watches>,
    /// How late the renewal timer has recently fired, which `margin` allows for.
    pub(super) lateness: Mutex<Lateness>,
    /// Limits how often the client warns that a call was dropped while the user's code ran under its hold.
    pub(super) abandoned_work: Mutex<WarningLimit>,
    pub(super) release_delays: Mutex<ReleaseDelays>,
    /// The lock and the occurrence that each scheduler has last reached.
    #[cfg(feature = "schedule")]
    pub(crate) reached_slots: Mutex<std::collections::HashSet<(Arc<str>, std::time::SystemTime)>>,
    /// Limits how often the client warns that work continues beside the spawned work that it has started.
    pub(super) detached_work: Mutex<WarningLimit>,
    /// Limits how often the client warns that it has given up a background release.
    pub(super) failed_releases: Mutex<WarningLimit>,
    /// Limits how often the client warns that a waiting call retries because the server is unavailable.
    pub(super) outage_retries: Mutex<WarningLimit>,
    /// The same for a call that retries because too little of its lease was left.
    pub(super) lease_retries: Mutex<WarningLimit>,
    /// The outage whose end the client has yet to log.
    pub(super) outage: ReportedOutage,
    /// Limits how often the client warns that a renewal has failed.
    pub(super) holds_at_risk: Mutex<BurstLimit>,
    request_limits: RequestLimits,
    /// The mutex does not poison. A panic during an update can affect one owner, but must not stop all others.
    ///
    /// Nothing may log while it is locked, because the backstop needs it while the log's writer blocks.
    table: Arc<Mutex<Table>>,
    /// The counter that makes each of this client's owner IDs unique.
    next_owner: AtomicU64,
    /// The process that has the background thread. Any other process is a forked child.
    process_id: Option<u32>,
}

impl Context {
    pub(super) fn new(
        backend: Arc<dyn Backend>,
        client_id: Uuid,
        settings: Settings,
        jobs: mpsc::UnboundedSender<ReleaseJob>,
        background: &Background,
    ) -> Self {
        let clock = background.clock().clone();
        let table = Arc::new(Mutex::new(Table::new(clock.clone())));
        let releases = Arc::default();
        Self {
            hooks: Arc::new(ShutdownHooks::new(Arc::clone(&table), Arc::clone(&releases), background)),
            backend,
            settings,
            clock,
            releases,
            calls: TaskTracker::new(),
            calls_asked_later: AtomicUsize::new(0),
            closing_since: OnceLock::new(),
            closing: CancellationToken::new(),
            delays_ended: CancellationToken::new(),
            client_id,
            // The random numbers only add jitter to delays. Half of the client's UUID gives each client its own seed.
            rng: Rng::new(client_id.as_u64_pair().1),
            cleanup: CleanupQueue::new(jobs),
            wake_renewal: Notify::new(),
            backstop: background.backstop().cloned(),
            wake_recheck: Notify::new(),
            wake_watch: Notify::new(),
            wake_share_check: Notify::new(),
            crowds: Crowds::default(),
            tries: SharedTries::default(),
            watches: Mutex::default(),
            lateness: Mutex::default(),
            abandoned_work: Mutex::default(),
            release_delays: Mutex::default(),
            #[cfg(feature = "schedule")]
            reached_slots: Mutex::default(),
            detached_work: Mutex::default(),
            failed_releases: Mutex::default(),
            outage_retries: Mutex::default(),
            lease_retries: Mutex::default(),
            outage: ReportedOutage::default(),
            holds_at_risk: Mutex::default(),
            request_limits: RequestLimits::default(),
            table,
            next_owner: AtomicU64::new(1),
            process_id: background.process_id(),
        }
    }

    /// Reads the client's clock.
    pub(crate) fn now(&self) -> Moment {
        self.clock.now()
    }

    /// Returns `true` in a forked child, which has no background thread and shares its sockets with the parent.
    pub(crate) fn is_forked(&self) -> bool {
        // The ID is `None` if the tasks run on the caller's runtime instead of the background thread.
        self.process_id.is_some_and(|id| id != std::process::id())
    }

    pub(crate) fn ensure_not_forked(&self) -> Result<(), Error> {
        if self.is_forked() {
            let message =
                "this client was created before the process forked; create a new client in the child";
            return Err(Error::new(ErrorKind::Closed, message));
        }
        Ok(())
    }

    /// Fails if the backend's requests would panic because the caller has no runtime.
    pub(crate) fn ensure_runtime_for_requests(&self) -> Result<(), Error> {
        if !self.backend.needs_runtime() {
            return Ok(());
        }
        // A runtime would not help the caller of a closed client.
        ensure_runtime()
            .map_err(|error| if self.is_closing() { BackendError::closed().into() } else { error })
    }

    /// Like [`ensure_runtime_for_requests`](Self::ensure_runtime_for_requests), but the error names the lock.
    pub(super) fn ensure_can_send(&self, keys: &Keys) -> Result<(), Error> {
        self.ensure_runtime_for_requests().map_err(|error| error.with_lock(keys.full_name()))
    }

    /// Returns whether work under this lock re-enters it without an explicit scope.
    pub(crate) fn reenters_automatically(&self, keys: &Keys) -> bool {
        self.settings.is_reentrant && !keys.kind().has_permits()
    }

    /// Returns how long the first pause at the server of `keys` has delayed a call since `started`.
    pub(crate) fn first_pause_since(&self, keys: &Keys, started: Moment) -> Duration {
        self.backend.status(keys).first_pause_between(started, self.now())
    }

    /// Returns `true` once `close` has been called.
    pub(crate) fn is_closing(&self) -> bool {
        self.closing.is_cancelled()
    }

    /// Waits until `close` has been called.
    pub(crate) async fn until_closing(&self) {
        self.closing.cancelled().await;
    }

    /// Returns the work of this client that the current thread is running or polling, unless closing has interrupted it.
    pub(super) fn current_work(&self) -> Option<Arc<Work>> {
        let work = EnclosingWork::current_of(self.client_id)?;
        let lifecycle = self.table().lifecycle;
        work.continues_in(lifecycle).then_some(work)
    }

    pub(super) fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock()
    }

    /// Returns an owner ID that has never been used.
    pub(crate) fn new_owner(&self) -> OwnerId {
        self.owner_id(self.next_owner.fetch_add(1, Ordering::Relaxed))
    }

    /// Returns the full ID of the owner that the table stores under `count`.
    pub(super) fn owner_id(&self, count: u64) -> OwnerId {
        OwnerId { client: self.client_id, count }
    }

    /// Returns the safety margin for a new deadline, which grows when timers have recently fired late.
    pub(super) fn margin(&self, now: Moment) -> Duration {
        self.settings.margin.max(self.lateness.lock().max(now))
    }

    /// Returns the delay before retry number `retry`, counted from zero.
    pub(super) fn retry_delay(&self, retry: u32) -> Duration {
        self.settings.backoff.delay(retry, &self.rng)
    }

    pub(crate) async fn back_off(&self, retry: u32) {
        tokio::time::sleep(self.retry_delay(retry)).await;
    }

    /// Waits for room in the server's window for a recheck or a cleanup, which precede new calls.
    pub(super) async fn admit_continuation(&self, keys: &Keys) -> Result<(), BackendError> {
        let priority = Priority::Continuation;
        if self.backend.try_admit(keys, priority) {
            return Ok(());
        }
        self.backend.admit(Admit { keys, priority, arrival: Arrival::at(self.now()) }).await
    }

    /// Waits until the server of `keys` has fewer requests of this kind in flight than their limit.
    pub(super) async fn begin_request(&self, kind: RequestKind, keys: &Keys) -> InFlight {
        self.request_limits.enter(kind, self.backend.address_of(keys)).await
    }

    /// Like [`begin_request`](Self::begin_request), but gives up after `limit`.
    pub(super) async fn begin_request_within(
        &self,
        kind: RequestKind,
        keys: &Keys,
        limit: Duration,
    ) -> Option<InFlight> {
        // As for the limit itself, tokio's budget would make many timers in one task take quadratic time.
        unconstrained(tokio::time::timeout(limit, self.begin_request(kind, keys))).await.ok()
    }

    /// Records a call that has ended without a hold. This can log, so neither the table nor a crowd may be locked.
    pub(super) fn note_unserved(&self, call: UnservedCall<'_>) {
        // A shutdown ends all waiting calls, which says nothing about the load.
        if self.is_closing() {
            return;
        }
        if call.unserved.is_dropped() {
            self.release_delays.lock().note_dropped_wait(&call.spec.keys, self.now());
        }
        self.crowds.note_unserved(call, self.backend.status(&call.spec.keys).overloaded_at, self.now());
    }

    /// Passes a release to the cleanup task. The table must not be locked, because a runtime that is shutting down
    /// drops the new hook at once, and its destructor locks the table.
    pub(super) fn queue_release(&self, mut job: ReleaseJob) {
        // A forked child has only a copy of the hold. The parent process still uses the lock.
        if self.is_forked() {
            return;
        }
        // Register the release before it is queued, so that the caller's next request waits for it and does not find
        // the old hold.
        job.pending = job.pending.or_else(|| match job.kind {
            // A withdrawal never ends a hold, and the other is delayed on purpose.
            ReleaseKind::Withdrawal | ReleaseKind::Hold { end: HoldEnding::LostMajority { .. }, .. } => None,
            ReleaseKind::Hold { .. } if job.not_before.is_some() => Some(self.releases.register_delayed()),
            ReleaseKind::Departure { .. } => Some(self.releases.register_departure(&job.keys)),
            ReleaseKind::Hold { .. } => Some(self.releases.register(&job.keys)),
        });
        self.cleanup.push(job);
        // This runtime may be shutting down, and its hook may have run already. A new hook waits for this release.
        self.hooks.install();
    }

    /// Waits, for about one command timeout at most, until the releases now pending for this name have been
    /// attempted. The cleanup task uses another connection, so the caller's next request could overtake them.
    pub(super) async fn earlier_releases(&self, keys: &Keys) {
        self.until_attempted(keys, self.releases.attempted(keys)).await;
    }

    /// Waits until the releases behind a token from [`PendingReleases`] have been attempted, which means that they have
    /// ended or have failed twice. The wait ends after a command timeout plus two round trips, so that a stuck release
    /// does not block the caller.
    pub(super) async fn until_attempted(&self, keys: &Keys, attempted: Option<CancellationToken>) {
        // There is no token if no request is pending. Otherwise it is cancelled once they have been attempted.
        let Some(attempted) = attempted else { return };
        if Handle::try_current().is_err() {
            // The in-memory store accepts calls from outside a runtime, which cannot set a timer.
            return Box::pin(attempted.cancelled_owned()).await;
        }
        let limit = self.settings.command_timeout + self.backend.status(keys).round_trip * 2;
        // Boxed, because this rare wait would otherwise enlarge every acquisition's future.
        let _ = Box::pin(tokio::time::timeout(limit, attempted.cancelled_owned())).await;
    }

    /// Adds the lock, the step that failed (`phase`), the server's address and the time since `started` to an error.
    pub(crate) fn annotate(&self, error: Error, keys: &Keys, phase: Phase, started: Moment) -> Error {
        error.with_lock(keys.full_name()).at(phase, self.backend.address(), self.now().since(started))
    }
}

/// Fails outside a tokio runtime, where setting a timer would panic.
pub(crate) fn ensure_runtime() -> Result<(), Error> {
    let message = "this async method needs a tokio runtime; without one, use `leasehold::blocking` (feature `blocking`)";
    Handle::try_current().map(drop).map_err(|_| Error::invalid(message))
}
