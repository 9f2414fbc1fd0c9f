//! Checks that a restart keeps the locks in the append-only file.
//!
//! Some servers replay the transactions in that file with the permissions of the user `default`, and silently skip the
//! commands that it may not run. The writes of a script are stored as a transaction.

use std::collections::BTreeSet;

use fred::types::Value;

use super::finding::Finding;
use crate::connect::RawConnection;

/// Rules that are known to deny no replayed command, without a lookup on the server.
const HARMLESS_RULES: [&str; 5] = ["+@all", "-@admin", "-@dangerous", "-flushall", "-flushdb"];

/// The categories of write commands that a restart does not need. The server stores a blocking command in its
/// non-blocking form, and `-@dangerous` is the usual way to deny commands such as `FLUSHALL`.
const IGNORED_CATEGORIES: [&str; 3] = ["blocking", "dangerous", "scripting"];

/// Returns the commands of an ACL category, or `None` if the server refuses `ACL CAT`.
async fn commands_in(connection: &RawConnection, category: &str) -> Option<BTreeSet<String>> {
    let reply = connection.call(&["ACL", "CAT", category]).await.ok()?;
    Some(reply.into_array().iter().filter_map(Value::as_string).map(|name| name.to_lowercase()).collect())
}

/// Returns the commands that a restart may replay. `RedisFence` runs the application's commands in a script, so
/// leasehold's own commands are not enough.
async fn replayed_commands(connection: &RawConnection) -> Option<BTreeSet<String>> {
    let mut commands = commands_in(connection, "write").await?;
    for category in IGNORED_CATEGORIES {
        commands = &commands - &commands_in(connection, category).await?;
    }
    commands.insert("select".to_owned());
    Some(commands)
}

/// Returns the permissions, such as `+hset`, that must be added to the `rules` that `ACL GETUSER` reports. Returns
/// `None` if the server refuses `ACL CAT`.
async fn missing_commands(connection: &RawConnection, rules: &str) -> Option<Vec<String>> {
    let write_rule = rules.split(' ').rfind(|rule| rule.ends_with("@all") || rule.ends_with("@write"));
    if write_rule.is_none_or(|rule| rule.starts_with('-')) {
        return Some(vec!["+@write".to_owned(), "+select".to_owned()]);
    }
    if rules.split(' ').all(|rule| HARMLESS_RULES.contains(&rule)) {
        return Some(Vec::new());
    }
    let replayed = replayed_commands(connection).await?;
    let mut allowed = BTreeSet::new();
    for rule in rules.split(' ') {
        let subject = rule.trim_start_matches(['+', '-']);
        // The rule for a command also covers its subcommands, such as `xgroup|create`.
        let is_named = |command: &&String| *command == subject || command.starts_with(&format!("{subject}|"));
        let covered = match subject.strip_prefix('@') {
            Some("all") => replayed.clone(),
            Some(category) => commands_in(connection, category).await?,
            None => replayed.iter().filter(is_named).cloned().collect(),
        };
        allowed = if rule.starts_with('+') { &allowed | &covered } else { &allowed - &covered };
    }
    Some(replayed.difference(&allowed).map(|command| format!("+{command}")).collect())
}

/// What is known about the permissions of the user `default`.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(super) enum DefaultUser {
    /// The server has no append-only file, or replays it without checking permissions.
    #[default]
    Irrelevant,
    /// The user may run every command that a restart replays, on every key.
    Sufficient,
    /// The user lacks these permissions.
    Restricted(String),
    /// The user that `doctor` logs in as lacks this permission.
    Unknown(&'static str),
}

impl DefaultUser {
    pub(super) async fn query(connection: &RawConnection) -> Self {
        let reply = connection.call(&["ACL", "GETUSER", "default"]).await;
        let Some(fields) = reply.ok().and_then(|reply| reply.into_map().ok()) else {
            return Self::Unknown("+acl|getuser");
        };
        let field = |name: &str| fields.get(&name.into()).and_then(Value::as_string);
        let mut missing = Vec::new();
        if field("keys").is_none_or(|keys| keys != "~*") {
            missing.push("~*".to_owned());
        }
        // Only Valkey 9.1 and later can restrict a user to some databases.
        if field("databases").is_some_and(|databases| databases != "alldbs") {
            missing.push("alldbs".to_owned());
        }
        match missing_commands(connection, &field("commands").unwrap_or_default()).await {
            Some(commands) => missing.extend(commands),
            None => return Self::Unknown("+acl|cat"),
        }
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
            Self::Unknown(permission) => {
                let advice =
                    advice("~* +@write +select") + ". If Valkey limits its databases, also add alldbs";
                Some(Finding::warn(WHAT, format!("unknown{place} without {permission}"), advice))
            }
        }
    }
}

/// Names only additions, because a whole `user default` line would replace the login of that user's clients.
fn advice(permissions: &str) -> String {
    format!(
        "a restart can drop locks, the records of jobs and fenced writes unless that user may write them, even if it \
         is off. To allow that, add \"{permissions}\" to the end of its existing rule. Then repeat -flushall or \
         -@dangerous if the rule has it. If the user is on, its clients gain these permissions, so it needs a password"
    )
}
