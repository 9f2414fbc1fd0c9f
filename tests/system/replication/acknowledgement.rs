//! Holds that replicas must acknowledge.

use std::time::Duration;

use leasehold::{Ack, Client, ErrorKind, Guard, Lock, LostReason, Outcome, QuorumClient};
use leasehold_testkit::{Cluster, Failover, Relay, Replicated, Server, eventually, stats};
use leasehold_tests::kinds::KINDS;
use leasehold_tests::ms;

use crate::support::workload::Workload;
use crate::support::{LONG, TIMEOUT, builder, connect, exists, finish, wait_for_primary};

async fn acknowledged(url: &str, prefix: &str, ack: Ack) -> Client {
    builder(url, prefix).acknowledge(ack).connect().await.unwrap()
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
    let guard = acquire(&client.lock("tracked").unwrap().renewed(LONG).unwrap()).await;
    eventually("the key is tracked", TIMEOUT, async || {
        admin.call(&["INFO", "stats"]).await.text().contains("tracking_total_keys:1")
    })
    .await;
    admin.call(&["DEL", guard.lock()]).await;
    assert_eq!(finish("the loss", guard.lost()).await, LostReason::Gone);
}

#[tokio::test]
async fn cluster_failovers_give_no_second_holder() {
    let behind = Duration::from_millis(100);
    let Some(cluster) = Cluster::builder().primaries(1).replicas(1).replicas_behind(behind).start().await
    else {
        return;
    };
    let url = cluster.url();
    let prefix = cluster.prefix();
    let ack = Ack::replicas(1).timeout(ms(300));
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
        let rival = clients[1].lock(fault).unwrap().no_wait();
        // A try reports a busy lock only if the replica acknowledges a write in time.
        eventually(&format!("the lock {fault} is busy"), TIMEOUT, async || {
            rival.acquire().await.expect_err(fault).busy().is_some()
        })
        .await;
        assert_eq!(before.release().await.unwrap(), Outcome::Released, "{fault}");
    }
    workload.wait_for_progress().await;
    workload.finish().await;
}

/// Without `INFO`, the client cannot tell that its connections lead to different servers.
#[tokio::test]
async fn acknowledgement_follows_an_address_to_the_new_primary() {
    let Some(servers) = Replicated::start(1).await else { return };
    let old = servers.primary();
    let new = &servers.replicas()[0];
    for server in [old, new] {
        server.admin().await.call(&["ACL", "SETUSER", server.user(), "-info"]).await;
    }
    let relay = Relay::to(old);
    let lock = acknowledged(&relay.url(), servers.prefix(), Ack::replicas(1)).await.lock("job").unwrap();
    assert_eq!(acquire(&lock).await.release().await.unwrap(), Outcome::Released);

    new.promote().await;
    old.admin().await.call(&["REPLICAOF", "127.0.0.1", &new.port().to_string()]).await;
    relay.redirect_to(new);
    assert!(exists(new, finish("an acquisition", lock.acquire()).await.unwrap().lock()).await);
}

#[tokio::test]
async fn fsync_needs_a_server_that_writes_to_disk() {
    let server = Server::builder().arg("appendonly", "yes").arg("appendfsync", "always").start().await;
    let connected = builder(&server.url(), server.prefix()).acknowledge(Ack::fsync(0)).connect().await;
    if server.version_number() >= (7, 2) {
        assert!(acquire(&connected.unwrap().lock("job").unwrap()).await.is_held());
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
