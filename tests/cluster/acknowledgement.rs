//! Holds that replicas must acknowledge.

use std::time::Duration;

use leasehold::{Ack, Client, ErrorKind, Guard, Lock, LostReason, Outcome, QuorumClient};
use leasehold_testkit::{Cluster, Failover, Relay, Replicated, Sentinel, Server, eventually, stats};
use leasehold_tests::kinds::KINDS;
use leasehold_tests::{Limited, acquire_free, ms};
use tokio::time::sleep;

use crate::cluster::support::{
    LONG, TIMEOUT, builder, connect, exists, finish, spawn_waiter, wait_for_primary, wait_for_queue,
};
use crate::cluster::workload::Workload;

async fn acknowledged(url: &str, prefix: &str, ack: Ack) -> Client {
    builder(url, prefix).acknowledge(ack).connect().await.unwrap()
}

#[track_caller]
fn assert_unacknowledged(error: &leasehold::Error) {
    assert_eq!(error.kind(), ErrorKind::Unavailable, "{error}");
    assert!(error.to_string().contains("1 of 2 replicas acknowledged"), "{error}");
}

/// Acquires a free lock. Unlike a try, this repeats the request if a busy machine delays its acknowledgement.
async fn acquire(lock: &Lock) -> Guard {
    finish("the acquisition", lock.acquire()).await.unwrap()
}

#[tokio::test]
async fn every_kind_of_hold_is_on_the_replicas_when_it_is_returned() {
    let Some(servers) = Replicated::start(2).await else { return };
    let client = connect(&format!("{}?replicas=2", servers.url()), servers.prefix()).await;
    let mut admin = servers.primary().admin().await;
    for kind in KINDS {
        let handle = kind.handle(&client, &format!("{kind:?}"));
        let before = stats(&mut admin).await.of("wait");
        let hold = handle.acquire().await.unwrap();
        assert!(stats(&mut admin).await.of("wait") > before, "{kind:?}");
        for replica in servers.replicas() {
            assert!(exists(replica, handle.name()).await, "{kind:?}");
        }
        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
    }
    let reader = client.rw_lock("upgraded").unwrap().read().await.unwrap();
    assert!(reader.try_upgrade().await.unwrap().is_ok());
    for replica in servers.replicas() {
        let used = replica.admin().await.call(&["HGET", reader.lock(), "used"]).await.text();
        assert_eq!(used, format!("u{}", 1_u64 << 32), "the replica must have the writer");
    }
    // Otherwise the server would also track the reader's key, and the count below would be 2.
    assert_eq!(reader.release().await.unwrap(), Outcome::Released);
    let latch = client.latch("open").unwrap();
    finish("a wait that stores nothing", latch.wait()).await.unwrap();

    // The renewals on the third connection must not count as changes, and a deletion must.
    let guard = acquire_free(&client.lock("tracked").unwrap().renewed(LONG).unwrap()).await;
    eventually("the key is tracked", TIMEOUT, async || {
        admin.call(&["INFO", "stats"]).await.text().contains("tracking_total_keys:1")
    })
    .await;
    admin.call(&["DEL", guard.lock()]).await;
    assert_eq!(finish("the loss", guard.lost()).await, LostReason::Gone);
}

#[tokio::test]
async fn a_frozen_replica_prevents_every_new_hold() {
    let Some(servers) = Replicated::start(2).await else { return };
    let (url, prefix, primary) = (servers.url(), servers.prefix(), servers.primary());
    let client = acknowledged(&url, prefix, Ack::replicas(2).timeout(ms(200))).await;
    let unacknowledged = builder(&url, prefix).lease(LONG).connect().await.unwrap();
    let (handed_off, shared) =
        (acquire(&client.lock("hand-off").unwrap()).await, client.rw_lock("rw").unwrap());
    let reader = shared.read().await.unwrap();
    servers.replicas()[0].pause().await;

    for kind in KINDS {
        let handle = kind.handle(&client, &format!("{kind:?}")).renewed(LONG);
        assert_unacknowledged(&handle.no_wait().acquire().await.map(drop).unwrap_err());
        eventually("the hold is removed", TIMEOUT, async || !exists(primary, handle.name()).await).await;
    }
    assert_unacknowledged(&reader.try_upgrade().await.unwrap_err());
    let brief = client.lock("hand-off").unwrap().renewed(ms(1_000)).unwrap();
    assert_unacknowledged(&brief.adopt(&handed_off.hand_off().unwrap()).await.unwrap_err());

    // A hand-over was written by another connection, and a repeated request writes nothing.
    let guard = acquire_free(&unacknowledged.lock("job").unwrap()).await;
    let lock = client.lock("job").unwrap().anonymous().renewed(LONG).unwrap();
    let waiter = spawn_waiter(lock.clone());
    wait_for_queue(primary, lock.name(), 1).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    sleep(ms(1_500)).await;
    assert!(!waiter.is_finished(), "the waiter got a guard that no replica has");
    let between_attempts =
        finish("another client", unacknowledged.lock("job").unwrap().acquire()).await.unwrap();
    drop(between_attempts);

    servers.replicas()[0].resume().await;
    assert!(finish("the waiter", waiter).await.unwrap().is_held());
}

#[tokio::test]
async fn a_hold_without_acknowledged_renewals_ends_at_its_old_deadline() {
    let Some(servers) = Replicated::start(2).await else { return };
    let client = acknowledged(&servers.url(), servers.prefix(), Ack::replicas(2).timeout(ms(200))).await;
    let patient =
        builder(&servers.url(), servers.prefix()).lease(LONG).acknowledge(Ack::replicas(2).timeout(TIMEOUT));
    let patient = patient.connect().await.unwrap();
    let released = acquire_free(&patient.lock("released").unwrap()).await;
    let guard = acquire(&client.lock("job").unwrap().renewed(ms(3_000)).unwrap()).await;
    servers.replicas()[0].pause().await;

    assert_unacknowledged(&guard.extend_to(LONG).await.unwrap_err());
    assert!(guard.remaining() < ms(3_000), "the extension must not count");
    let mut states = guard.states();
    assert!(guard.state().is_at_risk() || states.changed().await.unwrap().is_at_risk());
    assert_eq!(finish("the loss", guard.lost()).await, LostReason::Unreachable);

    // A release does not wait behind a `WAIT` of its client.
    let blocked = spawn_waiter(patient.lock("blocked").unwrap());
    let key = format!("{}blocked", servers.prefix());
    eventually("the acquisition waits for the replicas", TIMEOUT, async || {
        exists(servers.primary(), &key).await
    })
    .await;
    assert_eq!(released.release().await.unwrap(), Outcome::Released);
    assert!(!blocked.is_finished());
}

#[tokio::test]
async fn cluster_failovers_give_no_second_holder() {
    let behind = Duration::from_millis(100);
    let Some(cluster) = Cluster::builder().primaries(1).replicas(1).replicas_behind(behind).start().await
    else {
        return;
    };
    let (url, prefix, ack) = (cluster.url(), cluster.prefix(), Ack::replicas(1).timeout(ms(300)));
    let clients = [acknowledged(&url, prefix, ack).await, acknowledged(&url, prefix, ack).await];
    let mut workload = Workload::start(&clients, ms(3_000)).await;
    let [first, second] = cluster.nodes() else { unreachable!() };
    for (fault, old, new) in
        [("forced", first, second), ("partitioned", second, first), ("killed", first, second)]
    {
        workload.wait_for_progress().await;
        let before = acquire(&clients[0].lock(fault).unwrap().renewed(LONG).unwrap()).await;
        match fault {
            "partitioned" => {
                // The old primary keeps granting locks that its replica never receives.
                new.cut_replication().await;
                let error = clients[0].lock("during").unwrap().no_wait().acquire().await.unwrap_err();
                assert!(error.to_string().contains("0 of 1 replicas acknowledged"), "{error}");
            }
            "killed" => old.kill().await,
            _ => {}
        }
        cluster.fail_over(new, Failover::Takeover).await;
        match fault {
            "partitioned" => new.restore_replication().await,
            "killed" => old.restart().await,
            _ => {}
        }
        cluster.wait_until_settled().await;
        wait_for_primary(&clients[1], new).await;
        assert!(clients[1].lock(fault).unwrap().no_wait().acquire().await.is_busy(), "{fault}");
        assert_eq!(before.release().await.unwrap(), Outcome::Released, "{fault}");
    }
    workload.wait_for_progress().await;
    workload.finish().await;
}

/// After `SENTINEL FAILOVER`, the old primary keeps accepting writes that the new one never sees.
#[tokio::test]
async fn sentinel_failover_gives_no_second_holder() {
    let Some(group) = Sentinel::builder().replicas(1).replicas_behind(ms(100)).start().await else { return };
    let (url, prefix, ack) = (group.url(), group.prefix(), Ack::replicas(1).timeout(ms(300)));
    let stale = acknowledged(&group.primary().await.url(), prefix, ack).await;
    let clients = [acknowledged(&url, prefix, ack).await, stale];
    let guard = acquire(&clients[0].lock("job").unwrap().renewed(LONG).unwrap()).await;
    let mut workload = Workload::start(&clients[..1], ms(3_000)).await;
    workload.wait_for_progress().await;

    let new = group.fail_over().await;
    let error = clients[1].lock("only-on-the-old-primary").unwrap().no_wait().acquire().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable, "{error}");
    wait_for_primary(&clients[0], new).await;
    assert!(connect(&url, prefix).await.lock("job").unwrap().no_wait().acquire().await.is_busy());
    group.wait_until_settled().await;
    workload.wait_for_progress().await;
    workload.finish().await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

/// Without `INFO`, the client cannot tell that its connections lead to different servers.
#[tokio::test]
async fn acknowledgement_follows_an_address_to_the_new_primary() {
    let Some(servers) = Replicated::start(1).await else { return };
    let (old, new) = (servers.primary(), &servers.replicas()[0]);
    for server in [old, new] {
        server.admin().await.call(&["ACL", "SETUSER", server.user(), "-info"]).await;
    }
    let relay = Relay::to(old);
    let lock = acknowledged(&relay.url(), servers.prefix(), Ack::replicas(1)).await.lock("job").unwrap();
    assert_eq!(acquire_free(&lock).await.release().await.unwrap(), Outcome::Released);

    new.promote().await;
    old.admin().await.call(&["REPLICAOF", "127.0.0.1", &new.port().to_string()]).await;
    relay.redirect_to(new);
    assert!(exists(new, finish("an acquisition", lock.acquire()).await.unwrap().lock()).await);
}

/// The counter is replicated with the hold, so the clock of the new primary does not matter for the next token.
#[tokio::test]
async fn tokens_rise_on_a_promoted_replica_whose_clock_is_behind() {
    let Some(servers) = Replicated::builder().replicas(1).replicas_behind(ms(10_000)).start().await else {
        return;
    };
    let client = acknowledged(&servers.url(), servers.prefix(), Ack::replicas(1)).await;
    let guard = acquire_free(&client.lock("job").unwrap()).await;
    servers.primary().kill().await;
    let replica = &servers.replicas()[0];
    replica.promote().await;
    let lock = connect(&replica.url(), servers.prefix()).await.lock("job").unwrap();
    let seen = lock.inspect().await.unwrap();
    assert_eq!(seen.held().unwrap().holder().token(), guard.token().sequence());
    assert_eq!(lock.force_release(&seen).await.unwrap(), leasehold::Evicted::Freed);
    assert!(acquire_free(&lock).await.token().sequence() > guard.token().sequence());
}

#[tokio::test]
async fn fsync_needs_a_server_that_writes_to_disk() {
    let server = Server::builder().arg("appendonly", "yes").arg("appendfsync", "always").start().await;
    let connected = builder(&server.url(), server.prefix()).acknowledge(Ack::fsync(0)).connect().await;
    if server.version_number() >= (7, 2) {
        assert!(acquire_free(&connected.unwrap().lock("job").unwrap()).await.is_held());
        server.admin().await.call(&["CONFIG", "SET", "appendonly", "no"]).await;
    }
    let error =
        builder(&server.url(), server.prefix()).acknowledge(Ack::fsync(0)).connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Invalid, "{error}");
    assert!(error.to_string().contains("refuses WAITAOF"), "{error}");
}

#[tokio::test]
async fn meaningless_settings_are_refused_before_connecting() {
    let server = Server::start().await;
    for (ack, message) in [
        (Ack::replicas(0), "0 replicas"),
        (Ack::replicas(1).timeout(ms(10_001)), "at most 10s"),
        (Ack::replicas(1).timeout(Duration::ZERO), "at least 10ms"),
    ] {
        let error = builder(&server.url(), "").acknowledge(ack).connect_lazy().unwrap_err();
        assert!(error.kind() == ErrorKind::Invalid && error.to_string().contains(message), "{error}");
    }
    let error =
        QuorumClient::builder([server.url()]).acknowledge(Ack::replicas(1)).connect().await.unwrap_err();
    assert!(error.to_string().contains("one standalone server per URL"), "{error}");
}
