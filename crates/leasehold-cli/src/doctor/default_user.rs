//! Checks that a restart keeps the locks in the append-only file.
//!
//! Some servers replay the transactions in that file with the permissions of the user `default`, and silently skip the
//! commands that it may not run. The writes of a script are stored as a transaction.

use fred::types::Value;

use super::finding::Finding;
use crate::connect::RawConnection;

/// The commands as which the server stores the writes of leasehold's scripts.
const REPLAYED_COMMANDS: [&str; 15] = [
    "del",
    "exec",
    "hdel",
    "hset",
    "incr",
    "incrby",
    "multi",
    "persist",
    "pexpire",
    "pexpireat",
    "select",
    "set",
    "unlink",
    "zadd",
    "zrem",
];

/// The categories that are often denied, and contain none of the commands that scripts run.
const HARMLESS_CATEGORIES: [&str; 3] = ["admin", "dangerous", "pubsub"];

/// Returns `true` if `rules`, as `ACL GETUSER` reports them, certainly allow all replayed commands.
fn allows_replay(rules: &str) -> bool {
    let is_harmless = |denied: &str| match denied.strip_prefix('@') {
        Some(category) => HARMLESS_CATEGORIES.contains(&category),
        None => !REPLAYED_COMMANDS.contains(&denied),
    };
    rules.starts_with("+@all") && rules.split(' ').filter_map(|rule| rule.strip_prefix('-')).all(is_harmless)
}

/// What is known about the permissions of the user `default`.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(super) enum DefaultUser {
    /// The server has no append-only file, or replays it without checking permissions.
    #[default]
    Irrelevant,
    /// The user may run every command that leasehold's writes need, on every key.
    Sufficient,
    Restricted,
    /// The server refused `ACL GETUSER`.
    Unknown,
}

impl DefaultUser {
    pub(super) async fn query(connection: &RawConnection) -> Self {
        let reply = connection.call(&["ACL", "GETUSER", "default"]).await;
        let Some(fields) = reply.ok().and_then(|reply| reply.into_map().ok()) else { return Self::Unknown };
        let field = |name: &str| fields.get(&name.into()).and_then(Value::as_string);
        let is_sufficient = field("commands").is_some_and(|rules| allows_replay(&rules))
            && field("keys").is_some_and(|keys| keys == "~*")
            // Only Valkey 9.1 and later can restrict a user to some databases.
            && field("databases").is_none_or(|databases| databases == "alldbs");
        if is_sufficient { Self::Sufficient } else { Self::Restricted }
    }

    /// `replica` is the address of the server, unless it is the primary.
    pub(super) fn check(self, replica: Option<&str>) -> Option<Finding> {
        const WHAT: &str = "default user";
        // A whole `user default` line would replace the login of the clients that use this user.
        const ADVICE: &str = "a restart can drop locks and the records of jobs unless that user may write to every key, \
            even if it is disabled: add \"~* +@all\" to the end of its existing rule";
        let place = replica.map(|address| format!(" on {address}")).unwrap_or_default();
        match self {
            Self::Irrelevant => None,
            Self::Sufficient => Some(Finding::ok(WHAT, format!("can replay the append-only file{place}"))),
            Self::Restricted => Some(Finding::warn(WHAT, format!("is restricted{place}"), ADVICE)),
            Self::Unknown => {
                Some(Finding::warn(WHAT, format!("unknown{place} without +acl|getuser"), ADVICE))
            }
        }
    }
}
