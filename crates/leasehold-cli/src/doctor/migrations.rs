//! Evaluates the open slot migrations of a cluster's primary. Performs no I/O.

use super::finding::Finding;
use super::server_info::{AtomicMigration, ServerInfo};

const WHAT: &str = "migrations";

/// Reports a migration that is known to be open, and otherwise the permissions that are needed to rule one out.
pub(super) fn check(primary: &ServerInfo) -> Finding {
    if primary.atomic_migration == AtomicMigration::InProgress {
        return Finding::warn(
            WHAT,
            "an atomic slot migration is in progress",
            "if its target stalls while taking over, a lock can get two holders: do not pause, overload or fail over \
             either node until it has ended",
        );
    }
    if let Some(finding) = primary.cluster_nodes.as_deref().and_then(key_by_key) {
        return finding;
    }
    let mut missing = Vec::new();
    if primary.cluster_nodes.is_none() {
        missing.push("+cluster|nodes");
    }
    if let AtomicMigration::Unknown { permission } = primary.atomic_migration {
        missing.push(permission);
    }
    if missing.is_empty() {
        return Finding::ok(WHAT, "none");
    }
    Finding::warn(WHAT, "unknown", format!("grant {} to see all open migrations", missing.join(" ")))
}

/// In `CLUSTER NODES`, a node's own line ends with `[slot->-target]` and `[slot-<-source]` for its open key-by-key
/// migrations. Atomic migrations do not appear there.
fn key_by_key(nodes: &str) -> Option<Finding> {
    const SHOWN: usize = 8;
    let own_line =
        nodes.lines().find(|line| line.split(' ').nth(2).is_some_and(|flags| flags.contains("myself")));
    let words = own_line.unwrap_or_default().split(' ').skip(8);
    let slots = words.filter_map(|word| word.strip_prefix('[')?.split('-').next()).collect::<Vec<_>>();
    let found = match slots.as_slice() {
        [] => return None,
        [slot] => format!("slot {slot} is being migrated"),
        _ if slots.len() <= SHOWN => format!("slots {} are being migrated", slots.join(", ")),
        _ => format!("{} slots are being migrated", slots.len()),
    };
    Some(Finding::warn(
        WHAT,
        found,
        "its locks cannot be acquired or released meanwhile: if the migration has stopped, run redis-cli --cluster fix",
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_the_open_migrations_of_the_node_itself() {
        let nodes = "a1 [::1]:1@2 myself,master - 0 0 1 connected 0-99 [7->-b2] [100-<-b2]\n\
                     b2 [::1]:3@4 master - 0 0 2 connected 100-16383\n";
        assert_eq!(key_by_key(nodes).unwrap().found, "slots 7, 100 are being migrated");
    }
}
