//! A loop that runs a job at each occurrence of a schedule.
//!
//! `due` reads the job, `plan` decides the next step, and `standby` waits for the lock. This file starts the attempt and
//! retries after errors, and `scheduled_run` runs the work.
//!
//! A *run* is one attempt. A slot is *open* until a success is recorded in it. A *foreign* value is one that this
//! library did not write.

use std::pin::pin;
use std::time::Duration;

use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use super::attempt::Start;
use super::due::Planner;
use super::open_slot::OpenSlot;
use super::plan::Step;
use super::read::SCHEDULE_LOG;
use super::run_limit::{Place, RunLimit};
use super::slot_run::SlotRun;
use super::standby::{Standby, Waited};
use crate::engine::ensure_runtime;
use crate::guard::Guard;
use crate::job_records::Slot;
use crate::primitives::Lock;
#[cfg(doc)]
use crate::primitives::RwLock;
use crate::types::{Error, ErrorKind};

/// The delay after the first failed request. It doubles with each further failure, up to `MAX_RETRY_DELAY`.
const FIRST_RETRY_DELAY: Duration = Duration::from_millis(50);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(5);

/// The smallest `max_lateness`. A loop always starts a little after an occurrence, because of its timer and its
/// requests, so a limit near zero would skip occurrences that are on time.
const MIN_LATENESS: Duration = Duration::from_secs(1);

/// # Running a job on a schedule
///
/// Every instance runs the loop, and one of them does each occurrence.
impl Lock {
    /// Returns a loop that runs a job under this lock at each occurrence of a [`Slot::cron`]. Sends nothing.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`] if `slot` has no schedule or is [forced](Slot::force), or if this handle has a
    /// [`max_wait`](Self::max_wait). [`Scheduler::max_lateness`] limits how long an occurrence waits.
    pub fn scheduler(&self, slot: Slot) -> Result<Scheduler, Error> {
        if self.patience.max_wait().is_some() {
            let message =
                "a scheduler cannot use `max_wait` or `no_wait`; limit its wait with `max_lateness`";
            return Err(self.invalid(message.to_owned()));
        }
        let schedule = match slot.schedule() {
            None => return Err(self.invalid("a scheduler needs a slot from `Slot::cron`".to_owned())),
            Some(_) if slot.rules.force => {
                return Err(
                    self.invalid("a forced slot would run each occurrence on every instance".to_owned())
                );
            }
            Some(schedule) => schedule.clone(),
        };
        // `min_hold` could keep the lock taken past the next occurrence.
        let planner = Planner::new(self.without_min_hold().for_standby(), slot, schedule);
        Ok(Scheduler {
            planner,
            limit: RunLimit::unlimited(),
            until: CancellationToken::new(),
            last_run: None,
            run_to_end: None,
            retries_all: false,
            delay: Duration::ZERO,
        })
    }
}

/// Runs a job at each occurrence of a schedule. Created by [`Lock::scheduler`]. Requires the `schedule` feature.
///
/// Every instance runs the loop, and one of them does each occurrence. Runs never overlap. The loop follows the server's
/// clock, which it reads once a minute while it is idle, and it outlasts outages.
///
/// - After downtime or a long run, only the latest occurrence runs, if it is not [too late](Self::max_lateness). The
///   others are logged. A job can process their data too, from [`SlotAttempt::last_successful_occurrence`].
/// - A job that has no record on the server first runs at the next occurrence.
/// - A new schedule applies from the next occurrence, or from the first overdue one that the previous schedule has too. Overdue
///   occurrences that only the previous schedule has are reported as missed.
/// - If the slot has several [attempts](Slot::attempts), any instance repeats a failed run after a
///   [delay](Slot::retry_after), until the next occurrence. A run that was [asked to stop](Lock::request_stop) is not repeated.
///   [`Lock::retry_job`] allows one more attempt.
/// - If the server loses the success of the latest occurrence, a running loop restores it within a minute.
/// - A run that stops for a shutdown is [handed over](Self::run) to another instance.
/// - [`Lock::min_hold`] has no effect, and [`Lock::pause_job`] suspends the job.
///
/// Failures are logged with the target `leasehold::schedule`, and [`Lock::job_status`] reports them. The last failed
/// attempt of an occurrence is an `ERROR`, unless another client has asked it to stop. An attempt is also the last
/// if its retry would not be due before the next occurrence. Other failures are warnings. An attempt whose success
/// cannot be recorded counts as failed. If a process is killed during a run, the failure is logged only when the job next
/// runs, as a warning. Without a `tracing` subscriber, failed and missed runs go to standard error, unless a logger of the
/// `log` crate takes them.
///
/// A run that hangs blocks all later ones, so set [`Lock::max_hold`].
///
/// **Do not give a job the name of a [`RwLock`].** While that is in use, a run queues for its write side. But a run that starts
/// while no reader is there takes an exclusive lock, and readers then fail with [`ErrorKind::WrongKind`]. Give the job a name
/// of its own, and let its work call [`RwLock::run_writing`]. A new name starts a new record, so stop the schedulers with the
/// old name first.
///
/// [`SlotAttempt::last_successful_occurrence`]: crate::SlotAttempt::last_successful_occurrence
///
/// # Unfinished runs
///
/// A scheduler's run is *unfinished* if it was handed over, or if it has crashed without a result and has an attempt left. A loop
/// starts such a run before any later occurrence, even if its own schedule has changed. It does not do so for a run of
/// [`Lock::once`].
///
/// The run is [lost](crate::JobStatus::lost_runs) instead in these cases:
///
/// - The following occurrence has been due for longer than [`max_lateness`](Self::max_lateness).
/// - Any client has started a later occurrence, so old work never follows newer work. A later occurrence does not wait for
///   a [delay](Slot::retry_after) that you have set.
/// - The job was paused at or after the following occurrence.
///
/// # Examples
///
/// ```
/// # async fn write_report(_: &str, _: leasehold::Token) -> std::io::Result<()> { Ok(()) }
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # let closing = client.clone();
/// # tokio::spawn(async move { tokio::time::sleep(std::time::Duration::from_hours(24)).await; closing.close_within(std::time::Duration::from_secs(20)).await });
/// use leasehold::{Schedule, Slot};
///
/// let nightly = Slot::cron(Schedule::new("0 2 * * *", "Europe/Berlin")?);
/// let lock = client.lock("lock:report")?.max_hold(std::time::Duration::from_secs(3600))?;
/// let scheduler = lock.scheduler(nightly)?;
/// scheduler.run(|held, attempt| async move { write_report(&attempt.slot(), held.token()).await }).await?;
/// # Ok(()) }
/// ```
///
/// Any instance can read when the job [last succeeded](Lock::last_success). This runs a clean-up for eleven minutes:
///
/// ```
/// # async fn clean_up() -> std::io::Result<()> { Ok(()) }
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// use std::time::Duration;
///
/// use leasehold::{CancellationToken, Schedule, Slot};
///
/// let lock = client.lock("lock:clean-up")?.max_hold(Duration::from_secs(240))?;
/// let slot = Slot::cron(Schedule::new("*/5 * * * *", "UTC")?);
/// let stop = CancellationToken::new();
/// let job = tokio::spawn(lock.scheduler(slot)?.until(stop.clone()).run(async |_, _| clean_up().await));
/// tokio::time::sleep(Duration::from_secs(11 * 60)).await;
/// stop.cancel();
/// job.await.expect("the loop catches the panics of its work")?;
///
/// let success = lock.last_success().await?.expect("`None` means that no success is recorded");
/// println!("last cleaned up at {:?}", success.finished_at()); // a `SystemTime`
/// assert!(success.age() <= Duration::from_secs(5 * 60));
/// # Ok(()) }
/// ```
#[doc(alias("cron", "Quartz"))]
#[derive(Debug, Clone)]
#[must_use = "a scheduler does nothing until it runs"]
pub struct Scheduler {
    /// Has the lock and the schedule, and decides whether to sleep or to wait for the lock.
    pub(super) planner: Planner,
    limit: RunLimit,
    /// Ends the loop between two runs.
    until: CancellationToken,
    /// The slot of the latest run, kept so that `flush` can record a failure if the result did not reach the server.
    last_run: Option<OpenSlot>,
    /// The same slot, kept until the scheduler has the lock again. Its work may still be running in another task until then.
    run_to_end: Option<OpenSlot>,
    /// Permanent errors are retried too, because the loop has worked before or `keep_retrying` was called.
    retries_all: bool,
    /// The time before the next request, which spaces out retries. It is zero unless the previous request failed.
    delay: Duration,
}

impl Scheduler {
    /// Sets how late an occurrence may start, after downtime or while an earlier run holds the lock. The default is one
    /// hour. It applies to the first attempt only, and also limits how long an [unfinished run](Self#unfinished-runs) is kept.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`] if `limit` is below 1 s.
    pub fn max_lateness(mut self, limit: Duration) -> Result<Self, Error> {
        if limit < MIN_LATENESS {
            return Err(self
                .planner
                .lock
                .invalid(format!("the lateness limit must be at least 1s, but is {limit:?}")));
        }
        self.planner.policy.max_lateness = limit;
        Ok(self)
    }

    /// Makes this loop's runs count towards `limit`. See [`RunLimit`] for an example.
    ///
    /// The loop waits for its place before it takes the lock, so another instance can do the run meanwhile, and the wait does
    /// not count towards [`Lock::max_hold`]. It does count towards [`max_lateness`](Self::max_lateness). A loop has no place
    /// while it waits for another holder.
    pub fn run_limit(self, limit: &RunLimit) -> Self {
        Self { limit: limit.clone(), ..self }
    }

    /// Retries every error of the server from the start, including wrong credentials. By default, a loop does that only
    /// once it has reached the server. Use this for a scheduler that replaces one that has worked.
    #[doc(hidden)]
    pub fn keep_retrying(self) -> Self {
        Self { retries_all: true, ..self }
    }

    /// Ends this loop when `token` is cancelled, while the client stays open. A run that is in progress finishes first, and is
    /// not asked to stop.
    pub fn until(self, token: CancellationToken) -> Self {
        Self { until: token, ..self }
    }

    /// Waits until this instance has the lock for an occurrence, and starts an attempt. Returns `None` if `shutdown`
    /// completes first, or the token of [`until`](Self::until) is cancelled.
    ///
    /// This is one step of [`run`](Self::run), for callers that manage the guard and record the result themselves. Closing
    /// treats that guard as any other, so the run is not handed over.
    ///
    /// # Errors
    ///
    /// See [`run`](Self::run). It also fails if the client closes.
    ///
    /// # Cancel safety
    ///
    /// If this is cancelled just as an attempt starts, the attempt counts as failed. `shutdown` does not have that
    /// effect.
    #[doc(hidden)]
    pub async fn next(&mut self, shutdown: impl Future) -> Result<Option<SlotRun>, Error> {
        Ok(self.next_with(shutdown, |_| ()).await?.map(|(run, ())| run))
    }

    /// Like [`next`](Self::next), but also returns the result of `before_start`, which it calls just before the attempt starts.
    pub(super) async fn next_with<T>(
        &mut self,
        shutdown: impl Future,
        before_start: impl Fn(&mut Guard) -> T,
    ) -> Result<Option<(SlotRun, T)>, Error> {
        let mut shutdown = pin!(shutdown);
        let until = self.until.clone();
        let lock = self.planner.lock.clone();
        loop {
            let acquired = tokio::select! {
                biased;
                _ = &mut shutdown => return Ok(None),
                () = until.cancelled() => return Ok(None),
                acquired = lock.unless_closing(Box::pin(self.acquire_if_due())) => acquired,
            };
            // The start is outside the `select!`. If that cancelled it, the server could count an attempt whose work never
            // runs.
            let started = match acquired {
                Ok(Some((slot, mut guard, place))) => {
                    self.end_previous_run();
                    let prepared = before_start(&mut guard);
                    start(slot, guard, place).await.map(|run| run.zip(Some(prepared)))
                }
                Ok(None) => Ok(None),
                Err(error) => Err(error),
            };
            match started {
                Ok(Some((run, prepared))) => {
                    self.note_recovery();
                    self.last_run = Some(run.slot.clone());
                    self.run_to_end = Some(run.slot.clone());
                    return Ok(Some((run, prepared)));
                }
                Ok(None) => {}
                Err(error) => self.back_off(error)?,
            }
        }
    }

    /// Waits until the server has the result of the latest run. If that could not be recorded at the time, this records
    /// a failure when the server returns.
    ///
    /// [`next`](Self::next) does the same first, so call this only before dropping a scheduler that has just run.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Closed`] if the client is closed.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    #[doc(hidden)]
    pub async fn flush(&mut self) -> Result<(), Error> {
        while let Some(slot) = &self.last_run {
            // This sends nothing if the server already has the result.
            match slot.resend_failure().await {
                // Retrying does not remove a foreign value from the slot's key, and would block the later slots, so the
                // result is then dropped.
                Err(error) if error.kind() != ErrorKind::Foreign => {
                    self.back_off(error)?;
                    sleep(self.delay).await;
                }
                _ => self.last_run = None,
            }
        }
        Ok(())
    }

    /// Lengthens the delay, or returns `error` if it ends the loop.
    fn back_off(&mut self, error: Error) -> Result<(), Error> {
        self.planner.lock.ensure_not_closing()?;
        // Otherwise all instances would queue when the server returns, and each would get a grant.
        self.planner.stop_trying();
        // A forked child's client never works again. Any other permanent error ends the loop only until `retries_all` is
        // set, so that a wrong configuration is reported at the start.
        if error.kind() == ErrorKind::Closed || !(self.retries_all || may_pass(&error)) {
            return Err(error);
        }
        // The delay needs a timer.
        ensure_runtime()?;
        // Only the first error of an outage is logged.
        if self.delay.is_zero() {
            warn!(target: SCHEDULE_LOG, lock = self.planner.lock.name(), "the schedule is interrupted; retrying: {error}");
        }
        self.delay = (self.delay * 2).clamp(FIRST_RETRY_DELAY, MAX_RETRY_DELAY);
        Ok(())
    }

    /// Resets the retry delay, and logs the recovery if the previous request had failed.
    fn note_recovery(&mut self) {
        if !std::mem::take(&mut self.delay).is_zero() {
            let name = self.planner.lock.name();
            info!(target: SCHEDULE_LOG, lock = name, "the schedule of {} has recovered", name.escape_debug());
        }
    }

    /// Keeps the next run from counting as nested in the previous one. In the scope of an outer guard, both share a hold,
    /// and the caller may have kept the previous run without recording its result.
    fn end_previous_run(&mut self) {
        if let Some(slot) = self.run_to_end.take() {
            slot.0.running.lock().take();
        }
    }

    /// Takes one step of the loop. Returns the lock if an attempt should start now, and otherwise the caller repeats this.
    async fn acquire_if_due(&mut self) -> Result<Option<(OpenSlot, Guard, Place)>, Error> {
        if !self.delay.is_zero() {
            sleep(self.delay).await;
        }
        // An outage may have kept the last run's result from the server. It is recorded before the next step is
        // planned.
        self.flush().await?;
        let step = self.planner.next_step().await?;
        // The configuration has worked once, so later errors, such as a refused login, no longer end the loop.
        self.retries_all = true;
        // Any other step sends requests, which may still fail.
        if matches!(step, Step::Sleep(_)) {
            self.note_recovery();
        }
        match (Standby { lock: &self.planner.lock, limit: &self.limit }).take(step).await? {
            Waited::WithoutLock => {}
            Waited::WithoutPlace => self.planner.stop_trying(),
            Waited::Acquired(mut guard, place) => {
                // The turn comes first, so that the loop sees the result of a concurrent call in the same scope. The caller
                // of `next` may still have the guard of the previous run, so it takes its own turns.
                if self.planner.lock.spec.is_for_work {
                    guard.take_turn().await?;
                }
                if let Some(slot) = self.planner.slot_to_start(&guard).await? {
                    return Ok(Some((slot, guard, place)));
                }
                guard.release_or_warn().await;
            }
        }
        self.note_recovery();
        Ok(None)
    }
}

/// Starts an attempt. If none may start, it releases the lock, and the next check of the slot finds the reason.
async fn start(slot: OpenSlot, guard: Guard, place: Place) -> Result<Option<SlotRun>, Error> {
    let refused = match slot.start(&guard).await {
        Ok(Start::Attempt(attempt)) => {
            return Ok(Some(SlotRun { _place: Some(place), ..SlotRun::new(guard, slot, attempt) }));
        }
        // A pause or a late record of a failure needs no lock, so it can follow the loop's last read. Neither is an error
        // of the loop.
        Err(error) if !matches!(error.kind(), ErrorKind::Exhausted | ErrorKind::Paused) => Err(error),
        // This also covers a success that was restored, and a delay that a late record has restarted.
        _ => Ok(None),
    };
    guard.release_or_warn().await;
    refused
}

/// Returns `true` if the cause of `error` can end without a change to this program's configuration.
fn may_pass(error: &Error) -> bool {
    // Besides an outage, these are a full queue, a hold that was lost before its attempt started, a server that is out
    // of memory, and a name that another primitive is using.
    use ErrorKind::{Busy, Lost, ServerFull, WrongKind};
    error.is_temporary() || matches!(error.kind(), Busy | Lost | ServerFull | WrongKind)
}
