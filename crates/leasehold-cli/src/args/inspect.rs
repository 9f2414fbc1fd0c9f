//! Arguments of the subcommands that inspect and repair locks.

use std::time::Duration;

use super::help::examples;
use super::value::{self, TokenArg};
use crate::text::{parse_duration, parse_hold_time};

#[derive(clap::Args)]
pub(crate) struct Values {
    /// Print the values that are hidden because they may be application data
    ///
    /// This prints the start of each value that is not a leasehold or Redisson lock. With `show`, it also prints the
    /// value of an election's leader.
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
/// Without a pattern, lists the locks of leasehold and Redisson, and other keys that look like locks.
///
/// Which keys are listed:
///
/// A string key looks like a lock if its name contains "lock", other than in a word that starts with "block", "clock"
/// or "unlock". A lock is listed even if leasehold itself could not lock that name.
///
/// The command scans keys in small batches, so that it does not block the server. For the same reason, it reads only
/// the size of a large value that is not a lock. A proxy must support SCAN. In a cluster, the command scans every
/// primary and merges the locks by name.
///
/// Incomplete results:
///
/// If a shard is unavailable, or migrates hash slots during the scan, the command names that shard on standard error.
/// It prints the locks that it found, and exits with 69. If the ACL does not allow it to read some keys, it exits with
/// 77.
///
/// JSON fields:
///
/// Read-write locks, semaphores, numbered permits and latches have the fields `mode`, `count`, `size` and `holders`.
/// `mode` is read or write. `count` is the number of readers or writers, the number of permits in use, or a latch's
/// remaining count. `size` is the size that Semaphore::resize has set, or else the size that the semaphore's latest
/// holder used. `holders` lists all holds, oldest first. Each has the fields that describe the holder of a lock, and
/// also `permits` and `number`.
///
/// A read-write lock of Redisson has the state `redisson` and the same fields, but only the `owner` of each holder is
/// known. If it has more than about 2,000 readers, it is treated as a value that is not a lock.
///
/// `waiters` includes Redisson's waiters, and `redisson_waiters` counts only those. A Redisson client counts once,
/// however many of its threads wait. For a fair lock of Redisson, each entry of the queue counts, if the ACL allows
/// reading the queue. The counts omit the waiters of a spin lock, and waiters that have subscribed on another node of a
/// cluster.
#[derive(clap::Args)]
#[command(before_help = examples(&[
    ("List all locks", "leasehold list"),
    ("List the locks whose names start with import:, as JSON", "leasehold list 'import:*' --json"),
]))]
pub(crate) struct List {
    /// A lock's name, or a glob pattern with *, ? and [..]
    ///
    /// Every matching key is listed, even if it is not a lock. [default: all keys that look like locks]
    ///
    /// A name needs no scan of the server's keys. In a name, put a backslash before `*`, `?`, `[` and a backslash. The
    /// additional keys that leasehold and Redisson store for a lock, such as its queue, are not listed.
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

    /// Wait up to TIME, and keep retrying if the server is unreachable
    ///
    /// [default: wait without a limit, but fail at once if the server is unreachable]
    #[arg(short, long, value_name = "TIME", value_parser = parse_duration)]
    pub(crate) wait: Option<Duration>,
}

/// Print a line of JSON whenever a lock changes.
///
/// It reports that a lock is acquired, is released, expires or changes its holders. The command polls the server, so it
/// misses a hold that begins and ends between two polls.
///
/// Details:
///
/// If you watch a single name and the server can report changes to its key, each change also starts a poll, up to ten
/// times a second. If such a watch ends while the lock is free, the command may write the key and delete it again, so
/// that the server stops tracking it. This affects no holder. If the server refuses the write, the command ignores
/// that.
///
/// A change of `mode`, `count`, `size` or `holders` is reported as the event `changed`. If a shard is unavailable, the
/// command reports that, and keeps the shard's last known locks until it returns. If the ACL does not allow reading
/// some keys, the command prints the other locks, and the exit code is 77.
#[derive(clap::Args)]
#[command(before_help = examples(&[
    ("Follow the lock import until you press Ctrl-C", "leasehold watch import"),
]))]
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
/// Keys: s sorts by the next column, r reverses the order, / filters, arrows scroll, q quits.
///
/// Details:
///
/// Locks appear as the scan finds them. In a narrow terminal, the name and the holder take priority. To see a column
/// that does not fit, sort by it.
///
/// If a shard is unavailable, the table reports that, and keeps the shard's last known locks until it returns. It shows
/// an error if the ACL does not allow reading some keys.
#[derive(clap::Args)]
#[command(before_help = examples(&[
    ("Show the locks whose names start with import:", "leasehold top 'import:*'"),
]))]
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
/// If the holder is `run` or `cron`, it sends the job its --signal. It keeps the lock until the job has exited, so the
/// next job never overlaps with this one.
///
/// Details:
///
/// The request affects only the current hold. If a lock has several holders, select one with --if-token or --if-holder.
/// To select a numbered permit, give NAME#NUMBER as the name.
///
/// If you stop a scheduled run, it is not retried in its slot, unless you use `retry`. Later occurrences still run.
///
/// On Redis 6 and behind a proxy, the holder learns of the request only at its next renewal. In that case, set --wait
/// to the time that the job needs to finish plus a third of the lease.
///
/// Exits with 1 if the lock is free, or if its holder is not the one that you selected. Exits with 73 if the holder
/// cannot be asked, because it uses another library. Exits with 75 if the holder still has the lock after --wait.
#[derive(clap::Args)]
#[command(before_help = examples(&[
    (
        "Ask the holder of import to finish, and wait up to a minute for it",
        "leasehold stop import --reason 'wrong input file' --wait 1m",
    ),
]))]
pub(crate) struct Stop {
    /// The lock's name
    pub(crate) name: String,

    /// Ask only the holder with this owner ID, as printed by `show`
    ///
    /// [default: the only holder]
    #[arg(long, value_name = "ID", value_parser = value::word(), conflicts_with = "if_token")]
    pub(crate) if_holder: Option<String>,

    /// Ask only the holder with this fencing token
    ///
    /// Give $LOCK_FENCE_TOKEN, its number or a hand-off string. [default: the only holder]
    #[arg(long, value_name = "TOKEN", value_parser = value::token)]
    pub(crate) if_token: Option<TokenArg>,

    /// Text that the holder logs and `show` prints
    ///
    /// It has up to 256 bytes. [default: none]
    #[arg(long, value_name = "TEXT", value_parser = value::stop_reason)]
    pub(crate) reason: Option<String>,

    /// Wait up to TIME until the hold has ended
    ///
    /// [default: exit once the request is stored]
    #[arg(short, long, value_name = "TIME", value_parser = parse_duration)]
    pub(crate) wait: Option<Duration>,
}

/// Release a lock that another client holds.
///
/// The lock passes to the next waiter. The previous holder may keep running, and may keep writing unless your data
/// store checks fencing tokens. Try `stop` first. One of --if-holder, --if-token and --seen is required.
///
/// Details:
///
/// If the lock has several readers or permits, only the selected one is released. A read-write lock of Redisson is
/// treated as a value that is not a lock.
#[derive(clap::Args)]
#[command(before_help = examples(&[
    (
        "Release import if its holder still has the token 42, as printed by `leasehold show`",
        "leasehold force-release import --if-token 42",
    ),
]))]
#[command(group = clap::ArgGroup::new("which").required(true))]
pub(crate) struct ForceRelease {
    /// The lock's name
    pub(crate) name: String,

    /// Release only the holder with this owner ID, as printed by `show`
    #[arg(long, value_name = "ID", value_parser = value::word(), group = "which")]
    pub(crate) if_holder: Option<String>,

    /// Release only the holder with this fencing token
    ///
    /// Give $LOCK_FENCE_TOKEN, its number or a hand-off string.
    #[arg(long, value_name = "TOKEN", value_parser = value::token, group = "which")]
    pub(crate) if_token: Option<TokenArg>,

    /// Release the current holder, or delete a value that is not a lock
    ///
    /// This fails if the lock has several holders.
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
    /// Details:
    ///
    /// The token comes from the lock's token counter. If the counter has expired, the command prints the token of the
    /// current holder. If the lock has been unused for over a minute, the server has neither.
    #[command(before_help = examples(&[
        ("Print the latest token of the lock import", "leasehold fence show import"),
    ]))]
    Show {
        /// The lock's name
        name: String,
    },
    /// Raise the token counter, for example when a data store rejects new tokens as too old.
    ///
    /// Details:
    ///
    /// The server keeps the raised counter for a day, or until it issues the next token. The numbered permits of one
    /// name share a counter. The command waits for the replicas as a lock does, even if the counter is already higher.
    ///
    /// You can also give the resource that a token names as NAME. If NAME starts with the prefix or ends with #NUMBER,
    /// it may be such a resource, so the command also raises the counter that this resource uses.
    #[command(before_help = examples(&[
        ("Make the next token of the lock import greater than 5000", "leasehold fence raise import --at-least 5000"),
    ]))]
    Raise {
        /// The lock's name
        name: String,
        /// Make the next token greater than N
        ///
        /// N is a number, a token or a hand-off string. A counter that is already higher is not changed.
        #[arg(long, value_name = "N", value_parser = value::token)]
        at_least: TokenArg,
    },
}

/// Check the server for settings that can break locks, and suggest fixes.
///
/// Exits with 1 if a check fails, and with 0 otherwise.
///
/// Details:
///
/// The command names the server and the configuration file in use, even if it cannot connect. It checks the server's
/// version, role, eviction policy, persistence, failed disk writes (MISCONF), replicas, clocks and Pub/Sub buffer
/// limit. It also acquires a test lock. Redis 6.0 and 6.2 pass with a warning, because their scripts can write despite
/// min-replicas-to-write.
///
/// The command reports the topology, and compares the time to detect a failure with --ttl. It writes a temporary key to
/// find out how many replicas acknowledge it, and how fast. If locks wait for replicas, it checks that --ttl outlasts
/// the failure of one, and that restarts and replica lag cannot lose a lock. The check `guarantee` says under which
/// conditions a failover gives no second holder. With --replicas N, the command also estimates the pause after a crash.
///
/// In a cluster, the command checks every shard, and also looks for unfinished migrations of hash slots. With --json,
/// the field `shard` has the shard's address.
///
/// Without the ACL permissions `+config|get +cluster|nodes`, some results are unknown. To find atomic slot migrations,
/// the command also needs `+cluster|info` on Redis, or `+cluster|getslotmigrations` on Valkey.
#[derive(clap::Args)]
#[command(before_help = examples(&[
    ("Check the configured server", "leasehold doctor"),
    ("Also check that a job with a lease of 2 minutes survives a failover", "leasehold doctor --ttl 2m"),
]))]
pub(crate) struct Doctor {
    /// The lease that must outlast a failure [default: 30s, which can grow to 60s]
    #[arg(long, value_name = "TIME", value_parser = parse_hold_time, env = "LEASEHOLD_TTL", hide_env_values = true)]
    pub(crate) ttl: Option<Duration>,

    /// Print one line of JSON per finding
    #[arg(long)]
    pub(crate) json: bool,
}
