//! Kills the holder's process and measures how long after its lease expires a waiter acquires the lock. The
//! benchmark mostly sleeps, so all libraries run concurrently, each on its own server.

use std::time::Duration;

use futures_util::future::join_all;
use leasehold_testkit::Server;

use super::drivers::{lock, records, remaining, rounds};
use crate::measure::{Failure, Results, start_server};
use crate::peers::{Driver, LEASEHOLD, Peer, now};

const LEASE: Duration = Duration::from_secs(2);

/// One library's waiting process, and its takeover delays in ms.
struct Successor {
    peer: Peer,
    server: Server,
    waiter: Driver,
    delays: Vec<f64>,
    /// After a failure the library is skipped, because its waiter may still be blocked.
    failed: Option<Failure>,
}

/// Returns the name and the takeover delays in ms of each library.
pub(super) async fn measure(
    peers: &[Peer],
    results: &mut Results,
) -> Result<Vec<(String, Vec<f64>)>, Failure> {
    let mut successors = Vec::new();
    for &peer in peers {
        let server = start_server(results).await;
        match peer.start(&server.admin_url()).await {
            Ok(waiter) => {
                successors.push(Successor { peer, server, waiter, delays: Vec::new(), failed: None });
            }
            Err(reason) => results.missing(peer.name, reason),
        }
    }
    for round in 0..rounds(LEASEHOLD, results) {
        // Kill the holder at a different point of the renewal interval in each round.
        let kill_after = LEASE / 4 + LEASE / 9 * u32::try_from(round)?;
        let mut crashes = Vec::new();
        for successor in successors
            .iter_mut()
            .filter(|successor| successor.failed.is_none() && round < rounds(successor.peer, results))
        {
            // Start all holders before any timing begins, because starting a process would delay the others.
            let holder = successor.peer.connect(&successor.server.admin_url()).await;
            crashes.push(successor.run_round(holder, kill_after));
        }
        join_all(crashes).await;
    }

    let mut all = Vec::new();
    for Successor { peer, delays, failed, .. } in successors {
        if let Some(reason) = failed {
            results.missing(peer.name, reason);
        }
        all.push((peer.name.to_owned(), delays));
    }
    Ok(all)
}

impl Successor {
    async fn run_round(&mut self, holder: Result<Driver, Failure>, kill_after: Duration) {
        match self.takeover_delay(holder, kill_after).await {
            Ok(delays) => self.delays.push(delays),
            Err(reason) => self.failed = Some(reason),
        }
    }

    async fn takeover_delay(
        &mut self,
        holder: Result<Driver, Failure>,
        kill_after: Duration,
    ) -> Result<f64, Failure> {
        let lock = lock(self.peer);
        let mut admin = self.server.admin().await;
        let mut holder = holder?;
        holder.hold(&lock, LEASE).await?;
        let records = records(&mut admin, &lock, LEASE).await?;
        let crash = async {
            tokio::time::sleep(kill_after).await;
            holder.kill().await?;
            let mut expiry = 0;
            for record in &records {
                let ttl = remaining(&mut admin, record).await;
                expiry = expiry.max(now() + u64::try_from(ttl.as_nanos())?);
            }
            Ok(expiry)
        };
        let (acquired, expiry) = tokio::try_join!(self.waiter.hold(&lock, LEASE), crash)?;
        self.waiter.release().await?;
        // The expiry is an estimate. An acquisition slightly before it counts as zero delay.
        Ok(Duration::from_nanos(acquired.saturating_sub(expiry)).as_secs_f64() * 1e3)
    }
}
