//! Lets a suite adapt to the topology that `LEASEHOLD_TEST_TOPOLOGY` selects.

use std::time::Duration;

use leasehold_testkit::{Admin, Server, TestTopology, eventually, skip_optional, stats};

/// The topologies in which a script can use only one hash tag, and a grant is always claimed before it is used.
pub const SHARDED: &[TestTopology] = &[TestTopology::Cluster, TestTopology::Proxy];

/// Every topology other than a standalone server.
pub const NOT_STANDALONE: &[TestTopology] =
    &[TestTopology::Sentinel, TestTopology::Cluster, TestTopology::Proxy];

/// The in-memory backend, which has no server.
pub const MEMORY: &[TestTopology] = &[TestTopology::Memory];

/// Returns whether the tests run on the in-memory backend.
#[must_use]
pub fn is_memory() -> bool {
    TestTopology::selected() == TestTopology::Memory
}

/// Returns whether the tests run on a cluster.
#[must_use]
pub fn is_cluster() -> bool {
    TestTopology::selected() == TestTopology::Cluster
}

/// Returns whether the tests run on one of the [`SHARDED`] topologies.
#[must_use]
pub fn is_sharded() -> bool {
    SHARDED.contains(&TestTopology::selected())
}

/// Returns `true` and prints a notice if the tests run on one of `topologies`. The test should then return.
#[must_use]
pub fn skip_on(topologies: &[TestTopology], reason: &str) -> bool {
    let topology = TestTopology::selected();
    if topologies.contains(&topology) {
        skip_optional(&format!("on {topology:?}, {reason}"));
    }
    topologies.contains(&topology)
}

/// Returns `name`. On a [`SHARDED`] topology, puts it into the slot of the lock `a` by adding that lock's hash tag.
#[must_use]
pub fn beside_a(server: &Server, name: &str) -> String {
    if is_sharded() { format!("{name}{{{}a}}", server.prefix()) } else { name.to_owned() }
}

/// On a cluster, waits until the clients have stopped opening connections, subscribing and rechecking.
///
/// A cluster client connects to a node at its first use, and subscribes and rechecks after it has joined a queue. A test
/// that counts commands must let that finish first.
pub async fn until_quiet(admin: &mut Admin) {
    eventually("the clients are quiet", Duration::from_secs(30), async || {
        if !is_cluster() {
            return true;
        }
        let before = stats(admin).await;
        tokio::time::sleep(Duration::from_millis(400)).await;
        let calls = stats(admin).await - before;
        calls.iter().all(|(command, _)| matches!(command, "info" | "ping" | "pubsub|shardnumsub"))
    })
    .await;
}
