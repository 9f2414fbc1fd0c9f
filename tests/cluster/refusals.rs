//! Errors and health checks while a server replies but cannot grant locks: it is a replica, is full, or lacks replicas.

use std::time::Duration;

use leasehold::{Ack, Client, ErrorKind, Outcome, QuorumClient};
use leasehold_testkit::{Replicated, Server, eventually, stats};
use leasehold_tests::ms;

use crate::cluster::support::{LONG, TIMEOUT, builder, connect, exists, finish};

async fn acknowledged(servers: &Replicated) -> Client {
    let client = builder(&servers.url(), servers.prefix()).lease(LONG);
    client.acknowledge(Ack::replicas(1).timeout(ms(200))).connect().await.unwrap()
}

async fn configure(server: &Server, name: &str, value: &str) {
    assert_eq!(server.admin().await.call(&["CONFIG", "SET", name, value]).await.error(), None);
}

async fn assert_not_ready(client: &Client, reason: &str) {
    eventually(reason, TIMEOUT, async || {
        let health = client.health().await;
        assert!(!health.is_ready(), "{health}");
        health.is_reachable() && health.error().is_some() && health.to_string().contains(reason)
    })
    .await;
}

async fn wait_until_ready(client: &Client) {
    eventually("the client is ready", TIMEOUT, async || client.health().await.is_ready()).await;
}

#[tokio::test]
async fn health_names_the_reason_why_no_lock_can_be_acquired() {
    let Some(servers) = Replicated::start(1).await else { return };
    let (primary, replica) = (servers.primary(), &servers.replicas()[0]);
    assert_not_ready(&connect(&replica.url(), servers.prefix()).await, "READONLY").await;

    let client = connect(&servers.url(), servers.prefix()).await;
    for (setting, value, reason) in [("maxmemory", "1", "OOM"), ("min-replicas-to-write", "2", "NOREPLICAS")]
    {
        configure(primary, setting, value).await;
        assert_not_ready(&client, reason).await;
        configure(primary, setting, "0").await;
        wait_until_ready(&client).await;
    }

    let client = acknowledged(&servers).await;
    wait_until_ready(&client).await;
    replica.pause().await;
    assert_not_ready(&client, "0 of 1 replicas acknowledged").await;
    replica.resume().await;
    wait_until_ready(&client).await;
    assert_eq!(primary.admin().await.call(&["DBSIZE"]).await.int(), 0);
}

#[tokio::test]
async fn a_quorum_is_ready_while_a_majority_accepts_writes() {
    let servers = [Server::dedicated().await, Server::dedicated().await, Server::dedicated().await];
    let client = QuorumClient::builder(servers.iter().map(Server::url)).prefix(servers[0].prefix());
    let client = client.command_timeout(TIMEOUT).connect().await.unwrap();
    configure(&servers[0], "maxmemory", "1").await;
    eventually("two servers suffice", TIMEOUT, async || client.health().await.is_ready()).await;
    configure(&servers[1], "maxmemory", "1").await;
    let health = client.health().await;
    assert!(health.is_reachable() && !health.is_ready() && health.to_string().contains("OOM"), "{health}");
}

#[tokio::test]
async fn a_contender_is_not_told_busy_while_a_required_replica_is_missing() {
    let Some(servers) = Replicated::start(1).await else { return };
    let (contender, replica) = (acknowledged(&servers).await, &servers.replicas()[0]);
    let patient = builder(&servers.url(), servers.prefix()).lease(LONG);
    let patient = patient.acknowledge(Ack::replicas(1).timeout(TIMEOUT)).connect().await.unwrap();
    replica.pause().await;
    // Its hold is on the primary, but it has no guard.
    let first = crate::cluster::support::spawn_waiter(patient.lock("{a}").unwrap());
    let lock = contender.lock("{a}").unwrap();
    eventually("the primary has the hold", TIMEOUT, async || exists(servers.primary(), lock.name()).await)
        .await;
    for error in [
        lock.no_wait().acquire().await.unwrap_err(),
        lock.max_wait(ms(1_000)).acquire().await.unwrap_err(),
        contender.all(["{a}", "{a}b"]).unwrap().no_wait().acquire().await.unwrap_err(),
    ] {
        assert!(
            error.kind() == ErrorKind::Unavailable && error.to_string().contains("0 of 1 replicas"),
            "{error}"
        );
    }

    replica.resume().await;
    let _guard = finish("the first client", first).await.unwrap();
    eventually("the lock is busy", TIMEOUT, async || {
        lock.no_wait().acquire().await.is_err_and(|error| error.busy().is_some())
    })
    .await;
}

#[tokio::test]
async fn a_replica_never_reports_a_lock_as_busy() {
    let Some(servers) = Replicated::start(1).await else { return };
    let replica = &servers.replicas()[0];
    let holder = builder(&servers.url(), servers.prefix()).lease(LONG).connect().await.unwrap();
    let misdirected =
        builder(&replica.url(), servers.prefix()).retry(ms(1), ms(5), ms(1)).connect().await.unwrap();
    let _holds = (
        holder.lock("lock").unwrap().acquire().await.unwrap(),
        holder.semaphore("permits", 1).unwrap().acquire().await.unwrap(),
    );
    let last = format!("{}permits", servers.prefix());
    eventually("the replica has the holds", TIMEOUT, async || exists(replica, &last).await).await;
    for error in [
        misdirected.lock("lock").unwrap().no_wait().acquire().await.unwrap_err(),
        misdirected.semaphore("permits", 1).unwrap().no_wait().acquire().await.unwrap_err(),
        misdirected.all(["lock", "other"]).unwrap().no_wait().acquire().await.unwrap_err(),
    ] {
        assert_eq!(error.kind(), ErrorKind::Unavailable, "{error}");
    }
}

#[tokio::test]
async fn a_minimum_hold_time_is_released_only_when_the_replicas_have_it() {
    let Some(servers) = Replicated::start(1).await else { return };
    let (client, replica) = (acknowledged(&servers).await, &servers.replicas()[0]);
    let lock = client.lock("a").unwrap().fixed(LONG).unwrap().min_hold(LONG * 4).unwrap();
    let guard = finish("the acquisition", lock.acquire()).await.unwrap();
    replica.cut_replication().await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Unknown);
    replica.restore_replication().await;

    let lock = client.lock("b").unwrap().fixed(LONG).unwrap().min_hold(LONG * 4).unwrap();
    let outcome = finish("the acquisition", lock.acquire()).await.unwrap().release().await.unwrap();
    assert_eq!(outcome, Outcome::Released);
    servers.primary().kill().await;
    replica.promote().await;
    let remaining = replica.admin().await.call(&["PTTL", lock.name()]).await.int();
    assert!(Duration::from_millis(remaining.unsigned_abs()) > LONG * 3, "{remaining}");
}

#[tokio::test]
async fn an_adoption_outlasts_a_stalled_replica() {
    let Some(servers) = Replicated::start(1).await else { return };
    let (client, replica) = (acknowledged(&servers).await, &servers.replicas()[0]);
    let lock = client.lock("a").unwrap();
    let hand_off = finish("the acquisition", lock.acquire()).await.unwrap().hand_off().unwrap();
    let mut admin = servers.primary().admin().await;
    let before = stats(&mut admin).await.of("wait");
    replica.pause().await;
    let adoption = tokio::spawn(async move { lock.adopt(&hand_off).await });
    eventually("it has been tried more than three times", TIMEOUT, async || {
        adoption.is_finished() || stats(&mut admin).await.of("wait") > before + 4
    })
    .await;
    replica.resume().await;
    assert!(finish("the adoption", adoption).await.unwrap().unwrap().is_held());
}
