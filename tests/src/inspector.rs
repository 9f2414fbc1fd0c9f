//! Reads lock state directly from the server: holders, waiters and leftover keys.

use std::time::Duration;

use leasehold::memory::Store;
use leasehold_testkit::{Admin, Server, Stats, eventually, keys, scale_timeout, slot_of, stats};
use tokio::time::Instant;

use crate::memory::store_of;
use crate::topology::is_cluster;

/// Commands that the client's connections may send in the background, including those that are still opening.
pub const BACKGROUND_COMMANDS: [&str; 6] =
    ["ping", "info", "auth", "acl|whoami", "client|id", "client|setname"];

/// An unrestricted connection to one server, with queries about its locks.
pub struct Inspector {
    /// The connection, for arbitrary commands.
    pub admin: Admin,
    prefix: String,
    /// Replaces the server on the memory topology.
    store: Option<Store>,
}

impl Inspector {
    /// Opens a new connection to `server`.
    pub async fn on(server: &Server) -> Self {
        Self {
            admin: server.admin().await,
            prefix: server.prefix().to_owned(),
            store: store_of(server).cloned(),
        }
    }

    /// Returns the main key of a lock.
    #[must_use]
    pub fn key(&self, lock: &str) -> String {
        format!("{}{lock}", self.prefix)
    }

    /// Returns a side key of a lock. `suffix` is `queue`, `waiters` or `fence`.
    #[must_use]
    pub fn side_key(&self, lock: &str, suffix: &str) -> String {
        let key = self.key(lock);
        if key.contains('{') { format!("{key}:{suffix}") } else { format!("{{{key}}}:{suffix}") }
    }

    /// Returns the number of owners in the lock's queue.
    pub async fn queued(&mut self, lock: &str) -> usize {
        let queue = self.side_key(lock, "queue");
        usize::try_from(self.admin.call(&["ZCARD", &queue]).await.int()).unwrap_or(0)
    }

    /// Waits until the lock's queue has the `expected` length.
    ///
    /// # Panics
    ///
    /// After 20 s.
    pub async fn wait_for_queue_len(&mut self, lock: &str, expected: usize) {
        let start = Instant::now();
        let mut actual = self.queued(lock).await;
        while actual != expected {
            assert!(
                start.elapsed() < scale_timeout(Duration::from_secs(20)),
                "{lock} has {actual} waiters, expected {expected}"
            );
            tokio::time::sleep(Duration::from_millis(1)).await;
            actual = self.queued(lock).await;
        }
    }

    /// Waits until no queued client of `lock` is registered as polling. On a busy machine, a client polls while
    /// its push connection opens.
    pub async fn wait_until_subscribed(&mut self, lock: &str) {
        if self.store.is_some() {
            // In-memory clients never poll.
            return;
        }
        let waiters = self.side_key(lock, "waiters");
        eventually("every waiter has subscribed", Duration::from_secs(20), async || {
            let entries = self.admin.call(&["HVALS", &waiters]).await.texts();
            entries.iter().all(|entry| entry.split(' ').nth(1) != Some("p"))
                && (!is_cluster() || entries.is_empty() || !self.grant_channels(lock).await.is_empty())
        })
        .await;
    }

    /// Returns the owner ID of an exclusive lock's holder.
    pub async fn holder(&mut self, lock: &str) -> Option<String> {
        let key = self.key(lock);
        if let Some(store) = &self.store {
            return store.holds(&key).first().map(|hold| hold.holder().owner().to_owned());
        }
        let owner = self.admin.call(&["HGET", &key, "owner"]).await.maybe_text()?;
        Some(owner.trim_start_matches('o').to_owned())
    }

    /// Returns the owner IDs of all holders, exclusive or shared.
    pub async fn holders(&mut self, lock: &str) -> Vec<String> {
        if let Some(store) = &self.store {
            return store
                .holds(&self.key(lock))
                .iter()
                .map(|hold| hold.holder().owner().to_owned())
                .collect();
        }
        if let Some(holder) = self.holder(lock).await {
            return vec![holder];
        }
        let key = self.key(lock);
        let pairs = self.admin.call(&["HGETALL", &key]).await.pairs();
        let shares = pairs.into_iter().filter(|(_, value)| value.contains(" e") && value.contains(" t"));
        shares.map(|(owner, _)| owner).collect()
    }

    /// Backdates the server's recorded start time, so that its quorum votes count without the settle time.
    ///
    /// # Panics
    ///
    /// If the server does not report its run ID.
    pub async fn mark_settled(&mut self) {
        let info = self.admin.call(&["INFO", "server"]).await.text();
        let run_id = info.lines().find_map(|line| line.strip_prefix("run_id:")).expect("INFO has no run_id");
        let key = self.key("leasehold:born");
        let reply = self.admin.call(&["SET", &key, &format!("{} 1", run_id.trim())]).await;
        assert_eq!(reply.error(), None);
    }

    /// Returns a key's time to live in milliseconds: -1 if it has no expiry, -2 if it does not exist.
    pub async fn pttl(&mut self, key: &str) -> i64 {
        self.admin.call(&["PTTL", key]).await.int()
    }

    /// Returns the server's command counters.
    pub async fn stats(&mut self) -> Stats {
        stats(&mut self.admin).await
    }

    /// Returns the plain channels that have a subscriber, except that of the Sentinels.
    pub async fn channels(&mut self) -> Vec<String> {
        let mut channels = self.admin.call(&["PUBSUB", "CHANNELS"]).await.texts();
        channels.retain(|channel| !channel.starts_with("__sentinel__"));
        if is_cluster() {
            // A client has a plain channel on each node that it uses. Keep one for each client.
            channels.sort();
            channels.dedup_by_key(|channel| {
                channel.split_once("push:").and_then(|(_, id)| id.split(':').next()).map(str::to_owned)
            });
        }
        channels
    }

    /// Returns the subscribed channels that can carry a grant of `lock`. In a cluster these are the shard channels in
    /// its slot, to which a client subscribes only after its plain channel.
    pub async fn grant_channels(&mut self, lock: &str) -> Vec<String> {
        if !is_cluster() {
            return self.channels().await;
        }
        let mut channels = self.admin.call(&["PUBSUB", "SHARDCHANNELS"]).await.texts();
        channels.retain(|channel| slot_of(channel) == slot_of(self.key(lock)));
        channels
    }

    /// Returns the `CLIENT LIST` lines of all connections except the testkit's.
    pub async fn connections(&mut self) -> Vec<String> {
        let list = self.admin.call(&["CLIENT", "LIST"]).await.text();
        list.lines().filter(|line| !line.contains(" user=testkit ")).map(str::to_owned).collect()
    }

    /// Lists the state that an unused lock must not leave behind: holders, queues, waiter entries, and side
    /// keys without an expiry.
    pub async fn leftovers(&mut self) -> Vec<String> {
        if let Some(store) = &self.store {
            return store.names();
        }
        let mut leftovers = Vec::new();
        for key in keys(&mut self.admin).await {
            let unmarked = key.strip_suffix(":value").unwrap_or(&key);
            if [":fence", ":waiters", ":permits"].iter().any(|suffix| unmarked.ends_with(suffix)) {
                let pttl = self.pttl(&key).await;
                if pttl == -1 {
                    leftovers.push(format!("{key} without expiry"));
                }
            } else {
                leftovers.push(key.clone());
            }
            if unmarked.ends_with(":waiters") {
                let fields = self.admin.call(&["HKEYS", &key]).await.texts();
                let entries = fields.into_iter().filter(|field| field.starts_with("w:"));
                leftovers.extend(entries.map(|entry| format!("{key} {entry}")));
            }
        }
        leftovers
    }

    /// Waits until the server has no leftovers of any lock.
    ///
    /// # Panics
    ///
    /// If leftovers remain after `timeout`. The message lists them.
    pub async fn wait_until_clean(&mut self, timeout: Duration) {
        let start = Instant::now();
        loop {
            let leftovers = self.leftovers().await;
            if leftovers.is_empty() {
                return;
            }
            assert!(start.elapsed() < scale_timeout(timeout), "left behind after {timeout:?}: {leftovers:?}");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
}
