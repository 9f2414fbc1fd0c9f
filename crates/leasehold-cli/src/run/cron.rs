//! `cron`: runs a job at each occurrence of a schedule.
//!
//! A supervisor must fork its watchdog before it has threads, so it can run only one job. The first process therefore
//! never connects. It forks one worker after another, and each waits until it wins an occurrence, runs it and exits.
//! All state of the schedule is on the server, so a worker that fails is replaced.
//!
//! ```text
//!   cron ── worker (supervisor) ── watchdog ── job
//! ```
//!
//! Only the first process decides what a signal means. Each worker starts a new session, so a signal from the terminal
//! or to the caller's process group reaches neither it nor the job. The first process asks a worker to stop by closing
//! a socket, and passes on the signals for the job through a [`relay`].

use std::future::poll_fn;
use std::os::unix::net::UnixStream;
use std::pin::pin;
use std::task::Poll;
use std::time::{Duration, SystemTime};

use leasehold::__command::{SlotRun, SlotState};
use leasehold::{Client, Lock, Scheduler, Slot};
use nix::libc;
use nix::unistd::{ForkResult, Pid, getpid, setsid};
use tokio::io::AsyncReadExt as _;
use tokio::time::{sleep, timeout};
use tracing::{debug, info, warn};

use super::attempt::Attempt;
use super::finish::Hold;
use super::ipc::Status;
use super::job::Plan;
use super::launch::launch;
use super::shutdown::Shutdown;
use super::slot;
use super::summary::{Ended, Summary, job_exit_code};
use super::supervisor;
use super::{process_tree, sys};
use crate::acquire::{self, Mode};
use crate::args::Cron;
use crate::clock::{self, BootTime};
use crate::connect;
use crate::exit::{self, ExitResult, Failure};
use crate::log::SCHEDULE;
use crate::runtime::runtime;
use crate::settings::Settings;
use crate::signals::{BlockedSignals, ReceivedSignal, Signals, lacks_job_control, relay, suspend};
use crate::text::format_duration;

const FIRST_RESTART_DELAY: Duration = Duration::from_millis(100);
const MAX_RESTART_DELAY: Duration = Duration::from_secs(5);

/// Requests to stop that arrive within this time count as one. `timeout` signals both its child and the process group,
/// and a wrapper may forward a signal that the terminal has already delivered. Two key presses are always two requests.
const DUPLICATE_WINDOW: Duration = Duration::from_secs(1);

/// How often a worker looks for a program that is missing.
const PROGRAM_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Runs the schedule until a signal ends it. Must be called before any thread starts.
pub(crate) fn cron(settings: &Settings, cron: &Cron) -> ExitResult {
    let slot = slot::with_retries(slot::cron(&cron.expression, cron.tz.as_deref())?, &cron.retries)?;
    slot::check_retries(&slot, &cron.retries)?;
    let blocked = BlockedSignals::block_for_job()?;
    let mode = Mode::Lock { min_hold: Duration::ZERO };
    let plan = Plan::new(settings, &cron.name, mode, &cron.hold, &cron.job, blocked.previous_mask)?;
    // The worker's session has no controlling terminal.
    let plan = Plan { has_terminal: false, ..plan };
    // An interpreter or the command of a shell line may be installed later, so the worker waits for those instead.
    plan.program.check_exists()?;
    let parent = getpid();
    let mut is_first = true;
    let mut delay = Duration::ZERO;
    loop {
        let problem = match fork_worker() {
            Ok(Forked::Child { keep_running, relay }) => {
                sys::die_with(parent).map_err(Failure::cannot_start)?;
                setsid().map_err(Failure::cannot_start)?;
                let worker = async |signals: Signals, watchdog| {
                    let signals = signals.with_relay(relay)?;
                    let client = settings.builder().connect_lazy().map_err(connect::failure)?;
                    let lock = lock(settings, cron, &client)?;
                    let scheduler = lock.scheduler(slot.clone())?.max_lateness(cron.max_lateness)?;
                    let scheduler = if is_first { scheduler } else { scheduler.keep_retrying() };
                    let job = Job { lock, slot: slot.clone(), scheduler };
                    work(client, job, &plan, keep_running, signals, watchdog).await
                };
                return launch(settings, &plan, &blocked, || (), worker);
            }
            Ok(Forked::Parent(mut worker)) => {
                let exited = wait_for_worker(&mut worker, &blocked, cron);
                match runtime()?.block_on(exited).map(job_exit_code)? {
                    // The schedule could not start, and the worker has logged the cause.
                    code @ (exit::USAGE..=exit::CONFIG | exit::INTERNAL) if is_first => return Ok(code),
                    _ if worker.keep_running.is_none() => return Ok(exit::OK),
                    exit::OK => None,
                    code => Some(format!("ended with {code}")),
                }
            }
            Err(error) if is_first => return Err(Failure::cannot_start(error)),
            Err(error) => Some(format!("cannot start: {error}")),
        };
        is_first = false;
        let Some(problem) = problem else {
            delay = Duration::ZERO;
            continue;
        };
        delay = (delay * 2).clamp(FIRST_RESTART_DELAY, MAX_RESTART_DELAY);
        warn!(target: SCHEDULE, lock = cron.name, "the worker process {problem}; restarting it in {}", format_duration(delay));
        if runtime()?.block_on(is_stopped_within(delay, &blocked))? {
            return Ok(exit::OK);
        }
    }
}

async fn is_stopped_within(delay: Duration, blocked: &BlockedSignals) -> Result<bool, Failure> {
    let signals = blocked.listen()?;
    let stopped = async { while signals.next().await.is_ok_and(|received| !received.is_stop_request()) {} };
    Ok(timeout(delay, stopped).await.is_ok())
}

/// A worker, as the first process sees it.
struct Worker {
    pid: Pid,
    /// Closing this socket ends the schedule.
    keep_running: Option<UnixStream>,
    relay: relay::Sender,
}

impl Worker {
    fn forward(&self, received: ReceivedSignal) {
        match received.number {
            libc::SIGTSTP if received.is_from_terminal() && lacks_job_control() => {}
            libc::SIGTSTP if received.is_from_terminal() => {
                self.relay.forward(libc::SIGTSTP);
                suspend();
            }
            libc::SIGCONT => {
                // A suspended worker cannot read the relay.
                sys::send_signal(self.pid, libc::SIGCONT);
                self.relay.forward(libc::SIGCONT);
            }
            number if received.is_from_terminal() => self.relay.forward_from_terminal(number),
            number => self.relay.forward(number),
        }
    }
}

enum Forked {
    Parent(Worker),
    Child { keep_running: UnixStream, relay: relay::Receiver },
}

/// Forks a worker. Each process keeps only its own ends of the sockets.
fn fork_worker() -> std::io::Result<Forked> {
    let (parent_end, worker_end) = UnixStream::pair()?;
    let (sender, receiver) = relay::channel()?;
    Ok(match sys::fork()? {
        ForkResult::Parent { child } => {
            Forked::Parent(Worker { pid: child, keep_running: Some(parent_end), relay: sender })
        }
        ForkResult::Child => Forked::Child { keep_running: worker_end, relay: receiver },
    })
}

/// Handles signals and reaps orphans until the worker has exited. Takes `keep_running` if a signal ends the schedule.
async fn wait_for_worker(
    worker: &mut Worker,
    blocked: &BlockedSignals,
    cron: &Cron,
) -> Result<Status, Failure> {
    let signals = blocked.listen()?;
    let exits = Signals::child_exits()?;
    let unreadable = |error| Failure::system("cannot read signals", error);
    let mut terminate_at = BootTime::NEVER;
    let mut last_stop_request = None::<(BootTime, ReceivedSignal)>;
    loop {
        process_tree::reap_except(worker.pid);
        if let Some(status) = process_tree::exit_status(worker.pid) {
            process_tree::reap_all();
            return Ok(status);
        }
        let received = tokio::select! {
            received = signals.next() => received.map_err(unreadable)?,
            () = sleep(terminate_at.since(clock::now())), if terminate_at != BootTime::NEVER => {
                info!("--shutdown-grace has passed; sending {} to a running job", cron.job.signal);
                worker.relay.end_grace(cron.job.signal);
                terminate_at = BootTime::NEVER;
                continue;
            }
            exited = exits.next() => {
                exited.map_err(unreadable)?;
                continue;
            }
        };
        if !received.is_stop_request() {
            worker.forward(received);
            continue;
        }
        let now = clock::now();
        let is_duplicate = last_stop_request.is_some_and(|(time, last)| {
            let are_key_presses = last.is_from_terminal() && received.is_from_terminal();
            now.since(time) < DUPLICATE_WINDOW && !are_key_presses
        });
        if is_duplicate {
            continue;
        }
        last_stop_request = Some((now, received));
        if worker.keep_running.take().is_some() {
            info!("stopping; a running job may finish first");
            terminate_at = cron.shutdown_grace.map_or(BootTime::NEVER, |grace| now + grace);
        } else {
            worker.forward(received);
        }
    }
}

/// The scheduler of a worker, and the lock and slot from which it was built.
struct Job {
    lock: Lock,
    slot: Slot,
    scheduler: Scheduler,
}

/// Waits until this instance wins an occurrence, and runs it. A failure of the job does not fail the worker.
///
/// Once it has an occurrence, it fails only with [`exit::NO`], which does not end the schedule.
async fn work(
    client: Client,
    mut job: Job,
    plan: &Plan,
    keep_running: UnixStream,
    signals: Signals,
    watchdog: UnixStream,
) -> ExitResult {
    keep_running.set_nonblocking(true).map_err(Failure::cannot_start)?;
    let mut keep_running = tokio::net::UnixStream::from_std(keep_running).map_err(Failure::cannot_start)?;
    let shutdown = async {
        loop {
            tokio::select! {
                // A signal that follows the shutdown is kept for a job that is just starting.
                biased;
                _ = keep_running.read_u8() => return,
                // Signals are meant for a running job, so they must not stay pending for the next one.
                Ok(_) = signals.next() => {}
            }
        }
    };
    let Some(SlotRun { guard, slot, attempt, .. }) = next_run(&mut job, plan, shutdown).await? else {
        acquire::close(&client).await;
        return Ok(exit::OK);
    };

    let name = &plan.name;
    let attempt = Attempt::new(slot, attempt, Some(job.scheduler));
    let run = attempt.describe(name);
    info!(lock = name, "starting {run}");
    let hold = Hold { client, guard, attempt: Some(attempt) };
    let mut summary = Summary::default();
    let shutdown = Shutdown::by_socket(keep_running);
    match supervisor::run_job(plan, hold, signals, shutdown, watchdog, &mut summary).await {
        Ok(Ended::Exited { .. }) => {
            if summary.failure.is_none() {
                info!(lock = name, "{run} has finished");
            }
            Ok(exit::OK)
        }
        Err(failure) if summary.failure.is_none() => Err(Failure { code: exit::NO, ..failure }),
        // The supervisor has logged it as the failure of the attempt.
        _ => Ok(exit::NO),
    }
}

/// Like [`Scheduler::next`], but leaves the attempts to other machines while the job's program cannot start.
async fn next_run(
    Job { lock, slot, scheduler }: &mut Job,
    plan: &Plan,
    shutdown: impl Future<Output = ()>,
) -> Result<Option<SlotRun>, Failure> {
    let mut shutdown = pin!(shutdown);
    loop {
        let mut problem = None;
        // The scheduler polls this whenever it wakes, which includes the moment before it starts an attempt.
        let shutdown_or_problem = poll_fn(|task| {
            if shutdown.as_mut().poll(task).is_ready() {
                return Poll::Ready(());
            }
            problem = plan.program.check().err();
            if problem.is_some() { Poll::Ready(()) } else { Poll::Pending }
        });
        let run = scheduler.next(shutdown_or_problem).await?;
        let Some(problem) = problem else { return Ok(run) };
        let name = &plan.name;
        warn!(target: SCHEDULE, lock = name, "this machine skips {name} for now: {}", problem.text);
        let mut reported = None;
        while let Err(problem) = plan.program.check() {
            let report_and_sleep = async {
                if let Err(error) = report_if_due(lock, slot, name, &problem, &mut reported).await {
                    debug!("cannot record that {name} cannot start: {error}");
                }
                sleep(PROGRAM_POLL_INTERVAL).await;
            };
            tokio::select! {
                () = &mut shutdown => return Ok(None),
                () = report_and_sleep => {}
            }
        }
        info!(lock = name, "the program of {name} can start again");
    }
}

/// Records `problem` as the failure of an occurrence that no machine has started. `reported` is the latest such
/// occurrence.
async fn report_if_due(
    lock: &Lock,
    slot: &Slot,
    name: &str,
    problem: &Failure,
    reported: &mut Option<SystemTime>,
) -> Result<(), leasehold::Error> {
    let job = match lock.job_status().await? {
        Some(job) => job,
        None => lock.register_job(slot).await?,
    };
    // The machines that have the program get a head start, so that the job does not look failed while they run it.
    let latest = slot.schedule().and_then(|own| own.latest_at(job.read_at() - PROGRAM_POLL_INTERVAL));
    if let Some(occurrence) = latest
        && latest != *reported
        && job.running().is_none()
        && job.next_occurrence().is_some_and(|due| due <= occurrence)
    {
        if let SlotState::Open(open) = lock.check_slot(&slot.clone().at(occurrence)).await? {
            slot::record_unstarted(&open, name, problem).await;
        }
        *reported = latest;
    }
    Ok(())
}

fn lock(settings: &Settings, cron: &Cron, client: &Client) -> Result<Lock, Failure> {
    // The job must be stopped before the lease expires, so it needs a confirmed lease when it starts.
    let mut lock = client.lock(&cron.name)?.confirm_first();
    if let Some(lease) = settings.chosen_lease(cron.hold.ttl) {
        lock = lock.renewed(lease)?;
    }
    if let Some(label) = settings.label(&cron.hold) {
        lock = lock.label(label)?;
    }
    Ok(lock)
}
