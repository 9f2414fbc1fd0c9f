//! The ways to start a [`Server`].

use std::time::Duration;

use crate::builder::Builder;
use crate::clock::Clock;
use crate::config::Config;
use crate::error::Error;
use crate::notice::skip_missing;
use crate::server::Server;
use crate::wait::eventually;
use crate::{deploy, source};

impl Builder {
    /// Starts the server.
    ///
    /// # Panics
    /// If no server can be started. The message says what to install.
    pub async fn start(self) -> Server {
        self.try_start().await.unwrap_or_else(|error| panic!("cannot start a test server: {error}"))
    }

    /// Starts the server.
    ///
    /// # Errors
    /// If no server is available, or the server rejects its configuration.
    pub async fn try_start(self) -> Result<Server, Error> {
        deploy::start(self).await
    }

    /// Starts a dedicated server whose wall clock the test can step.
    ///
    /// This needs a C compiler and a server that supports `LD_PRELOAD`. If either is missing, prints a notice and
    /// returns `None`, and the test should return early. A container cannot preload a library from the host, so this
    /// uses an installed server binary when the selected source is `container`.
    ///
    /// # Panics
    /// If no server can be started, or if the test would be skipped while `LEASEHOLD_REQUIRE_ALL` is set.
    pub async fn with_clock(self) -> Option<(Server, Clock)> {
        match self.dedicated().try_with_clock().await {
            Ok(started) => Some(started),
            Err(error) => {
                skip_missing(&format!("cannot step the server's clock: {error}"));
                None
            }
        }
    }

    /// Returns an error only if the clock cannot be stepped. Other failures panic, so that they skip no test.
    async fn try_with_clock(mut self) -> Result<(Server, Clock), Error> {
        let clock = Clock::new()?;
        self.0.clock = Some(clock.shim());
        if source::select(&self.0).await.is_ok_and(|source| source.name() == "container") {
            self = self.source("binary");
            source::select(&self.0).await?;
        }
        let server = self.start().await;
        if !clock.controls(&server).await {
            return Err(Error::new(format!("{} ignores LD_PRELOAD", server.version())));
        }
        Ok((server, clock))
    }
}

impl Server {
    /// Starts a server with the default settings.
    ///
    /// # Panics
    /// If no server can be started. The message says what to install.
    pub async fn start() -> Self {
        Self::builder().start().await
    }

    /// Starts a server with the default settings.
    ///
    /// # Errors
    /// If no server can be started.
    pub async fn try_start() -> Result<Self, Error> {
        Self::builder().try_start().await
    }

    /// Starts a server that no other test uses. The test can restart, pause or kill it, and count its commands.
    ///
    /// # Panics
    /// If no server can be started. The message says what to install.
    pub async fn dedicated() -> Self {
        Self::builder().dedicated().start().await
    }

    /// Starts a replica of this server with the same users, and waits for the initial sync. To simulate a failover,
    /// [promote](Self::promote) the replica and redirect a [`Relay`](crate::Relay) to it.
    ///
    /// # Panics
    /// If the replica cannot be started or does not sync.
    pub async fn replica(&self) -> Self {
        self.start_replica(None).await
    }

    /// Like [`replica`](Self::replica), but `clock` controls the replica's wall clock.
    ///
    /// # Panics
    /// If the replica cannot be started or does not sync.
    pub async fn replica_with_clock(&self, clock: &Clock) -> Self {
        self.start_replica(Some(clock)).await
    }

    async fn start_replica(&self, clock: Option<&Clock>) -> Self {
        // By default the primary delays the sync in case more replicas connect.
        self.admin().await.call(&["CONFIG", "SET", "repl-diskless-sync-delay", "0"]).await;
        let config = Config {
            source: Some(self.source()),
            users: Some(self.users().clone()),
            clock: clock.map(Clock::shim),
            ..Config::default()
        };
        let replica = Builder(config)
            .prefix(self.prefix())
            .arg("replicaof", &self.plain_address().replace(':', " "))
            .arg("masteruser", &self.users().admin.name)
            .arg("masterauth", &self.users().admin.password)
            .start_node()
            .await;
        let mut admin = replica.admin().await;
        eventually("the replica is in sync", Duration::from_secs(15), async || {
            admin.call(&["INFO", "replication"]).await.text().contains("master_link_status:up")
        })
        .await;
        replica
    }
}
