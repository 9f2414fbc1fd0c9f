//! Holds and renews more and more locks in one client. Measures the time and memory per lock.
//!
//! A figure in × is the time of an operation, divided by its time on an empty server. *In bulk* means one more batch of
//! locks. *Another pair* is a pair on a free lock by the same client.

use std::ops::Range;
use std::time::{Duration, Instant};

use futures_util::TryStreamExt as _;
use futures_util::future::try_join_all;
use futures_util::stream::FuturesUnordered;
use leasehold::{Client, Guard};
use leasehold_testkit::Server;
use tokio::time::sleep;

use super::probe::{counts, growth, slowdown, typical_pair};
use crate::measure::Better::Lower;
use crate::measure::{Failure, Results, Table, Target, cpu_time, float, info, resident_bytes, start_server};

/// Twice the default, so that the renewals of a million locks leave the server time for other calls.
const LEASE: Duration = Duration::from_secs(60);
const BATCH: u32 = 1_000;

const CACHE_CAUSE: &str = "The tables of client and server outgrow the processor's cache.";

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let mut admin = server.admin().await;
    let lease = if results.quick { LEASE / 20 } else { LEASE };
    // No token counter expires during the run, so every size includes one per lock.
    let connect = |server: &Server| {
        let builder =
            Client::builder(&server.url()).prefix(server.prefix()).keep_counters(Duration::from_secs(3_600));
        builder.lease(lease).command_timeout(Duration::from_secs(10)).connect()
    };
    let empty_server = Server::dedicated().await;
    let client = connect(&server).await?;
    let empty = connect(&empty_server).await?;
    let another_pair = async |client: &Client| typical_pair(&client.lock("another")?).await;
    // Warm up, so that fixed allocations are not counted as memory per lock.
    for client in [&client, &empty] {
        time_batch(client).await?;
        another_pair(client).await?;
    }
    let resident = resident_bytes();
    let memory = info(&mut admin).await.memory;

    let mut table = Table::new(
        "Held locks",
        &[
            ("Acquire in bulk", "×", Lower),
            ("Another pair", "×", Lower),
            ("Client memory", "B", Lower),
            ("Server memory", "B", Lower),
            ("Renewal, client", "µs", Lower),
            ("Renewal, server script", "µs", Lower),
        ],
    );
    let mut guards = Vec::new();
    for (count, label) in counts(results) {
        for from in (u32::try_from(guards.len())?..count).step_by(BATCH as usize) {
            guards.extend(acquire_range(&client, "order", from..from + BATCH).await?);
        }
        // After the early first renewals, each lock is renewed once in any third of the lease.
        sleep(Duration::from_secs(2)).await;
        let client_cpu = cpu_time();
        let server_before = info(&mut admin).await;
        sleep(lease / 3).await;
        let client_cpu = cpu_time() - client_cpu;
        let server_after = info(&mut admin).await;
        if !guards.iter().all(|guard| guard.is_held()) {
            return Err(format!("some of {label} locks were lost").into());
        }
        let totals = [
            resident_bytes() - resident,
            server_after.memory - memory,
            client_cpu * 1e6,
            (server_after.script_time - server_before.script_time) * 1e6,
        ];
        let acquire = slowdown(results, [&client, &empty], time_batch).await?;
        let pair = slowdown(results, [&client, &empty], another_pair).await?;
        table
            .push(&label, [acquire, pair].into_iter().chain(totals.map(|total| total / float(guards.len()))));
        // Saved after each size, in case the next one fails.
        results.table("held", table.clone());
    }

    for (label, columns, cause) in [
        ("time per operation", [0, 1], CACHE_CAUSE),
        ("memory per lock", [2, 3], ""),
        ("time per renewal", [4, 5], CACHE_CAUSE),
    ] {
        results.target(
            &format!("Growth with held locks: {label}"),
            growth(&table, columns),
            "×",
            Target::AtMost(1.3),
            cause,
        );
    }
    // Releasing them would only prolong the run. The server ends with this process.
    std::mem::forget(guards);
    Ok(())
}

/// Returns the time in seconds to acquire one more batch of locks, and releases them.
async fn time_batch(client: &Client) -> Result<f64, Failure> {
    let started = Instant::now();
    let guards = acquire_range(client, "batch", 0..BATCH).await?;
    let elapsed = started.elapsed();
    try_join_all(guards.into_iter().map(Guard::release)).await?;
    Ok(elapsed.as_secs_f64())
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
