//! Starts a Sentinel group.

use std::time::Duration;

use super::nodes::run;
use super::replicated::{Replicated, ReplicatedBuilder};
use super::sentinel::Sentinel;
use crate::builder::Builder;
use crate::relay::Relay;
use crate::server::Server;
use crate::user::{User, Users};

/// What a client may do on a Sentinel: find the primary and the other Sentinels, and subscribe to events.
const ACL_RULE: &str = "&* +ping +info +role +client|id +client|setname +subscribe +unsubscribe \
    +sentinel|master +sentinel|get-master-addr-by-name +sentinel|sentinels +sentinel|replicas";

/// Configures a [`Sentinel`] group. Created by [`Sentinel::builder`].
#[derive(Debug)]
pub struct SentinelBuilder {
    data: ReplicatedBuilder,
    down_after: Duration,
    is_relayed: bool,
    has_host_names: bool,
}

impl SentinelBuilder {
    /// Sets the number of replicas. The default is 1.
    #[must_use]
    pub fn replicas(mut self, count: usize) -> Self {
        self.data = self.data.replicas(count);
        self
    }

    /// Sets the configuration of every data node. TLS is not supported.
    #[must_use]
    pub fn nodes(mut self, base: Builder) -> Self {
        self.data = self.data.nodes(base);
        self
    }

    /// Runs the replicas with a wall clock that is `offset` behind. This has the requirements of
    /// [`Builder::with_clock`].
    #[must_use]
    pub fn replicas_behind(mut self, offset: Duration) -> Self {
        self.data = self.data.replicas_behind(offset);
        self
    }

    /// Sets how long a node must be unreachable before it counts as down. The default is one second.
    #[must_use]
    pub const fn down_after(mut self, duration: Duration) -> Self {
        self.down_after = duration;
        self
    }

    /// Makes the Sentinels and replicas reach the first primary through [a relay](Sentinel::relay), whose address the
    /// Sentinels then announce.
    #[must_use]
    pub const fn relayed(mut self) -> Self {
        self.is_relayed = true;
        self
    }

    /// Makes the Sentinels announce every data node as `localhost`. This needs Redis 6.2.
    #[must_use]
    pub const fn host_names(mut self) -> Self {
        self.has_host_names = true;
        self
    }

    /// Starts the group and waits until it can fail over. Returns `None` if the test must be skipped.
    ///
    /// # Panics
    /// If a server does not start, or the group does not settle.
    pub async fn start(mut self) -> Option<Sentinel> {
        let host = if self.has_host_names { "localhost" } else { "127.0.0.1" };
        if self.has_host_names {
            // The name can resolve to either loopback address.
            self.data.base = self.data.base.arg("bind", "127.0.0.1 -::1").arg("replica-announce-ip", host);
        }
        let data = self.data.start().await?;
        let primary = data.primary();
        let relay = self.is_relayed.then(|| Relay::to(primary));
        let port = relay.as_ref().map_or_else(|| primary.port(), Relay::port).to_string();
        for replica in data.replicas() {
            run(replica, &["REPLICAOF", host, &port]).await;
        }
        // A Sentinel that misses a replica at its start looks again only after ten seconds.
        data.wait_until_settled().await;
        let service = Sentinel::SERVICE;
        let admin = &primary.users().admin;
        let mut base = Server::builder().source(primary.source()).acl(ACL_RULE);
        let restricted = User::with_random_password("watcher");
        base.0.users = Some(Users { restricted, admin: admin.clone() });
        if self.has_host_names {
            base = base.arg("sentinel", "resolve-hostnames yes").arg("sentinel", "announce-hostnames yes");
        }
        for directive in [
            format!("monitor {service} {host} {port} 2"),
            format!("auth-user {service} {}", admin.name),
            format!("auth-pass {service} {}", admin.password),
            format!("down-after-milliseconds {service} {}", self.down_after.as_millis()),
            // After a split vote, the next election starts after twice this time.
            format!("failover-timeout {service} 4000"),
            format!("sentinel-user {}", admin.name),
            format!("sentinel-pass {}", admin.password),
        ] {
            base = base.arg("sentinel", &directive);
        }
        let mut sentinels = Vec::new();
        for _ in 0..3 {
            sentinels.push(base.clone().start_node().await);
        }
        introduce(&sentinels, host, &port).await;
        let group = Sentinel { sentinels, nodes: data.nodes, relay };
        group.wait_until_settled().await;
        Some(group)
    }
}

/// Delivers each Sentinel's hello message to the others. They would otherwise find each other after two seconds.
async fn introduce(sentinels: &[Server], primary_host: &str, primary_port: &str) {
    for sender in sentinels {
        let id = run(sender, &["SENTINEL", "MYID"]).await.text();
        let port = sender.port();
        let service = Sentinel::SERVICE;
        let hello = format!("127.0.0.1,{port},{id},0,{service},{primary_host},{primary_port},0");
        for receiver in sentinels.iter().filter(|receiver| *receiver != sender) {
            run(receiver, &["PUBLISH", "__sentinel__:hello", &hello]).await;
        }
    }
}

impl Sentinel {
    /// Returns a builder for custom settings.
    #[must_use]
    pub fn builder() -> SentinelBuilder {
        SentinelBuilder {
            data: Replicated::builder(),
            down_after: Duration::from_secs(1),
            is_relayed: false,
            has_host_names: false,
        }
    }

    /// Starts a group whose primary has `replicas` replicas. Returns `None` if the test must be skipped.
    ///
    /// # Panics
    /// If a server does not start, or the group does not settle.
    pub async fn start(replicas: usize) -> Option<Self> {
        Self::builder().replicas(replicas).start().await
    }
}
