//! How the command ends: the exit codes, and errors that carry one. `docs/command.md` has the same
//! table for users; `tests/command/exit.rs` has a test for each of its rows.

use std::fmt;

use fred::error::ErrorKind as ServerErrorKind;
use leasehold::ErrorKind;
use leasehold_fencing::IssueError;

use crate::redact;

/// What a sub-command ends with.
pub(crate) type Ended = Result<u8, Failure>;

pub(crate) const OK: u8 = 0;
/// `show`: nobody holds it. `doctor`: something must be mended.
pub(crate) const NO: u8 = 1;
/// The command line cannot be understood (`EX_USAGE`).
pub(crate) const USAGE: u8 = 64;
/// The server cannot be reached, or refuses for now (`EX_UNAVAILABLE`).
pub(crate) const UNAVAILABLE: u8 = 69;
/// The name holds something that is no lock (`EX_CANTCREAT`, as `flock` has it for its file).
pub(crate) const FOREIGN: u8 = 73;
/// The lock was lost, or is not the caller's (`EX_IOERR`).
pub(crate) const LOST: u8 = 74;
/// Somebody else has the lock (`EX_TEMPFAIL`).
pub(crate) const BUSY: u8 = 75;
/// The login or a permission is missing (`EX_NOPERM`).
pub(crate) const DENIED: u8 = 77;
/// The address or the configuration file is wrong (`EX_CONFIG`).
pub(crate) const CONFIG: u8 = 78;
/// `--max-hold` was reached, as `timeout` says it.
pub(crate) const TIMED_OUT: u8 = 124;
/// This program itself failed.
pub(crate) const BROKEN: u8 = 125;
/// The job's program is there and cannot be run, as `env` says it.
pub(crate) const NOT_RUNNABLE: u8 = 126;
/// The job's program is not there.
pub(crate) const NOT_FOUND: u8 = 127;

/// What a shell says of a process that a signal ended.
pub(crate) fn signalled(signal: i32) -> u8 {
    u8::try_from(128 + signal).unwrap_or(u8::MAX)
}

/// An error that ends the command: its words, and its code.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) code: u8,
    pub(crate) text: String,
}

impl Failure {
    pub(crate) fn new(code: u8, text: impl Into<String>) -> Self {
        Self { code, text: text.into() }
    }

    pub(crate) fn usage(text: impl Into<String>) -> Self {
        Self::new(USAGE, text)
    }

    /// For what the system refuses and no user can help: `what` was being done.
    pub(crate) fn system(what: &str, error: impl fmt::Display) -> Self {
        Self::new(BROKEN, format!("{what}: {error}"))
    }
}

impl From<leasehold::Error> for Failure {
    fn from(error: leasehold::Error) -> Self {
        let code = match error.kind() {
            // Found before anything was sent: the command line. Else the server cannot be used.
            ErrorKind::Invalid if error.phase().is_none() => USAGE,
            ErrorKind::Invalid => CONFIG,
            ErrorKind::Denied => DENIED,
            ErrorKind::WrongKind | ErrorKind::Foreign => FOREIGN,
            ErrorKind::Lost => LOST,
            _ => UNAVAILABLE,
        };
        Self::new(code, error.to_string())
    }
}

impl From<IssueError> for Failure {
    fn from(error: IssueError) -> Self {
        let code = match error {
            IssueError::Server(error) => return error.into(),
            IssueError::BadResource(_) | IssueError::AbsurdMark(_) => USAGE,
            IssueError::BrokenCounter(_) => FOREIGN,
            _ => BROKEN,
        };
        Self::new(code, error.to_string())
    }
}

/// Of the commands that this program sends by itself, to list and to examine.
impl From<fred::error::Error> for Failure {
    fn from(error: fred::error::Error) -> Self {
        let text = redact::server_error(error.details().trim_start_matches('-'));
        let denied = *error.kind() == ServerErrorKind::Auth
            || ["NOPERM", "NOAUTH", "WRONGPASS"].iter().any(|word| text.starts_with(word));
        Self::new(if denied { DENIED } else { UNAVAILABLE }, format!("the server says: {text}"))
    }
}
