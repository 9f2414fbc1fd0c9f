//! Measures the server, the drivers and another service during a sale.

use std::time::Duration;

use leasehold::Client;
use leasehold_testkit::Server;
use tokio::task::JoinSet;
use tokio::time::{Instant, interval_at, sleep, sleep_until, timeout};

use super::settings::TAG;
use crate::measure::{info, peak_resident_bytes, percentile, process_cpu_time};

/// The interval between the other service's pairs, and the time after which it abandons one.
const OTHER_INTERVAL: Duration = Duration::from_millis(10);
const OTHER_LIMIT: Duration = Duration::from_secs(5);
/// Drivers that together use more memory are killed.
pub(super) const MAX_MEGABYTES: f64 = 6_000.0;

/// Returns the server's use of a core between two times, in percent. It is NaN if the server does not reply.
pub(super) async fn server_cpu(server: &Server, from: Instant, until: Instant) -> f64 {
    let mut admin = server.admin().await;
    let mut sample = async |at| {
        sleep_until(at).await;
        let used = timeout(OTHER_LIMIT, info(&mut admin)).await.map_or(f64::NAN, |info| info.cpu_time);
        // A server that is behind replies late.
        (used, Instant::now())
    };
    let (before, started) = sample(from).await;
    let (after, ended) = sample(until).await;
    100.0 * (after - before) / (ended - started).as_secs_f64()
}

/// Starts pairs on free locks at a fixed rate, and returns the p99 of their times in milliseconds. A pair that fails
/// counts with its time until then.
pub(super) async fn free_lock_p99(client: &Client, from: Instant, until: Instant) -> f64 {
    let mut pairs = JoinSet::new();
    let mut ticks = interval_at(from, OTHER_INTERVAL);
    while ticks.tick().await < until {
        let lock = client.lock(&format!("{TAG}other-{}", pairs.len()));
        pairs.spawn(async move {
            let started = Instant::now();
            let _ = timeout(OTHER_LIMIT, async { lock?.acquire().await?.release().await }).await;
            started.elapsed().as_secs_f64() * 1e3
        });
    }
    percentile(&pairs.join_all().await, 99)
}

/// Returns the processes' use of a core between two times, in percent.
pub(super) async fn client_cpu(processes: &[u32], from: Instant, until: Instant) -> f64 {
    let sample = async |at| {
        sleep_until(at).await;
        processes.iter().copied().map(process_cpu_time).sum::<f64>()
    };
    let before = sample(from).await;
    100.0 * (sample(until).await - before) / (until - from).as_secs_f64()
}

/// Returns the sum of the processes' peak resident memory.
pub(super) fn peak_megabytes(processes: &[u32]) -> f64 {
    processes.iter().copied().map(peak_resident_bytes).sum::<f64>() / 1e6
}

pub(super) async fn until_too_large(processes: &[u32]) {
    while peak_megabytes(processes) < MAX_MEGABYTES {
        sleep(Duration::from_millis(200)).await;
    }
}
