//! Moves slots between the primaries of a cluster.

use super::cluster::Cluster;
use super::nodes::{run, wait_until};
use crate::server::Server;
use crate::slot::slot_of;

/// An open key-by-key migration of one slot. Created by [`Cluster::begin_migration`]. Dropping it leaves it open.
///
/// All methods panic if a node rejects a command.
#[derive(Debug)]
#[must_use = "the slot stays in migration until `finish` is called"]
pub struct Migration<'a> {
    cluster: &'a Cluster,
    slot: u16,
    source: &'a Server,
    target: &'a Server,
}

impl<'a> Migration<'a> {
    /// Returns the node that the slot moves from.
    #[must_use]
    pub const fn source(&self) -> &'a Server {
        self.source
    }

    /// Returns the node that the slot moves to.
    #[must_use]
    pub const fn target(&self) -> &'a Server {
        self.target
    }

    /// Returns up to 1,000 of the slot's keys that are still on the source, sorted.
    pub async fn remaining_keys(&self) -> Vec<String> {
        let mut keys =
            run(self.source, &["CLUSTER", "GETKEYSINSLOT", &self.slot.to_string(), "1000"]).await.texts();
        keys.sort();
        keys
    }

    /// Moves `keys` to the target in one step. Keys that are not on the source are ignored.
    pub async fn move_keys(&self, keys: &[impl AsRef<str>]) {
        if keys.is_empty() {
            return;
        }
        let port = self.target.port().to_string();
        let admin = &self.target.users().admin;
        let mut command = vec!["MIGRATE", "127.0.0.1", &port, "", "0", "30000"];
        command.extend(["AUTH2", &admin.name, &admin.password, "KEYS"]);
        command.extend(keys.iter().map(AsRef::as_ref));
        run(self.source, &command).await;
    }

    /// Moves the remaining keys one at a time, assigns the slot to the target, and waits until the running nodes agree.
    pub async fn finish(self) {
        loop {
            let keys = self.remaining_keys().await;
            if keys.is_empty() {
                break;
            }
            for key in keys {
                self.move_keys(&[key]).await;
            }
        }
        // The target comes first, so that the two never redirect to each other.
        for node in [self.target, self.source] {
            run(node, &["CLUSTER", "SETSLOT", &self.slot.to_string(), "NODE", self.cluster.id(self.target)])
                .await;
        }
        self.cluster.wait_until_owner(self.slot, self.target).await;
    }
}

impl Cluster {
    /// Marks the slot of `key` as migrating to `target`. No key moves yet.
    ///
    /// # Panics
    /// If `target` already owns the slot, or is not a primary.
    pub async fn begin_migration<'a>(&'a self, key: &str, target: &'a Server) -> Migration<'a> {
        let slot = slot_of(key).to_string();
        let source = self.primary_of(key).await;
        run(target, &["CLUSTER", "SETSLOT", &slot, "IMPORTING", self.id(source)]).await;
        run(source, &["CLUSTER", "SETSLOT", &slot, "MIGRATING", self.id(target)]).await;
        Migration { cluster: self, slot: slot_of(key), source, target }
    }

    /// Moves the slot of `key` to `target`, key by key.
    ///
    /// # Panics
    /// If `target` already owns the slot, or is not a primary.
    pub async fn migrate(&self, key: &str, target: &Server) {
        self.begin_migration(key, target).await.finish().await;
    }

    /// Moves the slot of `key` to `target` with atomic slot migration. The cluster must have been built
    /// [`with_atomic_migration`](super::ClusterBuilder::with_atomic_migration).
    ///
    /// # Panics
    /// If the slot has not moved within a minute.
    pub async fn migrate_atomically(&self, key: &str, target: &Server) {
        self.begin_atomic_migration(key, target).await;
        self.wait_until_owner(slot_of(key), target).await;
    }

    /// Starts an atomic migration of the slot of `key` to `target`, which the servers then complete on their own.
    ///
    /// # Panics
    /// If the server has not accepted the migration within a minute.
    pub async fn begin_atomic_migration(&self, key: &str, target: &Server) {
        let slot = slot_of(key).to_string();
        let (node, command) = if target.version().starts_with("valkey") {
            let command =
                vec!["CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", &slot, &slot, "NODE", self.id(target)];
            (self.primary_of(key).await, command)
        } else {
            (target, vec!["CLUSTER", "MIGRATION", "IMPORT", &slot, &slot])
        };
        let mut admin = node.admin().await;
        // The server refuses a migration while it cleans up after the previous one.
        wait_until("the server accepts the migration", async || admin.call(&command).await.error().is_none())
            .await;
    }

    /// Waits for agreement on the epochs too. Otherwise a late message could undo the next migration of the slot.
    async fn wait_until_owner(&self, slot: u16, owner: &Server) {
        wait_until("all nodes know the slot's new owner", async || {
            let view = self.agreed_view().await.unwrap_or_default();
            view.iter().any(|member| member.id == self.id(owner) && member.owns(slot))
        })
        .await;
    }
}
