//! Checks that a restart keeps the locks in the append-only file.
//!
//! Some servers replay the transactions in that file with the permissions of the user `default`, and silently skip the
//! commands that it may not run. The writes of a script are stored as a transaction.

use fred::types::Value;

use super::finding::Finding;
use crate::connect::RawConnection;

/// The commands as which the server stores the writes of leasehold's scripts, each with its ACL categories.
const REPLAYED_COMMANDS: [(&str, &[&str]); 12] = [
    ("del", &["@write", "@keyspace", "@slow"]),
    ("hdel", &["@write", "@hash", "@fast"]),
    ("hset", &["@write", "@hash", "@fast"]),
    ("incr", &["@write", "@string", "@fast"]),
    ("persist", &["@write", "@keyspace", "@fast"]),
    ("pexpire", &["@write", "@keyspace", "@fast"]),
    ("pexpireat", &["@write", "@keyspace", "@fast"]),
    ("select", &["@connection", "@fast"]),
    ("set", &["@write", "@string", "@slow"]),
    ("unlink", &["@write", "@keyspace", "@fast"]),
    ("zadd", &["@write", "@sortedset", "@fast"]),
    ("zrem", &["@write", "@sortedset", "@fast"]),
];

/// Returns `true` if the last of `rules` that names `name` or one of its `categories` allows it.
fn allows(rules: &str, name: &str, categories: &[&str]) -> bool {
    let applies = |subject: &str| subject == name || subject == "@all" || categories.contains(&subject);
    let deciding_rule = rules.rsplit(' ').find(|rule| applies(rule.trim_start_matches(['+', '-'])));
    deciding_rule.is_some_and(|rule| rule.starts_with('+'))
}

/// Returns the permissions, such as `+hset`, that must be added to the `rules` that `ACL GETUSER` reports.
fn missing_commands(rules: &str) -> Vec<String> {
    // `RedisFence` runs the application's commands in a script, so a list of leasehold's own commands is not enough.
    if !allows(rules, "@write", &[]) {
        return vec!["+@write".to_owned(), "+select".to_owned()];
    }
    let denied = REPLAYED_COMMANDS.iter().filter(|(command, categories)| !allows(rules, command, categories));
    denied.map(|(command, _)| format!("+{command}")).collect()
}

/// What is known about the permissions of the user `default`.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(super) enum DefaultUser {
    /// The server has no append-only file, or replays it without checking permissions.
    #[default]
    Irrelevant,
    /// The user may run every command that leasehold's writes need, on every key.
    Sufficient,
    /// The user lacks these permissions.
    Restricted(String),
    /// The server refused `ACL GETUSER`.
    Unknown,
}

impl DefaultUser {
    pub(super) async fn query(connection: &RawConnection) -> Self {
        let reply = connection.call(&["ACL", "GETUSER", "default"]).await;
        let Some(fields) = reply.ok().and_then(|reply| reply.into_map().ok()) else { return Self::Unknown };
        let field = |name: &str| fields.get(&name.into()).and_then(Value::as_string);
        let mut missing = Vec::new();
        if field("keys").is_none_or(|keys| keys != "~*") {
            missing.push("~*".to_owned());
        }
        // Only Valkey 9.1 and later can restrict a user to some databases.
        if field("databases").is_some_and(|databases| databases != "alldbs") {
            missing.push("alldbs".to_owned());
        }
        missing.extend(missing_commands(&field("commands").unwrap_or_default()));
        if missing.is_empty() { Self::Sufficient } else { Self::Restricted(missing.join(" ")) }
    }

    /// `replica` is the address of the server, unless it is the primary.
    pub(super) fn check(&self, replica: Option<&str>) -> Option<Finding> {
        const WHAT: &str = "default user";
        let place = replica.map(|address| format!(" on {address}")).unwrap_or_default();
        match self {
            Self::Irrelevant => None,
            Self::Sufficient => Some(Finding::ok(WHAT, format!("can replay the append-only file{place}"))),
            Self::Restricted(missing) => {
                Some(Finding::warn(WHAT, format!("is restricted{place}"), advice(missing)))
            }
            Self::Unknown => {
                let advice = advice("~* +@write +select");
                Some(Finding::warn(WHAT, format!("unknown{place} without +acl|getuser"), advice))
            }
        }
    }
}

/// Names only additions, because a whole `user default` line would replace the login of that user's clients.
fn advice(permissions: &str) -> String {
    format!(
        "a restart can drop locks, the records of jobs and fenced writes unless that user may write them, even if it \
         is off: add \"{permissions}\" to the end of its existing rule, and then repeat -flushall or -@dangerous if \
         the rule has it. If the user is on, its clients gain these permissions, so it needs a password"
    )
}
