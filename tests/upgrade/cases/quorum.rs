//! A lock on three independent servers.

use std::time::Duration;

use leasehold_testkit::{Server, eventually};

use super::{LEASE, TIMEOUT, first, second, within_timeout};

/// Runs `test` with a quorum client of each version.
async fn with_quorum(test: impl AsyncFnOnce(first::Lock, second::Lock, &[Server])) {
    let servers = [Server::dedicated().await, Server::dedicated().await, Server::dedicated().await];
    let prefix = servers[0].prefix();
    let a = first::connection::QuorumClient::builder(servers.iter().map(Server::url)).prefix(prefix);
    // The order of the URLs must not decide on which server the waiters queue.
    let b = second::connection::QuorumClient::builder(servers.iter().rev().map(Server::url)).prefix(prefix);
    let a = a.lease(LEASE).settle(Duration::ZERO).command_timeout(TIMEOUT).connect().await.unwrap();
    let b = b.lease(LEASE).settle(Duration::ZERO).command_timeout(TIMEOUT).connect().await.unwrap();
    within_timeout(test(a.lock("job").unwrap(), b.lock("job").unwrap(), &servers)).await;
    tokio::join!(a.close_within(TIMEOUT), b.close_within(TIMEOUT));
}

/// Waits until every server has `key`, because an acquisition returns as soon as a majority has voted.
async fn wait_for_votes(servers: &[Server], key: &str) {
    for server in servers {
        let mut admin = server.admin().await;
        let has_voted = async || admin.call(&["EXISTS", key]).await.int() == 1;
        eventually("the server has voted", TIMEOUT, has_voted).await;
    }
}

#[tokio::test]
async fn a_majority_excludes_the_other_version_and_hands_over_to_it() {
    with_quorum(async |lock_a, lock_b, servers| {
        let guard = lock_a.acquire().await.unwrap();
        wait_for_votes(servers, lock_a.name()).await;
        let token = guard.token().sequence();
        assert_fails!(lock_b.no_wait().acquire().await, second::Busy);
        assert_eq!(lock_b.inspect().await.unwrap().held().unwrap().holder().owner(), guard.owner_id());
        guard.confirm().await.unwrap();

        let waiter = tokio::spawn(async move { lock_b.acquire().await.unwrap() });
        let is_queued = async || lock_a.inspect().await.unwrap().held().unwrap().waiters() == 1;
        eventually("the waiter is queued", TIMEOUT, is_queued).await;
        assert_eq!(guard.release().await.unwrap(), first::Outcome::Released);
        let guard = waiter.await.unwrap();
        assert!(guard.token().sequence() > token);
        assert_fails!(lock_a.no_wait().acquire().await, first::Busy);
    })
    .await;
}

/// A version that did not recognize the other's record would reset it, and the servers would never settle.
#[tokio::test]
async fn both_versions_keep_one_record_of_a_servers_age() {
    with_quorum(async |lock_a, lock_b, servers| {
        let key = format!("{}leasehold:born", servers[0].prefix());
        let guard = lock_a.acquire().await.unwrap();
        wait_for_votes(servers, lock_a.name()).await;
        let mut records = Vec::new();
        for server in servers {
            records.push(server.admin().await.call(&["GET", &key]).await);
        }

        assert_eq!(guard.release().await.unwrap(), first::Outcome::Released);
        let _guard = lock_b.acquire().await.unwrap();
        for (server, record) in servers.iter().zip(records) {
            let mut admin = server.admin().await;
            assert_eq!(admin.call(&["KEYS", "*born*"]).await.texts(), [&*key]);
            assert_eq!(admin.call(&["GET", &key]).await, record);
        }
    })
    .await;
}
