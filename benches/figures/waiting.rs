//! Queues more and more waiters in one client. Measures the time and memory per waiter, and their idle traffic.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use leasehold::{Client, Lock};
use tokio::time::sleep;

use super::probe::{counts, growth, typical_pair};
use crate::measure::Better::Lower;
use crate::measure::{Failure, Results, Table, Target, format_number, info, resident_bytes, start_server};

const LOCKS: u32 = 100;
const LEASE: Duration = Duration::from_secs(6);
/// Waiters join in batches, because the peak memory of requests in flight stays resident.
const BATCH_PER_LOCK: u32 = 2;

const GROWTH_CAUSE: &str = "The machine's noise. See [Growth](#growth).";

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let mut admin = server.admin().await;
    let client = || Client::builder(&server.url()).prefix(server.prefix()).lease(LEASE).connect();
    let (holder, waiting) = (client().await?, client().await?);
    let another = waiting.lock("another")?;
    typical_pair(&another).await?;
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
    let (mut queued, ended) = (0, Arc::new(OnceLock::new()));
    for (count, label) in counts(results) {
        let (before, started) = (queued, Instant::now());
        while queued < count {
            queued += LOCKS * BATCH_PER_LOCK;
            add_waiters(&locks, &ended, (queued / LOCKS).into()).await?;
        }
        let join = started.elapsed().as_secs_f64() / f64::from(count - before);
        let scripts = info(&mut admin).await.scripts;
        sleep(LEASE).await;
        let idle = info(&mut admin).await;
        let pair = typical_pair(&another).await?;
        let [client, server] =
            [resident_bytes() - resident, idle.memory - memory].map(|bytes| bytes / f64::from(count));
        table.push(
            &label,
            [join * 1e6, pair * 1e6, client, server, (idle.scripts - scripts) / LEASE.as_secs_f64()],
        );
        results.phrase("waiters per GiB", format_number(f64::from(1_u32 << 30) / server));
        // Saved after each size, in case the next one fails.
        results.table("waiting", table.clone());
    }
    results.target(
        "Growth with waiters: time per operation",
        growth(&table, [0, 1]),
        "×",
        Target::AtMost(1.3),
        GROWTH_CAUSE,
    );
    // A release would start a million hand-overs. The server ends with this process.
    std::mem::forget(guards);
    Ok(())
}

/// Adds a batch of waiters, and waits until the last lock has `expected`. `ended` gets the result of the first waiter
/// that stops waiting, after which that number may never be reached.
async fn add_waiters(locks: &[Lock], ended: &Arc<OnceLock<String>>, expected: u64) -> Result<(), Failure> {
    for lock in (0..BATCH_PER_LOCK).flat_map(|_| locks.to_vec()) {
        let ended = ended.clone();
        tokio::spawn(async move {
            let result = lock.acquire().await;
            ended.get_or_init(|| format!("a waiter stopped waiting: {result:?}"));
        });
    }
    let last = locks.last().ok_or("no lock")?;
    while last.inspect().await?.held().is_none_or(|hold| hold.waiters() < expected) {
        if let Some(reason) = ended.get() {
            return Err(reason.clone().into());
        }
    }
    Ok(())
}
