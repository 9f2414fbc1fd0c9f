//! Queues more and more waiters in one client. Measures the time and memory per waiter, and their idle traffic.
//!
//! The figures in × are as in [`held`](super::held). The *idle calls* include the holder's renewals.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use leasehold::{Client, Guard, Lock};
use leasehold_testkit::Server;
use tokio::task::AbortHandle;
use tokio::time::sleep;

use super::probe::{counts, growth, slowdown, typical_pair};
use crate::measure::Better::Lower;
use crate::measure::{Failure, Results, Table, Target, info, resident_bytes, start_server};

const LOCKS: u32 = 100;
const LEASE: Duration = Duration::from_secs(6);
/// Waiters join in batches, because the peak memory of requests in flight stays resident.
const BATCH_PER_LOCK: u32 = 2;

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let empty_server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let queues = Queues::on(&server).await?;
    let empty = Queues::on(&empty_server).await?;
    let resident = resident_bytes();
    let memory = info(&mut admin).await.memory;

    let mut table = Table::new(
        "Waiters",
        &[
            ("Join in bulk", "×", Lower),
            ("Another pair", "×", Lower),
            ("Client memory", "B", Lower),
            ("Server memory", "B", Lower),
            ("Idle calls in total", "/s", Lower),
        ],
    );
    let mut queued = 0;
    for (count, label) in counts(results) {
        while queued < count {
            queues.add_batch().await?;
            queued += LOCKS * BATCH_PER_LOCK;
        }
        let scripts = info(&mut admin).await.scripts;
        sleep(LEASE).await;
        let idle = info(&mut admin).await;
        let [client, server] =
            [resident_bytes() - resident, idle.memory - memory].map(|bytes| bytes / f64::from(count));
        let join = slowdown(results, [&queues, &empty], Queues::time_batch).await?;
        let pair = slowdown(results, [&queues, &empty], async |side| typical_pair(&side.free).await).await?;
        table.push(&label, [join, pair, client, server, (idle.scripts - scripts) / LEASE.as_secs_f64()]);
        // Saved after each size, in case the next one fails.
        results.table("waiting", table.clone());
    }
    let label = "Growth with waiters: time per operation";
    results.target(label, growth(&table, [0, 1]), "×", Target::AtMost(1.3), "");
    // A release would start a million hand-overs. The server ends with this process.
    std::mem::forget(queues);
    Ok(())
}

/// The locks that one client holds and another waits for.
struct Queues {
    locks: Vec<Lock>,
    /// A lock of the waiting client that is not held.
    free: Lock,
    /// The result of the first waiter that stops waiting, after which a queue may never reach its length.
    ended: Arc<OnceLock<String>>,
    _guards: Vec<Guard>,
}

impl Queues {
    async fn on(server: &Server) -> Result<Self, Failure> {
        let client = || Client::builder(&server.url()).prefix(server.prefix()).lease(LEASE).connect();
        let holder = client().await?;
        let waiting = client().await?;
        let mut guards = Vec::new();
        let mut locks = Vec::new();
        for lock in 0..LOCKS {
            let name = format!("order:{lock:03}");
            guards.push(holder.lock(&name)?.acquire().await?);
            locks.push(waiting.lock(&name)?);
        }
        let free = waiting.lock("another")?;
        typical_pair(&free).await?;
        Ok(Self { locks, free, ended: Arc::default(), _guards: guards })
    }

    /// Returns the length of the last lock's queue.
    async fn len(&self) -> Result<u64, Failure> {
        if let Some(reason) = self.ended.get() {
            return Err(reason.clone().into());
        }
        let seen = self.locks.last().ok_or("no lock")?.inspect().await?;
        Ok(seen.held().ok_or("the holder has lost its lock")?.waiters())
    }

    /// Adds a batch of waiters, and waits until those of the last lock are queued.
    async fn add_batch(&self) -> Result<Vec<AbortHandle>, Failure> {
        let expected = self.len().await? + u64::from(BATCH_PER_LOCK);
        let spawn = |lock: Lock| {
            let ended = self.ended.clone();
            let waiter = tokio::spawn(async move {
                let result = lock.acquire().await;
                ended.get_or_init(|| format!("a waiter stopped waiting: {result:?}"));
            });
            waiter.abort_handle()
        };
        let waiters = (0..BATCH_PER_LOCK).flat_map(|_| self.locks.clone()).map(spawn).collect();
        while self.len().await? < expected {}
        Ok(waiters)
    }

    /// Returns the time in seconds for one more batch to join, and removes it.
    async fn time_batch(&self) -> Result<f64, Failure> {
        let before = self.len().await?;
        let started = Instant::now();
        let waiters = self.add_batch().await?;
        let elapsed = started.elapsed();
        waiters.iter().for_each(AbortHandle::abort);
        while self.len().await? > before {}
        Ok(elapsed.as_secs_f64())
    }
}
