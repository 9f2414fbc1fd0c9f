//! The result of `run`: its exit code and the JSON for `--summary-fd`.

use std::fs::File;
use std::io::Write as _;
use std::os::fd::OwnedFd;

use serde::Serialize;

use super::deadlines::Cause;
use super::ipc::Status;
use crate::args::Run;
use crate::exit;
use crate::inspect::Success;
use crate::text::{describe_stop, json};

/// The JSON output of `--summary-fd`.
#[derive(Debug, Default, Serialize)]
#[allow(clippy::struct_excessive_bools, reason = "the fields are independent")]
pub(super) struct Summary {
    pub(super) lock: String,
    pub(super) obtained: bool,
    /// A description of the holder, if the lock was busy.
    pub(super) busy: Option<String>,
    pub(super) token: Option<String>,
    pub(super) waited_ms: u128,
    pub(super) held_ms: u128,
    pub(super) renewals: u32,
    /// Why the lock was lost, if it was.
    pub(super) lost: Option<String>,
    /// Set, but possibly empty, if `leasehold stop` asked the job to stop.
    pub(super) stop_reason: Option<String>,
    /// The number of a numbered permit.
    pub(super) number: Option<u32>,
    /// The exit status of the job's main process.
    pub(super) job: Option<Status>,
    /// Whether processes that outlived the main process were terminated.
    pub(super) leftovers_terminated: bool,
    /// With a slot, the earlier success because of which the job was skipped.
    pub(super) already_done: Option<Success>,
    /// With a slot, whether the job was skipped because of a pause.
    pub(super) paused: bool,
    /// With a slot, the value of `LOCK_SLOT` if an attempt started.
    pub(super) slot: Option<String>,
    /// With a slot, the value of `LOCK_ATTEMPT` if an attempt started.
    pub(super) attempt: Option<u32>,
    /// With a slot, whether the job succeeded and the server confirmed its record.
    pub(super) success_recorded: bool,
    /// With a slot, why the job counts as failed.
    pub(super) failure: Option<String>,
    pub(super) exit_code: u8,
    pub(super) error: Option<String>,
}

impl Summary {
    pub(super) fn write(&self, fd: Option<OwnedFd>) {
        if let Some(fd) = fd {
            // A reader that has closed the descriptor must not affect the exit code.
            let _ = File::from(fd).write_all(format!("{}\n", json(self)).as_bytes());
        }
    }
}

/// How a job that was started has ended.
#[derive(Clone, Copy)]
pub(super) enum Ended {
    Exited {
        status: Status,
        lost: bool,
        cause: Option<Cause>,
    },
    /// Some of its processes could not be killed.
    Unkillable,
}

/// Returns the exit code after the job has run. A lost lock or a time limit overrides the job's own code, and a job
/// that `leasehold stop` has ended does not succeed.
pub(super) fn exit_code(run: &Run, ended: Ended, was_stopped: bool) -> u8 {
    let Ended::Exited { status, lost, cause } = ended else { return exit::INTERNAL };
    match status {
        _ if run.preserve_status => job_exit_code(status),
        _ if lost => run.lost_exit_code,
        _ if matches!(cause, Some(Cause::MaxHold | Cause::LeftoversTimedOut)) => exit::TIMED_OUT,
        Status::Code(0) if was_stopped => exit::signalled(run.job.signal as i32),
        _ => job_exit_code(status),
    }
}

/// Returns why an attempt has failed, or `None` if it has succeeded. A job that was told to stop may exit with 0
/// without having finished.
pub(super) fn failure_reason(
    status: Status,
    cause: Option<Cause>,
    asked_to_stop: bool,
    stop_reason: Option<&str>,
) -> Option<String> {
    Some(match (cause.filter(|cause| !cause.ends_only_leftovers()), status) {
        (Some(Cause::MaxHold), _) => "the job reached --max-hold".to_owned(),
        (Some(_), _) => "the lock was lost".to_owned(),
        (None, _) if stop_reason.is_some() => describe_stop(stop_reason.unwrap_or_default()),
        (None, Status::Code(0)) if asked_to_stop => {
            "the job exited with 0 after a signal asked it to stop".to_owned()
        }
        (None, Status::Code(0)) => return None,
        (None, Status::Code(code)) => format!("the job exited with {code}"),
        (None, Status::Signal(signal)) => format!("the job was killed by signal {signal}"),
    })
}

pub(super) fn job_exit_code(status: Status) -> u8 {
    match status {
        Status::Code(code) => u8::try_from(code & 0xff).unwrap_or(exit::INTERNAL),
        Status::Signal(signal) => exit::signalled(signal),
    }
}
