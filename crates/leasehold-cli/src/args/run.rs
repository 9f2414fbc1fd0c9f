//! Arguments of `run` and `check`.

use std::time::Duration;

use super::hold::LockOptions;
use super::job::JobOptions;
use super::schedule::SlotOptions;
use crate::exit;
use crate::text::parse_duration;

/// Run a job while holding a lock.
///
/// Waits for the lock, renews it while the job runs, and releases it afterwards. If the lease cannot be
/// renewed, all of the job's processes are killed before the lease expires, even if this program hangs. The job's
/// environment has LOCK_NAME, LOCK_FENCE_TOKEN and other LOCK_* variables.
///
/// With --cron, --slot or --once-per, the job succeeds once per slot on all machines together, and learns its
/// slot from LOCK_SLOT and LOCK_ATTEMPT. The exit code is 0 if the slot has already succeeded, and 76 if all of its
/// attempts have failed. Any exit code of the job but 0 is a failure. So is a job that loses the lock, reaches
/// --max-hold or is asked to stop by a signal or by `leasehold stop`, even if it then exits with 0.
///
/// After `leasehold stop`, the job is sent --signal and may take as long as it needs to exit. If it exits with 0, the
/// exit code is that of a job which the signal has killed: 143 for TERM.
#[derive(clap::Args)]
pub(crate) struct Run {
    /// The lock's name
    pub(crate) name: String,

    #[command(flatten)]
    pub(crate) lock_options: LockOptions,

    /// Take a read lock. Jobs with --shared run together, but never at the same time as a job without it
    #[arg(long, conflicts_with_all = ["write", "permits", "min_hold", "exclusive"], help_heading = "Lock")]
    pub(crate) shared: bool,

    /// Take the write side of a read-write lock even if there is no reader, so that readers can join the
    /// queue behind this job
    #[arg(long, conflicts_with_all = ["permits", "min_hold"], help_heading = "Lock")]
    pub(crate) write: bool,

    /// Take one of N permits, so that at most N jobs run at once. All jobs with this name must use --permits
    /// [default: an exclusive lock]
    #[arg(
        long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..),
        conflicts_with_all = ["min_hold", "exclusive"], help_heading = "Lock"
    )]
    pub(crate) permits: Option<u32>,

    /// Take one of the numbers from 0 to N - 1, such as a GPU or an account, and give it to the job in $LOCK_NUMBER. No
    /// two jobs have the same number at once. N is at most 4096 [default: an exclusive lock]
    #[arg(
        long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=4096),
        conflicts_with_all = ["min_hold", "exclusive", "shared", "write", "permits"], help_heading = "Lock"
    )]
    pub(crate) one_of: Option<u32>,

    /// Keep the lock unavailable for at least this long, even if the job ends sooner. This keeps a scheduled
    /// job from running again on a machine whose clock is behind
    #[arg(
        long, value_name = "TIME", value_parser = parse_duration, default_value = "0s", help_heading = "Lock"
    )]
    pub(crate) min_hold: Duration,

    #[command(flatten)]
    pub(crate) slot: SlotOptions,

    #[command(flatten)]
    pub(crate) job: JobOptions,

    /// On exit, write a one-line JSON summary to this file descriptor [default: none]
    #[arg(long, value_name = "N", help_heading = "Exit status")]
    pub(crate) summary_fd: Option<i32>,

    /// Exit code if another client holds the lock; 0 also suppresses the error message
    #[arg(short = 'E', long, value_name = "CODE", default_value_t = exit::BUSY, help_heading = "Exit status")]
    pub(crate) conflict_exit_code: u8,

    /// Exit code if the lock was lost while the job ran
    #[arg(long, value_name = "CODE", default_value_t = exit::LOST, help_heading = "Exit status")]
    pub(crate) lost_exit_code: u8,

    /// Exit code if the server was unavailable before the job started
    #[arg(long, value_name = "CODE", default_value_t = exit::UNAVAILABLE, help_heading = "Exit status")]
    pub(crate) unavailable_exit_code: u8,

    /// Exit with the job's code even if the lock was lost, --max-hold was reached or the job was asked to stop
    #[arg(long, help_heading = "Exit status")]
    pub(crate) preserve_status: bool,
}

/// Check from within a job that its lock is still held.
///
/// Does not contact the server. Exits with 0 if the lock is held, 74 if it was lost, and 75 if it is held
/// but the remaining lease is shorter than --min.
#[derive(clap::Args)]
pub(crate) struct Check {
    /// Require at least this much time to remain on the lease
    #[arg(long, value_name = "TIME", value_parser = parse_duration, default_value = "0s")]
    pub(crate) min: Duration,
}
