//! Arguments that describe a job.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use crate::text::{parse_duration, parse_hold_time};

/// The job's program and its supervision, which `run` and `cron` share.
#[derive(clap::Args)]
pub(crate) struct JobOptions {
    /// The program and its arguments, run without a shell
    #[arg(required_unless_present = "shell", trailing_var_arg = true)]
    pub(crate) command: Vec<OsString>,

    /// Run LINE with `sh -c` instead of COMMAND
    ///
    /// Put the whole line inside the quotes. A pipe, a redirection or && outside them is not under the lock, and runs
    /// on every machine. `&>` is refused if sh lacks it, as dash does. [default: none]
    #[arg(short = 'c', long, visible_alias = "command", value_name = "LINE", conflicts_with = "command")]
    pub(crate) shell: Option<OsString>,

    /// Terminate the job if it runs for longer than this
    ///
    /// It cannot end work behind `docker exec`, `ssh` or `kubectl exec`, which needs a shorter `timeout` on the far side.
    /// [default: no limit]
    ///
    /// If `run` gives up on a lock whose holder is older than both TIME and one hour, it warns even with -q and -E 0.
    #[arg(long, value_name = "TIME", value_parser = parse_hold_time, help_heading = "Lock")]
    pub(crate) max_hold: Option<Duration>,

    /// If the lock is lost: terminate, notify or ignore
    ///
    /// terminate sends --signal and then kills the job, and notify only sends --signal. With notify and ignore, the job
    /// can run while another client holds the lock.
    #[arg(
        long,
        value_name = "ACTION",
        value_enum,
        default_value = "terminate",
        hide_possible_values = true,
        help_heading = "Job"
    )]
    pub(crate) on_lost: OnLost,

    /// Signal that asks the job to exit
    ///
    /// It is sent if the lock is lost, --max-hold or --linger is reached, `leasehold stop` asks for it, or the
    /// --shutdown-grace of `cron` has passed.
    #[arg(
        short, long, value_name = "NAME", value_parser = parse_signal, default_value = "TERM",
        help_heading = "Job"
    )]
    pub(crate) signal: nix::sys::signal::Signal,

    /// Time from --signal to SIGKILL when the job is terminated
    ///
    /// It does not apply to `leasehold stop`, --shutdown-grace or a forwarded signal, which let the job take as long as
    /// it needs.
    ///
    /// The job must be dead before the lease expires, so a longer time means an earlier signal. The limit is a quarter
    /// of --ttl, because above it one failed renewal would terminate the job. [default: 5s, or a sixth of --ttl if that
    /// is less]
    #[arg(
        short, long, value_name = "TIME", value_parser = parse_duration, env = "LEASEHOLD_KILL_AFTER",
        hide_env_values = true, help_heading = "Job"
    )]
    pub(crate) kill_after: Option<Duration>,

    /// How long processes may outlive the job
    ///
    /// Processes that outlive the job's main process keep the lock. By default, a warning names them after a minute, and
    /// they are terminated at the limit. `run` then exits with 124, and `jobs` shows the job as failed. If the main
    /// process has succeeded, its slot is closed all the same. [default: until --max-hold, or 1h without that option]
    ///
    /// When the time of this option ends, they are terminated with a warning that -q does not hide, but the job's result
    /// is that of its main process. Use 0s, which prints no warning, for a job that leaves a helper such as ssh-agent
    /// behind. That also ends a background mailer or log filter. Use -o for a job that starts a daemon.
    ///
    /// Only --max-hold applies if `leasehold stop` has ended the job. Under `run`, Ctrl-C ends the wait with exit code
    /// 130.
    #[arg(long, value_name = "TIME", value_parser = parse_duration, help_heading = "Job")]
    pub(crate) linger: Option<Duration>,

    /// Leave processes that outlive the job alone, as flock -o does
    ///
    /// The lock is released as soon as the job's main process exits. Use this for a script that starts a daemon. If
    /// leasehold terminates the job, or a signal that it forwards kills the main process, it still ends all of the
    /// job's processes.
    #[arg(short = 'o', long, conflicts_with = "linger", help_heading = "Job")]
    pub(crate) close: bool,

    /// Forward signals to the job's whole process group
    ///
    /// This has no effect on `run` in a terminal, where the job has no group of its own.
    ///
    /// By default, only the main process receives a forwarded signal. If that signal N kills the main process, or the
    /// process exits with 128 + N, each of the job's remaining processes then receives the signal once.
    #[arg(long, help_heading = "Job")]
    pub(crate) signal_group: bool,

    /// Give the job a pipe that closes if the lock is lost
    ///
    /// The number of its file descriptor is in $LOCK_LOST_FD.
    #[arg(long, help_heading = "Job")]
    pub(crate) pass_fd: bool,

    /// Working directory of the job
    ///
    /// [default: the current directory]
    #[arg(long, value_name = "DIR", help_heading = "Job")]
    pub(crate) chdir: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum OnLost {
    Terminate,
    Notify,
    Ignore,
}

fn parse_signal(text: &str) -> Result<nix::sys::signal::Signal, String> {
    let upper = text.to_ascii_uppercase();
    let name = if upper.starts_with("SIG") { upper } else { format!("SIG{upper}") };
    let number = text.parse().ok().and_then(|number: i32| number.try_into().ok());
    // In flock, `-s` asks for a shared lock, so the value may be the lock's name.
    let expected = "expected a signal name or number, for example TERM or INT; for flock's -s, use --shared";
    number.or_else(|| name.parse().ok()).ok_or_else(|| expected.to_owned())
}
