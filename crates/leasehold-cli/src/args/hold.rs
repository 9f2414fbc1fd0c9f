//! Arguments of `acquire`, `renew` and `release`.

use std::time::Duration;

use super::help::examples;
use super::value;
use crate::text::{parse_duration, parse_hold_time};

/// The options that `run` and `acquire` share.
#[derive(clap::Args)]
pub(crate) struct LockOptions {
    /// Wait up to TIME for the lock, and for the server
    ///
    /// Without TIME, as in `run job -w make`, the wait has no limit. The next argument is taken as TIME only if it
    /// looks like one. Failed attempts to connect count towards the limit, but the attempt that succeeds does not.
    ///
    /// [default: wait for the lock without a limit, but fail at once if the server is unreachable, is a replica or has
    /// too few replicas]
    #[arg(
        short, long, value_name = "TIME", num_args = 0..=1, require_equals = true, default_missing_value = "",
        value_parser = parse_wait,
        help_heading = "Lock"
    )]
    pub(crate) wait: Option<Duration>,

    /// Do not wait for the lock or the server
    #[arg(
        short, long, visible_alias = "nonblock", aliases = ["nb", "nonblocking"], conflicts_with = "wait",
        help_heading = "Lock"
    )]
    pub(crate) no_wait: bool,

    /// Acquire an exclusive lock. This is the default
    #[arg(short = 'x', long, short_alias = 'e', help_heading = "Lock")]
    pub(crate) exclusive: bool,

    #[command(flatten)]
    pub(crate) hold: HoldOptions,
}

/// The options of every subcommand that acquires a lock.
#[derive(clap::Args)]
pub(crate) struct HoldOptions {
    /// Length of the lease, such as 5m
    ///
    /// The server frees the lock if it is not renewed for this long. On a server with replicas, the default grows to 60s
    /// after 10s, so that a job survives a failover. A job with a schedule or a period gets 60s from its start, unless it is
    /// due again within two minutes. [default: 30s, but `acquire` has no default]
    #[arg(
        long, value_name = "TIME", value_parser = parse_hold_time, env = "LEASEHOLD_TTL", hide_env_values = true,
        help_heading = "Lock"
    )]
    pub(crate) ttl: Option<Duration>,

    /// Description that other clients see while the lock is held
    ///
    /// The middle of a text longer than 32 bytes is replaced with two dots. [default: none]
    #[arg(
        long, value_name = "TEXT", value_parser = value::text(value::label), env = "LEASEHOLD_LABEL",
        hide_env_values = true, help_heading = "Lock"
    )]
    pub(crate) label: Option<String>,
}

impl LockOptions {
    /// Returns the limit of the wait, or `None` if neither `--wait` nor `--no-wait` is given.
    pub(crate) fn wait_limit(&self) -> Option<Duration> {
        if self.no_wait { Some(Duration::ZERO) } else { self.wait }
    }
}

/// Acquire a lock and exit, leaving it held.
///
/// Prints a hand-off string, which identifies this hold. Pass it to `renew` and `release`. The part of the string
/// before the first + is the fencing token. Nothing renews the lock in the background, so the server frees it after
/// --ttl unless you run `renew`. The lease is required, and can also come from LEASEHOLD_TTL or the configuration file.
#[derive(clap::Args)]
#[command(before_help = examples(&[
    (
        "Take the lock for 10 minutes, and keep the hand-off string",
        "LOCK_HOLD=$(leasehold acquire migration --ttl 10m) || exit",
    ),
]))]
pub(crate) struct Acquire {
    /// The lock's name
    pub(crate) name: String,

    #[command(flatten)]
    pub(crate) lock_options: LockOptions,
}

/// Renew a lock taken with `acquire`, and print a new hand-off string.
///
/// The old string becomes invalid, and the new one has a larger fencing token. Exits with 74 if the lock was
/// lost.
#[derive(clap::Args)]
#[command(before_help = examples(&[
    ("Renew the lock, and keep the new hand-off string", r#"LOCK_HOLD=$(leasehold renew "$LOCK_HOLD") || exit"#),
]))]
pub(crate) struct Renew {
    /// The hand-off string printed by `acquire` or `renew` [default: $LOCK_HOLD]
    #[arg(value_parser = value::word(), env = "LOCK_HOLD", hide_env = true)]
    pub(crate) hold: String,

    /// Length of the new lease [default: the same as before]
    #[arg(long, value_name = "TIME", value_parser = parse_hold_time)]
    pub(crate) ttl: Option<Duration>,
}

/// Release a lock taken with `acquire`.
///
/// Exits with 74 if the lock was already lost.
#[derive(clap::Args)]
#[command(before_help = examples(&[
    ("Release the lock, given the latest hand-off string", r#"leasehold release "$LOCK_HOLD""#),
]))]
pub(crate) struct Release {
    /// The hand-off string printed by `acquire` or `renew` [default: $LOCK_HOLD]
    #[arg(value_parser = value::word(), env = "LOCK_HOLD", hide_env = true)]
    pub(crate) hold: String,
}

/// The value of `--wait` without a time.
pub(crate) const UNLIMITED: Duration = Duration::MAX;

fn parse_wait(text: &str) -> Result<Duration, String> {
    if text.is_empty() { Ok(UNLIMITED) } else { parse_duration(text) }
}
