//! The supervisor process. It renews the lock, forwards signals, and releases the lock once all of the job's processes
//! have exited.

use std::os::unix::net::UnixStream;
use std::time::Duration;

use leasehold::{Client, Guard};
use nix::errno::Errno;
use nix::libc;
use nix::sys::signal::Signal;
use nix::unistd::{Pid, getpgid, getpgrp, getpid};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::time::sleep;
use tracing::{debug, error, info, warn};

use super::attempt::{Attempt, Recorded};
use super::deadlines::{self, Cause};
use super::finish::{Hold, JobFailure, RETRY_LIMIT};
use super::ipc::{Event, HoldId, Request, Status, encode};
use super::job::{Plan, environment};
use super::leftovers::{Linger, WARNING_DELAY};
use super::process_tree;
use super::shutdown::Shutdown;
use super::summary::{self, Ended, Summary};
use super::witness::Witness;
use crate::acquire;
use crate::clock::{self, BootTime};
use crate::exit::{self, Failure};
use crate::log::SCHEDULE;
use crate::signals::{
    Origin, ReceivedSignal, Signals, lacks_job_control, note_interrupt, resume_group, suspend,
};
use crate::text::{describe_stop, format_duration};

/// Runs the job, records the result of its attempt, and releases the lock.
pub(super) async fn run_job(
    plan: &Plan,
    Hold { client, guard, attempt }: Hold,
    signals: Signals,
    shutdown: Shutdown,
    watchdog: UnixStream,
    summary: &mut Summary,
) -> Result<Ended, Failure> {
    summary.obtained = true;
    summary.number = guard.permit_number();
    summary.token = Some(guard.token().to_string());
    (summary.slot, summary.attempt) =
        attempt.as_ref().map(|own| (own.started.slot(), own.started.number())).unzip();
    debug!(lock = plan.name, token = %guard.token(), "acquired {}", plan.name);
    watchdog.set_nonblocking(true).map_err(Failure::cannot_start)?;
    let (reader, writer) =
        tokio::net::UnixStream::from_std(watchdog).map_err(Failure::cannot_start)?.into_split();
    let watchdog = Watchdog { events: BufReader::new(reader).lines(), requests: writer };
    let witness = if signals.has_relay() { Witness::start().ok() } else { None };
    let supervisor = Supervisor {
        plan,
        signals,
        shutdown,
        client,
        guard,
        attempt,
        watchdog,
        summary,
        acquired_at: clock::now(),
        job: None,
        cause: None,
        lingering: false,
        interrupted: false,
        asked_to_stop: false,
        saw_broadcast: false,
        witness,
    };
    supervisor.run_job().await
}

/// The connection to the watchdog process.
struct Watchdog {
    events: Lines<BufReader<OwnedReadHalf>>,
    requests: OwnedWriteHalf,
}

impl Watchdog {
    /// Sends a request. Write errors are ignored, because `next_event` detects that the watchdog has exited.
    async fn send(&mut self, request: &Request) {
        let _ = self.requests.write_all(&encode(request)).await;
    }

    /// Returns the next event, or `None` if the watchdog has exited.
    async fn next_event(&mut self) -> Option<Event> {
        let line = self.events.next_line().await.ok()??;
        serde_json::from_str(&line).ok()
    }
}

#[allow(clippy::struct_excessive_bools, reason = "the fields are independent")]
struct Supervisor<'a> {
    plan: &'a Plan,
    signals: Signals,
    shutdown: Shutdown,
    client: Client,
    guard: Guard,
    attempt: Option<Attempt>,
    watchdog: Watchdog,
    summary: &'a mut Summary,
    acquired_at: BootTime,
    /// The job's main process.
    job: Option<Pid>,
    /// Why the job is being terminated.
    cause: Option<Cause>,
    /// Whether the user has been told that only leftover processes remain.
    lingering: bool,
    /// Whether `SIGINT` ended the wait for them.
    interrupted: bool,
    /// Whether a signal has asked the running job to end.
    asked_to_stop: bool,
    /// Under `cron`, whether such a signal was sent directly to this process. It is not forwarded.
    saw_broadcast: bool,
    witness: Option<Witness>,
}

enum JobOutcome {
    /// All of the job's processes have exited. Contains the status of the main process.
    Exited(Status),
    /// This many processes could not be killed.
    Unkillable(usize),
}

impl Supervisor<'_> {
    async fn run_job(mut self) -> Result<Ended, Failure> {
        let hold = HoldId { owner: self.guard.owner_id(), token: self.guard.token().sequence() };
        let valid_until = self.valid_until();
        let environment = environment(self.plan, &self.guard, self.attempt.as_ref().map(|own| &own.started));
        self.watchdog.send(&Request::Start { valid_until, hold, environment }).await;
        let outcome = match self.monitor(valid_until).await {
            Ok(outcome) => outcome,
            Err(failure) => {
                // The job never started.
                self.finish(Some(JobFailure { reason: &failure.text, exit_code: Some(failure.code) })).await;
                return Err(failure);
            }
        };
        let status = match outcome {
            JobOutcome::Exited(status) => status,
            JobOutcome::Unkillable(count) => {
                error!(
                    lock = self.plan.name,
                    "cannot kill {count} of the job's processes; {} stays held until its lease expires in {}",
                    self.plan.name,
                    format_duration(self.guard.remaining())
                );
                self.leave_to_expire().await;
                return Ok(Ended::Unkillable);
            }
        };
        self.summary.job = Some(status);
        self.summary.held_ms = clock::now().since(self.acquired_at).as_millis();
        let status = if self.interrupted { Status::Signal(libc::SIGINT) } else { status };
        if status == Status::Signal(libc::SIGINT) {
            note_interrupt();
        }
        self.asked_to_stop |= self.was_signalled_directly().await;
        let cause = self.cause;
        let reason =
            summary::failure_reason(status, cause, self.asked_to_stop, self.summary.stop_reason.as_deref());
        if reason.is_none()
            && let Some(recorded) = self.close_slot().await
        {
            self.summary.success_recorded = recorded == Recorded::Yes;
            if recorded == Recorded::Unconfirmed {
                // The lease may have ended after the job did. A failure code would only make the caller repeat the job.
                drop(self.guard);
                if let Some(attempt) = self.attempt {
                    tokio::select! {
                        () = attempt.flush(self.plan.lease.min(RETRY_LIMIT)) => {}
                        () = self.shutdown.begun(&self.signals) => {}
                    }
                }
                acquire::close(&self.client).await;
                self.watchdog.send(&Request::Released).await;
                return Ok(Ended::Exited { status, lost: false, cause });
            }
        }
        if let Some(attempt) = self.attempt.as_mut().filter(|_| self.asked_to_stop) {
            attempt.note_shutdown();
        }
        let exit_code = Some(summary::job_exit_code(status));
        let failure = reason.as_deref().map(|reason| JobFailure { reason, exit_code });
        Ok(Ended::Exited { status, lost: self.finish(failure).await, cause })
    }

    /// Records the success of the main process, if the job has a slot.
    ///
    /// If its leftover processes have timed out, a failure is recorded first, because a closed slot accepts none. The
    /// success then keeps other machines from repeating the job, and `JobStatus::is_failed` recognizes the pair.
    async fn close_slot(&mut self) -> Option<Recorded> {
        let attempt = self.attempt.as_mut()?;
        if self.cause == Some(Cause::LeftoversTimedOut) {
            let reason = "the job exited with 0, but its remaining processes were terminated at the time limit; only \
                          `run --force` repeats it";
            attempt.fail(&self.plan.name, reason, Some(exit::TIMED_OUT)).await;
            self.summary.failure = Some(reason.to_owned());
        }
        Some(attempt.succeed(&self.plan.name, &self.guard, &self.signals).await)
    }

    /// Returns the time until which the lock is certain to be held.
    fn valid_until(&self) -> BootTime {
        // Read the clock first, so that a pause between the two reads makes the result earlier, not later.
        let now = clock::now();
        now + self.guard.remaining()
    }

    /// Monitors the job until all of its processes have exited or cannot be killed.
    async fn monitor(&mut self, mut valid_until: BootTime) -> Result<JobOutcome, Failure> {
        let poll_interval = (self.plan.lease / 20).clamp(Duration::from_millis(10), Duration::from_secs(2));
        let mut max_hold_at = self.plan.max_hold.map(|limit| self.acquired_at + limit);
        let mut loss_reported = false;
        let mut stop_forwarded = false;
        let mut last_poll = clock::now();
        loop {
            let held = self.guard.held();
            let now = clock::now();
            // The watchdog normally kills the job before this time. This is the fallback if it is stuck.
            let kill = if self.plan.may_outlive_lock() {
                BootTime::NEVER
            } else {
                deadlines::fallback_kill_time(valid_until, self.plan.lease)
            };
            let report_at = deadlines::last_renewal_report(valid_until, self.plan.lease, self.plan.grace);
            // An absolute time, so that a stream of signals cannot postpone the poll.
            let next = kill.min(last_poll + poll_interval).min(if last_poll < report_at {
                report_at
            } else {
                BootTime::NEVER
            });
            tokio::select! {
                // After a pause, all branches are ready at once. Read the watchdog's events first, because it
                // has already acted.
                biased;
                event = self.watchdog.next_event() => match event {
                    Some(Event::Started { job }) => {
                        self.job = Some(Pid::from_raw(job));
                        debug!(lock = self.plan.name, job, "the job has started");
                    }
                    Some(Event::NotStarted(errno)) => return Err(self.plan.program.explain(Errno::from_raw(errno))),
                    Some(Event::Lingering) => self.report_lingering(),
                    Some(Event::StillLingering(processes)) => self.warn_of_leftovers(&processes),
                    Some(Event::Terminating(cause)) => self.record_cause(cause),
                    Some(Event::Paused) => self.pause().await,
                    Some(Event::Exited(status)) => return Ok(JobOutcome::Exited(status)),
                    Some(Event::Unkillable(count)) => return Ok(JobOutcome::Unkillable(count)),
                    None => {
                        error!("the watchdog process has exited; killing the job");
                        return Ok(self.kill().await);
                    }
                },
                received = self.signals.next() => match received {
                    Ok(received) => self.handle_signal(received).await,
                    Err(error) => warn!("cannot read signals: {error}"),
                },
                reason = held.lost(), if !loss_reported => {
                    loss_reported = true;
                    warn!(target: SCHEDULE, lock = self.plan.name, "{} was lost: {reason}", self.plan.name);
                    self.watchdog.send(&Request::Terminate(Cause::Lost)).await;
                }
                reason = held.stop_requested(), if !stop_forwarded => {
                    stop_forwarded = true;
                    self.forward_stop(reason).await;
                }
                () = sleep(max_hold_at.map_or(Duration::MAX, |end| end.since(now))), if max_hold_at.is_some() => {
                    max_hold_at = None;
                    self.watchdog.send(&Request::Terminate(Cause::MaxHold)).await;
                }
                // The guard does not report renewals, so poll its remaining time.
                () = sleep(next.since(now)) => {
                    last_poll = clock::now();
                    let current = self.valid_until();
                    // Ignore small differences, which come from reading two clocks in sequence.
                    if current.since(valid_until) > self.plan.lease / 100 {
                        valid_until = current;
                        self.summary.renewals += 1;
                        self.watchdog.send(&Request::Renewed(valid_until)).await;
                    } else if last_poll >= kill {
                        error!("the watchdog process is not responding; killing the job");
                        self.cause.get_or_insert(Cause::Expiring);
                        return Ok(self.kill().await);
                    }
                }
            }
        }
    }

    fn report_lingering(&mut self) {
        self.lingering = true;
        let limit = self.plan.linger.describe();
        info!(lock = self.plan.name, "the job has exited; waiting {limit} for its remaining processes");
    }

    fn warn_of_leftovers(&self, processes: &str) {
        warn!(
            target: SCHEDULE,
            lock = self.plan.name,
            "the job exited {} ago and left processes behind, which may hold {} {}: {processes}; pass -o to leave a \
             daemon alone, or set their time with --linger, such as --linger 10m",
            format_duration(WARNING_DELAY),
            self.plan.name,
            self.plan.linger.describe()
        );
    }

    fn record_cause(&mut self, cause: Cause) {
        let name = &self.plan.name;
        match cause {
            Cause::Expiring => warn!(target: SCHEDULE, lock = name, "{name} could not be renewed in time"),
            Cause::MaxHold => {
                warn!(target: SCHEDULE, lock = name, "the job has held {name} for the --max-hold time; terminating it");
            }
            // With `--linger 0s`, the user expects such processes, and has asked to end them.
            Cause::LeftoverProcesses if self.plan.linger == Linger::Chosen(Duration::ZERO) => {
                self.summary.leftovers_terminated = true;
            }
            Cause::LeftoverProcesses | Cause::LeftoversTimedOut => {
                self.summary.leftovers_terminated = true;
                warn!(
                    target: SCHEDULE,
                    lock = name,
                    "the job exited and left processes behind; terminating them, so their work may be \
                     incomplete (--linger sets how long they may run, and -o leaves them alone)"
                );
            }
            Cause::Lost | Cause::Orphaned => {}
        }
        // Ending leftover processes on request does not change the result of the job.
        if cause != Cause::LeftoverProcesses {
            self.cause.get_or_insert(cause);
        }
    }

    /// Passes a request from `leasehold stop` on to the job, which is not killed however long it takes.
    async fn forward_stop(&mut self, reason: String) {
        warn!(target: SCHEDULE, lock = self.plan.name, "{}; sending it {}", describe_stop(&reason), self.plan.signal);
        // As for a signal, the result of a main process that has already exited stands.
        self.summary.stop_reason = (!self.lingering).then_some(reason);
        self.watchdog.send(&Request::Stop).await;
    }

    async fn handle_signal(&mut self, received: ReceivedSignal) {
        let asks_to_stop = received.is_stop_request() && !self.lingering;
        if received.origin == Origin::Broadcast {
            self.saw_broadcast |= asks_to_stop;
            return;
        }
        self.asked_to_stop |= asks_to_stop;
        if received.is_stop_request() {
            self.shutdown.begin();
        }
        match received.number {
            number if received.origin == Origin::ShutdownGrace => {
                if self.lingering {
                    self.record_cause(Cause::LeftoversTimedOut);
                }
                self.watchdog.send(&Request::Signal(number)).await;
            }
            libc::SIGTSTP if received.is_from_terminal() && lacks_job_control() => resume_group(),
            // Stop the job before this process, or it would keep running without renewals.
            libc::SIGTSTP => self.watchdog.send(&Request::Pause).await,
            // The watchdog checks the deadline before it resumes the job.
            libc::SIGCONT => self.watchdog.send(&Request::Resume).await,
            // A script's background processes ignore `SIGINT`, so forwarding it would not end the wait.
            libc::SIGINT if self.lingering => {
                self.interrupted = true;
                self.watchdog.send(&Request::Terminate(Cause::LeftoverProcesses)).await;
            }
            _ if received.is_from_terminal() && self.job_receives_terminal_signals() => {}
            // The job of `cron` has no terminal. A shell that gets `^C` alone continues after its current command.
            number if received.is_from_terminal() && !self.plan.has_terminal => {
                self.watchdog.send(&Request::SignalGroup(number)).await;
            }
            number => self.watchdog.send(&Request::Signal(number)).await,
        }
    }

    /// Whether the job has probably received a request to end that this process has not forwarded. Warns if that request
    /// has bypassed `cron`.
    async fn was_signalled_directly(&mut self) -> bool {
        // A signal that is sent to every process can end the job before this process has read its own copy.
        let is_pending = !self.lingering && self.signals.has_pending_stop_request();
        if !is_pending && !self.saw_broadcast {
            return false;
        }
        if let Some(witness) = &mut self.witness
            && witness.has_survived().await
        {
            return false;
        }
        if self.signals.has_relay() {
            warn!(
                target: SCHEDULE,
                lock = self.plan.name,
                "a signal was sent to the worker process of {} and probably to its job, so this run counts as failed; \
                 to let a job finish, signal only the main process (KillMode=mixed in systemd)",
                self.plan.name
            );
        }
        true
    }

    /// Whether the terminal sends signals such as `^C` directly to the job. It does not if the job has yet to
    /// start, or has left this process group as `timeout` does.
    fn job_receives_terminal_signals(&self) -> bool {
        self.plan.has_terminal && self.job.is_some_and(|job| getpgid(Some(job)) == Ok(getpgrp()))
    }

    async fn pause(&mut self) {
        // PID 1 cannot stop itself. It keeps renewing, and resumes the job when it receives `SIGCONT`.
        if getpid().as_raw() != 1 {
            suspend();
            self.watchdog.send(&Request::Resume).await;
        }
    }

    /// Kills the job when the watchdog cannot. Killing the watchdog reparents the job to this process.
    async fn kill(&mut self) -> JobOutcome {
        const ROUNDS: u32 = 300;
        // Kill the job's group first, while the watchdog still prevents its ID from being reused.
        let group = self.job.filter(|_| !self.plan.has_terminal);
        process_tree::kill_all(group);
        for _ in 0..ROUNDS {
            if process_tree::reap_all() {
                return JobOutcome::Exited(Status::Signal(Signal::SIGKILL as i32));
            }
            process_tree::kill_all(None);
            sleep(Duration::from_millis(10)).await;
        }
        JobOutcome::Unkillable(process_tree::children().len())
    }

    /// Records that the job cannot be killed, and keeps the lock taken until its lease expires.
    async fn leave_to_expire(self) {
        let Self { client, guard, attempt, summary, plan, signals, shutdown, .. } = self;
        let reason = "the job's processes cannot be killed";
        if attempt.is_some() {
            summary.failure = Some(reason.to_owned());
        }
        Hold { client, guard, attempt }.leave_to_expire(reason, plan, &signals, shutdown).await;
    }

    /// Records the failure of the attempt, if any, and releases the lock. Returns `true` if it was lost while the job ran.
    async fn finish(self, failure: Option<JobFailure<'_>>) -> bool {
        let Self { client, guard, attempt, mut watchdog, summary, cause, plan, signals, shutdown, .. } = self;
        if let Some(failure) = failure.filter(|_| attempt.is_some()) {
            summary.failure = Some(failure.reason.to_owned());
        }
        let loss = Hold { client, guard, attempt }.finish(failure, plan, &signals, shutdown).await;
        watchdog.send(&Request::Released).await;

        summary.lost = cause.is_some_and(Cause::is_loss).then(|| "not renewed in time".to_owned());
        if let Some(reason) = loss {
            let name = &plan.name;
            if summary.lost.is_none() {
                warn!(target: SCHEDULE, lock = name, "{name} was lost while the job ran: {reason}");
            }
            summary.lost = Some(reason.to_string());
        }
        summary.lost.is_some()
    }
}
