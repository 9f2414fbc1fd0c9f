//! `run`: runs a job under a lock.
//!
//! It uses two processes, because a process that hangs cannot stop its own job:
//!
//! ```text
//!   caller ── supervisor ────────────── watchdog ── job ── …
//!             acquires, renews and      starts the job and kills it
//!             releases the lock;        before the lease expires
//!             forwards signals
//! ```
//!
//! | Failure                              | Result                                                           |
//! |--------------------------------------|------------------------------------------------------------------|
//! | the supervisor hangs or cannot renew | the watchdog kills the job before the lease expires              |
//! | the supervisor is killed             | the watchdog terminates the job and releases the lock            |
//! | the watchdog hangs                   | the supervisor kills the job before the lease expires            |
//! | the watchdog is killed               | the kernel kills the job's main process, the supervisor the rest |
//!
//! `deadlines` computes when the job must end, and `watchdog` enforces that with `process_tree`. `supervisor`
//! holds the lock and talks to the watchdog through `ipc`. `summary` reports the result. `leftovers` tracks
//! the processes that outlive the main process, and `orphans` cleans up after processes that have died.
//! `once` implements `--once-per`.

mod deadlines;
mod ipc;
mod job;
mod lease_status;
mod leftovers;
mod once;
mod orphans;
mod process_tree;
mod summary;
mod supervisor;
mod sys;
mod watchdog;

use std::os::unix::net::UnixStream;

use nix::unistd::ForkResult;

use self::job::Plan;
pub(crate) use self::job::check;
use crate::args;
use crate::exit::{ExitResult, Failure};
use crate::settings::Settings;
use crate::signals::BlockedSignals;

/// Runs the job and returns the exit code. Must be called before any thread starts.
pub(crate) fn run(settings: &Settings, run: &args::Run) -> ExitResult {
    let setup_failure = |error| Failure::system("cannot start the job", error);
    let summary = run.summary_fd.map(|number| {
        sys::duplicate_fd(number).map_err(|error| Failure::usage(format!("--summary-fd {number}: {error}")))
    });
    let summary = summary.transpose()?;
    let blocked = BlockedSignals::block_for_job()?;
    let plan = Plan::new(settings, run, blocked.previous_mask)?;
    let (supervisor_end, watchdog_end) = UnixStream::pair().map_err(setup_failure)?;
    // Fork before connecting. The client starts threads, and forking a multi-threaded process is unsafe.
    match sys::fork().map_err(setup_failure)? {
        ForkResult::Child => {
            drop((supervisor_end, summary));
            match watchdog::run(watchdog_end, &plan) {
                Ok(Some(hold_id)) => orphans::release_hold(settings, &run.name, plan.mode, &hold_id),
                Ok(None) => {}
                Err(error) => {
                    tracing::error!("the watchdog process failed: {error}");
                    process_tree::kill_all(None);
                }
            }
            std::process::exit(0)
        }
        ForkResult::Parent { child } => {
            drop(watchdog_end);
            crate::runtime::runtime()?.block_on(supervisor::run(
                settings,
                run,
                &plan,
                blocked,
                (supervisor_end, child),
                summary,
            ))
        }
    }
}
