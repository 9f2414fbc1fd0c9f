//! The minimal ACL rule for this library.
//!
//! Some commands only bound the work that a large foreign value causes:
//!
//! | Missing | Cost |
//! |---|---|
//! | `STRLEN`, `GETRANGE` | Foreign strings are copied. |
//! | `MEMORY USAGE` | Hashes up to 256 fields (about 4,096 in a sweep) are copied, whatever their size in bytes. |
//! | `HSTRLEN` | Fields of a foreign hash that have leasehold's names are copied. |
//! | `UNLINK` | `DEL` frees the value on the main thread, unless `lazyfree-lazy-user-del` is on. |

use fred::types::config::ConnectionConfig;

/// The commands that the connections send, followed by those that the scripts run, which Redis also checks.
/// `HELLO`, `AUTH` and `QUIT` need no permission.
///
/// The client works without these:
///
/// - `CLIENT SETNAME` and `CLIENT TRACKING`.
/// - `CLIENT ID` and `INFO`. The server is then treated as a proxy, so no call mixes hash tags. A quorum needs `INFO`.
/// - `PUBSUB NUMSUB`. Each dead waiter then blocks the lock for one claim lease, and a grant made by this user
///   must be claimed before it is used.
/// - `PERSIST`. Foreign fields that a release keeps then get an expiry of 100 years.
/// - `CLUSTER SLOTS`, `ASKING` and [`SHARD_COMMANDS`] outside a cluster, and `WAIT` without acknowledgement.
/// - The last row. The scripts use it to measure and delete a large foreign value without blocking the server,
///   and fall back to `GET`, `HGETALL` and `DEL`.
///
/// `CLIENT KILL` is left out because it can close any client's connections. If the user has it, the client closes
/// its own replaced connections, so that delayed requests never run.
const COMMANDS: &str = "+evalsha +eval +ping +subscribe +client|setname +client|id +info +select \
     +client|tracking +client|caching \
     +time +exists +type +pttl +pexpire +persist +del \
     +incr +set +get \
     +hset +hget +hmget +hgetall +hexists +hlen +hdel \
     +zadd +zrem +zrange +zrank +zscore +zcard \
     +publish +pubsub|numsub \
     +cluster|slots +asking +wait \
     +strlen +getrange +hstrlen +memory|usage +unlink";

/// The commands for shard channels, which exist since Redis 7.0.
const SHARD_COMMANDS: &str = "+ssubscribe +sunsubscribe +spublish +pubsub|shardnumsub";

/// The rule for the user of a Sentinel, which has no keys and rejects most of [`COMMANDS`] as unknown.
pub(crate) const SENTINEL_RULE: &str = "&* +ping +subscribe +client|setname +client|id +info \
     +sentinel|master +sentinel|get-master-addr-by-name";

/// Returns ` +role` if a crate in the program enables fred's feature `replicas`. fred then sends `ROLE` on each new
/// connection. It ignores a denial, but the server logs it.
pub(crate) fn role() -> &'static str {
    if format!("{:?}", ConnectionConfig::default()).contains("ReplicaConfig") { " +role" } else { "" }
}

/// The major and minor version of Redis that a server is compatible with.
pub(crate) type Version = (u32, u32);

/// Returns the `ACL SETUSER` rule for locks under `prefix`: keys, side keys, push channels and commands.
///
/// A server rejects a rule that names a command it does not know, so the rule depends on its `version`.
pub(crate) fn rule(prefix: &str, version: Version) -> String {
    let prefix = literal_pattern(prefix);
    // A server rejects any key pattern after `~*`.
    let keys = if prefix.is_empty() { "~*".to_owned() } else { format!("~{prefix}* ~{{{prefix}*") };
    let channels = format!("&{prefix}push:*");
    let commands = format!("{COMMANDS}{}", role());
    if version >= (7, 2) {
        format!("{keys} {channels} {commands} {SHARD_COMMANDS} +waitaof")
    } else if version >= (7, 0) {
        format!("{keys} {channels} {commands} {SHARD_COMMANDS}")
    } else if version >= (6, 2) {
        // A new user starts with all channels, and the server rejects a channel pattern after that.
        format!("resetchannels {keys} {channels} {commands}")
    } else {
        format!("{keys} {commands}")
    }
}

/// Returns the rule for an error message. If the version is unknown, it explains how to adapt the rule.
pub(crate) fn advice(prefix: &str, version: Option<Version>) -> String {
    match version {
        Some(version) => rule(prefix, version),
        None => format!(
            "{}; on Redis 6, omit the last four, and put resetchannels first (6.2) or omit the & pattern (6.0)",
            rule(prefix, (7, 0))
        ),
    }
}

/// Returns a glob pattern for `text`. A rule cannot contain spaces or control characters, so these become the class
/// of all bytes that are not visible ASCII.
fn literal_pattern(text: &str) -> String {
    let mut pattern = String::new();
    for character in text.chars() {
        match character {
            '*' | '?' | '[' | ']' | '\\' => pattern.extend(['\\', character]),
            '\0'..=' ' | '\x7f' => pattern.push_str("[^!-~]"),
            _ => pattern.push(character),
        }
    }
    pattern
}

#[cfg(test)]
mod tests;
