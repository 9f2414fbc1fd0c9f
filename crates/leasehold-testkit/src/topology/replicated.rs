//! A primary with replicas and no automatic failover.

use std::time::Duration;

use super::nodes::{Template, replicates, wait_until};
use crate::builder::Builder;
use crate::server::Server;

/// A primary with replicas. All of them stop when this value is dropped.
#[derive(Debug)]
pub struct Replicated {
    /// The primary, then the replicas.
    pub(super) nodes: Vec<Server>,
}

/// Configures a [`Replicated`]. Created by [`Replicated::builder`].
#[derive(Debug)]
pub struct ReplicatedBuilder {
    pub(super) base: Builder,
    replicas: usize,
    replicas_behind: Option<Duration>,
}

impl ReplicatedBuilder {
    /// Sets the number of replicas. The default is 1.
    #[must_use]
    pub const fn replicas(mut self, count: usize) -> Self {
        self.replicas = count;
        self
    }

    /// Sets the configuration of every node.
    #[must_use]
    pub fn nodes(mut self, base: Builder) -> Self {
        self.base = base;
        self
    }

    /// Runs the replicas with a wall clock that is `offset` behind. This has the requirements of
    /// [`Builder::with_clock`].
    #[must_use]
    pub const fn replicas_behind(mut self, offset: Duration) -> Self {
        self.replicas_behind = Some(offset);
        self
    }

    /// Starts the servers and waits until every replica acknowledges writes. Returns `None` if the test must be
    /// skipped.
    ///
    /// # Panics
    /// If a server does not start or does not sync.
    pub async fn start(self) -> Option<Replicated> {
        let template = Template::new(self.base, self.replicas_behind).await?;
        let mut nodes = vec![template.primary().start_node().await];
        let primary = nodes[0].plain_address().replace(':', " ");
        for _ in 0..self.replicas {
            nodes.push(template.replica().arg("replicaof", &primary).start_node().await);
        }
        let replicated = Replicated { nodes };
        replicated.wait_until_settled().await;
        template.check_clocks(replicated.replicas()).await?;
        Some(replicated)
    }
}

impl Replicated {
    /// Returns a builder for custom settings.
    #[must_use]
    pub fn builder() -> ReplicatedBuilder {
        ReplicatedBuilder { base: Server::builder(), replicas: 1, replicas_behind: None }
    }

    /// Starts a primary with `replicas` replicas. Returns `None` if the test must be skipped.
    ///
    /// # Panics
    /// If a server does not start or does not sync.
    pub async fn start(replicas: usize) -> Option<Self> {
        Self::builder().replicas(replicas).start().await
    }

    /// Returns the primary's URL for the client under test.
    #[must_use]
    pub fn url(&self) -> String {
        self.primary().url()
    }

    /// Returns the prefix of the keys that the restricted user may access.
    #[must_use]
    pub fn prefix(&self) -> &str {
        self.primary().prefix()
    }

    /// Returns the server that started as the primary.
    #[must_use]
    pub fn primary(&self) -> &Server {
        &self.nodes[0]
    }

    /// Returns the servers that started as replicas.
    #[must_use]
    pub fn replicas(&self) -> &[Server] {
        &self.nodes[1..]
    }

    /// Waits until every running replica has acknowledged all of the primary's writes.
    ///
    /// # Panics
    /// If that takes longer than a minute.
    pub async fn wait_until_settled(&self) {
        let count = self.replicas().iter().filter(|replica| replica.is_running()).count();
        wait_until("the replicas acknowledge writes", async || {
            replicates(self.primary(), "testkit:probe", count).await
        })
        .await;
    }
}
