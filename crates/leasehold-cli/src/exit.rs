//! Exit codes, and the error type that carries one. `docs/reference/command.md` lists the codes for users, and
//! `tests/command/exit.rs` tests each of them.

use std::fmt;

use fred::error::ErrorKind as ServerErrorKind;
use leasehold::ErrorKind;
use leasehold_fencing::IssueError;

use crate::redact;

/// The result of a subcommand: an exit code, or an error to print.
pub(crate) type ExitResult = Result<u8, Failure>;

pub(crate) const OK: u8 = 0;
/// A negative answer, such as a free lock for `show` or a failed check for `doctor`.
pub(crate) const NO: u8 = 1;
/// The command line is invalid (`EX_USAGE`).
pub(crate) const USAGE: u8 = 64;
/// The server is unreachable or temporarily rejects commands (`EX_UNAVAILABLE`).
pub(crate) const UNAVAILABLE: u8 = 69;
/// The key holds a value that is not a lock, or its holder cannot be asked to stop (`EX_CANTCREAT`, which `flock` uses
/// for an unusable file).
pub(crate) const FOREIGN: u8 = 73;
/// The lock was lost, or the caller does not hold it (`EX_IOERR`).
pub(crate) const LOST: u8 = 74;
/// Another client holds the lock (`EX_TEMPFAIL`).
pub(crate) const BUSY: u8 = 75;
/// All attempts of the slot have failed, so the job did not run.
pub(crate) const EXHAUSTED: u8 = 76;
/// Authentication failed or a permission is missing (`EX_NOPERM`).
pub(crate) const DENIED: u8 = 77;
/// The URL is missing, ambiguous or invalid, or the configuration file is invalid (`EX_CONFIG`).
pub(crate) const CONFIG: u8 = 78;
/// `--max-hold` was reached, or leftover processes have timed out. `timeout` uses the same code.
pub(crate) const TIMED_OUT: u8 = 124;
/// This program itself failed.
pub(crate) const INTERNAL: u8 = 125;
/// The job's program exists but cannot be executed. `env` uses the same code.
pub(crate) const NOT_RUNNABLE: u8 = 126;
/// The job's program was not found.
pub(crate) const NOT_FOUND: u8 = 127;

/// Returns the exit code that a shell reports for a process killed by `signal`.
pub(crate) fn signalled(signal: i32) -> u8 {
    u8::try_from(128 + signal).unwrap_or(u8::MAX)
}

/// An error that ends the command, with its exit code and message.
#[derive(Debug, Clone)]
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

    pub(crate) fn needs_linux() -> Self {
        Self::usage("`run`, `cron` and `check` need Linux; on this system, use them in a container")
    }

    pub(crate) fn cannot_start(error: impl fmt::Display) -> Self {
        Self::system("cannot start the job", error)
    }

    /// Names the shard that failed, given its primary's address.
    pub(crate) fn on_shard(self, address: &str) -> Self {
        Self::new(self.code, format!("shard {address}: {}", self.text))
    }

    /// Creates an internal error, such as a failed system call. `context` says what could not be done.
    pub(crate) fn system(context: &str, error: impl fmt::Display) -> Self {
        Self::new(INTERNAL, format!("{context}: {error}"))
    }
}

impl From<leasehold::Error> for Failure {
    fn from(error: leasehold::Error) -> Self {
        let code = match error.kind() {
            // An error without a phase was found before anything was sent, so the arguments caused it.
            ErrorKind::Invalid if error.phase().is_none() => USAGE,
            ErrorKind::Invalid => CONFIG,
            ErrorKind::Denied => DENIED,
            ErrorKind::WrongKind | ErrorKind::Foreign => FOREIGN,
            ErrorKind::Lost => LOST,
            ErrorKind::Exhausted => EXHAUSTED,
            _ => UNAVAILABLE,
        };
        Self::new(code, with_command_advice(&error.to_string()))
    }
}

impl From<IssueError> for Failure {
    fn from(error: IssueError) -> Self {
        let code = match error {
            // The client's text names the server and the cause, such as a missing acknowledgement.
            IssueError::Server(ref cause) if error.is_temporary() => {
                return Self::new(UNAVAILABLE, with_command_advice(cause.details()));
            }
            IssueError::Server(error) => return error.into(),
            IssueError::BadResource(_) | IssueError::AbsurdMark(_) => USAGE,
            IssueError::BrokenCounter(_) => FOREIGN,
            _ => INTERNAL,
        };
        Self::new(code, error.to_string())
    }
}

/// Converts an error from a raw connection.
impl From<fred::error::Error> for Failure {
    fn from(error: fred::error::Error) -> Self {
        let details = redact::server_error(error.details().trim_start_matches('-'));
        let denied = *error.kind() == ServerErrorKind::Auth
            || ["NOPERM", "NOAUTH", "WRONGPASS"].iter().any(|prefix| details.starts_with(prefix));
        let text = match error.kind() {
            _ if details.starts_with("NOAUTH") => {
                format!("the server requires a password; {PASSWORD_ADVICE}")
            }
            ServerErrorKind::IO | ServerErrorKind::Canceled => {
                "the connection to the server was lost".to_owned()
            }
            ServerErrorKind::Timeout => "the server did not reply in time".to_owned(),
            _ => format!("server error: {details}"),
        };
        Self::new(if denied { DENIED } else { UNAVAILABLE }, text)
    }
}

const PASSWORD_ADVICE: &str = "give it with --password-file or LEASEHOLD_PASSWORD";
pub(crate) const NETWORK_ADVICE: &str = "run this command in the server's network";
const CA_ADVICE: &str = "give the certificate of its CA with --ca or LEASEHOLD_CA";

/// Replaces the advice in a library error, which refers to the Rust API, with this command's options.
fn with_command_advice(message: &str) -> String {
    for (cause, advice) in [("requires a password", PASSWORD_ADVICE), ("is not trusted", CA_ADVICE)] {
        if let Some(part) = message.split("; ").next().filter(|part| part.contains(cause)) {
            return format!("{part}; {advice}");
        }
    }
    message.replace("translate it with `ClientBuilder::map_address`", NETWORK_ADVICE)
}
