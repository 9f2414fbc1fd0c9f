//! A primary with replicas that Sentinels monitor.

use std::collections::BTreeMap;

use super::nodes::{query, replicates, run, wait_until};
use crate::relay::Relay;
use crate::reply::Reply;
use crate::server::Server;

/// A primary, its replicas and three Sentinels with a quorum of two. All of them stop when this value is dropped.
#[derive(Debug)]
pub struct Sentinel {
    pub(super) sentinels: Vec<Server>,
    pub(crate) nodes: Vec<Server>,
    pub(super) relay: Option<Relay>,
}

impl Sentinel {
    /// The name under which the Sentinels monitor the primary.
    pub const SERVICE: &str = "leases";

    /// Returns a `redis-sentinel://` URL with all Sentinels, the service name and both logins.
    #[must_use]
    pub fn url(&self) -> String {
        self.url_through(&self.sentinels.iter().map(Server::address).collect::<Vec<_>>().join(","))
    }

    /// Like [`url`](Self::url), but with the comma-separated Sentinel addresses in `addresses`.
    #[must_use]
    pub fn url_through(&self, addresses: &str) -> String {
        let userinfo = self.nodes[0].users().restricted.url_userinfo();
        let (user, password) = self.sentinel_credentials();
        let login = format!("&sentinelUsername={user}&sentinelPassword={password}");
        format!("redis-sentinel://{userinfo}{addresses}?sentinelServiceName={}{login}", Self::SERVICE)
    }

    /// Returns the user name and password for the Sentinels. The data nodes reject them.
    #[must_use]
    pub fn sentinel_credentials(&self) -> (&str, &str) {
        self.sentinels[0].credentials()
    }

    /// Returns the prefix of the keys that the restricted user may access.
    #[must_use]
    pub fn prefix(&self) -> &str {
        self.nodes[0].prefix()
    }

    /// Returns the Sentinel processes, in the order of the URL.
    #[must_use]
    pub fn sentinels(&self) -> &[Server] {
        &self.sentinels
    }

    /// Returns the data nodes. The first one started as the primary.
    #[must_use]
    pub fn nodes(&self) -> &[Server] {
        &self.nodes
    }

    /// Returns the relay in front of the first primary, if the group was started
    /// [with one](super::SentinelBuilder::relayed).
    #[must_use]
    pub const fn relay(&self) -> Option<&Relay> {
        self.relay.as_ref()
    }

    /// Returns the port under which the Sentinels know `node`.
    fn announced_port(&self, node: &Server) -> String {
        let relay = self.relay.as_ref().filter(|_| *node == self.nodes[0]);
        relay.map_or_else(|| node.port(), Relay::port).to_string()
    }

    /// Returns the primary according to the running Sentinel with the newest configuration.
    ///
    /// # Panics
    /// If no Sentinel replies.
    pub async fn primary(&self) -> &Server {
        let mut newest = None;
        for sentinel in &self.sentinels {
            // During a failover, the leader reports the new epoch before `SENTINEL MASTER` has the new address.
            let Some(state) = query(sentinel, &["SENTINEL", "MASTER", Self::SERVICE]).await else { continue };
            let epoch = fields(&state).get("config-epoch").and_then(|epoch| epoch.parse::<u64>().ok());
            let address = query(sentinel, &["SENTINEL", "GET-MASTER-ADDR-BY-NAME", Self::SERVICE]).await;
            newest = newest.max(address.and_then(|address| Some((epoch, address.texts().pop()?))));
        }
        let node =
            newest.and_then(|(_, port)| self.nodes.iter().find(|node| self.announced_port(node) == port));
        node.unwrap_or_else(|| panic!("no Sentinel names a known primary"))
    }

    /// Returns the data nodes other than the current primary, including stopped ones.
    pub async fn replicas(&self) -> Vec<&Server> {
        let primary = self.primary().await;
        self.nodes.iter().filter(|node| *node != primary).collect()
    }

    /// Runs `SENTINEL FAILOVER`, and returns the new primary as soon as a Sentinel names it.
    ///
    /// The old primary keeps accepting writes for about ten seconds, until the Sentinels demote it.
    ///
    /// # Panics
    /// If no replica is promoted within a minute.
    pub async fn fail_over(&self) -> &Server {
        let old = self.primary().await;
        let leader = self.sentinels.iter().find(|sentinel| sentinel.is_running());
        let leader = leader.unwrap_or_else(|| panic!("no Sentinel is running"));
        wait_until("a Sentinel starts a failover", async || {
            query(leader, &["SENTINEL", "FAILOVER", Self::SERVICE]).await.is_some()
        })
        .await;
        self.wait_until_replaced(old).await
    }

    /// Makes `new` the primary and the other running nodes its replicas, without the Sentinels.
    ///
    /// # Panics
    /// If a node refuses.
    pub async fn promote_by_hand(&self, new: &Server) {
        new.promote().await;
        for node in self.nodes.iter().filter(|node| node.is_running() && *node != new) {
            run(node, &["REPLICAOF", "127.0.0.1", &new.port().to_string()]).await;
        }
    }

    /// Makes the running Sentinels forget the primary and monitor the loopback `port`, with the default settings. This
    /// resets their epoch to 0.
    ///
    /// # Panics
    /// If a Sentinel refuses.
    pub async fn monitor(&self, port: u16) {
        let running = || self.sentinels.iter().filter(|sentinel| sentinel.is_running());
        // A Sentinel that still had the old configuration would spread it again.
        for sentinel in running() {
            run(sentinel, &["SENTINEL", "REMOVE", Self::SERVICE]).await;
        }
        let admin = &self.nodes[0].users().admin;
        for sentinel in running() {
            run(sentinel, &["SENTINEL", "MONITOR", Self::SERVICE, "127.0.0.1", &port.to_string(), "2"]).await;
            let login = ["auth-user", &admin.name, "auth-pass", &admin.password];
            run(sentinel, &[&["SENTINEL", "SET", Self::SERVICE][..], &login].concat()).await;
        }
    }

    /// Waits until a Sentinel names a primary other than `old`, and returns it.
    ///
    /// # Panics
    /// If that takes longer than a minute.
    pub async fn wait_until_replaced(&self, old: &Server) -> &Server {
        wait_until("the Sentinels replace the primary", async || self.primary().await != old).await;
        self.primary().await
    }

    /// Waits until the group can fail over again: the running Sentinels agree on a running primary, and every other
    /// running node is its replica and acknowledges writes.
    ///
    /// # Panics
    /// If that takes longer than a minute.
    pub async fn wait_until_settled(&self) {
        wait_until("the Sentinel group is settled", async || self.is_settled().await == Some(true)).await;
    }

    async fn is_settled(&self) -> Option<bool> {
        let primary = self.primary().await;
        let replicas = self.nodes.iter().filter(|node| node.is_running() && *node != primary).count();
        let sentinels: Vec<_> = self.sentinels.iter().filter(|sentinel| sentinel.is_running()).collect();
        let port = self.announced_port(primary);
        let has = |entry: &Reply, expected: &[(&str, &str)]| {
            let fields = fields(entry);
            expected.iter().all(|(name, value)| fields.get(*name).is_some_and(|found| found == value))
        };
        let count = |list: Reply, expected: &[(&str, &str)]| {
            list.array().iter().filter(|entry| has(entry, expected)).count()
        };
        for sentinel in &sentinels {
            let ask = async |what| query(sentinel, &["SENTINEL", what, Self::SERVICE]).await;
            let linked = [("flags", "slave"), ("master-link-status", "ok"), ("master-port", &port)];
            // Valkey keeps the flag `master_down` on the other Sentinels after a failover.
            let peers = ask("SENTINELS").await?;
            let peers = count(peers.clone(), &[("flags", "sentinel")])
                + count(peers, &[("flags", "sentinel,master_down")]);
            if !has(&ask("MASTER").await?, &[("flags", "master"), ("port", &port)])
                || count(ask("REPLICAS").await?, &linked) < replicas
                || peers < sentinels.len() - 1
            {
                return Some(false);
            }
        }
        Some(primary.is_running() && replicates(primary, "testkit:probe", replicas).await)
    }
}

fn fields(entry: &Reply) -> BTreeMap<String, String> {
    entry.pairs().into_iter().collect()
}
