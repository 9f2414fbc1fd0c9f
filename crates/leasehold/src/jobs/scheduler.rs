//! A loop that runs a job at each occurrence of a schedule.
//!
//! The `Planner` decides when an attempt is due. This file waits for the lock, runs the work and retries after errors.
//! A *run* is one attempt. A slot is *open* until a success is recorded in it. A *foreign* value is one that this
//! library did not write.

use std::fmt::Display;
use std::future::poll_fn;
use std::panic::AssertUnwindSafe;
use std::pin::{Pin, pin};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{MaybeDone, maybe_done};
use tokio::time::sleep;
use tracing::{Level, info, warn};

use super::attempt::Start;
use super::due::{Planner, Step};
use super::once::SlotRun;
use super::open_slot::OpenSlot;
use super::read::SCHEDULE_LOG;
use crate::base::{Kind, panic};
use crate::engine::{IfAbandoned, Patience, ensure_runtime};
use crate::guard::{Guard, Held};
use crate::job_records::{Once, Ran, Slot, SlotAttempt};
use crate::primitives::{Lock, RwLock};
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
        Ok(Scheduler { planner, last_run: None, run_to_end: None, retries_all: false, delay: Duration::ZERO })
    }
}

/// Runs a job at each occurrence of a schedule. Created by [`Lock::scheduler`]. Requires the `schedule` feature.
///
/// Every instance runs the loop, and one of them does each occurrence. Runs never overlap. The loop follows the server's
/// clock, which it reads once a minute while it is idle, and it outlasts outages.
///
/// - After downtime or a long run, only the latest occurrence runs, if it is not [too late](Self::max_lateness). The
///   others are logged, and the next run gets them from [`SlotAttempt::missed`].
/// - A job that has no record on the server, or had another schedule, first runs at the next occurrence.
/// - If the slot has several [attempts](Slot::attempts), any instance repeats a failed or crashed run until the next
///   occurrence, unless the run was [asked to stop](Lock::request_stop). [`Lock::retry_job`] allows one more attempt.
/// - If the server loses the success of the latest occurrence, a running loop restores it within a minute.
/// - [`Lock::min_hold`] has no effect, and [`Lock::pause_job`] suspends the job.
///
/// Failures are logged with the target `leasehold::schedule`, and [`Lock::job_status`] reports them. The last failed
/// attempt of an occurrence is an `ERROR`, unless it was asked to stop or its client was closed. An attempt is also the last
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
/// ```
/// # async fn write_report(_: &str, _: leasehold::Token) -> std::io::Result<()> { Ok(()) }
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # let shutdown = tokio::time::sleep(std::time::Duration::from_secs(24 * 3600));
/// use leasehold::{Schedule, Slot};
///
/// let nightly = Slot::cron(Schedule::new("0 2 * * *", "Europe/Berlin")?);
/// let lock = client.lock("lock:report")?.max_hold(std::time::Duration::from_secs(3600))?;
/// let scheduler = lock.scheduler(nightly)?;
/// scheduler.run(shutdown, |held, attempt| async move { write_report(&attempt.slot(), held.token()).await }).await?;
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
/// use leasehold::{Schedule, Slot};
///
/// let lock = client.lock("lock:clean-up")?.max_hold(Duration::from_secs(240))?;
/// let slot = Slot::cron(Schedule::new("*/5 * * * *", "UTC")?);
/// let shutdown = tokio::time::sleep(Duration::from_secs(11 * 60));
/// lock.scheduler(slot)?.run(shutdown, async |_, _| clean_up().await).await?;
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
    planner: Planner,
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
    /// Runs `work` for each occurrence that this instance wins, until `shutdown` completes. A run that is in progress
    /// then finishes first. To end it early, let `shutdown` cancel a token that the work checks, and return an error from
    /// the work, because `Ok` closes the slot. The interrupted run has used an attempt, so another instance repeats it
    /// only if the slot allows more.
    ///
    /// `work` runs as in [`Lock::once`]. Its error or panic is recorded and logged, and the loop continues. If `work`
    /// is an async closure that owns or changes what it captures, use [`run_mut`](Self::run_mut).
    ///
    /// The error is printed with `{:#}`, which omits the `source` of most types. An `anyhow::Error` prints its causes.
    ///
    /// With one CPU, a spawned loop shares the only worker thread with all other tasks, such as a web server. Give CPU-bound
    /// work its own thread, as with `spawn_blocking`.
    ///
    /// # Errors
    ///
    /// See [`next`](Self::next). The error is also logged at the level `ERROR`, unless the client was closed.
    ///
    /// # Cancel safety
    ///
    /// Cancelling drops `work`, cancels its [`cancellation_token`](Held::cancellation_token), and releases the lock after
    /// the same delay as [`Lock::run`], usually 1 s. A slower write can arrive after the next holder has
    /// started. An attempt that has started counts as failed, so prefer `shutdown`.
    pub async fn run<E, F, W>(mut self, shutdown: impl Future, mut work: F) -> Result<(), Error>
    where
        E: Display,
        F: FnMut(Held, SlotAttempt) -> W,
        W: Future<Output = Result<(), E>>,
    {
        self.planner.lock = self.planner.lock.for_work();
        let mut shutdown = pin!(maybe_done(async { drop(shutdown.await) }));
        while let Some(run) = self.next_in_loop(&mut shutdown).await? {
            self.execute(run, shutdown.as_mut(), &mut work).await;
        }
        Ok(())
    }

    /// Like [`run`](Self::run), for an async closure that changes what it captures. [`Election::run_mut`] explains how
    /// to use one in a spawned task. A `move` closure changes its own copy of a value, so share one that you read
    /// elsewhere, for example in an `Arc<AtomicU64>`.
    ///
    /// [`Election::run_mut`]: crate::Election::run_mut
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let slot = leasehold::Slot::cron(leasehold::Schedule::new("@hourly", "UTC")?);
    /// # let scheduler = leasehold::memory::Store::new().client().lock("report")?.scheduler(slot)?;
    /// # let shutdown = tokio::time::sleep(std::time::Duration::from_secs(3 * 3600));
    /// let mut slots = Vec::new();
    /// scheduler.run_mut(shutdown, async |_held, attempt| {
    ///     slots.push(attempt.slot());
    ///     Ok::<_, std::io::Error>(()) // the error type must be named if nothing else determines it
    /// }).await?;
    /// # assert!(slots.len() >= 2);
    /// # Ok(()) }
    /// ```
    ///
    /// The closure can also own its state, such as a pool:
    ///
    /// ```
    /// use leasehold::{Error, Scheduler};
    /// use sqlx::PgPool;
    ///
    /// async fn purge_and_count(scheduler: Scheduler, pool: PgPool, shutdown: impl Future) -> Result<(), Error> {
    ///     let mut total = 0;
    ///     scheduler.run_mut(shutdown, async move |_held, _attempt| {
    ///         total += sqlx::query("DELETE FROM sessions WHERE expires < now()").execute(&pool).await?.rows_affected();
    ///         println!("this instance has deleted {total} sessions");
    ///         Ok::<_, sqlx::Error>(()) // names the error type for `?`
    ///     }).await
    /// }
    /// ```
    #[doc = behaves_like!("Scheduler::run")]
    pub async fn run_mut<E: Display>(
        mut self,
        shutdown: impl Future,
        mut work: impl AsyncFnMut(Held, SlotAttempt) -> Result<(), E>,
    ) -> Result<(), Error> {
        self.planner.lock = self.planner.lock.for_work();
        let mut shutdown = pin!(maybe_done(async { drop(shutdown.await) }));
        while let Some(run) = self.next_in_loop(&mut shutdown).await? {
            let work = &mut work;
            // The braces move the reference out of the closure, so that the returned future can keep borrowing it.
            self.execute(run, shutdown.as_mut(), |held, attempt| { work }(held, attempt)).await;
        }
        Ok(())
    }

    /// Like [`next`](Self::next), but also logs an error, which ends the loop. The caller of a loop in a spawned task or in
    /// `join!` may not see that error before the shutdown.
    pub(crate) async fn next_in_loop(&mut self, shutdown: impl Future) -> Result<Option<SlotRun>, Error> {
        let result = self.next(shutdown).await;
        if let Err(error) = &result
            && error.kind() != ErrorKind::Closed
        {
            let lock = &self.planner.lock;
            lock.alert(
                Level::ERROR,
                &format!("the scheduler of {} has stopped: {error}", lock.name().escape_debug()),
            );
        }
        result
    }

    /// Runs `work`, and keeps polling `shutdown`, which may cancel a token that the work has.
    ///
    /// `MaybeDone` makes it safe to poll `shutdown` after it has completed, and lets the next call of `next` see that.
    async fn execute<E: Display, W>(
        &self,
        run: SlotRun,
        mut shutdown: Pin<&mut MaybeDone<impl Future>>,
        work: impl FnOnce(Held, SlotAttempt) -> W,
    ) where
        W: Future<Output = Result<(), E>>,
    {
        let attempt = &run.attempt.clone();
        let held = run.guard.held();
        // Dropping the future is an ordinary way to end a loop, so `ReleaseLater` frees the lock without the warning that
        // `once` logs.
        let mut running = pin!(run.execute(IfAbandoned::ReleaseLater, |held| async move {
            let work = async { work(held.clone(), attempt.clone()).await };
            // A panic becomes a failed attempt, so that it does not end the loop.
            describe(&held, AssertUnwindSafe(work).catch_unwind().await)
        }));
        let result = poll_fn(|task| {
            let _ = shutdown.as_mut().poll(task);
            running.as_mut().poll(task)
        });
        self.report(attempt, &held, result.await);
    }

    /// Logs a run that did not end well. No caller receives its failure, so that is an error unless a retry follows.
    pub(crate) fn report(&self, attempt: &SlotAttempt, held: &Held, result: Result<Once<(), String>, Error>) {
        let number = attempt.number();
        let advice = if self.planner.is_last_without_delay(number) {
            "; all attempts ran without a delay between them, so set `Slot::retry_after` to outlast an outage"
        } else {
            ""
        };
        let problem = match result {
            Ok(Once::Failed(error)) => format!("failed: {error:?}{advice}"),
            // The work returned `Ok` after it was asked to stop, which is recorded as a failure.
            Ok(Once::Ran(Ran { record: Err(error), .. })) if error.kind() == ErrorKind::Stopped => {
                format!("failed: {error}")
            }
            Ok(Once::Ran(Ran { record: Err(error), .. })) => {
                format!("succeeded, but is not recorded: {error}")
            }
            Ok(_) => return,
            // The hold ended before the work completed.
            Err(error) => format!("was stopped: {error}{advice}"),
        };
        let name = self.planner.lock.name();
        let message = format!("attempt {number} of {} for {} {problem}", name.escape_debug(), attempt.slot());
        let context = &held.driver.context;
        let was_ended_on_purpose = held.record.stop().reason().is_some() || context.is_closing();
        let duration = context.now().since(held.record.acquired_at);
        let is_final = self.planner.is_last(attempt, duration) && !was_ended_on_purpose;
        self.planner.lock.alert(if is_final { Level::ERROR } else { Level::WARN }, &message);
    }

    /// Sets how late an occurrence may start, after downtime or while an earlier run holds the lock. The default is one
    /// hour. It applies to the first attempt only.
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
        self.planner.max_lateness = limit;
        Ok(self)
    }

    /// Retries every error of the server from the start, including wrong credentials. By default, a loop does that only
    /// once it has reached the server. Use this for a scheduler that replaces one that has worked.
    pub fn keep_retrying(self) -> Self {
        Self { retries_all: true, ..self }
    }

    /// Waits until this instance has the lock for an occurrence, and starts an attempt. Returns `None` if `shutdown`
    /// completes first.
    ///
    /// This is one step of [`run`](Self::run), for callers that manage the guard and record the result themselves.
    ///
    /// # Errors
    ///
    /// Fails at the start if the server denies access, or if the key of the job's record holds a foreign value. If the lock's
    /// own key holds one, the loop finds it only when a run is due, and keeps retrying.
    ///
    /// Once the loop has worked, it logs and retries every error, and fails only if the client is closed. It notices that
    /// within a minute, or within 12 hours on the in-memory store.
    ///
    /// # Cancel safety
    ///
    /// If this is cancelled just as an attempt starts, the attempt counts as failed. `shutdown` does not have that
    /// effect.
    pub async fn next(&mut self, shutdown: impl Future) -> Result<Option<SlotRun>, Error> {
        let mut shutdown = pin!(shutdown);
        loop {
            let acquired = tokio::select! {
                biased;
                _ = &mut shutdown => return Ok(None),
                acquired = self.acquire_if_due() => acquired,
            };
            // The start is outside the `select!`. If `shutdown` cancelled it, the server could count an attempt whose
            // work never runs.
            let started = match acquired {
                Ok(Some((slot, guard))) => {
                    self.end_previous_run();
                    start(slot, guard).await
                }
                Ok(None) => Ok(None),
                Err(error) => Err(error),
            };
            match started {
                Ok(Some(run)) => {
                    self.note_recovery();
                    self.last_run = Some(run.slot.clone());
                    self.run_to_end = Some(run.slot.clone());
                    return Ok(Some(run));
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
        // A closed client never works again. Any other permanent error ends the loop only until `retries_all` is set,
        // so that a wrong configuration is reported at the start.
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

    /// Reads the job's state. Then it either waits for the lock, if an attempt is due, or sleeps until the next poll.
    ///
    /// Returns `None` after a sleep, or if the lock stayed busy. The caller then calls this again.
    async fn acquire_if_due(&mut self) -> Result<Option<(OpenSlot, Guard)>, Error> {
        if !self.delay.is_zero() {
            sleep(self.delay).await;
        }
        // An outage may have kept the last run's result from the server. It is recorded before the next step is
        // planned.
        self.flush().await?;
        let step = self.planner.next_step().await?;
        // The configuration has worked once, so later errors, such as a refused login, no longer end the loop.
        self.retries_all = true;
        match step {
            Step::Sleep(duration) => {
                self.note_recovery();
                if !duration.is_zero() {
                    ensure_runtime()?;
                    sleep(duration).await;
                }
                Ok(None)
            }
            // `limit` can be zero or nearly so. Without a minimum, the loop would try a busy lock again and again
            // without waiting.
            Step::Acquire(slot, limit) => match self.acquire(limit.max(FIRST_RETRY_DELAY)).await {
                Ok(guard) => Ok(Some((slot, guard))),
                // The limit has passed, so the loop plans again. A full queue is reported at once, and is treated as an
                // error so that the loop backs off.
                Err(error) if error.busy().is_some_and(|busy| !busy.is_queue_full()) => Ok(None),
                Err(error) => Err(error),
            },
        }
    }

    /// Waits for the lock or, if readers use the name, for the write side. Overlapping readers would never leave the
    /// name free for an exclusive lock.
    async fn acquire(&self, limit: Duration) -> Result<Guard, Error> {
        // `max_wait` would also shorten the delay of the release after dropped work.
        let lock = Lock { patience: Patience::Limited(limit), ..self.planner.lock.clone() };
        match lock.acquire().await {
            // The server has refused the exclusive lock because a read-write lock uses the name.
            Err(error) if error.other_kind() == Some(Kind::RwLock) => {
                // This builds a read-write handle with the same name and options.
                let keys = lock.spec.keys.clone().of_kind(Kind::RwLock);
                RwLock::new(&lock.with(|spec| spec.keys = keys)).write().await
            }
            result => result,
        }
    }
}

/// Converts an error or a panic of the work to text, and makes that the description that is recorded. A panic also
/// cancels the hold's `cancellation_token`, so that the tasks that the work has spawned stop.
pub(crate) fn describe(
    held: &Held,
    result: std::thread::Result<Result<(), impl Display>>,
) -> Result<(), String> {
    let text = match result {
        Ok(Ok(())) => return Ok(()),
        // The alternate form of an `anyhow::Error` includes its causes.
        Ok(Err(error)) => format!("{error:#}"),
        Err(payload) => {
            // The panic was caught here, so the guard does not see it and would not cancel the token. A count above one
            // means that the hold was re-entered. Other work then still uses the token, so it is cancelled only when the
            // hold ends.
            if held.hold_count() == 1 {
                held.cancellation_token().cancel();
            } else {
                held.record.abandon_work(IfAbandoned::Release);
            }
            format!("the work panicked: {}", panic::message(&*payload))
        }
    };
    held.describe_failure(&text);
    Err(text)
}

/// Starts an attempt. If none may start, it releases the lock, and the next check of the slot finds the reason.
async fn start(slot: OpenSlot, guard: Guard) -> Result<Option<SlotRun>, Error> {
    let refused = match slot.start(&guard).await {
        Ok(Start::Attempt(attempt)) => return Ok(Some(SlotRun::new(guard, slot, attempt))),
        // While this instance waited for the lock, another one may have used the last attempt, or the job may have been
        // paused. Neither is an error of the loop.
        Err(error) if !matches!(error.kind(), ErrorKind::Exhausted | ErrorKind::Paused) => Err(error),
        // This also covers a slot that has succeeded meanwhile, or whose delay after a failure has not passed.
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
