//! The job's configuration and environment, and the `check` subcommand.

use std::ffi::OsString;
use std::fs::File;
use std::path::PathBuf;
use std::time::Duration;

use leasehold::{Guard, Token};
use nix::sys::signal::{SigSet, Signal};

use super::lease_status;
use crate::acquire::Mode;
use crate::args::{Check, OnLost, Run};
use crate::clock;
use crate::exit::{self, ExitResult, Failure};
use crate::settings::Settings;
use crate::text::{format_duration, wall_clock};

/// The job's configuration. It is created before the fork, so both processes have a copy.
pub(super) struct Plan {
    pub(super) program: OsString,
    pub(super) arguments: Vec<OsString>,
    pub(super) dir: Option<PathBuf>,
    pub(super) mode: Mode,
    pub(super) lease: Duration,
    /// How long other processes may outlive the main process.
    pub(super) linger: Duration,
    /// Whether forwarded signals go to the job's process group.
    pub(super) signal_group: bool,
    /// The time between `signal` and `SIGKILL`.
    pub(super) grace: Duration,
    pub(super) signal: Signal,
    pub(super) on_lost: OnLost,
    pub(super) pass_fd: bool,
    /// Whether there is a controlling terminal, which the job should be able to use normally.
    pub(super) has_terminal: bool,
    /// The signal mask at startup.
    pub(super) mask: SigSet,
}

impl Plan {
    pub(super) fn new(settings: &Settings, run: &Run, mask: SigSet) -> Result<Self, Failure> {
        let lease = settings.lease(run.lock_options.ttl);
        let max_grace = lease / 4;
        let configured = run.kill_after.or(settings.file.kill_after);
        let grace = configured.unwrap_or_else(|| Duration::from_secs(5).min(lease / 6));
        if grace > max_grace {
            return Err(Failure::usage(format!(
                "--kill-after {} is more than a quarter of the lease ({}), so one failed renewal would terminate \
                 the job; increase --ttl",
                format_duration(grace),
                format_duration(lease)
            )));
        }
        if let Some(dir) = run.chdir.as_deref().filter(|dir| !dir.is_dir()) {
            return Err(Failure::usage(format!("--chdir {}: no such directory", dir.display())));
        }
        let (program, arguments) = match (&run.shell, run.command.split_first()) {
            (Some(line), _) => ("sh".into(), vec!["-c".into(), line.clone()]),
            (None, Some((program, arguments))) => (program.clone(), arguments.to_vec()),
            (None, None) => return Err(Failure::usage("no command was given")),
        };
        let mode = match run.permits {
            Some(size) => Mode::Permit(size),
            None if run.shared => Mode::Read,
            None if run.write => Mode::Write,
            None if run.min_hold.is_zero() && run.once_per.is_none() => Mode::LockOrWrite,
            None => Mode::Lock { min_hold: run.min_hold },
        };
        Ok(Self {
            program,
            arguments,
            dir: run.chdir.clone(),
            mode,
            lease,
            linger: run.linger,
            signal_group: run.signal_group,
            grace,
            signal: run.signal,
            on_lost: run.on_lost,
            pass_fd: run.pass_fd,
            has_terminal: File::open("/dev/tty").is_ok(),
            mask,
        })
    }

    /// Whether the job keeps running after the lock is lost.
    pub(super) fn may_outlive_lock(&self) -> bool {
        self.on_lost != OnLost::Terminate
    }
}

/// Returns the job's environment variables, except those that `lease_status` adds.
pub(super) fn environment(name: &str, guard: &Guard, lease: Duration) -> Vec<(String, String)> {
    let token = guard.token();
    [
        ("LOCK_NAME", name.to_owned()),
        ("LOCK_KEY", leasehold_fencing::layout::record_key(guard.lock())),
        ("LOCK_HOLDER", guard.owner_id()),
        ("LOCK_FENCE", token.sequence().to_string()),
        (Token::ENVIRONMENT, token.to_string()),
        ("LOCK_TTL_MS", lease.as_millis().to_string()),
        ("LOCK_ACQUIRED_AT", wall_clock()),
    ]
    .map(|(name, value)| (name.to_owned(), value))
    .into()
}

/// Implements `check`, which a job runs to find out whether its lock is still held.
pub(crate) fn check(check: &Check) -> ExitResult {
    let Ok(path) = std::env::var(lease_status::DEADLINE_FILE) else {
        return Err(Failure::usage(format!(
            "{} is not set: `check` works only within a job started by `leasehold run`",
            lease_status::DEADLINE_FILE
        )));
    };
    let valid_until = lease_status::read(&path).map_err(|error| {
        Failure::system("`check` must run as the user who started `leasehold run`", error)
    })?;
    let remaining = valid_until.since(clock::now());
    Ok(if remaining.is_zero() {
        exit::LOST
    } else if remaining < check.min {
        exit::BUSY
    } else {
        exit::OK
    })
}
