//! Arguments for scheduled jobs: the slot of `run`, and the subcommands `cron`, `jobs` and `pause`.

use std::time::Duration;

use leasehold::Slot;

use super::help::examples;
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
    /// Run the job once for the current occurrence of this schedule, such as '0 2 * * *' [default: always run]
    ///
    /// The current occurrence is the latest one by the server's clock. If the next occurrence is at most 30s away, the
    /// command counts as started early, and runs the job for that one instead.
    #[arg(long, value_name = "EXPRESSION", group = "occasion", help_heading = HEADING)]
    pub(crate) cron: Option<String>,

    /// Time zone of --cron, such as Europe/Berlin [default: this host's zone]
    #[arg(
        long, value_name = "ZONE", value_parser = value::word(), requires = "cron",
        conflicts_with_all = ["named", "once_per"], help_heading = HEADING
    )]
    pub(crate) tz: Option<String>,

    /// Do not warn if the current occurrence is over two hours old and has already succeeded. Use this if your timer is
    /// meant to start the command more often than the schedule of --cron is due
    #[arg(long, requires = "cron", conflicts_with_all = ["named", "once_per"], help_heading = HEADING)]
    pub(crate) polling: bool,

    /// Run the job once for this name of up to 256 bytes, such as the version of a release. The server remembers the
    /// slot for 7 days [default: always run]
    ///
    /// If NAME is a time with a zone, it selects that occurrence of the cron schedule in the job's record. Write the
    /// time as 2031-05-17T00:00:00Z, as '2031-05-17 02:00 +02:00', in another form of ISO 8601 or RFC 2822, or as @ and
    /// a Unix time. A time that is not an occurrence, or has no zone, is used as a plain name, with a warning.
    #[arg(long = "slot", value_name = "NAME", value_parser = parse_slot, group = "occasion", help_heading = HEADING)]
    pub(crate) named: Option<String>,

    /// Run the job once in the current period of this length, from 1s to 366d. Periods are counted from 1970 in UTC
    /// on the server's clock, so use --cron for a job that starts at a time of day [default: always run]
    #[arg(long, value_name = "TIME", value_parser = parse_period, group = "occasion", help_heading = HEADING)]
    pub(crate) once_per: Option<Period>,

    #[command(flatten)]
    pub(crate) retries: Retries,

    /// Run the job even if it is paused, or if its slot has succeeded, has no attempts left or is waiting for
    /// --retry-after. With --cron, the job always runs for the latest occurrence, even if the next one is about to be
    /// due
    #[arg(long, requires = "occasion", help_heading = HEADING)]
    pub(crate) force: bool,
}

#[derive(clap::Args)]
pub(crate) struct Retries {
    /// How many times the job may start in one slot, on all machines together. An attempt that crashes also counts
    /// [default: 1 for a cron schedule, otherwise no limit]
    #[arg(long, value_name = "N", value_parser = parse_attempts, help_heading = HEADING)]
    pub(crate) attempts: Option<u32>,

    /// Minimum delay between a failed attempt and the next one. `run` waits for this delay as it waits for the lock,
    /// and exits with 75 if --wait or --no-wait does not allow that [default: 0s]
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
/// Start this command on every machine. For each occurrence of the schedule, one machine runs the job as `run --cron`
/// would. Runs never overlap.
///
/// Failures and downtime:
///
/// If the job fails, `cron` logs and records the failure, and the schedule continues. The schedule also continues after
/// an outage of the server. After downtime, only the latest occurrence runs, and the others are reported as missed. If
/// the server has no record of the job yet, the job first runs at the next occurrence.
///
/// Wrong credentials or a missing program make `cron` exit only when it starts. If an error occurs later, `cron` logs
/// it and tries again.
///
/// Signals:
///
/// After TERM, INT, HUP or QUIT, `cron` lets a running job finish, and then exits with 0. The signal may be sent to
/// this process or its process group, or come from the terminal. If the signal is repeated within a second, `cron`
/// ignores the repetition. It forwards a later repetition, and any other signal, to the job. The job has no controlling
/// terminal, so it cannot open /dev/tty.
///
/// A signal that is sent to every process, as by systemd without KillMode=mixed, reaches the job at once. The run then
/// counts as failed, and `cron` logs a warning. The run also counts as failed after `pkill leasehold`, although the job
/// may finish.
#[derive(clap::Args)]
#[command(before_help = examples(&[
    (
        "Run the job at 02:00 in Berlin every day",
        "leasehold cron backup '0 2 * * *' --tz Europe/Berlin -- ./backup.sh",
    ),
    (
        "Try each hourly run up to three times, five minutes apart",
        "leasehold cron sync @hourly --attempts 3 --retry-after 5m -- ./sync.sh",
    ),
]))]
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

    /// How long a running job may continue after a signal has told `cron` to exit. The job is then sent --signal. In a
    /// container, choose less than the time after which the container is killed [default: let the job finish]
    #[arg(long, value_name = "TIME", value_parser = parse_duration, help_heading = HEADING)]
    pub(crate) shutdown_grace: Option<Duration>,

    #[command(flatten)]
    pub(crate) hold: HoldOptions,

    #[command(flatten)]
    pub(crate) job: JobOptions,
}

/// List scheduled jobs, and whether they are running, paused, failed or overdue.
///
/// Exits with 1 if a job that is not paused is failed or overdue, or if a NAME has no record.
///
/// Details:
///
/// The list has every job that has run with `run --cron`, `run --slot`, `run --once-per`, `cron` or the library's
/// slots.
///
/// A job is failed from a failure until the next success. If the failed run was for an occurrence or a period, a run
/// for an earlier or a future slot does not change that state. Neither does a run for a slot whose name is not a time.
///
/// A job is overdue if it has not started within a minute after an occurrence, or during a whole period of --once-per.
/// The server keeps the job's record for 30 days after that.
///
/// If a second schedule has been in use under the same name for over ten minutes, the list shows a conflict.
///
/// If a shard is unavailable, or migrates hash slots during the scan, the command prints the jobs that it found, and
/// exits with 69.
#[derive(clap::Args)]
#[command(before_help = examples(&[
    ("List all scheduled jobs", "leasehold jobs"),
    ("Print the state of one job as JSON", "leasehold jobs backup --json"),
]))]
pub(crate) struct Jobs {
    /// The jobs to show. With names, the command does not need to scan the keys [default: all jobs]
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

    /// Report a job as overdue only if it is also at least this late. Use this if your timer adds a random delay
    #[arg(long, value_name = "TIME", value_parser = parse_duration, default_value = "0s")]
    pub(crate) overdue_after: Duration,

    /// Delete the records of the named jobs, which you no longer run. Their finished slots still do not run again. A
    /// paused job must be resumed first
    #[arg(long, requires = "names", conflicts_with_all = ["json", "prometheus"])]
    pub(crate) forget: bool,
}

/// Pause a scheduled job on all machines.
///
/// A paused job skips its occurrences, and does not catch up on them afterwards. A run that is in progress continues.
///
/// Details:
///
/// A paused job is not reported as overdue. `run --force` still runs it. Exits with 1 if the job has no record.
///
/// Pausing a paused job can extend its pause, but never shortens it. `leasehold resume` ends the whole pause, even if
/// someone else has extended it. A script should therefore use --for instead of `resume`.
#[derive(clap::Args)]
#[command(before_help = examples(&[
    (
        "Skip the runs of the job backup for the next two hours",
        "leasehold pause backup --for 2h --reason 'database upgrade'",
    ),
]))]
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
