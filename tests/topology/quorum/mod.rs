//! One lock on many servers.

mod faults;
mod force;
mod late_vote;
mod mend;
mod order;
mod votes;

use std::time::Duration;

use leasehold::{ClientBuilder, QuorumClient};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::inspector::Inspector;

/// Far longer than anything here takes.
const SOON: Duration = Duration::from_secs(30);

/// So many servers, each a process of its own.
async fn servers(count: usize) -> Vec<Server> {
    let mut servers = Vec::new();
    for _ in 0..count {
        servers.push(Server::own().await);
    }
    servers
}

/// Options of a client of all of them, which are new.
fn options(servers: &[Server]) -> ClientBuilder<QuorumClient> {
    QuorumClient::builder(servers.iter().map(Server::url))
        .prefix(servers[0].prefix())
        .settle(Duration::ZERO)
        // A loaded machine is no dead server.
        .command_timeout(Duration::from_secs(2))
}

async fn client(servers: &[Server]) -> QuorumClient {
    options(servers).connect().await.unwrap_or_else(|error| panic!("{error}"))
}

/// Neither a holder nor a waiter is left anywhere: counters and tombstones expire, and the servers' age stays.
async fn until_nothing_is_left(servers: impl IntoIterator<Item = &Server>) {
    for server in servers {
        let mut inspector = Inspector::on(server).await;
        eventually("neither holder nor waiter is left", SOON, async || {
            inspector.left().await.iter().all(|key| key.ends_with(":born"))
        })
        .await;
    }
}
