//! Arguments for scheduled jobs: the slot of `run`, and the subcommands `cron`, `jobs`, `retry` and `pause`.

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
    /// Run the job once per occurrence of a schedule, such as '0 2 * * *'
    ///
    /// The job runs for the latest occurrence by the server's clock. If the next occurrence is at most 30s and at most
    /// a quarter of the interval away, the command counts as started early, and runs the job for that one instead.
    ///
    /// If you move a job from 02:00 to 04:00 between these times, it runs twice that day. If you do so before 02:00, it
    /// is reported as overdue until 04:00.
    ///
    /// If this host's clock has passed an occurrence that the server's reaches within five minutes, `run` warns, and waits
    /// for it within --wait. It does not wait with --force, and does neither for a job that is due every five minutes or
    /// more often. [default: always run]
    #[arg(long, value_name = "EXPRESSION", group = "occasion", help_heading = HEADING)]
    pub(crate) cron: Option<String>,

    /// Time zone of --cron, such as Europe/Berlin
    ///
    /// Without this option, the job does not run here if it runs at the same local times in another zone. To move a job to
    /// another zone, give that zone on all hosts. [default: this host's zone]
    #[arg(
        long, value_name = "ZONE", value_parser = value::word(), requires = "cron",
        conflicts_with_all = ["named", "once_per"], help_heading = HEADING
    )]
    pub(crate) tz: Option<String>,

    /// Skip an occurrence that has succeeded, without any check
    ///
    /// Otherwise `run` warns if that occurrence is over two hours old, and exits with 78 if this host has run it with
    /// another command line. Use this option if your timer is meant to start the command
    /// more often than --cron is due.
    #[arg(long, requires = "cron", conflicts_with_all = ["named", "once_per"], help_heading = HEADING)]
    pub(crate) polling: bool,

    /// Run the job once for this name, such as the version of a release
    ///
    /// The name has up to 256 bytes, and needs --retention unless it selects an occurrence. [default: always run]
    ///
    /// If NAME is a time with a zone, it selects that occurrence of the cron schedule in the job's record. Write the
    /// time as 2031-05-17T00:00:00Z, as '2031-05-17 02:00 +02:00', in another form of ISO 8601 or RFC 2822, or as @ and
    /// a Unix time. A time that is not an occurrence, or has no zone, is used as a plain name, with a warning.
    #[arg(long = "slot", value_name = "NAME", value_parser = parse_slot, group = "occasion", help_heading = HEADING)]
    pub(crate) named: Option<String>,

    /// How long the server remembers that --slot has succeeded
    ///
    /// It is from 1s to 10 years. After this time, the job runs again for the same name.
    /// Choose a time that outlasts every start with this name, but
    /// ends before the name is meant to be reused. [default: none; for an occurrence, a day past the next one]
    #[arg(
        long, value_name = "TIME", value_parser = parse_duration, requires = "named",
        conflicts_with_all = ["cron", "once_per"], help_heading = HEADING
    )]
    pub(crate) retention: Option<Duration>,

    /// Run the job once per period of this length, from 1s to 366d
    ///
    /// Periods are counted from 1970 in UTC on the server's clock, so use --cron for a job that starts at a time of
    /// day. Months and years are refused; use --cron @monthly or @yearly. [default: always run]
    ///
    /// If the current period is finished and has ended on this host's clock, the job runs for the next one. For that, this
    /// clock may be ahead by at most 30s and at most a quarter of the period.
    ///
    /// The two options use different slots. To change from one to the other, change all machines between two runs.
    #[arg(long, value_name = "TIME", value_parser = parse_period, group = "occasion", help_heading = HEADING)]
    pub(crate) once_per: Option<Slot>,

    #[command(flatten)]
    pub(crate) retries: Retries,

    /// Run the job regardless of its slot's state and of a pause
    ///
    /// Every command with this option runs the job, so use `leasehold retry` if several machines share the line. With
    /// --cron, the job runs for the latest occurrence, even if the next one is about to be due.
    #[arg(long, requires = "occasion", help_heading = HEADING)]
    pub(crate) force: bool,
}

#[derive(clap::Args)]
pub(crate) struct Retries {
    /// How many times the job may start in one slot
    ///
    /// The attempts of all machines count together, and so does one that crashes. A machine that lacks the program at
    /// the start of the command line records a failure, but uses no attempt. [default: 1 for a cron schedule,
    /// otherwise no limit]
    #[arg(long, value_name = "N", value_parser = parse_attempts, help_heading = HEADING)]
    pub(crate) attempts: Option<u32>,

    /// Minimum delay between a failed attempt and the next one
    ///
    /// `run` waits for this delay as it waits for the lock, and exits with 75 if --wait or --no-wait does not allow
    /// that. `cron` retries a failure only until the next occurrence. Its default does not apply after a crash or
    /// a shutdown. [default: 0s for `run`; for `cron`, 30s, or half the interval divided by --attempts if that is less]
    #[arg(long, value_name = "TIME", value_parser = parse_duration, help_heading = HEADING)]
    pub(crate) retry_after: Option<Duration>,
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
/// If `cron` or its machine dies during a run that has an attempt left, another machine repeats that run before any later
/// occurrence. The run is lost once the following occurrence is more than --max-lateness overdue.
///
/// Wrong credentials or a missing COMMAND make `cron` exit only when it starts. If an error occurs later, `cron` logs it
/// and tries again. While the job's program is missing, this machine leaves the attempts to the others. If none of
/// them starts an occurrence, `cron` records it as failed.
///
/// `cron` takes over a run that a scheduler of the library hands over at its shutdown. It never hands over its own runs.
///
/// Signals:
///
/// After TERM, INT, HUP or QUIT, `cron` lets a running job finish, and then exits with 0. The signal may be sent to
/// this process, to its process group or to all processes named leasehold, or come from the terminal. A second Ctrl-C
/// interrupts the job. Any other repetition is ignored for a second, and after that is forwarded to the job, as all
/// other signals are. The job has no controlling terminal, so it cannot open /dev/tty.
///
/// A signal that is sent to every process, as by systemd without KillMode=mixed, reaches the job at once. The run then
/// counts as failed, and `cron` logs a warning. To tell this from a signal by name, `cron` keeps an idle `cat` beside
/// the job. On a system without `cat`, the run counts as failed in both cases.
///
/// A server that is down delays the exit by about 2s. If it is only silent, or has a replica, `cron` retries a release for
/// up to 30s. If the job has succeeded, `cron` tries to record that until the lease or --shutdown-grace ends.
#[derive(clap::Args)]
#[command(before_help = examples(&[
    (
        "Run the job at 02:00 in Berlin every day",
        "leasehold cron backup '0 2 * * *' --tz Europe/Berlin -c './dump > backup.sql'",
    ),
    (
        "Try each hourly run up to three times, five minutes apart",
        "leasehold cron sync @hourly --attempts 3 --retry-after 5m -c ./sync.sh",
    ),
]))]
pub(crate) struct Cron {
    /// The lock's name
    pub(crate) name: String,

    /// The schedule in quotes, such as '0 2 * * *'
    ///
    /// It has five fields as in crontab, or six with the seconds first, or is a name such as @daily.
    pub(crate) expression: String,

    /// Time zone of the schedule, such as Europe/Berlin
    ///
    /// Without this option, the job does not run here if it runs at the same local times in another zone. To move a job to
    /// another zone, give that zone on all hosts. [default: this host's zone]
    #[arg(long, value_name = "ZONE", value_parser = value::word(), help_heading = HEADING)]
    pub(crate) tz: Option<String>,

    #[command(flatten)]
    pub(crate) retries: Retries,

    /// How late an occurrence may start
    ///
    /// This limits its first attempt, after downtime or while an earlier run holds the lock.
    #[arg(long, value_name = "TIME", value_parser = parse_duration, default_value = "1h", help_heading = HEADING)]
    pub(crate) max_lateness: Duration,

    /// How long a running job may continue when `cron` shuts down
    ///
    /// The job is then sent --signal, and `cron` waits for it to exit. In a container, choose less than the time after
    /// which the container is killed. [default: let the job finish]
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
/// If the latest failure is that the program could not start, the job does not count as failed while an attempt of the
/// same slot is running, for example on another host. The metrics still report the failure.
///
/// A job is handed over if a scheduler of the library has stopped its run for a shutdown. It is running once another
/// instance takes the run, and failed if none does within a minute. Only then does the hand-over count as a failure.
///
/// A job is overdue if it has not started within a minute after an occurrence, or during a whole period of --once-per.
/// The server keeps the job's record for 30 days after that.
///
/// A job is held if a client holds its lock without an attempt, as after a `run` by hand without the job's slot. The list
/// then shows that holder and its age. For a holder of another library or of a read-write lock, use `show`.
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
    /// The jobs to show [default: all jobs]
    ///
    /// With names, the command does not need to scan the keys.
    #[arg(value_name = "NAME", value_parser = value::name)]
    pub(crate) names: Vec<String>,

    /// Print one line of JSON per job.
    ///
    /// The fields are `name`, `state`, `running`, `failed`, `overdue`, `handed_over`, `paused`, `held`, `retry_due`,
    /// `lost_runs`, `created`, `schedule`, `zone`, `conflict`, `pause`, `last_pause`, `next_occurrence`,
    /// `current_attempt`, `holder_without_attempt`, `last_success`, `last_failure`, `last_hand_over` and `missed`.
    /// `show --json` has the same object as `job`.
    #[arg(long)]
    pub(crate) json: bool,

    /// Print metrics in the text format of Prometheus
    #[arg(long, conflicts_with = "json")]
    pub(crate) prometheus: bool,

    /// Report a job as overdue only if it is this late
    ///
    /// Use this if your timer adds a random delay. It cannot make a job overdue sooner.
    #[arg(long, value_name = "TIME", value_parser = parse_duration, default_value = "0s")]
    pub(crate) overdue_after: Duration,

    /// Delete the records of the named jobs, which you no longer run
    ///
    /// Their finished slots still do not run again. This ends a job's pause, so a machine that still starts the job
    /// runs it.
    #[arg(long, requires = "names", conflicts_with_all = ["json", "prometheus"])]
    pub(crate) forget: bool,
}

/// Give a failed or stopped run of a scheduled job another attempt.
///
/// This does not run the job. Start it with its unchanged command line, on any number of machines, and one of them makes
/// the attempt. `leasehold cron` makes it within a minute.
///
/// Details:
///
/// The attempt belongs to the slot that has failed. Once the next occurrence or period has begun, the unchanged line
/// runs that one instead, and the earlier one needs `run --slot` with --force. The job stays failed until a run
/// succeeds, and a pause still applies.
///
/// Repeating this command before the attempt starts adds no other. A run that was handed over still has its attempt, and
/// gets no other either. Exits with 1 if the slot has no recorded failure, has succeeded, or is running.
#[derive(clap::Args)]
#[command(before_help = examples(&[
    ("Let the job backup repeat the run that has failed", "leasehold retry backup"),
]))]
pub(crate) struct Retry {
    /// The job's name
    pub(crate) name: String,

    /// The slot, as given to `run --slot` [default: that of the latest failure]
    #[arg(long, value_name = "NAME", value_parser = parse_slot)]
    pub(crate) slot: Option<String>,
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

    /// Text that skipped runs log and `show` prints
    ///
    /// It has up to 256 bytes. [default: none]
    #[arg(long, value_name = "TEXT", value_parser = value::stop_reason)]
    pub(crate) reason: Option<String>,

    /// Resume the job after this time [default: wait for `leasehold resume`]
    #[arg(long = "for", value_name = "TIME", value_parser = parse_duration)]
    pub(crate) duration: Option<Duration>,
}

/// The command prints times with milliseconds, but the slot of an occurrence has none.
fn parse_slot(text: &str) -> Result<String, &'static str> {
    match text.strip_suffix(".000Z") {
        Some(seconds) if crate::rfc3339::parse(text).is_some() => Ok(format!("{seconds}Z")),
        _ => value::key_part(text),
    }
}

fn parse_period(text: &str) -> Result<Slot, String> {
    if duration::has_months_or_years(text) {
        // Like a period, the replacement ignores the host's zone, and allows a start at any time.
        let message = "months and years have no fixed length, so the job would skip some; use `--cron @monthly --tz UTC \
                       --polling`, or the same with @yearly";
        return Err(message.to_owned());
    }
    // The library's message quotes the value.
    Slot::every(parse_duration(text)?)
        .map_err(|_| "the period must be a whole number of milliseconds from 1s to 366d".to_owned())
}

fn parse_attempts(text: &str) -> Result<u32, &'static str> {
    value::count(text).ok().filter(|count| *count > 0).ok_or("expected a whole number that is at least 1")
}
