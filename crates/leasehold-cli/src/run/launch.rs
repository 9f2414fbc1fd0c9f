//! Splits this process into the supervisor and the watchdog.

use std::os::unix::net::UnixStream;

use nix::sys::prctl::set_child_subreaper;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::ForkResult;

use super::job::Plan;
use super::{orphans, process_tree, sys, watchdog};
use crate::exit::Failure;
use crate::runtime::runtime;
use crate::settings::Settings;
use crate::signals::{BlockedSignals, Signals};

/// Starts the watchdog, and runs `supervise` with the connection to it. Must be called before any thread starts.
///
/// The watchdog process calls `in_watchdog` first, to close the descriptors that it must not keep open.
pub(super) fn launch<T>(
    settings: &Settings,
    plan: &Plan,
    blocked: &BlockedSignals,
    in_watchdog: impl FnOnce(),
    supervise: impl AsyncFnOnce(Signals, UnixStream) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let (supervisor_end, watchdog_end) = UnixStream::pair().map_err(Failure::cannot_start)?;
    // Fork before connecting. The client starts threads, and forking a multi-threaded process is unsafe.
    let ForkResult::Parent { child } = sys::fork().map_err(Failure::cannot_start)? else {
        drop(supervisor_end);
        in_watchdog();
        match watchdog::run(watchdog_end, plan) {
            Ok(Some(hold_id)) => orphans::release_hold(settings, &plan.name, &hold_id),
            Ok(None) => {}
            Err(error) => {
                tracing::error!("the watchdog process failed: {error}");
                process_tree::kill_all(None);
            }
        }
        std::process::exit(0)
    };
    drop(watchdog_end);
    // If the watchdog is killed, its children are reparented to this process.
    set_child_subreaper(true).map_err(Failure::cannot_start)?;
    runtime()?.block_on(async {
        let ended = tokio::select! {
            ended = Box::pin(supervise(blocked.listen()?, supervisor_end)) => ended,
            never = orphans::reap(child) => match never {},
        };
        // Stop the watchdog. Check first that it has not been reaped, because its PID could have been reused.
        if waitpid(child, Some(WaitPidFlag::WNOHANG)) == Ok(WaitStatus::StillAlive) {
            let _ = kill(child, Signal::SIGKILL);
            let _ = waitpid(child, None);
        }
        ended
    })
}
