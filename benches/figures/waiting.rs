//! Queues more and more waiters in one client. Measures the time and memory per waiter, and their idle traffic.

use std::time::{Duration, Instant};

use leasehold::{Client, Guard, Lock};
use tokio::time::sleep;

use super::probe::{LatencyProbe, counts, growth};
use crate::measure::Better::Lower;
use crate::measure::{Failure, Results, Table, Target, info, resident_bytes, start_server};

const LOCKS: u32 = 100;
const LEASE: Duration = Duration::from_secs(6);
/// Waiters join in batches, because the peak memory of requests in flight stays resident.
const BATCH_PER_LOCK: u32 = 2;

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let mut admin = server.admin().await;
    let client = || Client::builder(&server.url()).prefix(server.prefix()).lease(LEASE).connect();
    let (holder, waiting) = (client().await?, client().await?);
    let probe = LatencyProbe::new(&server, waiting.lock("another")?).await?;
    probe.cost().await?;
    let (mut guards, mut locks) = (Vec::new(), Vec::new());
    for lock in 0..LOCKS {
        let name = format!("order:{lock:03}");
        guards.push(holder.lock(&name)?.acquire().await?);
        locks.push(waiting.lock(&name)?);
    }
    let (resident, memory) = (resident_bytes(), info(&mut admin).await.memory);

    let mut table = Table::new(
        "Waiters",
        &[
            ("Join in bulk", "µs", Lower),
            ("Another pair", "µs", Lower),
            ("Client memory", "B", Lower),
            ("Server memory", "B", Lower),
            ("Idle calls in total", "/s", Lower),
        ],
    );
    let (mut queued, mut joins, mut relative_pairs) = (0, Vec::new(), Vec::new());
    for (count, label) in counts(results) {
        let (before, started) = (queued, Instant::now());
        while queued < count {
            queued += LOCKS * BATCH_PER_LOCK;
            add_waiters(&locks, &guards, (queued / LOCKS).into()).await?;
        }
        let join = started.elapsed().as_secs_f64() / f64::from(count - before);
        let scripts = info(&mut admin).await.scripts;
        sleep(LEASE).await;
        let idle = info(&mut admin).await;
        let (pair, relative_pair) = probe.cost().await?;
        joins.push(join);
        relative_pairs.push(relative_pair);
        let [client, server] =
            [resident_bytes() - resident, idle.memory - memory].map(|bytes| bytes / f64::from(count));
        table.push(
            &label,
            [join * 1e6, pair * 1e6, client, server, (idle.scripts - scripts) / LEASE.as_secs_f64()],
        );
    }
    let growth = growth(joins).max(growth(relative_pairs));
    results.target("Growth with waiters: time per operation", growth, "×", Target::AtMost(1.3), "");
    results.table("waiting", table);
    Ok(())
}

/// Adds a batch of waiters, and waits until the last lock has `expected`.
async fn add_waiters(locks: &[Lock], guards: &[Guard], expected: u64) -> Result<(), Failure> {
    for lock in (0..BATCH_PER_LOCK).flat_map(|_| locks.to_vec()) {
        tokio::spawn(async move { lock.acquire().await.map(drop) });
    }
    let last = locks.last().ok_or("no lock")?;
    while last.inspect().await?.held().is_none_or(|hold| hold.waiters() < expected) {
        // If a lock is lost, its queue drains and this loop would never end.
        if !guards.iter().all(|guard| guard.is_held()) {
            return Err("the machine is too busy to renew the held locks".into());
        }
    }
    Ok(())
}
