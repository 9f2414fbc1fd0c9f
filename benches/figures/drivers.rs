//! Helpers for the benchmarks that run each library in a driver process.

use std::time::Duration;

use leasehold_testkit::{Admin, Sentinel, Server, keys};

use crate::measure::{Failure, Results};
use crate::peers::{LEASEHOLD, Peer, peers};

/// Returns the libraries that could be installed, including this one, and records the others as missing.
pub(super) async fn available(results: &mut Results) -> Vec<Peer> {
    let mut available = Vec::new();
    for peer in peers() {
        match peer.prepare().await {
            Ok(()) => available.push(peer),
            Err(reason) => results.missing(peer.name, reason),
        }
    }
    available
}

/// Returns a lock name for the library. The brackets keep one name from being a substring of another.
pub(super) fn lock(peer: Peer) -> String {
    format!("<{}>", peer.name)
}

/// Returns the number of rounds. Peers get fewer, because their results need only millisecond precision.
pub(super) fn rounds(peer: Peer, results: &Results) -> usize {
    results.rounds(if peer.name == LEASEHOLD.name { 5 } else { 3 })
}

/// Returns the keys that represent a held lock: those that contain its name and expire within the lease.
pub(super) async fn records(admin: &mut Admin, lock: &str, lease: Duration) -> Result<Vec<String>, Failure> {
    let mut records = Vec::new();
    for key in keys(admin).await.into_iter().filter(|key| key.contains(lock)) {
        let ttl = remaining(admin, &key).await;
        if !ttl.is_zero() && ttl <= lease {
            records.push(key);
        }
    }
    if records.is_empty() { Err(format!("{lock} is held, and has no record").into()) } else { Ok(records) }
}

/// Returns a key's remaining time to live.
pub(super) async fn remaining(admin: &mut Admin, key: &str) -> Duration {
    Duration::from_millis(u64::try_from(admin.call(&["PTTL", key]).await.int()).unwrap_or(0))
}

/// Returns the deployment's URL for the user with all permissions, who exists on the nodes and on the Sentinels.
pub(super) fn sentinel_url(group: &Sentinel) -> Result<String, Failure> {
    let node = group.nodes()[0].admin_url();
    let (login, _) = node.trim_start_matches("redis://").split_once('@').ok_or("no login")?;
    let (user, password) = login.split_once(':').ok_or("no password")?;
    let sentinels: Vec<_> = group.sentinels().iter().map(Server::address).collect();
    Ok(format!(
        "redis-sentinel://{login}@{}?sentinelServiceName={}&sentinelUsername={user}&sentinelPassword={password}",
        sentinels.join(","),
        Sentinel::SERVICE
    ))
}
