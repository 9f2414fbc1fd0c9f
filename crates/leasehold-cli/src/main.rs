//! The `leasehold` command: runs jobs under distributed locks and inspects locks.
//!
//! `args` defines the command line, `settings` resolves the server configuration, and `exit` defines the exit
//! codes. `run` runs a job under a lock, and `inspect` has the subcommands that display locks and jobs.

#[cfg(target_os = "linux")]
mod acquire;
#[cfg(target_os = "linux")]
mod args;
#[cfg(target_os = "linux")]
mod clock;
#[cfg(target_os = "linux")]
mod connect;
#[cfg(target_os = "linux")]
mod dispatch;
#[cfg(target_os = "linux")]
mod doctor;
#[cfg(target_os = "linux")]
mod duration;
#[cfg(target_os = "linux")]
mod evict;
#[cfg(target_os = "linux")]
mod exit;
#[cfg(target_os = "linux")]
mod fence;
#[cfg(target_os = "linux")]
mod flock;
#[cfg(target_os = "linux")]
mod generate;
#[cfg(target_os = "linux")]
mod hold;
#[cfg(target_os = "linux")]
mod inspect;
#[cfg(target_os = "linux")]
mod log;
#[cfg(target_os = "linux")]
mod name;
#[cfg(target_os = "linux")]
mod pause;
#[cfg(target_os = "linux")]
mod redact;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod resolver;
#[cfg(target_os = "linux")]
mod retry;
#[cfg(target_os = "linux")]
mod run;
#[cfg(target_os = "linux")]
mod runtime;
#[cfg(target_os = "linux")]
mod settings;
#[cfg(target_os = "linux")]
mod signals;
#[cfg(target_os = "linux")]
mod text;

use std::process::ExitCode;

#[cfg(target_os = "linux")]
fn main() -> ExitCode {
    dispatch::main()
}

/// Supervising a job depends on subreapers, `signalfd`, `timerfd` and `/proc`.
#[cfg(not(target_os = "linux"))]
fn main() -> ExitCode {
    eprintln!("leasehold: the command needs Linux; on this system, run it in a container or use the library");
    ExitCode::FAILURE
}
