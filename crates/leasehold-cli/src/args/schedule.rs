//! Arguments for scheduled jobs: the slot of `run`, and the subcommands `cron`, `jobs` and `pause`.

use std::time::Duration;

use leasehold::Slot;

use super::hold::HoldOptions;
use super::job::JobOptions;
use super::value;
use crate::duration;
use crate::text::parse_duration;

const HEADING: &str = "Scheduled jobs";

/// The options that select the slot of `run`.
#[derive(clap::Args)]
#[command(
    group = clap::ArgGroup::new("occasion").conflicts_with_all(["shared", "write", "permits", "one_of", "min_hold"]),
    mut_arg("attempts", |arg| arg.requires("occasion")),
    mut_arg("retry_after", |arg| arg.requires("occasion"))
)]
pub(crate) struct SlotOptions {
    /// Run the job once for the current occurrence of this schedule, such as '0 2 * * *'. A start up to 30s early
    /// belongs to the coming occurrence, and any other start to the latest one, by the server's clock [default:
    /// always run]
    #[arg(long, value_name = "EXPRESSION", group = "occasion", help_heading = HEADING)]
    pub(crate) cron: Option<String>,

    /// Time zone of --cron, such as Europe/Berlin [default: this host's zone]
    #[arg(
        long, value_name = "ZONE", value_parser = value::word(), requires = "cron",
        conflicts_with_all = ["named", "once_per"], help_heading = HEADING
    )]
    pub(crate) tz: Option<String>,

    /// Do not warn if the occurrence has succeeded and was over two hours ago. Use this if the timer starts the command
    /// more often than --cron on purpose
    #[arg(long, requires = "cron", conflicts_with_all = ["named", "once_per"], help_heading = HEADING)]
    pub(crate) polling: bool,

    /// Run the job once for this name of up to 256 bytes, such as a release. The slot is remembered for 7 days
    /// [default: always run]
    ///
    /// A time with a zone selects that occurrence of the job's recorded cron schedule: 2031-05-17T00:00:00Z,
    /// '2031-05-17 02:00 +02:00', other forms of ISO 8601 and RFC 2822, or @ and a Unix time. If it is not an
    /// occurrence or has no zone, it is used as a plain name, with a warning.
    #[arg(long = "slot", value_name = "NAME", value_parser = parse_slot, group = "occasion", help_heading = HEADING)]
    pub(crate) named: Option<String>,

    /// Run the job once in the current period of this length, from 1s to 366d. Periods are counted from 1970 in UTC
    /// on the server's clock, so use --cron for a job that starts at a time of day [default: always run]
    #[arg(long, value_name = "TIME", value_parser = parse_period, group = "occasion", help_heading = HEADING)]
    pub(crate) once_per: Option<Period>,

    #[command(flatten)]
    pub(crate) retries: Retries,

    /// Run the job even if it is paused, or its slot has succeeded, has no attempts left or is waiting for
    /// --retry-after. With --cron, this is always the latest occurrence, never the coming one
    #[arg(long, requires = "occasion", help_heading = HEADING)]
    pub(crate) force: bool,
}

#[derive(clap::Args)]
pub(crate) struct Retries {
    /// How often the job may start in one slot, on all machines together. A crash counts [default: 1 for a cron
    /// schedule, otherwise no limit]
    #[arg(long, value_name = "N", value_parser = parse_attempts, help_heading = HEADING)]
    pub(crate) attempts: Option<u32>,

    /// Least time from a failed attempt to the next one. `run` waits for it as it waits for the lock, and exits with
    /// 75 if it may not wait that long [default: 0s]
    #[arg(long, value_name = "TIME", value_parser = parse_duration, help_heading = HEADING)]
    pub(crate) retry_after: Option<Duration>,
}

/// The value of `--once-per`.
#[derive(Clone)]
pub(crate) struct Period {
    pub(crate) slot: Slot,
    /// It was written in months or years, which have an average length.
    pub(crate) looks_like_calendar: bool,
}

/// Run a job on a schedule, until stopped.
///
/// Start this on every machine. One of them runs each occurrence as `run --cron` would, and runs never overlap. A
/// failed job is logged and recorded, and the schedule continues. So it does through an outage of the server. After
/// downtime, only the latest occurrence runs, and the others are reported as missed. A job that has no record on the
/// server first runs at the next occurrence.
///
/// Wrong credentials or a missing program end the command only at its start. Later errors are logged and retried.
///
/// TERM, INT, HUP or QUIT lets a running job finish, and then exits with 0. The signal may be sent to this process or
/// its process group, or come from the terminal. Repeats within a second are ignored. A later one, and any other
/// signal, is forwarded to the job. The job has no controlling terminal, so it cannot open /dev/tty.
///
/// A signal that is sent to every process, as by systemd without KillMode=mixed, reaches the job at once. The run then
/// counts as failed, with a warning. It also does after `pkill leasehold`, although the job may finish.
#[derive(clap::Args)]
pub(crate) struct Cron {
    /// The lock's name
    pub(crate) name: String,

    /// The schedule in quotes: five fields as in crontab, six with the seconds first, or a name such as @daily
    pub(crate) expression: String,

    /// Time zone of the schedule, such as Europe/Berlin [default: this host's zone]
    #[arg(long, value_name = "ZONE", value_parser = value::word(), help_heading = HEADING)]
    pub(crate) tz: Option<String>,

    #[command(flatten)]
    pub(crate) retries: Retries,

    /// How late the first attempt of an occurrence may start, after downtime or while an earlier run holds the lock
    #[arg(long, value_name = "TIME", value_parser = parse_duration, default_value = "1h", help_heading = HEADING)]
    pub(crate) max_lateness: Duration,

    /// After a signal has ended the schedule, send --signal to a job that is still running this much later. Choose
    /// less than the time after which the container is killed [default: let the job finish]
    #[arg(long, value_name = "TIME", value_parser = parse_duration, help_heading = HEADING)]
    pub(crate) shutdown_grace: Option<Duration>,

    #[command(flatten)]
    pub(crate) hold: HoldOptions,

    #[command(flatten)]
    pub(crate) job: JobOptions,
}

/// List scheduled jobs, and whether they are running, paused, failed or overdue.
///
/// A job is whatever has run with --cron, --slot, --once-per, `cron` or the library's slots. It is failed from a
/// failure until the next success. If an occurrence or a period has failed, runs for earlier or future slots do not
/// count, nor do slots whose name is not a time. A job is overdue if it has not started a minute after an occurrence,
/// or in a whole period of --once-per. Its record is kept for 30 days after that.
///
/// A second schedule that has been in use under the same name for over ten minutes is shown as a conflict.
///
/// Exits with 1 if a job that is not paused is failed or overdue, or if a NAME has no record. If a shard is unavailable,
/// or migrates hash slots during the scan, the jobs that were found are printed and the exit code is 69.
#[derive(clap::Args)]
pub(crate) struct Jobs {
    /// The jobs to show, which needs no scan [default: all jobs]
    #[arg(value_name = "NAME", value_parser = value::name)]
    pub(crate) names: Vec<String>,

    /// Print one line of JSON per job.
    ///
    /// The fields are `name`, `state`, `running`, `failed`, `overdue`, `paused`, `retry_due`, `lost_runs`, `created`,
    /// `schedule`, `zone`, `conflict`, `pause`, `next_occurrence`, `current_attempt`, `last_success`, `last_failure`
    /// and `missed`. `show --json` has the same object as `job`.
    #[arg(long)]
    pub(crate) json: bool,

    /// Print metrics in the text format of Prometheus
    #[arg(long, conflicts_with = "json")]
    pub(crate) prometheus: bool,

    /// Report a job as overdue only if it is also this late, for a timer that has a random delay
    #[arg(long, value_name = "TIME", value_parser = parse_duration, default_value = "0s")]
    pub(crate) overdue_after: Duration,

    /// Delete the records of these retired jobs. Their slots stay closed. A paused job must be resumed first
    #[arg(long, requires = "names", conflicts_with_all = ["json", "prometheus"])]
    pub(crate) forget: bool,
}

/// Pause a scheduled job on all machines.
///
/// The job skips its occurrences, is not overdue, and does not catch up afterwards. A run in progress continues, and
/// `run --force` still runs the job. Clients of release 0.3.0 or earlier ignore the pause. Exits with 1 if the job has
/// no record.
///
/// Pausing a paused job can extend its pause, but never shortens it. `leasehold resume` ends the whole pause, so a script
/// should use --for instead.
#[derive(clap::Args)]
pub(crate) struct Pause {
    /// The job's name
    pub(crate) name: String,

    /// Text of up to 256 bytes that skipped runs log and `show` prints [default: none]
    #[arg(long, value_name = "TEXT", value_parser = value::stop_reason)]
    pub(crate) reason: Option<String>,

    /// Resume the job after this time [default: wait for `leasehold resume`]
    #[arg(long = "for", value_name = "TIME", value_parser = parse_duration)]
    pub(crate) duration: Option<Duration>,
}

/// The command prints times with milliseconds, but the slot of an occurrence has none.
fn parse_slot(text: &str) -> Result<String, &'static str> {
    match text.strip_suffix(".000Z") {
        Some(seconds) if humantime::parse_rfc3339(text).is_ok() => Ok(format!("{seconds}Z")),
        _ => value::key_part(text),
    }
}

fn parse_period(text: &str) -> Result<Period, String> {
    // The library's message quotes the value.
    let slot = Slot::every(parse_duration(text)?)
        .map_err(|_| "the period must be a whole number of milliseconds from 1s to 366d".to_owned())?;
    Ok(Period { slot, looks_like_calendar: duration::has_months_or_years(text) })
}

fn parse_attempts(text: &str) -> Result<u32, &'static str> {
    value::count(text).ok().filter(|count| *count > 0).ok_or("expected a whole number that is at least 1")
}
