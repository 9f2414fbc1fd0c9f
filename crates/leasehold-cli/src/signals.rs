//! Signal handling. Signals are blocked and read from a `signalfd`, so their default actions never run.

use std::io;

use nix::sys::signal::{SigSet, Signal, kill, raise};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::unistd::{Pid, getpgrp, getsid};
use tokio::io::unix::AsyncFd;

use crate::exit::{self, ExitResult, Failure};

/// The catchable signals that would terminate or stop this process. Any other fatal signal (`KILL`, a crash,
/// a real-time signal) kills it, and the watchdog process cleans up.
const HANDLED: [Signal; 13] = [
    Signal::SIGHUP,
    Signal::SIGINT,
    Signal::SIGQUIT,
    Signal::SIGTERM,
    Signal::SIGUSR1,
    Signal::SIGUSR2,
    Signal::SIGALRM,
    Signal::SIGVTALRM,
    Signal::SIGPROF,
    Signal::SIGIO,
    Signal::SIGPWR,
    Signal::SIGXCPU,
    Signal::SIGTSTP,
];

/// The signals that this process has blocked in order to read them.
#[derive(Clone, Copy)]
pub(crate) struct BlockedSignals {
    set: SigSet,
    /// The signal mask at startup, which is restored for the job.
    pub(crate) previous_mask: SigSet,
}

impl BlockedSignals {
    /// Blocks the handled signals. Call this before any thread starts, so that all threads inherit the mask.
    pub(crate) fn block() -> Result<Self, Failure> {
        let failure = |error| Failure::system("cannot block signals", error);
        let ignored = ignored();
        let set =
            HANDLED.into_iter().filter(|signal| ignored >> (*signal as i32 - 1) & 1 == 0).collect::<SigSet>();
        let previous_mask = SigSet::thread_get_mask().map_err(failure)?;
        set.thread_block().map_err(failure)?;
        Ok(Self { set, previous_mask })
    }

    /// Starts reading the blocked signals. Must be called within the runtime.
    pub(crate) fn listen(self) -> Result<Signals, Failure> {
        let flags = SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK;
        let fd = SignalFd::with_flags(&self.set, flags).map_err(io::Error::from);
        #[allow(deprecated, reason = "the oldest supported tokio lacks the replacement")]
        fd.and_then(AsyncFd::new).map(Signals).map_err(|error| Failure::system("cannot read signals", error))
    }
}

/// Returns the mask of signals that the parent process, such as `nohup`, set to be ignored. They must stay
/// unblocked, because a blocked signal is delivered to the `signalfd` even if it is ignored.
fn ignored() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or(0)
}

pub(crate) struct Signals(AsyncFd<SignalFd>);

#[derive(Debug, Clone, Copy)]
pub(crate) struct ReceivedSignal {
    pub(crate) signal: Signal,
    /// The terminal sent it for a key such as `^C`, so the whole foreground process group received it.
    pub(crate) from_keyboard: bool,
}

impl Signals {
    /// Waits for the next signal. This is cancel safe.
    pub(crate) async fn next(&self) -> io::Result<ReceivedSignal> {
        /// The `si_code` of signals sent by the kernel.
        const SI_KERNEL: i32 = 0x80;
        loop {
            let mut ready = self.0.readable().await?;
            match self.0.get_ref().read_signal()? {
                None => ready.clear_ready(),
                Some(info) => {
                    let number = i32::try_from(info.ssi_signo).unwrap_or(0);
                    let signal = Signal::try_from(number)?;
                    // Other signals from the kernel go only to this process, such as `HUP` to a session
                    // leader whose terminal has closed.
                    let has_shortcut = matches!(signal, Signal::SIGINT | Signal::SIGQUIT | Signal::SIGTSTP);
                    return Ok(ReceivedSignal {
                        signal,
                        from_keyboard: has_shortcut && info.ssi_code == SI_KERNEL,
                    });
                }
            }
        }
    }
}

/// Waits for a signal that should end the command, and returns its exit code. Handles `^Z` meanwhile.
pub(crate) async fn next_fatal(signals: &Signals) -> ExitResult {
    loop {
        match signals.next().await {
            Ok(ReceivedSignal { signal: Signal::SIGTSTP, from_keyboard: true }) if lacks_job_control() => {}
            Ok(ReceivedSignal { signal: Signal::SIGTSTP, .. }) => suspend(),
            Ok(received) => return Ok(exit::signalled(received.signal as i32)),
            Err(error) => return Err(Failure::system("cannot read signals", error)),
        }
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
