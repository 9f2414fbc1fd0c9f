//! Which links of a primary count as replicas with the default options.

use leasehold_testkit::{Replicated, eventually};
use leasehold_tests::acquire_free;

use crate::support::{TIMEOUT, connect};

/// `WAIT` does not say who has answered. With a count of 1, this replica could answer for the one that gets promoted.
#[tokio::test]
async fn a_replica_without_a_port_is_counted() {
    let Some(group) = Replicated::start(2).await else { return };
    if group.primary().lacks("CONFIG SET port", (6, 2)) {
        return;
    }
    group.replicas()[0].close_port().await;
    let mut admin = group.primary().admin().await;
    eventually("the replica has reconnected", TIMEOUT, async || {
        admin.call(&["INFO", "replication"]).await.text().contains("port=0,state=online")
    })
    .await;
    group.wait_until_settled().await;

    let client = connect(&group.url(), group.prefix()).await;
    let _guard = acquire_free(&client.lock("a").unwrap()).await;
    assert_eq!(client.health().await.replicas(), 2);
}
