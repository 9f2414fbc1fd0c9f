//! Deletes or overwrites a held lock, or flushes the server, and measures how long the holder takes to be
//! notified. The benchmark mostly sleeps, so all libraries run concurrently, each on its own server.

use std::time::Duration;

use futures_util::future::join_all;
use leasehold_testkit::{Admin, Server};

use super::drivers::{CORE, available, lock, records, rounds};
use crate::measure::{Failure, Results, Spread, Target, start_server};
use crate::peers::{Driver, LEASEHOLD, Peer, now};

const LEASE: Duration = Duration::from_secs(3);
const RENEWAL_CAUSE: &str = "detected by the next renewal, up to a third of the lease later";

#[derive(Clone, Copy)]
enum Loss {
    Deleted,
    Overwritten,
    Flushed,
}

const LOSSES: [(Loss, &str); 3] =
    [(Loss::Deleted, "deleted"), (Loss::Overwritten, "overwritten"), (Loss::Flushed, "server flushed")];

/// One library's holder, and its notification latencies in ms for each kind of loss.
struct Holder {
    peer: Peer,
    server: Server,
    driver: Driver,
    latencies: [Vec<f64>; 3],
    /// Set when a notification times out. The remaining rounds are skipped.
    never_notified: bool,
}

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let mut holders = Vec::new();
    for peer in available(results).await {
        let server = start_server(results).await;
        match peer.start(&server.admin_url(), CORE).await {
            Ok(driver) => {
                holders.push(Holder {
                    peer,
                    server,
                    driver,
                    latencies: Default::default(),
                    never_notified: false,
                });
            }
            Err(reason) => results.missing(peer.name, reason),
        }
    }
    let outcomes = join_all(holders.iter_mut().map(|holder| holder.run_rounds(&*results))).await;
    for (holder, outcome) in holders.iter().zip(outcomes) {
        if let Err(reason) = outcome {
            results.missing(holder.peer.name, reason);
        }
    }
    results.line(["library"].into_iter().chain(LOSSES.map(|(_, label)| label)).map(str::to_owned));
    for holder in &holders {
        let name = format!("{} {}", holder.peer.name, holder.driver.version());
        results.line(
            [name]
                .into_iter()
                .chain(holder.latencies.iter().map(|latencies| holder.format_median(latencies))),
        );
    }
    for holder in holders.iter().filter(|holder| holder.peer.name == LEASEHOLD.name) {
        for (latencies, (_, label)) in
            holder.latencies.iter().zip(LOSSES).filter(|(latencies, _)| !latencies.is_empty())
        {
            let latencies = Spread::of(latencies.iter().copied());
            let notes = format!("{:.1} to {:.1}", latencies.min, latencies.max);
            let label = format!("loss notification: {label}");
            results.row(&label, latencies.median, " ms", Target::AtMost(20.0, RENEWAL_CAUSE), &notes);
        }
    }
    Ok(())
}

impl Holder {
    /// Runs all rounds for each kind of loss.
    async fn run_rounds(&mut self, results: &Results) -> Result<(), Failure> {
        let mut admin = self.server.admin().await;
        for (index, (loss, _)) in LOSSES.into_iter().enumerate() {
            // Never flush a server that was given with `--server`.
            if matches!(loss, Loss::Flushed) && self.server.source() == "address" {
                continue;
            }
            for round in 0..rounds(self.peer, results) {
                // Use a different point of the renewal interval in each round, late enough that the client
                // has started tracking the key.
                let after = LEASE / 2 + LEASE / 20 * u32::try_from(round)?;
                let Some(latency) = self.notification_latency(&mut admin, loss, after).await? else {
                    self.never_notified = true;
                    return Ok(());
                };
                self.latencies[index].push(latency);
            }
        }
        Ok(())
    }

    /// Returns the time in ms until the holder was notified, or `None` if it was not within two leases.
    async fn notification_latency(
        &mut self,
        admin: &mut Admin,
        loss: Loss,
        after: Duration,
    ) -> Result<Option<f64>, Failure> {
        let lock = lock(self.peer);
        self.driver.hold(&lock, LEASE).await?;
        let records = records(admin, &lock, LEASE).await?;
        tokio::time::sleep(after).await;
        let started = now();
        match loss {
            Loss::Flushed => {
                admin.call(&["FLUSHALL"]).await;
            }
            Loss::Deleted => {
                for record in &records {
                    admin.call(&["DEL", record]).await;
                }
            }
            Loss::Overwritten => {
                for record in &records {
                    admin.call(&["SET", record, "another owner's", "PX", "30000"]).await;
                }
            }
        }
        let notified = self.driver.lost(LEASE * 2).await?;
        // Releasing a lost lock may fail.
        let _ = self.driver.release().await;
        for record in &records {
            admin.call(&["DEL", record]).await;
        }
        Ok(notified.map(|at| Duration::from_nanos(at.saturating_sub(started)).as_secs_f64() * 1e3))
    }

    fn format_median(&self, latencies: &[f64]) -> String {
        match Spread::of(latencies.iter().copied()).median {
            median if median.is_finite() => format!("{median:.1} ms"),
            _ if self.never_notified => "never".into(),
            _ => "not measured".into(),
        }
    }
}
