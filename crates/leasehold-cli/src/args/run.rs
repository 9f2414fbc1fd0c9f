//! Arguments of `run` and `check`.

use std::time::Duration;

use super::help::{examples, section};
use super::hold::LockOptions;
use super::job::JobOptions;
use super::schedule::SlotOptions;
use crate::exit;
use crate::text::{parse_duration, parse_hold_time};

/// The table of exit codes in the long help of `run`.
const EXIT_CODES: &str = "  the job's  The job ran and held the lock throughout
  0          The job was skipped, because its slot has succeeded or it is paused
  64         The command line is invalid
  69         The server is unavailable
  73         The key holds a value that is not this kind of lock
  74         The lock was lost while the job ran
  75         The lock is busy, --retry-after has not passed, or a job with --slot is paused
  76         The slot has no attempts left, or its run was stopped; see `leasehold retry`
  77         Authentication failed or a permission is missing
  78         The settings are missing or invalid, or the job's record has another zone or command
  124        The job reached --max-hold, or its remaining processes timed out; see --linger
  125        leasehold itself failed
  126        The job's program cannot be executed
  127        The job's program was not found
  128 + N    Signal N ended the job or the wait for the lock";

/// Run a job while holding a lock.
///
/// Waits for the lock, renews it while the job runs, and releases it afterwards. If the lease cannot be renewed, all of
/// the job's processes are killed before the lease expires, even if leasehold hangs. The job's environment has
/// LOCK_NAME, LOCK_FENCE_TOKEN and other LOCK_* variables.
///
/// Running once per slot:
///
/// A slot is an occasion on which the job should succeed once, on one of all the machines. --cron, --slot or --once-per
/// selects the slot. The job finds its slot in LOCK_SLOT, the number of the attempt in LOCK_ATTEMPT, and the slot of
/// its last success in LOCK_LAST_SUCCESS.
///
/// If the slot has already succeeded, `run` skips the job and exits with 0. If all attempts of the slot have failed, it
/// exits with 76. If the job is paused, `run` skips it with a warning and exits with 0, or with 75 if --slot is given.
///
/// An attempt fails if the job exits with any code but 0. It also fails if the job loses the lock, reaches --max-hold,
/// or is asked to stop by a signal or by `leasehold stop`, even if the job then exits with 0.
///
/// If the job's program or the interpreter in its first line is missing or not executable, `run` records a failure but
/// uses no attempt. With -c, this covers the first word of LINE, unless that word needs expansion or LINE has a `;`,
/// `||`, `&` or line break.
///
/// If `run` has waited for the lock for so long that the record of a success in its slot may have expired, it exits with
/// 69.
///
/// Stopping and signals:
///
/// After `leasehold stop`, the job is sent --signal and may take as long as it needs to exit. If the job then exits
/// with 0, `run` exits as if the signal had killed the job: with 143 for TERM.
///
/// Signals are forwarded to the job, except TTIN, TTOU and fault signals such as SEGV. Ctrl-C and Ctrl-\ reach the job
/// once. A signal that is sent to both leasehold and the job, as by `kill %1`, reaches the job twice.
///
/// If INT ends the job, or interrupts the wait of `run`, `acquire` or `wait`, leasehold cleans up and then terminates
/// itself with INT. A shell loop around it therefore ends too.
///
/// If the server is unreachable when the job exits:
///
/// `run` retries the release for 30s, or until the lease ends. If the job has failed in a slot, `run` tries to record
/// the failure for 30s or for one lease, whichever is shorter.
///
/// After TERM, INT, HUP or QUIT, `run` gives up on both if the server has accepted no connection for 2s. The lock then
/// stays taken until its lease ends. If the server is only silent, or has a replica, `run` keeps retrying the release. A
/// further signal ends these retries too.
///
/// If the job has succeeded in a slot, `run` tries to record the success for as long as it holds the lock. A signal
/// ends these retries, but not during their first second. If the server does not confirm the record, `run` logs a
/// warning and still exits with 0. It does the same if a job in a slot exits with 0 after a forwarded signal has asked
/// it to stop.
#[derive(clap::Args)]
#[command(before_help = examples(&[
    ("Wait for the lock, then run the job", "leasehold run nightly-report -c './report.sh > report.csv'"),
    (
        "Exit with 75 if the lock is still busy after 10 minutes",
        "leasehold run nightly-report --wait 10m -- ./report.sh",
    ),
    (
        "In the crontab of every machine: run the job of 02:00 on only one of them",
        "leasehold run backup --cron '0 2 * * *' --tz Europe/Berlin -c './dump > backup.sql'",
    ),
]))]
#[command(after_long_help = section("Exit codes:", EXIT_CODES))]
pub(crate) struct Run {
    /// The lock's name.
    ///
    /// It must come before `--`, so that `run $EMPTY -- nice make` is a usage error. Only a name that begins with a
    /// hyphen goes after it: `run -- -name make`.
    pub(crate) name: String,

    #[command(flatten)]
    pub(crate) lock_options: LockOptions,

    /// Take a read lock, which other readers can share
    ///
    /// Jobs with --shared run together, but never at the same time as a job without it.
    ///
    /// If the name is free, --shared or --write makes it a read-write lock. If the name is in use as an exclusive lock,
    /// such a job cannot join the queue. It retries every 200ms instead, and starves if the lock is never free.
    ///
    /// While the name is a read-write lock, `run` and `cron` without these options join its queue as writers. `acquire`
    /// and `run --min-hold` retry every 200ms. `wait` and the library's Lock fail.
    #[arg(long, conflicts_with_all = ["write", "permits", "min_hold", "exclusive"], help_heading = "Lock")]
    pub(crate) shared: bool,

    /// Take the write side of a read-write lock
    ///
    /// Readers can then join the queue behind this job.
    ///
    /// If every writer has this option, all jobs run in order of arrival. Also use it to share the name with the
    /// library's RwLock.
    #[arg(long, conflicts_with_all = ["permits", "min_hold"], help_heading = "Lock")]
    pub(crate) write: bool,

    /// Take one of N permits, so that at most N jobs run at once
    ///
    /// All jobs with this name must use --permits. [default: an exclusive lock]
    ///
    /// Each job applies its own N, so use the same number everywhere. A name can be in use for only one of a lock,
    /// --permits and --one-of at a time. A request for another of them exits with 73.
    #[arg(
        long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..),
        conflicts_with_all = ["min_hold", "exclusive"], help_heading = "Lock"
    )]
    pub(crate) permits: Option<u32>,

    /// Take a number from 0 to N - 1, and pass it in $LOCK_NUMBER
    ///
    /// The number can stand for a GPU or an account. No two jobs have the same number at once, and each number has its
    /// own fencing tokens. N is at most 4096. [default: an exclusive lock]
    #[arg(
        long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=4096),
        conflicts_with_all = ["min_hold", "exclusive", "shared", "write", "permits"], help_heading = "Lock"
    )]
    pub(crate) one_of: Option<u32>,

    /// Keep the lock taken for at least this long
    ///
    /// This applies even if the job ends sooner. It works only with an exclusive lock, and without a slot.
    #[arg(
        long, value_name = "TIME", value_parser = parse_hold_time, default_value = "0s", help_heading = "Lock"
    )]
    pub(crate) min_hold: Duration,

    #[command(flatten)]
    pub(crate) slot: SlotOptions,

    #[command(flatten)]
    pub(crate) job: JobOptions,

    /// Write a JSON summary to this file descriptor
    ///
    /// The summary is one line, and is written on exit. [default: none]
    ///
    /// For a job in a slot, `slot` and `attempt` have the values of LOCK_SLOT and LOCK_ATTEMPT, or are null if no
    /// attempt started. `success_recorded` is true if the job succeeded and the server confirmed its record. `failure`
    /// is the reason why the attempt counts as failed, or null. `paused` is true if the job was skipped because of a
    /// pause.
    ///
    /// If the job was skipped because its slot had already succeeded, `already_done` describes that success. Otherwise
    /// it is null. It has the same fields as `last_success` in `show --json`: `finished`, `age_ms`, `held_ms`, `owner`,
    /// `label`, `host`, `process`, `token`, `attempt`, and either `period_start` and `period_end` or the name in
    /// `slot`.
    #[arg(long, value_name = "N", help_heading = "Exit status")]
    pub(crate) summary_fd: Option<i32>,

    /// Exit code if the lock is busy
    ///
    /// 0 also suppresses the error message, but not the warning about a holder that is older than --max-hold.
    #[arg(short = 'E', long, value_name = "CODE", default_value_t = exit::BUSY, help_heading = "Exit status")]
    pub(crate) conflict_exit_code: u8,

    /// Exit code if the lock was lost
    #[arg(long, value_name = "CODE", default_value_t = exit::LOST, help_heading = "Exit status")]
    pub(crate) lost_exit_code: u8,

    /// Exit code if the server is unavailable
    ///
    /// It applies only before the job has started.
    #[arg(long, value_name = "CODE", default_value_t = exit::UNAVAILABLE, help_heading = "Exit status")]
    pub(crate) unavailable_exit_code: u8,

    /// Exit with the job's code whenever the job has run
    ///
    /// This applies even if the lock was lost, --max-hold was reached or the job was asked to stop.
    #[arg(long, help_heading = "Exit status")]
    pub(crate) preserve_status: bool,
}

/// Check from within a job that its lock is still held.
///
/// Exits with 0 if the lock is held, and with 74 if it was lost. Exits with 75 if the lock is held but the remaining
/// lease is shorter than --min.
///
/// Details:
///
/// The check does not contact the server. It must run as the user who started `leasehold run`, and exits with 125
/// otherwise.
#[derive(clap::Args)]
#[command(before_help = examples(&[
    (
        "In the job's script: exit unless the lock is certain to be held for another 10 seconds",
        "leasehold check --min 10s || exit",
    ),
]))]
pub(crate) struct Check {
    /// Require at least this much time to remain on the lease
    #[arg(long, value_name = "TIME", value_parser = parse_duration, default_value = "0s")]
    pub(crate) min: Duration,
}
