//! The platform code for macOS and other Unix systems. It has the same items as `linux`.

use nix::sys::signal::{SigSet, Signal};
use nix::time::ClockId;
use tokio::sync::SetOnce;

use crate::exit::{self, ExitResult, Failure};

/// Supervising a job depends on subreapers, `signalfd`, `timerfd` and `/proc`.
pub(crate) const CAN_RUN_JOBS: bool = false;

/// On macOS, this clock keeps counting while the machine sleeps.
pub(crate) const CLOCK: ClockId = ClockId::CLOCK_MONOTONIC;

/// The first blocked signal that has arrived.
static RECEIVED: SetOnce<Signal> = SetOnce::const_new();

pub(crate) fn init() {}

/// Stands in for the module that runs jobs.
pub(crate) mod run {
    use crate::args::{Check, Cron, Run};
    use crate::exit::{ExitResult, Failure};
    use crate::settings::Settings;

    pub(crate) fn run(_: &Settings, _: &Run) -> ExitResult {
        Err(Failure::needs_linux())
    }

    pub(crate) fn cron(_: &Settings, _: &Cron) -> ExitResult {
        Err(Failure::needs_linux())
    }

    pub(crate) fn check(_: &Check) -> ExitResult {
        Err(Failure::needs_linux())
    }
}

pub(crate) struct BlockedSignals(Option<SigSet>);

pub(crate) struct Signals;

/// Leaves every signal at its default action. The server skips a waiter that has disconnected.
#[expect(clippy::unnecessary_wraps, reason = "it can fail on Linux")]
pub(crate) fn block_signals_for_waiting() -> Result<BlockedSignals, Failure> {
    Ok(BlockedSignals(None))
}

/// Blocks the signals that ask a program to end, so that `top` can restore the terminal first.
pub(crate) fn block_signals_for_top() -> Result<BlockedSignals, Failure> {
    let set = Signal::SIGTERM | Signal::SIGINT | Signal::SIGHUP | Signal::SIGQUIT;
    set.thread_block().map_err(|error| Failure::system("cannot block signals", error))?;
    Ok(BlockedSignals(Some(set)))
}

impl BlockedSignals {
    /// Starts a thread that waits for one of the blocked signals.
    pub(crate) fn listen(&self) -> Result<Signals, Failure> {
        if let Some(set) = self.0 {
            let thread =
                std::thread::Builder::new().spawn(move || set.wait().map(|signal| RECEIVED.set(signal)));
            thread.map_err(|error| Failure::system("cannot read signals", error))?;
        }
        Ok(Signals)
    }
}

/// Waits for a blocked signal, and returns its exit code.
pub(crate) async fn next_fatal(_: &Signals) -> ExitResult {
    Ok(exit::signalled(*RECEIVED.wait().await as i32))
}

/// Does nothing, because only `top` blocks `SIGINT`, and it reads Ctrl-C as a key.
pub(crate) fn reraise_interrupt(_: u8) {}
