//! Deletes a held lock and measures how long the holder takes to be notified. The benchmark mostly sleeps, so all
//! libraries run concurrently, each on its own server.

use std::time::Duration;

use futures_util::future::join_all;
use leasehold_testkit::Server;

use super::drivers::{lock, records, rounds};
use crate::measure::{Failure, Results, start_server};
use crate::peers::{Peer, now};

const LEASE: Duration = Duration::from_secs(3);

/// Returns each library's notification latencies in ms. They are empty if it reports nothing within two leases.
pub(super) async fn measure(peers: &[Peer], results: &mut Results) -> Vec<Result<Vec<f64>, Failure>> {
    let mut holders = Vec::new();
    for &peer in peers {
        holders.push(latencies(peer, start_server(results).await, rounds(peer, results)));
    }
    join_all(holders).await
}

async fn latencies(peer: Peer, server: Server, rounds: usize) -> Result<Vec<f64>, Failure> {
    let mut driver = peer.connect(&server.admin_url()).await?;
    let mut admin = server.admin().await;
    let lock = lock(peer);
    let mut latencies = Vec::new();
    for _ in 0..rounds {
        driver.hold(&lock, LEASE).await?;
        let records = records(&mut admin, &lock, LEASE).await?;
        // A random point of the renewal interval, late enough that a client tracks the key.
        tokio::time::sleep(LEASE.mul_f64(0.4 + fastrand::f64() / 2.0)).await;
        let deleted = now();
        for record in &records {
            admin.call(&["DEL", record]).await;
        }
        let Some(notified) = driver.lost(LEASE * 2).await? else { return Ok(Vec::new()) };
        latencies.push(Duration::from_nanos(notified.saturating_sub(deleted)).as_secs_f64() * 1e3);
        // Releasing a lost lock may fail.
        let _ = driver.release().await;
    }
    Ok(latencies)
}
