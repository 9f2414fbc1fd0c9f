//! Runs the work of a scheduler's loop, hands it over at a shutdown, and logs its result.

use std::fmt::Display;
use std::future::pending;
use std::panic::AssertUnwindSafe;

use futures_util::FutureExt as _;
use tracing::{Level, info};

use super::read::SCHEDULE_LOG;
use super::scheduler::Scheduler;
use super::slot_run::{Finished, RunEnd, SlotRun};
use crate::base::{Moment, panic};
use crate::engine::{IfAbandoned, RunningCall, WorkKind};
use crate::guard::Held;
use crate::guard::single::warn_if_unreleased;
use crate::job_records::SlotAttempt;
use crate::job_records::attempt::Retry;
use crate::primitives::Lock;
use crate::types::Error;
#[cfg(doc)]
use crate::types::ErrorKind;

/// A run of a loop, from the start of its attempt.
pub(crate) struct ScheduledRun {
    pub(crate) run: SlotRun,
    pub(crate) call: RunningCall,
    started: Moment,
}

impl Scheduler {
    /// Runs `work` for each occurrence that this instance wins, until the client [closes](crate::Client::close_within).
    ///
    /// `work` runs as in [`Lock::once`](crate::Lock::once). Its error or panic is recorded and logged, and the loop continues. If
    /// `work` is an async closure that owns or changes what it captures, use [`run_mut`](Self::run_mut).
    ///
    /// The error is printed with `{:#}`, which omits the `source` of most types. An `anyhow::Error` prints its causes.
    ///
    /// Work that blocks a thread of the runtime can stall its other tasks, such as a web server. Give blocking or CPU-bound work
    /// its own thread, as with `spawn_blocking`.
    ///
    /// # Shutdown
    ///
    /// A closing client first lets a run finish, and then [asks it to stop](Held::stop_requested). A run that has seen that
    /// request and returns, with `Ok` or an error, is *handed over*: it uses no attempt, and another instance starts it again at
    /// once. **Work that checks for a request must therefore be safe to restart,** even with one attempt.
    ///
    /// A nested call of `once` that has seen the request uses an attempt of its own slot, so allow that slot several.
    ///
    /// If no instance takes the run within a minute, the job [counts as failed](crate::JobStatus::is_failed). The run stays
    /// [unfinished](Self#unfinished-runs), so a later instance can still take it.
    ///
    /// These runs use their attempt, as any other failure does:
    ///
    /// - A run that panics, or that closing drops because it has not returned in time.
    /// - A run that another client has asked to stop.
    /// - A run whose hand-over does not reach the server before closing ends its hold.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Closed`] if closing had begun before this call.
    ///
    /// It also fails at the start if the server denies access, or if the key of the job's record holds a foreign value, and logs
    /// that at the level `ERROR`. If the lock's own key holds one, the loop finds it only when a run is due, and keeps retrying.
    /// Once the loop has worked, it logs and retries every error.
    ///
    /// # Cancel safety
    ///
    /// Cancelling drops `work`, cancels its [`cancellation_token`](Held::cancellation_token), and releases the lock after
    /// the same delay as [`Lock::run`](crate::Lock::run), usually 1 s. A slower write can arrive after the next holder has
    /// started. An attempt that has started counts as failed, so close the client or use [`until`](Self::until) instead.
    pub async fn run<E, F, W>(mut self, mut work: F) -> Result<(), Error>
    where
        E: Display,
        F: FnMut(Held, SlotAttempt) -> W,
        W: Future<Output = Result<(), E>>,
    {
        self.begin_loop()?;
        while let Some(scheduled) = self.next_in_loop().await? {
            scheduled.execute(&mut work).await;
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
    /// # use std::time::Duration;
    /// # let slot = leasehold::Slot::cron(leasehold::Schedule::new("@hourly", "UTC")?);
    /// # let client = leasehold::memory::Store::new().client();
    /// # let scheduler = client.lock("report")?.scheduler(slot)?;
    /// # tokio::spawn(async move { tokio::time::sleep(Duration::from_hours(3)).await; client.close_within(Duration::from_secs(20)).await });
    /// let mut slots = Vec::new();
    /// scheduler.run_mut(async |_held, attempt| {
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
    /// async fn purge_and_count(scheduler: Scheduler, pool: PgPool) -> Result<(), Error> {
    ///     let mut total = 0;
    ///     scheduler.run_mut(async move |_held, _attempt| {
    ///         total += sqlx::query("DELETE FROM sessions WHERE expires < now()").execute(&pool).await?.rows_affected();
    ///         println!("this instance has deleted {total} sessions");
    ///         Ok::<_, sqlx::Error>(()) // names the error type for `?`
    ///     }).await
    /// }
    /// ```
    #[doc = behaves_like!("Scheduler::run")]
    pub async fn run_mut<E: Display>(
        mut self,
        mut work: impl AsyncFnMut(Held, SlotAttempt) -> Result<(), E>,
    ) -> Result<(), Error> {
        self.begin_loop()?;
        while let Some(scheduled) = self.next_in_loop().await? {
            let work = &mut work;
            // The braces move the reference out of the closure, so that the returned future can keep borrowing it.
            scheduled.execute(|held, attempt| { work }(held, attempt)).await;
        }
        Ok(())
    }

    pub(crate) fn begin_loop(&mut self) -> Result<(), Error> {
        self.planner.lock = self.planner.lock.for_work();
        self.planner.lock.ensure_not_closing()
    }

    /// Like [`next`](Self::next), but returns `None` at closing, and logs any other error. The caller of a loop in a spawned
    /// task or in `join!` may not see that error before the shutdown.
    pub(crate) async fn next_in_loop(&mut self) -> Result<Option<ScheduledRun>, Error> {
        let result = self.next_with(pending::<()>(), |guard| guard.begin_call(WorkKind::Scheduled)).await;
        let lock = &self.planner.lock;
        match result {
            Err(error) if lock.is_caused_by_closing(&error) => Ok(None),
            Err(error) => {
                let name = lock.name().escape_debug();
                lock.alert(Level::ERROR, &format!("the scheduler of {name} has stopped: {error}"));
                Err(error)
            }
            Ok(next) => {
                Ok(next.map(|(run, call)| ScheduledRun { run, call, started: lock.driver.context.now() }))
            }
        }
    }
}

impl ScheduledRun {
    async fn execute<E: Display, W>(self, work: impl FnOnce(Held, SlotAttempt) -> W)
    where
        W: Future<Output = Result<(), E>>,
    {
        let this = &self;
        let work = || async move {
            let work = async { work(this.run.held(), this.run.attempt.clone()).await };
            this.end_of(AssertUnwindSafe(work).catch_unwind().await)
        };
        // Dropping the future is an ordinary way to end a loop, so `ReleaseLater` frees the lock without the warning that
        // `once` logs.
        let end = self.run.guard.run_work(&self.call, IfAbandoned::ReleaseLater, work).await;
        Box::pin(self.finish(end.unwrap_or_else(RunEnd::Lost))).await;
    }

    /// Returns the end of a run whose work has returned or panicked. A panic is a failure, so that it does not end the loop.
    pub(crate) fn end_of(&self, result: std::thread::Result<Result<(), impl Display>>) -> RunEnd {
        match result {
            Ok(Ok(())) if self.call.has_stopped_for_closing() => {
                RunEnd::HandedOver("the work has stopped for a shutdown".to_owned())
            }
            Ok(Ok(())) => self.call.stop_error().map_or(RunEnd::Succeeded, RunEnd::Stopped),
            // The alternate form of an `anyhow::Error` includes its causes.
            Ok(Err(error)) if self.call.has_stopped_for_closing() => RunEnd::HandedOver(format!("{error:#}")),
            Ok(Err(error)) => RunEnd::Failed(format!("{error:#}")),
            Err(payload) => {
                cancel_helpers(&self.run.guard);
                RunEnd::Failed(format!("the work panicked: {}", panic::message(&*payload)))
            }
        }
    }

    /// Records and logs the end of the run, and releases the lock.
    pub(crate) async fn finish(self, end: RunEnd) {
        let SlotRun { guard, slot, attempt, .. } = &self.run;
        // No caller receives a failure, so it is an error unless a retry follows.
        let is_expected = guard.record.stop().is_requested_directly() || self.is_retried(&end);
        let level = if is_expected { Level::WARN } else { Level::ERROR };
        let lock = slot.0.lock.clone();
        let attempt = attempt.clone();
        log(&lock, &attempt, &self.run.finish(end).await, level);
    }

    /// Returns `true` if another attempt follows this one, which has just failed.
    fn is_retried(&self, end: &RunEnd) -> bool {
        let duration = self.run.guard.driver.context.now().since(self.started);
        let attempt = self.run.attempt_to_record(end);
        let (Retry::After(delay), Some(next)) = (attempt.retry, &self.run.slot.slot().next_run) else {
            return false;
        };
        // An unfinished run of a previous schedule is no occurrence of this loop, which retries only its own.
        let is_own_occurrence = attempt.scheduled_at() == Some(next.start.into());
        is_own_occurrence && attempt.time() + duration + delay < next.due
    }
}

/// Logs a run that did not end well. A failure has the given `level`.
fn log(lock: &Lock, attempt: &SlotAttempt, finished: &Finished, level: Level) {
    warn_if_unreleased(&finished.release);
    let run =
        format!("attempt {} of {} for {}", attempt.number(), lock.name().escape_debug(), attempt.slot());
    let problem = match (&finished.end, &finished.record) {
        (RunEnd::Succeeded, Ok(_)) => return,
        (RunEnd::Succeeded, Err(error)) => format!("succeeded, but is not recorded: {error}"),
        (RunEnd::HandedOver(cause), Ok(_)) => {
            return info!(target: SCHEDULE_LOG, lock = lock.name(), "{run} is handed over: {cause:?}");
        }
        (RunEnd::HandedOver(cause) | RunEnd::Failed(cause), _) => format!("failed: {cause:?}"),
        (RunEnd::Stopped(request), _) => format!("failed: {}", request.clone().with_lock(lock.name())),
        (RunEnd::Lost(reason), _) => format!("was stopped: {}", Error::lost(*reason).with_lock(lock.name())),
    };
    lock.alert(level, &format!("{run} {problem}"));
}

/// Stops the tasks that panicked work has spawned. The loop has caught the panic, so the guard does not see it.
fn cancel_helpers(held: &Held) {
    // Other work still uses the token of a re-entered hold, so that is cancelled only when the hold ends.
    if held.hold_count() == 1 {
        held.cancellation_token().cancel();
    } else {
        held.record.abandon_work(IfAbandoned::Release);
    }
}
