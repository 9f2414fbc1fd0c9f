//! A primary and its replica.

use std::time::Duration;

use leasehold_model::compare::{Pair, START, start};
use leasehold_model::{Mode, Output, Reply};
use leasehold_testkit::scale_timeout;
use tokio::time::timeout;

use super::Steps as _;
use super::generate::{DATA, EXPIRY, Random};
use super::{Seen, int};

const KEYS: &[&str] = &["a", "b", "c", "d"];

/// Waits until both replicas have applied and acknowledged everything.
async fn catch_up(primary: &mut Pair<'_>, replica: &mut Pair<'_>) {
    for change in primary.model.take_changes() {
        let offset = change.offset;
        replica.model.apply(change);
        primary.model.acknowledge("replica", Some(offset));
    }
    // A message is replicated like a write, and changes no key.
    primary.admin.call(&["PUBLISH", "unused", ""]).await;
    let acknowledged = primary.admin.call(&["WAIT", "1", "0"]);
    let count = timeout(scale_timeout(Duration::from_secs(30)), acknowledged).await;
    assert_eq!(count, Ok(Reply::Int(1)), "the replica acknowledges");
}

#[tokio::test]
async fn replication_and_wait_agree() {
    let mut random = Random::new();
    let Some((server, clock)) = start().await else { return };
    // Replication times out if the clock jumps while it runs.
    clock.freeze(START);
    let follower = server.replica_with_clock(&clock).await;
    let mut primary = Pair::new(&server, Some(&clock), Mode::Standalone).await;
    let mut replica = Pair::new(&follower, Some(&clock), Mode::Standalone).await;
    replica.model.set_replica(true);
    primary.model.acknowledge("replica", Some(0));
    primary.connect(1..=3).await;
    replica.connect([1]).await;
    let mut seen = Seen::default();
    for _ in 0..20 {
        for _ in 0..20 {
            primary.send(1, random.request(&[DATA, DATA, EXPIRY], KEYS)).await;
        }
        let micros = random.pick(&[0, 1_000, 5_000]);
        primary.advance(micros).await;
        replica.advance(micros).await;
        catch_up(&mut primary, &mut replica).await;
        assert_eq!(primary.call(1, "WAIT 1 0").await, int(1));
        for _ in 0..20 {
            seen.add(replica.send(1, random.request(&[DATA, DATA, EXPIRY], KEYS)).await);
        }
        replica.finish().await;
    }
    seen.assert_includes(&["READONLY"]);
    replica.call(1, "WAIT 1 0").await;
    replica.call(1, "FLUSHALL").await;

    follower.pause().await;
    primary.call(1, "SET a unacknowledged").await;
    assert_eq!(primary.call(1, "WAIT 0 0").await, int(0));
    assert_eq!(primary.call(1, "WAIT 1 50").await, []);
    assert_eq!(primary.advance(50_000).await, []);
    assert_eq!(primary.advance(1_000).await, int(0));
    // `WAIT` covers the writes of all clients up to this client's previous command, even if that was a read.
    assert_eq!(primary.call(3, "WAIT 1 0").await, int(1));
    primary.call(2, "GET a").await;
    assert_eq!(primary.call(2, "WAIT 1 0").await, []);
    follower.resume().await;
    catch_up(&mut primary, &mut replica).await;
    assert_eq!(primary.settle("the replica resumes").await, int(1));

    assert_eq!(primary.call(1, "WAIT 2 0").await, []);
    follower.promote().await;
    primary.admin.call(&["REPLICAOF", "127.0.0.1", &follower.port().to_string()]).await;
    primary.model.set_replica(true);
    assert_eq!(primary.settle("the demotion").await.last(), Some(&Output::Closed));
    primary.call(2, "SET a refused").await;
}
