//! Errors and health checks while a server replies but cannot grant locks: it is a replica, is full, or lacks replicas.

use leasehold::{Ack, Client, ErrorKind};
use leasehold_testkit::{Replicated, Server, eventually};
use leasehold_tests::ms;

use crate::support::{LONG, TIMEOUT, builder, connect, exists};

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
    let primary = servers.primary();
    let replica = &servers.replicas()[0];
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
