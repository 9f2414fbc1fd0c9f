//! A cluster that replies `CLUSTERDOWN`.

use std::time::Duration;

use leasehold::{ClientBuilder, Lock, Outcome};
use leasehold_testkit::{Cluster, Direction, Relay, Server, eventually, slot_of};
use leasehold_tests::{acquire_free, ms};
use tokio::time::sleep;

use crate::support::{LONG, TIMEOUT, builder, exists};

/// Returns a builder for a cluster with one primary, which is behind `relay`.
fn through(relay: &Relay, cluster: &Cluster) -> ClientBuilder {
    let address = relay.address();
    builder(&relay.url(), cluster.prefix()).lease(LONG).map_address(move |_| address.clone())
}

/// Makes `node` reply `CLUSTERDOWN` for the slot of `lock`.
async fn unassign(node: &Server, lock: &Lock) {
    let slot = slot_of(lock.name()).to_string();
    assert_eq!(node.admin().await.call(&["CLUSTER", "DELSLOTS", &slot]).await.error(), None);
}

/// fred closes the connection at the first call's reply, and gives that error to the second call too.
#[tokio::test]
async fn call_behind_a_clusterdown_reply_is_cleaned_up() {
    let Some(cluster) = Cluster::start(1, 0).await else { return };
    let node = &cluster.nodes()[0];
    let relay = Relay::to(node);
    // The calls are cancelled before they are retried.
    let slow = Duration::from_secs(10);
    let builder = through(&relay, &cluster).retry(slow, slow, Duration::ZERO).command_timeout(slow);
    let client = builder.connect().await.unwrap();
    let refused = client.lock("refused").unwrap();
    let served = client.lock("served").unwrap();
    assert_eq!(acquire_free(&served).await.release().await.unwrap(), Outcome::Released);
    eventually("both connections are open", TIMEOUT, async || {
        node.admin().await.call(&["CLIENT", "LIST"]).await.text().matches("name=leasehold-").count() >= 2
    })
    .await;
    unassign(node, &refused).await;

    relay.pause(Direction::ToServer);
    tokio::select! {
        _ = async { tokio::join!(biased; refused.acquire(), served.acquire()) } => panic!("the slot is served"),
        () = async {
            sleep(ms(300)).await;
            let before = relay.conns();
            relay.resume();
            eventually("fred hangs up", TIMEOUT, async || before.iter().any(|old| !old.is_open())).await;
        } => {}
    }
    eventually("no lock is left without a holder", TIMEOUT, async || !exists(node, served.name()).await)
        .await;
}
