//! The command-line definition. The doc comments are the `--help` text.
#![allow(clippy::doc_markdown, reason = "help text is printed verbatim")]

mod argv;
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
pub(crate) use schedule::{Cron, Jobs, Pause, Retries, SlotOptions};
pub(crate) use server::Server;
pub(crate) use value::{TokenArg, expand_path, label};

use clap::{ArgMatches, CommandFactory as _, FromArgMatches as _, Parser, Subcommand};

use crate::log::Format;
use crate::text::clean;

/// Parses the command line and the environment variables that stand for options.
pub(crate) fn parse() -> Result<(Cli, ArgMatches), clap::Error> {
    let command = with_common_rules(Cli::command());
    let argv = argv::normalize(&command, std::env::args_os().collect())?;
    let matches = command.try_get_matches_from(argv)?;
    Ok((Cli::from_arg_matches(&matches)?, matches))
}

/// In every subcommand, treats an empty variable as not set, and checks lock names and patterns.
fn with_common_rules(command: clap::Command) -> clap::Command {
    let is_empty = |name| std::env::var(name).is_ok_and(|value| clean(&value).is_empty());
    command.mut_subcommands(with_common_rules).mut_args(|arg| match arg.get_id().as_str() {
        "name" => arg.value_parser(value::name),
        "pattern" => arg.value_parser(value::key_part),
        _ if arg.get_env().map(ToOwned::to_owned).is_some_and(is_empty) => arg.env(None),
        _ => arg,
    })
}

/// Run jobs under a distributed lock on Redis or Valkey, and inspect locks.
///
/// The server URL comes from --url, LEASEHOLD_URL, REDIS_URL or the configuration file, in that order. An empty
/// variable counts as not set, except that an empty URL usually means a missing secret: an empty REDIS_URL is an error
/// unless --url or LEASEHOLD_URL is given, and an empty LEASEHOLD_URL is an error if nothing else gives a URL.
///
/// A TIME is written as 30s, 500ms, 1h30m, 1H, PT30S (ISO 8601) or a number of seconds. 5M is refused, because it can
/// mean minutes or months. A path that begins with ~/ starts at the home directory. White space, a byte order mark and
/// a pair of quotes are ignored around a URL, user, path, time, token or hand-off string. A lock name, pattern or
/// prefix is refused if it begins or ends with white space, such as the carriage return of a CRLF file, or with a byte
/// order mark.
///
/// Password files and the configuration file are UTF-8. Certificates and keys are PEM with real line breaks, and may be
/// indented. Each of these files may have a byte order mark, and is limited to 4 MiB. Certificates and keys are not
/// reloaded while a job runs.
///
/// Errors and logs do not quote URLs, the content of these files or rejected values, even with -vv. They name the
/// option, parameter or line instead. The name of a file that cannot be opened is shown only if one of its directories
/// exists or it has an extension such as .pem or .toml.
#[derive(Parser)]
#[command(name = "leasehold", version, max_term_width = 100, propagate_version = true)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) server: Server,

    /// Log only errors, and warnings that a scheduled job did not run as planned
    #[arg(short, long, global = true, conflicts_with = "verbose", help_heading = "Logging")]
    pub(crate) quiet: bool,

    /// Log debug messages; repeat to also dump internal data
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
    // Variants without a doc comment take their help text from their argument struct.
    Run(Run),
    Cron(Cron),
    Check(Check),
    Jobs(Jobs),
    Pause(Pause),
    /// End the pause of a scheduled job.
    ///
    /// The job runs again at its next occurrence. Exits with 1 if the job has no record.
    Resume {
        /// The job's name
        name: String,
    },
    List(List),
    /// Show the holders and waiters of one lock, and its job. Exits with 0 if the lock is held and 1 if it is free.
    ///
    /// Lists the first 1,000 waiters (`queue` in JSON) and any request to stop (`stop_reason`). `leasehold help list`
    /// describes the other fields.
    Show(Show),
    /// Wait until the current holder and waiters are done.
    ///
    /// Readers, permits and latches are polled twice a second. A latch is done when it opens.
    Wait(Wait),
    Watch(Watch),
    Top(Top),
    Acquire(Acquire),
    Renew(Renew),
    Release(Release),
    Stop(Stop),
    ForceRelease(ForceRelease),
    /// Show or raise a lock's fencing token counter
    Fence(Fence),
    Doctor(Doctor),
    /// Print a shell completion script
    Completions {
        /// bash, elvish, fish, powershell or zsh
        #[arg(hide_possible_values = true)]
        shell: clap_complete::Shell,
    },
    /// Write the manual pages to a directory
    Man {
        /// The directory, such as /usr/local/share/man/man1. It is created if it is missing
        dir: std::path::PathBuf,
    },
}
