//! The watchdog process. It starts the job and kills it before the lease expires, regardless of the state of
//! the server, the network and the supervisor. It does not contact the server while the job runs.
//!
//! It is a single-threaded loop that wakes for a request from the supervisor, the exit of a child, or the
//! next deadline from [`Deadlines`].

use std::collections::HashSet;
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::time::Duration;

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::prctl::set_child_subreaper;
use nix::sys::signal::{SigSet, Signal, kill, killpg};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::sys::time::TimeSpec;
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};
use nix::unistd::{Pid, getpgid, getpgrp, setpgid};

use super::deadlines::{Cause, Deadlines, Step};
use super::ipc::{Event, HoldId, Request, Status, encode};
use super::job::Plan;
use super::lease_status::LeaseStatus;
use super::leftovers::{self, Leftovers};
use super::{process_tree, sys};
use crate::args::OnLost;
use crate::clock::{self, BootTime};

/// The interval between rounds of `SIGKILL`. Each round kills the processes orphaned by the previous one.
const KILL_INTERVAL: Duration = Duration::from_millis(10);

/// A process that survives `SIGKILL` for this long belongs to another user or is stuck in the kernel.
const KILL_TIMEOUT: Duration = Duration::from_secs(3);

/// Runs one job, and returns once both the job and the supervisor have exited, or the job cannot be killed.
///
/// Returns the hold if the supervisor was killed before it could release it.
pub(super) fn run(supervisor: UnixStream, plan: &Plan) -> io::Result<Option<HoldId>> {
    // Leave the caller's process group and block all signals, so that a signal to that group cannot stop or
    // kill this process.
    let caller_group = getpgrp();
    setpgid(Pid::from_raw(0), Pid::from_raw(0))?;
    SigSet::all().thread_set_mask()?;
    set_child_subreaper(true)?;
    supervisor.set_nonblocking(true)?;
    let child_exits = SignalFd::with_flags(&SigSet::from_iter([Signal::SIGCHLD]), flags())?;
    let timer = TimerFd::new(ClockId::CLOCK_BOOTTIME, TimerFlags::TFD_CLOEXEC | TimerFlags::TFD_NONBLOCK)?;
    let mut watchdog = Watchdog {
        plan,
        supervisor: Some(supervisor),
        read_buffer: Vec::new(),
        deadlines: Deadlines::new(plan.lease, plan.grace, plan.may_outlive_lock()),
        lease_status: LeaseStatus::new(plan.pass_fd)?,
        // With a terminal, the job stays in the caller's group so that input, `^C` and `^Z` work as usual.
        // Otherwise it gets its own group, which can be signalled as a whole.
        group: plan.has_terminal.then_some(caller_group),
        job: None,
        hold_id: None,
        signalled: HashSet::new(),
        leftovers: Leftovers::new(plan.linger),
        forwarded_to: None,
        killing: None,
    };
    while !watchdog.tick()? {
        let deadline = match (watchdog.job, watchdog.killing) {
            (None, _) => BootTime::NEVER,
            (Some(_), Some(killing)) => killing.next,
            (Some(_), None) => watchdog.deadlines.next().min(watchdog.leftovers.next()),
        };
        timer.set(Expiration::OneShot(absolute(deadline)), TimerSetTimeFlags::TFD_TIMER_ABSTIME)?;
        let mut poll_fds = vec![
            PollFd::new(child_exits.as_fd(), PollFlags::POLLIN),
            PollFd::new(timer.as_fd(), PollFlags::POLLIN),
        ];
        poll_fds.extend(
            watchdog.supervisor.as_ref().map(|stream| PollFd::new(stream.as_fd(), PollFlags::POLLIN)),
        );
        match poll(&mut poll_fds, PollTimeout::NONE) {
            Ok(_) | Err(Errno::EINTR) => {}
            Err(error) => return Err(error.into()),
        }
        while let Ok(Some(_)) = child_exits.read_signal() {}
    }
    Ok(watchdog.hold_id)
}

fn flags() -> SfdFlags {
    SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK
}

/// Converts a deadline to a timer value. Avoids zero, which would disarm the timer.
fn absolute(deadline: BootTime) -> TimeSpec {
    TimeSpec::from_duration(Duration::from_micros(deadline.0.clamp(1, u64::MAX >> 12)))
}

struct Watchdog<'a> {
    plan: &'a Plan,
    /// `None` once the supervisor has exited.
    supervisor: Option<UnixStream>,
    /// Received bytes that do not yet form a complete line.
    read_buffer: Vec<u8>,
    deadlines: Deadlines,
    lease_status: LeaseStatus,
    /// The caller's process group, if the job joins it.
    group: Option<Pid>,
    /// `None` before the job starts and after all of its processes have exited.
    job: Option<Job>,
    /// The hold to release if the supervisor dies.
    hold_id: Option<HoldId>,
    /// The processes that have received the termination signal. Each receives it only once.
    signalled: HashSet<Pid>,
    leftovers: Leftovers,
    /// The process group that received the latest forwarded signal, unless only the main process did.
    forwarded_to: Option<Pid>,
    killing: Option<Killing>,
}

#[derive(Clone, Copy)]
struct Job {
    pid: Pid,
    status: Option<Status>,
}

#[derive(Clone, Copy)]
struct Killing {
    since: BootTime,
    next: BootTime,
}

impl Watchdog<'_> {
    /// Handles pending requests, child exits and deadlines. Returns `true` when the watchdog should exit.
    fn tick(&mut self) -> io::Result<bool> {
        self.read_requests()?;
        let Some(job) = &mut self.job else { return Ok(self.supervisor.is_none()) };
        let now = clock::now();
        if job.status.is_none() {
            job.status = process_tree::exit_status(job.pid);
        }
        let pid = job.pid;
        let status = job.status;
        let others = process_tree::reap_except(pid);
        if let Some(status) = status {
            self.leftovers.main_exited(status, now);
            // `reap_all` frees the job's PID for reuse, so it must not be signalled afterwards.
            if self.may_leave_leftovers() || (others == 0 && process_tree::reap_all()) {
                self.send(&Event::Exited(status));
                // Keep running: the supervisor can still be killed before it releases the lock.
                self.job = None;
                return Ok(self.supervisor.is_none());
            }
            self.tend_leftovers(pid, now);
        }
        match self.deadlines.step(now) {
            Step::Wait => {}
            Step::Terminate(cause) => self.signal_termination(cause),
            Step::Kill => return Ok(self.kill(now, others + usize::from(status.is_none()))),
        }
        if !self.signalled.is_empty() {
            self.signal_new_children();
        }
        Ok(false)
    }

    /// Whether `-o` applies. If a signal from this process has ended the job, what remains is its unfinished work, which
    /// must not continue without the lock.
    fn may_leave_leftovers(&self) -> bool {
        let is_terminated = !self.signalled.is_empty() || self.killing.is_some();
        self.plan.leaves_processes && !is_terminated && self.leftovers.signal().is_none()
    }

    /// Looks after the processes that have outlived the main process.
    fn tend_leftovers(&mut self, main: Pid, now: BootTime) {
        // Once termination has begun, they receive the termination signal instead.
        if self.signalled.is_empty() {
            self.leftovers.pass_on_signal(main, self.forwarded_to);
        }
        if self.leftovers.take_notice(now) && self.signalled.is_empty() {
            self.send(&Event::Lingering);
        }
        if self.leftovers.take_warning(now) && self.signalled.is_empty() {
            self.send(&Event::StillLingering(leftovers::describe(main)));
        }
        if let Some(cause) = self.leftovers.take_timeout(now) {
            self.terminate(cause);
        }
    }

    fn read_requests(&mut self) -> io::Result<()> {
        let mut chunk = [0; 4096];
        while let Some(stream) = &mut self.supervisor {
            match stream.read(&mut chunk) {
                Ok(0) => self.supervisor = None,
                Ok(length) => self.read_buffer.extend_from_slice(&chunk[..length]),
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(_) => self.supervisor = None,
            }
        }
        while let Some(end) = self.read_buffer.iter().position(|byte| *byte == b'\n') {
            let request = self.read_buffer.drain(..=end).collect::<Vec<u8>>();
            self.handle(serde_json::from_slice(&request)?)?;
        }
        if self.supervisor.is_none() && self.job.is_some() {
            self.terminate(Cause::Orphaned);
        }
        Ok(())
    }

    fn send(&mut self, event: &Event) {
        // Ignore write errors. `read_requests` detects that the supervisor has exited.
        if let Some(stream) = &mut self.supervisor {
            let _ = stream.write_all(&encode(event));
        }
    }

    fn handle(&mut self, request: Request) -> io::Result<()> {
        match request {
            Request::Start { valid_until, hold, environment } => {
                self.deadlines.set_valid_until(valid_until);
                self.lease_status.set_valid_until(valid_until);
                self.hold_id = Some(hold);
                self.start(environment)?;
            }
            Request::Renewed(valid_until) => {
                self.deadlines.set_valid_until(valid_until);
                if self.deadlines.cause().is_none() {
                    self.lease_status.set_valid_until(valid_until);
                }
            }
            Request::Terminate(Cause::MaxHold) if self.job.is_some_and(|job| job.status.is_some()) => {
                self.terminate(Cause::LeftoversTimedOut);
            }
            Request::Terminate(cause) => self.terminate(cause),
            Request::Released => self.hold_id = None,
            Request::Signal(number) => self.forward(number),
            // A job in the caller's group has received the terminal's signal itself.
            Request::SignalGroup(_) if self.own_group().is_none() => {}
            Request::SignalGroup(number) => self.forward_to(self.own_group(), number),
            Request::Stop => {
                self.leftovers.remove_limit();
                self.forward(self.plan.signal as i32);
            }
            Request::Pause => {
                self.signal(Signal::SIGSTOP);
                self.send(&Event::Paused);
            }
            Request::Resume => {
                // Do not resume a job that is past its deadline. It is killed while still stopped.
                if self.deadlines.may_resume(clock::now()) {
                    self.signal(Signal::SIGCONT);
                }
            }
        }
        Ok(())
    }

    fn start(&mut self, environment: Vec<(String, String)>) -> io::Result<()> {
        let mut job = self.plan.program.command();
        job.envs(environment);
        job.process_group(self.group.map_or(0, Pid::as_raw));
        self.lease_status.pass_to(&mut job)?;
        sys::configure_child(&mut job, self.plan.mask);
        match job.spawn() {
            Ok(child) => {
                let pid = i32::try_from(child.id()).map_err(io::Error::other)?;
                self.job = Some(Job { pid: Pid::from_raw(pid), status: None });
                self.send(&Event::Started { job: pid });
            }
            // The supervisor then releases the lock and stops this process.
            Err(error) => self.send(&Event::NotStarted(error.raw_os_error().unwrap_or(0))),
        }
        self.lease_status.close_reader();
        Ok(())
    }

    /// Returns the job's own process group, if it has one and its ID cannot have been reused.
    fn own_group(&self) -> Option<Pid> {
        if self.group.is_some() { None } else { self.job.map(|job| job.pid) }
    }

    /// Forwards a signal. By default only the main process receives it, because a job that passes it on to its
    /// workers would otherwise signal them twice.
    fn forward(&mut self, number: i32) {
        self.forward_to(self.own_group().filter(|_| self.plan.signal_group), number);
    }

    /// Forwards a signal to `group`, or else to the main process.
    fn forward_to(&mut self, group: Option<Pid>, number: i32) {
        let Some(job) = self.job else { return };
        let main_has_exited = process_tree::exit_status(job.pid).is_some();
        self.forwarded_to = group;
        sys::send_signal(group.map_or(job.pid, |group| Pid::from_raw(-group.as_raw())), number);
        if main_has_exited {
            self.leftovers.forward(number, job.pid, group);
        } else {
            self.leftovers.note_forwarded(number);
        }
    }

    fn signal(&self, signal: Signal) {
        let Some(job) = self.job else { return };
        let _ = match self.own_group() {
            Some(group) => killpg(group, signal),
            None => kill(job.pid, signal),
        };
    }

    fn terminate(&mut self, cause: Cause) {
        if self.job.is_some() && self.deadlines.begin_termination(cause, clock::now()) {
            self.signal_termination(cause);
        }
    }

    fn signal_termination(&mut self, cause: Cause) {
        self.send(&Event::Terminating(cause));
        if cause.is_loss() {
            self.lease_status.mark_lost();
            if self.plan.on_lost == OnLost::Ignore {
                return;
            }
        }
        // They have had the signal, and many programs take a second one as an order to abandon their work.
        if cause.ends_only_leftovers() && self.leftovers.signal() == Some(self.plan.signal as i32) {
            return;
        }
        let Some(job) = self.job else { return };
        self.signalled.insert(job.pid);
        self.signal(self.plan.signal);
        // A stopped process cannot handle the signal.
        self.signal(Signal::SIGCONT);
        self.signal_new_children();
    }

    /// Sends the termination signal to children that have not received it: processes that were reparented to
    /// this one and are outside the job's own group.
    fn signal_new_children(&mut self) {
        if self.plan.may_outlive_lock() && self.deadlines.cause().is_some_and(Cause::is_loss) {
            return;
        }
        let group = self.own_group();
        for child in process_tree::children() {
            let is_new = self.signalled.insert(child);
            if is_new && (group.is_none() || getpgid(Some(child)).ok() != group) {
                let _ = kill(child, self.plan.signal);
                let _ = kill(child, Signal::SIGCONT);
            }
        }
    }

    /// Sends one round of `SIGKILL` if it is due. Returns `true` if the remaining processes cannot be killed.
    fn kill(&mut self, now: BootTime, remaining: usize) -> bool {
        let since = self.killing.map_or(now, |killing| killing.since);
        if now.since(since) >= KILL_TIMEOUT {
            self.hold_id = None;
            self.send(&Event::Unkillable(remaining));
            return true;
        }
        if self.killing.is_none_or(|killing| now >= killing.next) {
            process_tree::kill_all(self.own_group());
            self.killing = Some(Killing { since, next: now + KILL_INTERVAL });
        }
        false
    }
}
