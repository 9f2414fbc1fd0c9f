//! A cluster that replies `CLUSTERDOWN`, or has lost a primary.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use leasehold::{Ack, ClientBuilder, Lock, Outcome, Topology};
use leasehold_testkit::{Cluster, Direction, Relay, Server, eventually, slot_of};
use leasehold_tests::{acquire_free, ms};
use tokio::time::{sleep, timeout};

use crate::cluster::support::{LONG, TIMEOUT, builder, connect, exists};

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
    let (refused, served) = (client.lock("refused").unwrap(), client.lock("served").unwrap());
    assert_eq!(acquire_free(&served).await.release().await.unwrap(), Outcome::Released);
    sleep(ms(200)).await;
    unassign(node, &refused).await;

    relay.pause(Direction::ToServer);
    tokio::select! {
        _ = async { tokio::join!(biased; refused.acquire(), served.acquire()) } => panic!("the slot is served"),
        () = async {
            sleep(ms(300)).await;
            relay.resume();
            sleep(ms(1_000)).await;
        } => {}
    }
    eventually("no lock is left without a holder", TIMEOUT, async || !exists(node, served.name()).await)
        .await;
}

#[tokio::test]
async fn clusterdown_replies_cause_no_stream_of_connections() {
    let Some(cluster) = Cluster::start(1, 0).await else { return };
    let relay = Relay::to(&cluster.nodes()[0]);
    let lock = through(&relay, &cluster).connect().await.unwrap().lock("a").unwrap();
    drop(acquire_free(&lock).await);
    unassign(&cluster.nodes()[0], &lock).await;
    let (before, started) = (relay.accepted(), Instant::now());
    let callers = join_all((0..4).map(async |_| {
        loop {
            lock.no_wait().acquire().await.unwrap_err();
        }
    }));
    let _ = timeout(ms(4_000), callers).await;
    let (opened, allowed) = (relay.accepted() - before, 20 + 6 * started.elapsed().as_secs());
    assert!(opened as u64 <= allowed, "{opened} connections");
}

async fn connections_received(node: &Server) -> u64 {
    let info = node.admin().await.call(&["INFO", "stats"]).await.text();
    info.lines().find_map(|line| line.strip_prefix("total_connections_received:")?.parse().ok()).unwrap()
}

#[tokio::test]
async fn watching_for_a_failover_reuses_its_connection() {
    let Some(cluster) = Cluster::start(2, 0).await else { return };
    let [failing, other] = cluster.nodes() else { unreachable!() };
    let client = connect(&failing.url(), cluster.prefix()).await;
    drop(acquire_free(&client.lock(&cluster.name_on(failing, "job").await).unwrap()).await);
    let (before, started) = (connections_received(other).await, Instant::now());
    failing.kill().await;
    sleep(ms(4_000)).await;
    let opened = connections_received(other).await - before;
    assert!(opened <= 2 + started.elapsed().as_secs() / 2, "{opened} connections");
}

#[tokio::test]
async fn acknowledgement_connection_is_not_retried_during_an_outage() {
    let Some(cluster) = Cluster::start(1, 1).await else { return };
    let relay = Relay::to(&cluster.nodes()[0]);
    let builder = builder(&relay.url(), cluster.prefix()).topology(Topology::Proxy);
    let client = builder.acknowledge(Ack::replicas(1)).without_push().connect().await.unwrap();
    let guard = client.lock("a").unwrap().acquire().await.unwrap();
    cluster.nodes()[0].kill().await;
    let (before, started) = (relay.accepted(), Instant::now());
    let _ = timeout(ms(3_000), async {
        loop {
            let _ = guard.confirm().await;
        }
    })
    .await;
    let (attempts, allowed) = (relay.accepted() - before, 10 + 2 * started.elapsed().as_secs());
    assert!(attempts as u64 <= allowed, "{attempts} attempts");
}
