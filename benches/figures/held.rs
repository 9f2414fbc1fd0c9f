//! Holds and renews a million locks in one client, and measures the memory per lock.

use std::ops::Range;
use std::time::Duration;

use futures_util::TryStreamExt as _;
use futures_util::future::try_join_all;
use futures_util::stream::FuturesUnordered;
use leasehold::{Client, Guard};
use tokio::time::sleep;

use crate::measure::Better::Lower;
use crate::measure::{Failure, Results, Table, format_number, info, resident_bytes, start_server};

/// Twice the default, so that the renewals of a million locks leave the server time for other calls.
const LEASE: Duration = Duration::from_secs(60);
const BATCH: u32 = 1_000;

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let mut admin = server.admin().await;
    let (count, lease) = if results.quick { (3_000, LEASE / 20) } else { (1_000_000, LEASE) };
    // No token counter expires during the run, so the memory includes one per lock.
    let builder =
        Client::builder(&server.url()).prefix(server.prefix()).keep_counters(Duration::from_secs(3_600));
    let client = builder.lease(lease).command_timeout(Duration::from_secs(10)).connect().await?;
    // Warm up, so that fixed allocations are not counted as memory per lock.
    let warm_up = acquire_range(&client, "batch", 0..BATCH).await?;
    try_join_all(warm_up.into_iter().map(Guard::release)).await?;
    let resident = resident_bytes();
    let memory = info(&mut admin).await.memory;

    let mut guards = Vec::new();
    for from in (0..count).step_by(BATCH as usize) {
        guards.extend(acquire_range(&client, "order", from..from + BATCH).await?);
    }
    // After the early first renewals, each lock is renewed once in any third of the lease.
    sleep(Duration::from_secs(2) + lease / 3).await;
    let memory = info(&mut admin).await.memory - memory;
    if !guards.iter().all(|guard| guard.is_held()) {
        return Err("a lock was lost".into());
    }
    let per_lock = [resident_bytes() - resident, memory].map(|bytes| bytes / f64::from(count));
    let mut table = Table::new("Held locks", &[("Client memory", "B", Lower), ("Server memory", "B", Lower)]);
    table.push(&format_number(count.into()), per_lock);
    results.table("held", table);
    // Releasing them would only prolong the run. The server ends with this process.
    std::mem::forget(guards);
    Ok(())
}

/// Acquires a range of locks without spawning tasks. tokio aligns tasks to 128 bytes and glibc does not reuse
/// the resulting gaps, which would make up a third of the measured memory.
pub(super) async fn acquire_range(
    client: &Client,
    name: &str,
    numbers: Range<u32>,
) -> Result<Vec<Guard>, Failure> {
    let acquire = async |number: u32| client.lock(&format!("{name}:{number:07}"))?.acquire().await;
    Ok(numbers.map(acquire).collect::<FuturesUnordered<_>>().try_collect().await?)
}
