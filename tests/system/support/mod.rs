//! Helpers and limits that several modules share.

pub(crate) mod addresses;
pub(crate) mod detection;
pub(crate) mod workload;

use std::time::Duration;

use leasehold::{Client, ClientBuilder, Guard, Lock};
use leasehold_testkit::{Sentinel, Server, eventually, scale_timeout};
use tokio::task::JoinHandle;

/// Bounds every wait, so that a test fails instead of hanging.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

/// A lease whose renewals and rechecks come too late to make a test pass.
pub(crate) const LONG: Duration = Duration::from_secs(600);

/// A lease that a test waits for. A renewed hold with this lease survives a stall of about 2 s.
pub(crate) const SHORT: Duration = Duration::from_secs(4);

/// A hold with a [`SHORT`] lease lasts this long only if it is renewed more than once.
pub(crate) const SEVERAL_RENEWALS: Duration = Duration::from_secs(6);

/// Starts a primary with one replica, whose Sentinels do not mistake a stall for a failure.
pub(crate) async fn patient_sentinels() -> Option<Sentinel> {
    Sentinel::builder().replicas(1).down_after(Duration::from_secs(5)).start().await
}

pub(crate) fn builder(url: &str, prefix: &str) -> ClientBuilder {
    Client::builder(url).prefix(prefix)
}

pub(crate) async fn connect(url: &str, prefix: &str) -> Client {
    builder(url, prefix).connect().await.unwrap()
}

pub(crate) async fn finish<T>(what: &str, work: impl Future<Output = T>) -> T {
    let result = tokio::time::timeout(scale_timeout(TIMEOUT), work).await;
    result.unwrap_or_else(|_| panic!("{what} did not finish"))
}

pub(crate) fn spawn_waiter(lock: Lock) -> JoinHandle<Guard> {
    tokio::spawn(async move { lock.acquire().await.unwrap() })
}

/// Returns the number of waiters of `key` that `node` stores.
pub(crate) async fn queue_length(node: &Server, key: &str) -> i64 {
    node.admin().await.call(&["ZCARD", &format!("{{{key}}}:queue")]).await.int()
}

pub(crate) async fn wait_for_queue(node: &Server, key: &str, length: i64) {
    eventually(&format!("{key} has {length} waiters"), TIMEOUT, async || {
        queue_length(node, key).await == length
    })
    .await;
}

pub(crate) async fn exists(node: &Server, key: &str) -> bool {
    node.admin().await.call(&["EXISTS", key]).await.int() == 1
}

/// Waits until the client's only primary is `node`.
pub(crate) async fn wait_for_primary(client: &Client, node: &Server) {
    eventually("the client uses the new primary", TIMEOUT, async || {
        client.primaries().await.is_ok_and(|all| all.len() == 1 && all[0].address() == node.address())
    })
    .await;
}
