//! Runs work once per slot.
//!
//! A call within the work of another call on the same lock re-enters that hold, so the server cannot keep two such
//! nested calls from running concurrently. They take *turns* in this process instead: `Guard::take_turn` waits until no
//! other one is running its work. It does nothing for a guard that has its turn, or that has not re-entered a hold.
//!
//! A slot is *open* until a success is recorded in it, and then *closed*. A `Held` is a *view* of a hold: it lets the
//! work observe the hold, while the `Guard` owns and releases it.

use std::any::type_name;
use std::time::Duration;

use super::attempt::{Start, still_open};
use super::open_slot::SlotState;
use super::slot_run::{Finished, RunEnd, SlotRun};
use crate::base::LostReason;
use crate::engine::{self, CallStart, IfAbandoned, RunningCall, WorkKind};
use crate::guard::Held;
use crate::guard::single::warn_if_unreleased;
use crate::job_records::{Once, Ran, Slot, Success};
use crate::primitives::Lock;
use crate::primitives::deadline::Deadline;
use crate::types::Error;
#[cfg(doc)]
use crate::types::ErrorKind;

/// # Running a job once
///
/// The module [`jobs`](crate::jobs) has the types for this and the following sections.
impl Lock {
    /// Runs `work` under the lock, unless it has already succeeded in this slot on any machine.
    ///
    /// If the slot is closed, this returns at once. Otherwise it waits for the lock, counts an
    /// [attempt](Slot::attempts), runs `work` as [`run`](Self::run) does, records the result, and releases the lock. If
    /// `work` returns an error or panics, the lock is lost or the process crashes, the attempt has failed, and the next
    /// caller may make another one. [`Held::slot_attempt`] tells `work` its slot, and [`Held::describe_failure`] sets
    /// the text that [`job_status`](Self::job_status) shows for a failure.
    ///
    /// If `work` has seen a [request to stop](Held::stop_requested), its attempt has failed even if it returns `Ok`.
    /// [`Ran::record`] is then an error of the kind [`ErrorKind::Stopped`], or [`ErrorKind::Closed`] after a shutdown.
    ///
    /// **The work can still succeed twice:** if the process crashes or loses the lock between the work and its record,
    /// or if the server loses the record. A failover keeps the record under the [same conditions](crate::Ack) as a
    /// hold. Where a repetition would do harm, make the work idempotent.
    ///
    /// [`max_wait`](Self::max_wait) limits the time until the lock is held. A caller that fails with [`ErrorKind::Busy`]
    /// does not take over if the holder then fails. If the [delay](Slot::retry_after) after a failure would outlast the
    /// limit, the call fails at once with [`ErrorKind::TooSoon`].
    ///
    /// [`min_hold`](Self::min_hold) does not apply to an occurrence of a schedule, because it could delay the next one. In
    /// any other slot it delays waiters and the retry of a failure.
    ///
    /// ```
    /// # async fn write_report(_: leasehold::Token) -> std::io::Result<u32> { Ok(3) }
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let lock = client.lock("report")?;
    /// let slot = leasehold::Slot::named("2031-05-17", std::time::Duration::from_secs(90 * 24 * 3600))?;
    /// match lock.once(&slot, |held| write_report(held.token())).await?.into_result()? {
    ///     Some(pages) => println!("wrote {pages} pages"),
    ///     None => println!("skipped: the report was already written"),
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// [`max_wait`](Self::max_wait) ends when the call has the lock. The request that starts the attempt is then retried
    /// for as long as the hold lasts, because giving up could use an attempt without running `work`.
    ///
    /// On a server with replicas, the [default lease](crate::ClientBuilder::lease) grows when the attempt starts. It grows only
    /// after the usual 10 s if the job is due again within two minutes, or if the slot is named and has no limit of attempts.
    ///
    /// The call logs a warning with the target `leasehold::schedule` if the hosts [disagree on the
    /// schedule](crate::JobStatus::conflicting_schedule), or if a run of an earlier period or occurrence still holds the lock.
    ///
    /// # Nested attempts
    ///
    /// If `work` or a scheduler's run [re-enters](Held::scope) the lock with this method, that attempt writes only the
    /// records of its own slot. [`job_status`](Self::job_status) and [`last_success`](Self::last_success) do not show it, so
    /// return its error from `work` if the job should fail with it. A nested call in the job's own slot counts as a further
    /// attempt of the job.
    ///
    /// # Several jobs
    ///
    /// Give each job a lock name of its own, because jobs that share one have these problems:
    ///
    /// - Jobs with the same schedule or slot names share their slots. Each slot then runs only one of them. Only two
    ///   schedulers of one client notice that, and log an error.
    /// - A period of [`Slot::every`] that succeeds only in a nested call counts as missed. The job can then report a lost run,
    ///   and become overdue.
    /// - If a scheduler and a call of this method run concurrently in one scope of their lock, as with `join!`, the
    ///   scheduler's run can count as nested too.
    ///
    /// However, jobs with different names do not exclude each other. If two must not overlap, let the work of both take a
    /// third lock.
    ///
    /// A renamed job starts without records, so it can run under both names. "Renaming a job" in the manual has the steps.
    ///
    /// # Errors
    ///
    /// - [`ErrorKind::Exhausted`] if all attempts of the slot have failed, or the latest was asked to stop.
    /// - [`ErrorKind::TooSoon`] if the delay after a failure would outlast `max_wait`.
    /// - [`ErrorKind::Paused`] if the job is paused, or a pause has skipped this occurrence.
    /// - [`ErrorKind::TimedOut`] if the wait has outlasted the slot's [retention](Slot::retention).
    /// - [`ErrorKind::Foreign`] if another value is at a key of the slot or of the job.
    /// - [`ErrorKind::Invalid`] for a lock of a [`QuorumClient`](crate::QuorumClient), and for a schedule in the host's zone if
    ///   the job runs in another one.
    ///
    /// See also [`run`](Self::run). Like
    /// [`acquire`](Self::acquire), it keeps retrying while the server is unreachable. Once `work` has completed, it does
    /// not fail: [`Ran::record`] reports a success that could not be recorded. [`ErrorKind::Lost`] from this call
    /// therefore means that `work` has not completed. In `Ran::record`, it means that `work` has completed.
    ///
    /// # Cancel safety
    ///
    /// Cancelling drops `work` and releases the lock, as for [`run`](Self::run). An attempt that has started counts as
    /// failed, unless `work` had succeeded and its record reaches the server first. To let `work` finish although the
    /// caller may be dropped, call this method in a spawned task.
    #[doc(alias("SchedulerLock", "ShedLock", "cron"))]
    pub async fn once<T, E, F, W>(&self, slot: &Slot, work: F) -> Result<Once<T, E>, Error>
    where
        F: FnOnce(Held) -> W,
        W: Future<Output = Result<T, E>>,
    {
        match self.enter_slot(slot, WorkKind::Async).await? {
            // If this future is dropped during the work, the client releases the lock and logs a warning.
            Entry::Started(run, call) => {
                let held = run.held();
                let result =
                    run.guard.run_work(&call, IfAbandoned::ReleaseAndWarn, || work(held.clone())).await;
                let end = end_of_work(&result, &held, &call);
                // Boxed, to keep the future of this call small.
                into_once(result, Box::pin(run.finish(end)).await)
            }
            Entry::Closed(success) => Ok(Once::AlreadyDone(success)),
        }
    }

    /// Returns this handle without `min_hold`, which could keep the lock taken past the next occurrence.
    pub(super) fn without_min_hold(&self) -> Self {
        self.clone().with(|spec| spec.min_hold = Duration::ZERO)
    }

    /// Acquires the lock if the slot is open, and starts an attempt.
    pub(crate) async fn enter_slot(&self, slot: &Slot, kind: WorkKind) -> Result<Entry, Error> {
        engine::as_one_call(Box::pin(self.check_and_start(slot, kind))).await
    }

    async fn check_and_start(&self, slot: &Slot, kind: WorkKind) -> Result<Entry, Error> {
        let call_start = CallStart::now();
        let mut slot = slot.clone();
        let mut retry = 0_u32;
        // This is the `max_wait` limit for all steps together, not a hold's deadline. `reply` allows a request a grace
        // period beyond it, so that even a very short limit gets an answer. `cut_off` returns `None` when the limit
        // passes, and `apply` gives a handle the time that is left.
        let deadline = Deadline::start(self);
        let open = loop {
            // `check_and_pin` ties `slot` to one period or occurrence, so that a retry checks the same one.
            match deadline.reply(Box::pin(self.check_and_pin(&mut slot))).await {
                Ok(SlotState::Open(open)) => break open,
                Ok(SlotState::Closed(success)) => return Ok(Entry::Closed(success)),
                // Like `acquire`, this waits out an outage until the limit. If the limit passes during the pause
                // between two tries, the caller gets the last error.
                Err(error) if error.is_temporary() && !deadline.has_passed() => {
                    deadline.cut_off(self.driver.context.back_off(retry)).await.ok_or(error)?;
                }
                Err(error) => return Err(error),
            }
            retry = retry.saturating_add(1);
        };
        // This is what remains of the slot's delay after a failed attempt. It is spent without the lock.
        let mut delay = open.retry_in();
        let lock = if open.is_occurrence() { &self.without_min_hold() } else { self };
        loop {
            if delay > Duration::ZERO {
                if deadline.left().is_some_and(|left| left < delay) {
                    return Err(open.too_soon(delay));
                }
                tokio::time::sleep(delay).await;
            }
            let mut guard = deadline.apply(&lock.for_work()).acquire().await?;
            guard.set_call_start(call_start.clone());
            // The turn comes first, so that `start` sees the result of a concurrent nested call in the same slot.
            guard.take_turn().await?;
            let call = guard.begin_call(kind);
            // The slot was checked without the lock. Another caller may have succeeded or failed in it since, so
            // `start` checks it again.
            let start = open.start(&guard).await;
            if let Ok(Start::Attempt(attempt)) = start {
                return Ok(Entry::Started(SlotRun::new(guard, open, attempt), Box::new(call)));
            }
            // The work will not run under this hold. The lock is released before the call returns or the delay begins.
            guard.release_or_warn().await;
            match start? {
                Start::AlreadyDone(success) => return Ok(Entry::Closed(success)),
                Start::RetryIn(remaining) => delay = remaining,
                // This case has returned above.
                Start::Attempt(_) => {}
            }
        }
    }
}

/// The result of the steps before the work.
pub(crate) enum Entry {
    /// The lock is held and an attempt is counted, so the caller must run the work.
    Started(SlotRun, Box<RunningCall>),
    /// This success has closed the slot, so the work must not run.
    Closed(Success),
}

/// The result of the work, or the reason why its hold has ended first.
type WorkResult<T, E> = Result<Result<T, E>, LostReason>;

/// Returns the end of the run whose work has had the view `held`.
pub(crate) fn end_of_work<T, E>(result: &WorkResult<T, E>, held: &Held, call: &RunningCall) -> RunEnd {
    match result {
        Ok(Ok(_)) => call.stop_error().map_or(RunEnd::Succeeded, RunEnd::Stopped),
        Ok(Err(_)) => RunEnd::Failed(describe_error::<E>(held)),
        Err(reason) => RunEnd::Lost(*reason),
    }
}

/// Returns the result of a call of `once` that has run its work.
pub(crate) fn into_once<T, E>(result: WorkResult<T, E>, finished: Finished) -> Result<Once<T, E>, Error> {
    let Finished { lock, end, record, release } = finished;
    match result {
        Ok(Ok(output)) => {
            let record = match end {
                RunEnd::Stopped(request) => Err(request.with_lock(&lock)),
                _ => record
                    .and_then(|success| success.ok_or_else(|| still_open(&lock)))
                    .map_err(Error::after_finished_work),
            };
            Ok(Once::Ran(Ran { output, record, release, lock }))
        }
        Ok(Err(error)) => {
            warn_if_unreleased(&release);
            Ok(Once::Failed(error))
        }
        Err(reason) => Err(Error::lost(reason).with_lock(&lock)),
    }
}

/// Returns the text that the work has set with `Held::describe_failure`. `E` need not implement `Display`, so the default is
/// its name.
fn describe_error<E>(held: &Held) -> String {
    let described = held.work.as_ref().and_then(|work| work.error.lock().take());
    described.unwrap_or_else(|| format!("the work returned an error of type {}", type_name::<E>()))
}
