//! Arguments of the subcommands that inspect and repair locks.

use std::time::Duration;

use super::value::{self, TokenArg};
use crate::text::parse_duration;

#[derive(clap::Args)]
pub(crate) struct Values {
    /// Print the start of values that are not leasehold or Redisson locks, and in `show` the value of an election's
    /// leader. They may be application data
    #[arg(long = "values")]
    pub(crate) show: bool,
}

#[derive(clap::Args)]
pub(crate) struct Show {
    /// The lock's name
    pub(crate) name: String,

    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,

    #[command(flatten)]
    pub(crate) values: Values,
}

/// List locks.
///
/// Without a pattern, lists the locks of leasehold and Redisson, and string keys with "lock" in their name, other than
/// in a word that starts with "block", "clock" or "unlock". Locks are shown even under names that leasehold cannot
/// lock.
///
/// Keys are scanned in small batches, and only the size of a large foreign value is read, so the server is not blocked.
/// A proxy must support SCAN. In a cluster, every primary is scanned and the locks are merged by name. If a shard is
/// unavailable, or migrates hash slots during the scan, it is named on standard error, the locks that were found are
/// printed and the exit code is 69. If some keys may not be read, it is 77.
///
/// In JSON, read-write locks, semaphores, numbered permits and latches have these fields. `mode` is read or write.
/// `count` is the number of readers or writers, the permits in use, or a latch's remaining count. `size` is a
/// semaphore's size: the one set by Semaphore::resize, or else its latest holder's. `holders` has all holds,
/// oldest first, each with the holder fields of a lock, `permits` and `number`.
///
/// A read-write lock of Redisson has the state `redisson` and the same fields, but only the `owner` of each holder is
/// known. Above about 2,000 readers it counts as a foreign value.
///
/// `waiters` includes Redisson's waiters, which `redisson_waiters` counts separately. A Redisson client counts once,
/// however many of its threads wait. For a fair lock, each entry of its queue counts, if the ACL allows reading it.
/// Waiters of a spin lock, and subscribers on another node of a cluster, are not counted.
#[derive(clap::Args)]
pub(crate) struct List {
    /// A lock's name, which needs no scan, or a glob pattern with *, ? and [..]. Every matching key is listed,
    /// even if it is not a lock [default: all keys that look like locks]
    ///
    /// The side keys of leasehold and Redisson are left out. In a name, put a backslash before `*`, `?`, `[` and a
    /// backslash.
    pub(crate) pattern: Option<String>,

    /// Print one line of JSON per lock
    #[arg(long)]
    pub(crate) json: bool,

    #[command(flatten)]
    pub(crate) values: Values,
}

#[derive(clap::Args)]
pub(crate) struct Wait {
    /// The lock's name
    pub(crate) name: String,

    /// Wait up to TIME, and keep retrying if the server is unreachable [default: wait without a limit, but fail
    /// at once if the server is unreachable]
    #[arg(short, long, value_name = "TIME", value_parser = parse_duration)]
    pub(crate) wait: Option<Duration>,
}

/// Print a line of JSON whenever a lock is acquired, is released, expires or changes its holders.
///
/// The server is polled, so a hold that begins and ends between two polls is missed. With a single name, a change also
/// starts a poll if the server can report it, up to ten times a second. If such a watch ends while the lock is free, it
/// may write and delete the absent key to end the server's tracking of it. This affects no holder, and a refusal is
/// ignored.
///
/// A change of `mode`, `count`, `size` or `holders` is reported as `changed`. An unavailable shard is reported, and its
/// last known locks are kept until it returns. If some keys may not be read, the other locks are printed and the exit
/// code is 77.
#[derive(clap::Args)]
pub(crate) struct Watch {
    /// A lock's name, or a glob pattern as for `list`
    pub(crate) name: String,

    /// Polling interval
    #[arg(long, value_name = "TIME", value_parser = parse_duration, default_value = "500ms")]
    pub(crate) every: Duration,

    #[command(flatten)]
    pub(crate) values: Values,
}

/// Show a live table of locks.
///
/// Locks appear as the scan finds them. A narrow terminal shows the name and holder first, and a column that does not
/// fit appears when you sort by it. An unavailable shard is reported, and its last known locks are kept until it
/// returns. An error is shown if some keys may not be read.
///
/// Keys: s sorts by the next column, r reverses the order, / filters, arrows scroll, q quits.
#[derive(clap::Args)]
pub(crate) struct Top {
    /// Glob pattern, as for `list` [default: all keys that look like locks]
    pub(crate) pattern: Option<String>,

    /// Polling interval
    #[arg(long, value_name = "TIME", value_parser = parse_duration, default_value = "1s")]
    pub(crate) every: Duration,

    #[command(flatten)]
    pub(crate) values: Values,
}

/// Ask the holder of a lock to finish.
///
/// `run` and `cron` send their job its --signal, and keep the lock until the job has exited, so the next job never
/// overlaps with it. The request affects only the current hold. If a lock has several holders, select one with
/// --if-token or --if-holder, or a numbered permit as NAME#NUMBER.
///
/// A scheduled run that was stopped is not retried in its slot, except by `run --force`. Later occurrences still run.
///
/// On Redis 6 and behind a proxy, the request arrives with the holder's next renewal, so give --wait a third of the
/// lease more than the job needs to finish.
///
/// Exits with 1 if the lock is free or has another holder, with 73 if the holder is another library or a version that
/// cannot be asked, and with 75 if it still holds the lock after --wait.
#[derive(clap::Args)]
pub(crate) struct Stop {
    /// The lock's name
    pub(crate) name: String,

    /// Ask only the holder with this owner ID, as printed by `show` [default: the only holder]
    #[arg(long, value_name = "ID", value_parser = value::word(), conflicts_with = "if_token")]
    pub(crate) if_holder: Option<String>,

    /// Ask only the holder with this fencing token: $LOCK_FENCE_TOKEN, its number or a hand-off string [default: the
    /// only holder]
    #[arg(long, value_name = "TOKEN", value_parser = value::token)]
    pub(crate) if_token: Option<TokenArg>,

    /// Text of up to 256 bytes that the holder logs and `show` prints [default: none]
    #[arg(long, value_name = "TEXT", value_parser = value::stop_reason)]
    pub(crate) reason: Option<String>,

    /// Wait up to TIME until the hold has ended [default: exit once the request is stored]
    #[arg(short, long, value_name = "TIME", value_parser = parse_duration)]
    pub(crate) wait: Option<Duration>,
}

/// Release a lock that another client holds.
///
/// The lock passes to the next waiter. The previous holder may keep running and writing, unless your data store
/// checks fencing tokens, so try `stop` first. One of --if-holder, --if-token and --seen is required. Of several
/// readers or permits, only the selected one is released.
///
/// A read-write lock of Redisson is treated as a foreign value.
#[derive(clap::Args)]
#[command(group = clap::ArgGroup::new("which").required(true))]
pub(crate) struct ForceRelease {
    /// The lock's name
    pub(crate) name: String,

    /// Release only if the current holder has this owner ID, as printed by `show`
    #[arg(long, value_name = "ID", value_parser = value::word(), group = "which")]
    pub(crate) if_holder: Option<String>,

    /// Release only if the current holder has this fencing token: $LOCK_FENCE_TOKEN, its number or a hand-off string
    #[arg(long, value_name = "TOKEN", value_parser = value::token, group = "which")]
    pub(crate) if_token: Option<TokenArg>,

    /// Release the lock regardless of its holder, unless it has several. If the key contains something other than a
    /// lock, delete that
    #[arg(long, group = "which")]
    pub(crate) seen: bool,

    /// Reason to include in the log message [default: none]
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
    /// Print the lock's latest fencing token, or exit with 1 if the server no longer has it.
    ///
    /// Prints the token counter or, once that has expired, the token of the current holder. The server has neither for
    /// a lock that has been unused for over a minute.
    Show {
        /// The lock's name
        name: String,
    },
    /// Raise the token counter, for example when a data store rejects new tokens as too old.
    ///
    /// The raised counter is kept for a day, or until the next token is issued. Numbered permits share the counter of
    /// their name. If NAME could be a token's resource, because it starts with the prefix or ends with #NUMBER, the
    /// counter behind that resource is raised too.
    Raise {
        /// The lock's name
        name: String,
        /// Make the next token greater than N: a number, a token or a hand-off string. A counter that is already higher
        /// is not changed
        #[arg(long, value_name = "N", value_parser = value::token)]
        at_least: TokenArg,
    },
}

/// Check the server for settings that can break locks, and suggest fixes.
///
/// Names the server and the configuration file in use, even if it cannot connect. Checks the server's version, role,
/// eviction policy, persistence, failed disk writes (MISCONF), replicas, clocks and Pub/Sub buffer limit, and acquires
/// a test lock. Redis 6.0 and 6.2 pass with a warning, because their scripts can write despite min-replicas-to-write.
///
/// Reports the topology, and compares the number of replicas with --replicas and the time to detect a failure with
/// --ttl. With --replicas, it also checks that restarts and replica lag cannot lose a lock, and estimates the pause
/// after a crash. In a cluster, it checks every shard, also for open slot migrations, and --json gives the shard's
/// address in `shard`.
///
/// Without the ACL permissions `+config|get +cluster|nodes`, some results are unknown. Atomic slot migrations also need
/// `+cluster|info` on Redis, or `+cluster|getslotmigrations` on Valkey. Exits with 1 if a check fails, and with 0
/// otherwise.
#[derive(clap::Args)]
pub(crate) struct Doctor {
    /// The lease to compare with the time that a failover takes [default: 30s]
    #[arg(long, value_name = "TIME", value_parser = parse_duration, env = "LEASEHOLD_TTL", hide_env_values = true)]
    pub(crate) ttl: Option<Duration>,

    /// Print one line of JSON per finding
    #[arg(long)]
    pub(crate) json: bool,
}
