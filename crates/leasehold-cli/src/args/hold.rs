//! How a lock is wanted, and holds without a job, for scripts of several commands.

use std::time::Duration;

use crate::text::parse_span;

/// What `run` and `acquire` have in common.
#[derive(clap::Args)]
pub(crate) struct Want {
    /// Wait for the lock and for an unreachable server, at most this long [default: no limit for the lock, no
    /// wait for the server]
    #[arg(
        short, long, value_name = "TIME", num_args = 0..=1, require_equals = true, default_missing_value = "",
        value_parser = parse_wait,
        help_heading = "The lock"
    )]
    pub(crate) wait: Option<Duration>,

    /// Do not wait: run now or not at all
    #[arg(short, long, conflicts_with = "wait", help_heading = "The lock")]
    pub(crate) no_wait: bool,

    /// The lease: how long the lock outlives this program [default: 30s]
    #[arg(
        long, value_name = "TIME", value_parser = parse_span, env = "LEASEHOLD_TTL", hide_env_values = true,
        help_heading = "The lock"
    )]
    pub(crate) ttl: Option<Duration>,

    /// A few words for others to see while the lock is held [default: none]
    #[arg(
        long,
        value_name = "TEXT",
        env = "LEASEHOLD_LABEL",
        hide_env_values = true,
        help_heading = "The lock"
    )]
    pub(crate) label: Option<String>,
}

/// Take a lock and print the hold, one word, for `renew` and `release`.
///
/// Nobody renews it meanwhile: the lock passes on when its lease ends. The word's part before the first + is
/// the fencing token.
#[derive(clap::Args)]
pub(crate) struct Acquire {
    /// The lock's name
    pub(crate) name: String,

    #[command(flatten)]
    pub(crate) want: Want,
}

/// Renew a hold that `acquire` or `renew` printed, and print it anew.
///
/// The old word is worthless then, and the fencing token is a larger one. Exit code 74: the hold is over.
#[derive(clap::Args)]
pub(crate) struct Renew {
    /// The hold, as it was printed [default: LOCK_HOLD]
    #[arg(env = "LOCK_HOLD", hide_env = true)]
    pub(crate) hold: String,

    /// The lease from now on [default: as it was]
    #[arg(long, value_name = "TIME", value_parser = parse_span)]
    pub(crate) ttl: Option<Duration>,
}

/// Release a hold that `acquire` or `renew` printed.
///
/// Exit code 74: it was over before.
#[derive(clap::Args)]
pub(crate) struct Release {
    /// The hold, as it was printed [default: LOCK_HOLD]
    #[arg(env = "LOCK_HOLD", hide_env = true)]
    pub(crate) hold: String,
}

/// As long as nobody says how long.
pub(crate) const ENDLESS: Duration = Duration::MAX;

fn parse_wait(text: &str) -> Result<Duration, String> {
    if text.is_empty() { Ok(ENDLESS) } else { parse_span(text) }
}
