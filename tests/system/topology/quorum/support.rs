//! Helpers for the quorum tests.

use std::time::Duration;

use leasehold::{ClientBuilder, QuorumClient};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::inspector::Inspector;

/// Much longer than any step takes.
pub(crate) const SOON: Duration = Duration::from_secs(30);

/// Longer than any test waits, so that expiry cannot hide a leftover hold.
pub(super) const LONG_LEASE: Duration = Duration::from_secs(300);

/// Starts `count` dedicated servers and sorts them by address, as clients do. Waiters queue on the first one.
pub(crate) async fn servers(count: usize) -> Vec<Server> {
    let mut servers = Vec::new();
    for _ in 0..count {
        servers.push(Server::dedicated().await);
    }
    servers.sort_by(|a, b| a.address().cmp(b.address()));
    servers
}

/// Returns a builder for a client of `servers`. It has no settle time, since the servers have just started.
pub(crate) fn builder(servers: &[Server]) -> ClientBuilder<QuorumClient> {
    QuorumClient::builder(servers.iter().map(Server::url))
        .prefix(servers[0].prefix())
        .settle(Duration::ZERO)
        // A busy machine must not look like a dead server.
        .command_timeout(Duration::from_secs(2))
}

pub(super) async fn client(servers: &[Server]) -> QuorumClient {
    builder(servers).connect().await.unwrap_or_else(|error| panic!("{error}"))
}

/// Waits until no server has a holder or a waiter. Counters, tombstones and the servers' start times may
/// remain.
pub(super) async fn wait_until_clean(servers: impl IntoIterator<Item = &Server>) {
    for server in servers {
        let mut inspector = Inspector::on(server).await;
        eventually("no holder or waiter is left", SOON, async || {
            inspector.leftovers().await.iter().all(|key| key.ends_with(":born"))
        })
        .await;
    }
}
