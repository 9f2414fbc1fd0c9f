//! Starts a cluster.

use std::time::Duration;

use super::cluster::Cluster;
use super::nodes::{Template, query, run, wait_until};
use crate::builder::Builder;
use crate::server::Server;
use crate::slot::SLOTS;
use crate::source::{self, Source};
use crate::version;

/// Configures a [`Cluster`]. Created by [`Cluster::builder`].
pub struct ClusterBuilder {
    base: Builder,
    configure: Box<dyn Fn(usize, Builder) -> Builder + Send + Sync>,
    primaries: usize,
    replicas: usize,
    replicas_behind: Option<Duration>,
    node_timeout: Duration,
    needs_atomic_migration: bool,
}

impl ClusterBuilder {
    /// Sets the number of primaries. The default is 3, the minimum for an automatic failover.
    #[must_use]
    pub const fn primaries(mut self, count: usize) -> Self {
        self.primaries = count;
        self
    }

    /// Sets the number of replicas of each primary. The default is 0.
    #[must_use]
    pub const fn replicas(mut self, count: usize) -> Self {
        self.replicas = count;
        self
    }

    /// Sets how long a node must be unreachable before it counts as down. The default is two seconds.
    #[must_use]
    pub const fn node_timeout(mut self, timeout: Duration) -> Self {
        self.node_timeout = timeout;
        self
    }

    /// Sets the configuration of every node. With TLS, the nodes share one certificate and announce their TLS ports.
    #[must_use]
    pub fn nodes(mut self, base: Builder) -> Self {
        self.base = base;
        self
    }

    /// Adjusts the configuration of each node. `configure` receives the node's index in [`Cluster::nodes`].
    #[must_use]
    pub fn each_node(
        mut self,
        configure: impl Fn(usize, Builder) -> Builder + Send + Sync + 'static,
    ) -> Self {
        self.configure = Box::new(configure);
        self
    }

    /// Runs the replicas with a wall clock that is `offset` behind. This has the requirements of
    /// [`Builder::with_clock`].
    #[must_use]
    pub const fn replicas_behind(mut self, offset: Duration) -> Self {
        self.replicas_behind = Some(offset);
        self
    }

    /// Requires servers that have atomic slot migration. If the default server is older than Redis 8.4 or Valkey 9,
    /// the cluster uses the source `conda` instead.
    #[must_use]
    pub const fn with_atomic_migration(mut self) -> Self {
        self.needs_atomic_migration = true;
        self
    }

    /// Starts the cluster and waits until it is settled. Returns `None` if the test must be skipped.
    ///
    /// This takes at least two seconds, because a new primary refuses commands for that long. The slots are divided
    /// evenly. A shard keeps serving while another one is down, unless `cluster-require-full-coverage` is set.
    ///
    /// # Panics
    /// If a node does not start, or the cluster does not settle.
    pub async fn start(self) -> Option<Cluster> {
        let mut base = self.base.clone().dedicated();
        if self.needs_atomic_migration && !has_atomic_migration(&base).await {
            base = base.source("conda");
        }
        let template = Template::new(base, self.replicas_behind).await?;
        let writable = tokio::time::sleep(Duration::from_secs(2));
        let mut cluster = Cluster { nodes: Vec::new(), ids: Vec::new() };
        for index in 0..self.primaries * (1 + self.replicas) {
            let node = self.node(&template, index).start_node().await;
            // Distinct epochs save the nodes from resolving collisions.
            run(&node, &["CLUSTER", "SET-CONFIG-EPOCH", &(index + 1).to_string()]).await;
            if index < self.primaries {
                let bound = |index| index * usize::from(SLOTS) / self.primaries;
                // `ADDSLOTSRANGE` needs Redis 7.
                let slots: Vec<_> = (bound(index)..bound(index + 1)).map(|slot| slot.to_string()).collect();
                let command = ["CLUSTER", "ADDSLOTS"].into_iter().chain(slots.iter().map(String::as_str));
                run(&node, &command.collect::<Vec<_>>()).await;
            }
            for other in &cluster.nodes {
                run(&node, &["CLUSTER", "MEET", "127.0.0.1", &other.port().to_string()]).await;
            }
            cluster.ids.push(run(&node, &["CLUSTER", "MYID"]).await.text());
            cluster.nodes.push(node);
        }
        let replicas = &cluster.nodes[self.primaries..];
        for (replica, primary) in replicas.iter().zip(cluster.ids[..self.primaries].iter().cycle()) {
            wait_until("the replica knows its primary", async || {
                query(replica, &["CLUSTER", "REPLICATE", primary]).await.is_some()
            })
            .await;
        }
        writable.await;
        cluster.wait_until_settled().await;
        template.check_clocks(replicas).await?;
        Some(cluster)
    }

    fn node(&self, template: &Template, index: usize) -> Builder {
        let mut node = if index < self.primaries { template.primary() } else { template.replica() };
        let timeout = self.node_timeout.as_millis().to_string();
        let mut defaults = vec![
            ("cluster-enabled", "yes"),
            ("cluster-node-timeout", &timeout),
            ("cluster-require-full-coverage", "no"),
            // A replica is always eligible for promotion, and never moves to another primary.
            ("cluster-replica-validity-factor", "0"),
            ("cluster-migration-barrier", "99"),
        ];
        if template.config().tls.is_some() {
            defaults.extend([("tls-cluster", "yes"), ("tls-replication", "yes")]);
        }
        // Later directives override earlier ones.
        let defaults = defaults.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned()));
        node.0.directives.splice(..0, defaults);
        (self.configure)(index, node)
    }
}

/// Returns `true` if `builder` selects a local program that has atomic slot migration.
async fn has_atomic_migration(builder: &Builder) -> bool {
    let Ok(Source::Binary(program) | Source::Package(_, program)) = source::select(&builder.0).await else {
        return false;
    };
    // Valkey went from 8.1 to 9.0, so one comparison suits both servers.
    version::of_program(&program).is_some_and(|version| version >= (8, 4))
}

impl Cluster {
    /// Returns a builder for custom settings.
    #[must_use]
    pub fn builder() -> ClusterBuilder {
        ClusterBuilder {
            base: Server::builder(),
            configure: Box::new(|_, node| node),
            primaries: 3,
            replicas: 0,
            replicas_behind: None,
            node_timeout: Duration::from_secs(2),
            needs_atomic_migration: false,
        }
    }

    /// Starts `primaries` primaries with `replicas` replicas each. Returns `None` if the test must be skipped.
    ///
    /// # Panics
    /// If a node does not start, or the cluster does not settle.
    pub async fn start(primaries: usize, replicas: usize) -> Option<Self> {
        Self::builder().primaries(primaries).replicas(replicas).start().await
    }
}
