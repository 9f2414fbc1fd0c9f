//! Signal handling. Signals are blocked and read from a `signalfd`, so their default actions never run.

mod received;
pub(crate) mod relay;

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use nix::libc;
use nix::sys::signal::{SigSet, Signal, kill, raise};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::unistd::{Pid, getpgrp, getpid, getsid};
use tokio::io::unix::AsyncFd;

use self::received::STOP_REQUESTS;
pub(crate) use self::received::{Origin, ReceivedSignal};
use crate::exit::{self, ExitResult, Failure};

/// The signals that keep their default action: faults in this process, and the signals with which a terminal
/// stops a background process group.
const UNHANDLED: [Signal; 8] = [
    Signal::SIGSEGV,
    Signal::SIGBUS,
    Signal::SIGILL,
    Signal::SIGFPE,
    Signal::SIGTRAP,
    Signal::SIGSYS,
    Signal::SIGTTIN,
    Signal::SIGTTOU,
];

/// The signals that neither terminate nor stop a process.
const HARMLESS: [Signal; 4] = [Signal::SIGCHLD, Signal::SIGCONT, Signal::SIGURG, Signal::SIGWINCH];

/// Whether `SIGINT` has reached this process or killed the job.
static INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// The signals that this process has blocked in order to read them.
pub(crate) struct BlockedSignals {
    set: SigSet,
    ignored: u64,
    /// The signal mask at startup, which is restored for the job.
    pub(crate) previous_mask: SigSet,
}

impl BlockedSignals {
    /// Blocks the signals that would terminate or stop this process. Call this before any thread starts, so that
    /// all threads inherit the mask.
    pub(crate) fn block() -> Result<Self, Failure> {
        Self::block_except(&HARMLESS)
    }

    /// Like [`block`](Self::block), but includes the harmless signals, which a job may want to receive.
    pub(crate) fn block_for_job() -> Result<Self, Failure> {
        Self::block_except(&[])
    }

    fn block_except(exceptions: &[Signal]) -> Result<Self, Failure> {
        let failure = |error| Failure::system("cannot block signals", error);
        // This includes the real-time signals, which `Signal` cannot name.
        let mut set = SigSet::all();
        for signal in UNHANDLED.iter().chain(exceptions) {
            set.remove(*signal);
        }
        let previous_mask = SigSet::thread_get_mask().map_err(failure)?;
        set.thread_block().map_err(failure)?;
        // `Signals::child_exits` reads this one.
        set.remove(Signal::SIGCHLD);
        Ok(Self { set, ignored: ignored(), previous_mask })
    }

    /// Starts reading the blocked signals. Must be called within the runtime.
    pub(crate) fn listen(&self) -> Result<Signals, Failure> {
        Signals::new(&self.set, self.ignored)
    }
}

/// Returns the mask of signals that the parent process, such as `nohup`, set to be ignored. A blocked signal is
/// delivered to the `signalfd` even if it is ignored.
fn ignored() -> u64 {
    // Every Rust program ignores `SIGPIPE`, but its children do not.
    status_mask("SigIgn:") & !bit(libc::SIGPIPE)
}

/// Returns a signal mask from `/proc/self/status`.
fn status_mask(field: &str) -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix(field));
    mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or(0)
}

/// Returns the bit for a signal in the masks of `/proc/self/status`.
fn bit(number: i32) -> u64 {
    u32::try_from(number - 1).ok().and_then(|shift| 1_u64.checked_shl(shift)).unwrap_or(0)
}

pub(crate) struct Signals {
    fd: AsyncFd<SignalFd>,
    ignored: u64,
    /// In a worker of `cron`, the signals that its parent passes on.
    relay: Option<relay::Listener>,
}

impl Signals {
    fn new(set: &SigSet, ignored: u64) -> Result<Self, Failure> {
        let flags = SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK;
        let fd = SignalFd::with_flags(set, flags).map_err(io::Error::from);
        #[allow(deprecated, reason = "the oldest supported tokio lacks the replacement")]
        let fd = fd.and_then(AsyncFd::new).map_err(|error| Failure::system("cannot read signals", error))?;
        Ok(Self { fd, ignored, relay: None })
    }

    /// Also reads the signals that `cron` passes on. Those sent to this process become [`Origin::Broadcast`].
    pub(crate) fn with_relay(self, relay: relay::Receiver) -> Result<Self, Failure> {
        let relay = relay.listen().map_err(|error| Failure::system("cannot read signals", error))?;
        Ok(Self { relay: Some(relay), ..self })
    }

    /// Whether this process is a worker of `cron`.
    pub(crate) fn has_relay(&self) -> bool {
        self.relay.is_some()
    }

    /// Whether this process has been sent a request to end that it has not read yet. The signal stays pending.
    pub(crate) fn has_pending_stop_request(&self) -> bool {
        let pending = status_mask("ShdPnd:") & !self.ignored;
        STOP_REQUESTS.iter().any(|number| pending & bit(*number) != 0)
    }

    /// Starts reading `SIGCHLD`, which [`BlockedSignals::block_for_job`] must have blocked.
    pub(crate) fn child_exits() -> Result<Self, Failure> {
        Self::new(&SigSet::from(Signal::SIGCHLD), 0)
    }

    /// Waits for the next signal. This is cancel safe.
    pub(crate) async fn next(&self) -> io::Result<ReceivedSignal> {
        let Some(relay) = &self.relay else { return self.next_direct().await };
        tokio::select! {
            relayed = relay.next() => relayed,
            direct = self.next_direct() => Ok(ReceivedSignal { origin: Origin::Broadcast, ..direct? }),
        }
    }

    /// Waits for a signal that was sent to this process.
    async fn next_direct(&self) -> io::Result<ReceivedSignal> {
        loop {
            let mut ready = self.fd.readable().await?;
            let Some(info) = self.fd.get_ref().read_signal()? else {
                ready.clear_ready();
                continue;
            };
            let number = i32::try_from(info.ssi_signo).unwrap_or(0);
            // A failed write raises `PIPE` or `XFSZ` in the name of this process.
            if self.ignored & bit(number) != 0 || info.ssi_pid == std::process::id() {
                continue;
            }
            if number == libc::SIGINT {
                note_interrupt();
            }
            let reaches_group = match number {
                libc::SIGINT | libc::SIGQUIT | libc::SIGTSTP | libc::SIGWINCH => true,
                // A closed terminal signals only the session leader. The group is signalled when that exits.
                libc::SIGHUP => getsid(None) != Ok(getpid()),
                _ => false,
            };
            let is_from_terminal = reaches_group && info.ssi_code == libc::SI_KERNEL;
            let origin = if is_from_terminal { Origin::Terminal } else { Origin::Process };
            return Ok(ReceivedSignal { number, origin });
        }
    }
}

/// Waits for a signal that should end the command, and returns its exit code. Handles `^Z` meanwhile.
pub(crate) async fn next_fatal(signals: &Signals) -> ExitResult {
    loop {
        let received = signals.next().await.map_err(|error| Failure::system("cannot read signals", error))?;
        match received.number {
            // `cron` has received it too, and decides whether to pass it on.
            _ if received.origin == Origin::Broadcast => {}
            number if received.origin == Origin::ShutdownGrace => return Ok(exit::signalled(number)),
            libc::SIGTSTP if received.is_from_terminal() && lacks_job_control() => {}
            libc::SIGTSTP => suspend(),
            number if HARMLESS.iter().any(|signal| *signal as i32 == number) => {}
            number => return Ok(exit::signalled(number)),
        }
    }
}

/// Records that `SIGINT` has ended the command's work.
pub(crate) fn note_interrupt() {
    INTERRUPTED.store(true, Ordering::Relaxed);
}

/// Terminates this process with `SIGINT` if `code` stands for that signal and it was the cause. A shell reports
/// the same code either way, but abandons its script or loop only if the command died of the signal.
///
/// Returns if the signal is ignored, as it is for PID 1.
pub(crate) fn reraise_interrupt(code: u8) {
    if code == exit::signalled(libc::SIGINT) {
        if INTERRUPTED.load(Ordering::Relaxed) {
            let _ = raise(Signal::SIGINT);
        }
        // This also delivers a `^C` that has not been read, because the job exited first.
        let _ = SigSet::from(Signal::SIGINT).thread_unblock();
    }
}

/// Whether this session has no shell that could resume a stopped process, as with `ssh -t host leasehold …`.
/// The kernel ignores `^Z` by default in that case.
pub(crate) fn lacks_job_control() -> bool {
    getsid(None) == Ok(getpgrp())
}

/// Resumes every process in this process group, to undo a `^Z`.
pub(crate) fn resume_group() {
    let _ = kill(Pid::from_raw(0), Signal::SIGCONT);
}

/// Stops this process as `^Z` would, and returns when it is resumed.
pub(crate) fn suspend() {
    let _ = raise(Signal::SIGSTOP);
}
