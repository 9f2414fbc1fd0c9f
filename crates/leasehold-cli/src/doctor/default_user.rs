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

/// The categories of write commands that the check ignores. The server stores a blocking command in its non-blocking
/// form. `-@dangerous` is the usual way to deny `FLUSHALL`, although it also denies `SORT` and `RESTORE`.
const IGNORED_CATEGORIES: [&str; 3] = ["blocking", "dangerous", "scripting"];

/// The permissions that cover every replayed command.
const ALL_WRITES: &str = "+@write +select";

/// If more commands are missing, the advice names `ALL_WRITES` instead.
const MAX_LISTED_COMMANDS: usize = 24;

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
    if rules.ends_with(ALL_WRITES) || rules.split(' ').all(|rule| HARMLESS_RULES.contains(&rule)) {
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
            Some(commands) if commands.len() <= MAX_LISTED_COMMANDS => missing.extend(commands),
            None if missing.is_empty() => return Self::Unknown("+acl|cat"),
            _ => missing.push(ALL_WRITES.to_owned()),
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
                let advice = format!(
                    "{RISK}. The permissions \"~* {ALL_WRITES}\", in all databases, prevent that. To check them, run \
                     doctor as a user with +acl|getuser and +acl|cat"
                );
                Some(Finding::warn(WHAT, format!("unknown{place} without {permission}"), advice))
            }
        }
    }
}

const RISK: &str = "a restart can drop locks, the records of jobs and fenced writes unless the default user may write \
    them, even if that user is off";

/// Names only additions, because a whole `user default` line would replace the login of that user's clients.
fn advice(permissions: &str) -> String {
    let mut advice = format!(
        "{RISK}. To prevent that, add \"{permissions}\" to the end of its existing rules. If the user is on, its \
         clients gain these permissions, so it needs a password"
    );
    if permissions.contains(ALL_WRITES) {
        advice += ". To deny the commands of +@write that affect whole databases, also add -flushall -flushdb -swapdb";
    }
    advice
}
