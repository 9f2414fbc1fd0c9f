//! Commands that look in from outside, and two that set something right.

use std::time::Duration;

use crate::text::parse_span;

#[derive(clap::Args)]
pub(crate) struct Name {
    /// The lock's name
    pub(crate) name: String,

    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

/// List locks.
///
/// Without a pattern: the locks of this library and of Redisson, and other values whose name has "lock"
/// in it. It walks over all keys in small steps, and never blocks the server.
#[derive(clap::Args)]
pub(crate) struct List {
    /// Names as in file names, with * and ?. All that stands there is listed, whatever it is
    /// [default: what looks like a lock]
    pub(crate) pattern: Option<String>,

    /// Print JSON, a line for each lock
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(clap::Args)]
pub(crate) struct Wait {
    /// The lock's name
    pub(crate) name: String,

    /// Wait for the lock and for an unreachable server, at most this long [default: no limit for the lock, no
    /// wait for the server]
    #[arg(short, long, value_name = "TIME", value_parser = parse_span)]
    pub(crate) wait: Option<Duration>,
}

/// Tell each change of a lock, or of all that a pattern names, as a line of JSON.
///
/// It looks now and then: a hold that begins and ends between two looks is not seen.
#[derive(clap::Args)]
pub(crate) struct Watch {
    /// A lock's name, or a pattern as for `list`
    pub(crate) name: String,

    /// The time between two looks
    #[arg(long, value_name = "TIME", value_parser = parse_span, default_value = "500ms")]
    pub(crate) every: Duration,
}

/// A live table of locks.
///
/// Keys: s sorts by the next column, r turns the order, / filters, arrows scroll, q ends.
#[derive(clap::Args)]
pub(crate) struct Top {
    /// Names as in file names, as for `list` [default: what looks like a lock]
    pub(crate) pattern: Option<String>,

    /// The time between two looks
    #[arg(long, value_name = "TIME", value_parser = parse_span, default_value = "1s")]
    pub(crate) every: Duration,
}

/// End somebody else's hold: exactly the one that is named or was seen.
///
/// The next waiter is served. The old holder's work may still be running: only a store that checks fencing
/// tokens refuses its writes.
#[derive(clap::Args)]
#[command(group = clap::ArgGroup::new("which").required(true))]
pub(crate) struct ForceRelease {
    /// The lock's name
    pub(crate) name: String,

    /// Only if this owner has it, as `show` prints it
    #[arg(long, value_name = "ID", group = "which")]
    pub(crate) if_holder: Option<String>,

    /// Only if it has this fencing token
    #[arg(long, value_name = "N", group = "which")]
    pub(crate) if_token: Option<u64>,

    /// Whoever has it now; also a value that no lock library wrote
    #[arg(long, group = "which")]
    pub(crate) seen: bool,

    /// Why, for the line that is left in the log [default: none]
    #[arg(long, value_name = "TEXT")]
    pub(crate) reason: Option<String>,
}

#[derive(clap::Args)]
pub(crate) struct Fence {
    #[command(subcommand)]
    pub(crate) command: FenceCommand,
}

#[derive(clap::Subcommand)]
pub(crate) enum FenceCommand {
    /// Print the last number that was issued; exit code 1: none is known
    Show {
        /// The lock's name
        name: String,
    },
    /// Raise the counter, so that the next token is larger than what a store has seen
    Raise {
        /// The lock's name
        name: String,
        /// The least that the counter is to be; it is never lowered
        #[arg(long, value_name = "N")]
        at_least: u64,
    },
}

/// Examine the server: what would break locks, and what to do about it.
///
/// Exit code 0: nothing must be mended, 1: something must.
#[derive(clap::Args)]
pub(crate) struct Doctor {
    /// Print JSON, a line for each finding
    #[arg(long)]
    pub(crate) json: bool,
}
