//! The command-line definition. The doc comments are the `--help` text, which `help` arranges.
#![allow(clippy::doc_markdown, reason = "help text is printed verbatim")]

mod argv;
pub(crate) mod help;
mod hold;
mod inspect;
mod job;
mod run;
mod schedule;
mod server;
mod value;

pub(crate) use hold::{Acquire, HoldOptions, LockOptions, Release, Renew, UNLIMITED};
pub(crate) use inspect::{Doctor, Fence, FenceCommand, ForceRelease, List, Show, Stop, Top, Wait, Watch};
pub(crate) use job::{JobOptions, OnLost};
pub(crate) use run::{Check, Run};
pub(crate) use schedule::{Cron, Jobs, Pause, Retries, Retry, SlotOptions};
pub(crate) use server::Server;
pub(crate) use value::{TokenArg, expand_path, label};

use clap::error::ErrorKind;
use clap::{ArgMatches, CommandFactory as _, FromArgMatches as _, Parser, Subcommand};

use self::help::examples;
use crate::log::Format;
use crate::text::clean;

/// Parses the command line and the environment variables that stand for options.
pub(crate) fn parse() -> Result<(Cli, ArgMatches), clap::Error> {
    let command = with_common_rules(Cli::command());
    let argv = argv::normalize(&command, std::env::args_os().collect())?;
    let matches = match command.try_get_matches_from(&argv) {
        // Parse again to get the arranged help. The other errors need a definition that hides no option, because their
        // usage line would omit a hidden one.
        Err(error) if is_help(&error) => {
            help::for_terminal(with_common_rules(Cli::command())).try_get_matches_from(&argv)?
        }
        result => result?,
    };
    Ok((Cli::from_arg_matches(&matches)?, matches))
}

/// clap returns the help as an error.
fn is_help(error: &clap::Error) -> bool {
    matches!(error.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand)
}

/// In every subcommand, treats an empty variable as not set, and checks lock names and patterns.
fn with_common_rules(command: clap::Command) -> clap::Command {
    let is_empty = |name| std::env::var(name).is_ok_and(|value| clean(&value).is_empty());
    command.mut_subcommands(with_common_rules).mut_args(|arg| match arg.get_id().as_str() {
        "name" => arg.value_parser(value::name),
        "pattern" => arg.value_parser(value::key_part),
        // Without the condition, clap would also take a mistyped option, or `-uURL`, for the hand-off string.
        "hold" if has_hand_off_with_hyphen() => arg.allow_hyphen_values(true),
        _ if arg.get_env().map(ToOwned::to_owned).is_some_and(is_empty) => arg.env(None),
        _ => arg,
    })
}

fn has_hand_off_with_hyphen() -> bool {
    let is_hand_off = |word: &str| word.starts_with('-') && word.parse::<leasehold::HandOff>().is_ok();
    std::env::args_os().any(|word| word.to_str().is_some_and(is_hand_off))
}

/// Run jobs under a distributed lock on Redis or Valkey, and inspect locks.
///
/// Set LEASEHOLD_URL or REDIS_URL to the URL of your server, such as redis://redis.internal. `leasehold help COMMAND`
/// describes a subcommand. The options for the server and for logging can come before or after the subcommand.
///
/// Choosing the server:
///
/// The server's URL comes from --url, LEASEHOLD_URL, REDIS_URL or the configuration file, in that order. There is no
/// default server. The command exits with 78 if it has no URL, or if it would take one from REDIS_URL while the file
/// names another server or database.
///
/// An empty environment variable counts as not set. The two URL variables are an exception, because an empty URL
/// usually means that a secret is missing. An empty REDIS_URL is an error unless --url or LEASEHOLD_URL is given. An
/// empty LEASEHOLD_URL is an error if nothing else gives a URL.
///
/// Formats of values:
///
/// A TIME is written as 30s, 500ms, 1h30m, 1H, PT30S (ISO 8601) or a number of seconds. 5M is refused, because it can
/// mean minutes or months. For --ttl, --min-hold and --max-hold, a multiple of 1000 needs a unit, because it may be meant
/// as milliseconds, unless it is whole hours up to a day. A path that begins with ~/ starts at the home directory.
///
/// White space, a byte order mark and a pair of quotes are ignored around a URL, user, path, time, token or hand-off
/// string. A lock name, pattern or prefix is refused if it begins or ends with white space or a byte order mark. The
/// carriage return from a file with CRLF line ends counts as white space.
///
/// `run`, `cron`, `acquire`, `pause`, `retry` and `fence raise` refuse a variable that was not expanded: `${NAME}` or
/// `$(NAME)` in a name, prefix or slot, and `$NAME` in a slot. They also refuse a prefix that has a comment or begins with a
/// quote, unless it comes from the configuration file.
///
/// Formats of files:
///
/// Password files and the configuration file are UTF-8. Certificates and keys are PEM with real line breaks, and may be
/// indented. Each of these files may have a byte order mark, and is limited to 4 MiB. Certificates and keys are not
/// reloaded while a job runs.
///
/// Secrets in messages:
///
/// Errors and logs never quote a URL, a rejected value, or the content of the files above, even with -vv. They name the
/// option, parameter or line instead. If a file cannot be opened, its name may be a misplaced secret. The name is
/// therefore shown only if one of its directories exists, or if it has an extension such as .pem or .toml.
#[derive(Parser)]
#[command(before_help = examples(&[
    ("Run a job on one machine at a time", "leasehold run nightly-report -c './report.sh > report.csv'"),
    (
        "Run a job at 02:00 UTC every day, on one of the machines that run this command",
        "leasehold cron backup '0 2 * * *' --tz UTC -c './dump > backup.sql'",
    ),
    ("See who holds a lock and who waits for it", "leasehold show nightly-report"),
]))]
#[command(name = "leasehold", version, max_term_width = 100, propagate_version = true)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) server: Server,

    /// Log only errors, and warnings that a job did not run as planned
    #[arg(short, long, global = true, conflicts_with = "verbose", help_heading = "Logging")]
    pub(crate) quiet: bool,

    /// Log debug messages. With -vv, also log internal data
    #[arg(short, long, global = true, action = clap::ArgAction::Count, help_heading = "Logging")]
    pub(crate) verbose: u8,

    /// Log format: text or json
    #[arg(
        long,
        global = true,
        value_name = "FORMAT",
        value_enum,
        default_value = "text",
        hide_possible_values = true,
        help_heading = "Logging"
    )]
    pub(crate) log: Format,

    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Subcommand)]
pub(crate) enum Command {
    // The subcommands of daily use come first. A variant without a doc comment takes its help from its struct.
    Run(Run),
    Cron(Cron),
    Jobs(Jobs),
    /// Show the holders and waiters of one lock, and its scheduled job.
    ///
    /// Exits with 0 if the lock is held, and with 1 if it is free.
    ///
    /// Details:
    ///
    /// The output has the first 1,000 waiters (`queue` in JSON) and any request to stop (`stop_reason`). `leasehold
    /// help list` describes the other JSON fields.
    #[command(before_help = examples(&[
        ("See who holds the lock import and who waits for it", "leasehold show import"),
    ]))]
    Show(Show),
    List(List),
    Retry(Retry),
    Stop(Stop),
    Pause(Pause),
    /// End the pause of a scheduled job.
    ///
    /// The job runs again at its next occurrence. Exits with 1 if the job has no record.
    #[command(before_help = examples(&[
        ("Let the paused job backup run again", "leasehold resume backup"),
    ]))]
    Resume {
        /// The job's name
        name: String,
    },
    Top(Top),
    Watch(Watch),
    /// Wait until the current holder and waiters of a lock are done.
    ///
    /// Details:
    ///
    /// If the name belongs to readers, permits or a latch, the command polls the server twice a second. For a latch, it
    /// waits until the latch opens.
    #[command(before_help = examples(&[
        ("Wait up to 10 minutes for the import to finish", "leasehold wait import --wait 10m"),
    ]))]
    Wait(Wait),
    Doctor(Doctor),
    ForceRelease(ForceRelease),
    Check(Check),
    Acquire(Acquire),
    Renew(Renew),
    Release(Release),
    /// Show or raise a lock's fencing token counter
    #[command(before_help = examples(&[
        ("Print the latest token of the lock import", "leasehold fence show import"),
        ("Make its next token greater than 5000", "leasehold fence raise import --at-least 5000"),
    ]))]
    Fence(Fence),
    /// Print a shell completion script
    #[command(before_help = examples(&[
        ("Print the script for bash", "leasehold completions bash"),
    ]))]
    Completions {
        /// bash, elvish, fish, powershell or zsh
        #[arg(hide_possible_values = true)]
        shell: clap_complete::Shell,
    },
    /// Write the manual pages to a directory
    #[command(before_help = examples(&[
        ("Install the pages for the current user", "leasehold man ~/.local/share/man/man1"),
    ]))]
    Man {
        /// The directory, such as /usr/local/share/man/man1. It is created if it is missing
        dir: std::path::PathBuf,
    },
}
