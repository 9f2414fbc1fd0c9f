//! Measures how soon a client follows a failover.

use std::time::{Duration, Instant};

use leasehold::{Client, Lock};
use leasehold_testkit::{Cluster, Failover, Sentinel, Server};

use super::probe::time_pairs;
use crate::measure::{Failure, NO_BINARY, Results, Target, percentile};

const FAILOVERS: usize = 3;

const FROZEN_CAUSE: &str =
    "A frozen server keeps its connections open, so only a request's timeout reveals it.";

async fn lock_on(url: &str, prefix: &str) -> Result<Lock, Failure> {
    Ok(Client::builder(url).prefix(prefix).connect().await?.lock("bench")?)
}

/// Measures the time from a replica's promotion until the client has acquired a lock on it.
pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let mut sentinel = Vec::new();
    let mut frozen = Vec::new();
    for _ in 0..results.rounds(FAILOVERS) {
        let group = Sentinel::start(1).await.ok_or(NO_BINARY)?;
        let lock = lock_on(&group.url(), group.prefix()).await?;
        let replica = group.replicas().await[0];
        sentinel.push(time_to_follow(&lock, replica, group.fail_over()).await?);

        let cluster = Cluster::start(1, 1).await.ok_or(NO_BINARY)?;
        let lock = lock_on(&cluster.url(), cluster.prefix()).await?;
        let [primary, replica] = cluster.nodes() else { return Err("two nodes are expected".into()) };
        let fail = async {
            primary.pause().await;
            cluster.fail_over(replica, Failover::Takeover).await;
        };
        frozen.push(time_to_follow(&lock, replica, fail).await?);
    }
    for (label, times, cause) in
        [("`SENTINEL FAILOVER`", sentinel, ""), ("a frozen cluster primary", frozen, FROZEN_CAUSE)]
    {
        let label = format!("First lock on the promoted replica after {label}, worst of {}", times.len());
        results.target(&label, percentile(&times, 100), " s", Target::AtMost(2.0), cause);
    }
    Ok(())
}

async fn time_to_follow(lock: &Lock, replica: &Server, fail_over: impl Future) -> Result<f64, Failure> {
    time_pairs(lock, 100).await?;
    let promotion = async {
        // A Sentinel closes the connections of the replica that it promotes, so each poll uses a new one.
        while !is_primary(replica).await {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        let promoted = Instant::now();
        let mut admin = replica.admin().await;
        loop {
            // Only a client that has followed writes to the promoted server.
            if let Ok(guard) = lock.acquire().await
                && admin.call(&["HEXISTS", guard.lock(), &guard.owner_id()]).await.int() == 1
            {
                return promoted.elapsed();
            }
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    let (elapsed, _) = tokio::join!(tokio::time::timeout(Duration::from_secs(60), promotion), fail_over);
    Ok(elapsed?.as_secs_f64())
}

async fn is_primary(server: &Server) -> bool {
    let Ok(mut connection) = server.login(server.address()).await else { return false };
    let info = connection.try_call(&["INFO", "replication"]).await;
    info.is_ok_and(|info| info.text().contains("role:master"))
}
