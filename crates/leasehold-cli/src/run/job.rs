//! The job's configuration and environment, and the `check` subcommand.

use std::fs::File;
use std::time::Duration;

use leasehold::__command::DEFAULT_LEASE;
use leasehold::{Guard, SlotAttempt, Token};
use nix::sys::signal::{SigSet, Signal};

use super::lease_status;
use super::leftovers::Linger;
use super::program::Program;
use crate::acquire::Mode;
use crate::args::{Check, HoldOptions, JobOptions, OnLost};
use crate::clock;
use crate::exit::{self, ExitResult, Failure};
use crate::rfc3339;
use crate::settings::Settings;
use crate::text::{format_duration, wall_clock};

/// The job's configuration. It is created before the fork, so both processes have a copy.
#[allow(clippy::struct_excessive_bools, reason = "the fields are independent")]
pub(super) struct Plan {
    /// The name of the lock.
    pub(super) name: String,
    pub(super) program: Program,
    pub(super) mode: Mode,
    /// The lease with which the hold begins. The default lease can grow later.
    pub(super) lease: Duration,
    pub(super) max_hold: Option<Duration>,
    /// How long other processes may outlive the main process.
    pub(super) linger: Linger,
    /// Whether they are left alone instead, and do not keep the lock.
    pub(super) leaves_processes: bool,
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
    pub(super) fn new(
        settings: &Settings,
        name: &str,
        mode: Mode,
        hold: &HoldOptions,
        job: &JobOptions,
        mask: SigSet,
    ) -> Result<Self, Failure> {
        let lease = settings.chosen_lease(hold.ttl).unwrap_or(DEFAULT_LEASE);
        let max_grace = lease / 4;
        let configured = job.kill_after.or(settings.file.kill_after);
        let grace = configured.unwrap_or_else(|| Duration::from_secs(5).min(lease / 6));
        if grace > max_grace {
            return Err(Failure::usage(format!(
                "--kill-after {} is more than a quarter of the lease ({}), so one failed renewal would terminate \
                 the job; increase --ttl",
                format_duration(grace),
                format_duration(lease)
            )));
        }
        Ok(Self {
            name: name.to_owned(),
            program: Program::new(job)?,
            mode,
            lease,
            max_hold: job.max_hold,
            linger: Linger::new(job.linger, job.max_hold),
            leaves_processes: job.close,
            signal_group: job.signal_group,
            grace,
            signal: job.signal,
            on_lost: job.on_lost,
            pass_fd: job.pass_fd,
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
pub(super) fn environment(
    plan: &Plan,
    guard: &Guard,
    attempt: Option<&SlotAttempt>,
) -> Vec<(String, String)> {
    let token = guard.token();
    let slot = attempt.map(|attempt| {
        // An empty value replaces that of an enclosing job.
        let last_success = attempt.last_successful_occurrence().map(rfc3339::slot_name).unwrap_or_default();
        [
            ("LOCK_SLOT", attempt.slot()),
            ("LOCK_ATTEMPT", attempt.number().to_string()),
            ("LOCK_LAST_SUCCESS", last_success),
        ]
    });
    [
        ("LOCK_NAME", plan.name.clone()),
        ("LOCK_KEY", leasehold_fencing::layout::record_key(guard.lock())),
        ("LOCK_HOLDER", guard.owner_id()),
        ("LOCK_FENCE", token.sequence().to_string()),
        (Token::ENVIRONMENT, token.to_string()),
        ("LOCK_TTL_MS", plan.lease.as_millis().to_string()),
        ("LOCK_ACQUIRED_AT", wall_clock()),
    ]
    .into_iter()
    .chain(slot.into_iter().flatten())
    .chain(guard.permit_number().map(|number| ("LOCK_NUMBER", number.to_string())))
    .map(|(name, value)| (name.to_owned(), value))
    .collect()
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
