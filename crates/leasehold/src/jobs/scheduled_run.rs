//! Runs the work of a scheduler's loop, hands it over at a shutdown, and logs its result.

use std::fmt::Display;
use std::future::pending;
use std::panic::AssertUnwindSafe;
use std::sync::atomic::Ordering::Relaxed;

use futures_util::FutureExt as _;
use tracing::{Level, info};

use super::once::SlotRun;
use super::read::SCHEDULE_LOG;
use super::scheduler::Scheduler;
use crate::base::panic;
use crate::engine::{IfAbandoned, RunningCall, WorkKind};
use crate::guard::Held;
use crate::job_records::{Once, Ran, SlotAttempt};
use crate::types::{Error, ErrorKind};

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
    /// If no instance takes the run within a minute, the job [counts as failed](crate::JobStatus::is_failed). One can still take it
    /// until the next occurrence is due. From that time, the run is [lost](crate::JobStatus::lost_runs), which the next run logs as
    /// a warning.
    ///
    /// These runs use their attempt, as any other failure does:
    ///
    /// - A run that panics, or that closing drops because it has not returned in time.
    /// - A run that another client has asked to stop.
    /// - A run that has only taken a [`stop_token`](Held::stop_token), and returns `Ok`. It may or may not have finished, so return
    ///   an error to hand it over.
    /// - A run in which only a nested call has taken such a token, whatever the run returns.
    /// - A run whose hand-over does not reach the server in three attempts.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Closed`] if closing had begun before this call. For the other errors, see [`next`](Self::next). They are also
    /// logged at the level `ERROR`.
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
        while let Some((run, call)) = self.next_in_loop().await? {
            self.execute(run, &call, &mut work).await;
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
        while let Some((run, call)) = self.next_in_loop().await? {
            let work = &mut work;
            // The braces move the reference out of the closure, so that the returned future can keep borrowing it.
            self.execute(run, &call, |held, attempt| { work }(held, attempt)).await;
        }
        Ok(())
    }

    pub(crate) fn begin_loop(&mut self) -> Result<(), Error> {
        self.planner.lock = self.planner.lock.for_work();
        self.planner.lock.ensure_not_closing()
    }

    /// Like [`next`](Self::next), but returns `None` at closing, and logs any other error. The caller of a loop in a spawned
    /// task or in `join!` may not see that error before the shutdown.
    pub(crate) async fn next_in_loop(&mut self) -> Result<Option<(SlotRun, RunningCall)>, Error> {
        let result = self.next_with(pending::<()>(), |guard| guard.begin_call(WorkKind::Scheduled)).await;
        let lock = &self.planner.lock;
        match result {
            Err(error) if lock.is_caused_by_closing(&error) => Ok(None),
            Err(error) => {
                let name = lock.name().escape_debug();
                lock.alert(Level::ERROR, &format!("the scheduler of {name} has stopped: {error}"));
                Err(error)
            }
            next => next,
        }
    }

    async fn execute<E: Display, W>(
        &self,
        mut run: SlotRun,
        call: &RunningCall,
        work: impl FnOnce(Held, SlotAttempt) -> W,
    ) where
        W: Future<Output = Result<(), E>>,
    {
        let attempt = &run.attempt.clone();
        if let Err(error) = run.guard.take_turn().await {
            return self.report(attempt, &run.guard, Err(error));
        }
        let held = &run.held();
        // Dropping the future is an ordinary way to end a loop, so `ReleaseLater` frees the lock without the warning that
        // `once` logs.
        let result = run.execute(held, call, IfAbandoned::ReleaseLater, || async move {
            let work = async { work(held.clone(), attempt.clone()).await };
            // A panic becomes a failed attempt, so that it does not end the loop.
            conclude(held, call, AssertUnwindSafe(work).catch_unwind().await)
        });
        self.report(attempt, held, result.await);
    }

    /// Logs a run that did not end well. No caller receives its failure, so that is an error unless a retry follows.
    pub(crate) fn report(&self, attempt: &SlotAttempt, held: &Held, result: Result<Once<(), String>, Error>) {
        let number = attempt.number();
        let lock = &self.planner.lock;
        let run = format!("attempt {number} of {} for {}", lock.name().escape_debug(), attempt.slot());
        let advice = if self.planner.is_last_without_delay(number) {
            "; all attempts ran without a delay between them, so set `Slot::retry_after` to outlast an outage"
        } else {
            ""
        };
        let problem = match result {
            Ok(Once::Failed(cause))
                if held.work.as_ref().is_some_and(|work| work.is_handed_over.load(Relaxed)) =>
            {
                return info!(target: SCHEDULE_LOG, lock = lock.name(), "{run} is handed over: {cause:?}");
            }
            Ok(Once::Failed(error)) => format!("failed: {error:?}{advice}"),
            // The work returned `Ok` after it was asked to stop, which is recorded as a failure.
            Ok(Once::Ran(Ran { record: Err(error), .. }))
                if matches!(error.kind(), ErrorKind::Stopped | ErrorKind::Closed) =>
            {
                format!("failed: {error}")
            }
            Ok(Once::Ran(Ran { record: Err(error), .. })) => {
                format!("succeeded, but is not recorded: {error}")
            }
            Ok(_) => return,
            // The hold ended before the work completed.
            Err(error) => format!("was stopped: {error}{advice}"),
        };
        let context = &held.driver.context;
        let was_ended_on_purpose = held.record.stop().is_requested_directly();
        let duration = context.now().since(held.record.acquired_at);
        let is_final = self.planner.is_last(attempt, duration) && !was_ended_on_purpose;
        lock.alert(if is_final { Level::ERROR } else { Level::WARN }, &format!("{run} {problem}"));
    }
}

/// Converts an error, a panic or a hand-over of the work to text, and makes that the description that is recorded. A panic
/// also cancels the hold's `cancellation_token`, so that the tasks that the work has spawned stop.
pub(crate) fn conclude(
    held: &Held,
    call: &RunningCall,
    result: std::thread::Result<Result<(), impl Display>>,
) -> Result<(), String> {
    let is_handed_over =
        result.as_ref().is_ok_and(|returned| call.has_stopped_for_closing(returned.is_err()));
    if let Some(work) = &held.work {
        work.is_handed_over.store(is_handed_over, Relaxed);
    }
    let text = match result {
        Ok(Ok(())) if is_handed_over => "the work has stopped for a shutdown".to_owned(),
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
