//! Queues a million waiters in one client, and measures the memory per waiter.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use leasehold::{Client, Guard, Lock};
use leasehold_testkit::Server;
use tokio::time::sleep;

use crate::measure::Better::Lower;
use crate::measure::{Failure, Results, Table, format_number, info, resident_bytes, start_server};

const LOCKS: u32 = 100;
const LEASE: Duration = Duration::from_secs(6);
/// Waiters join in batches, because the peak memory of requests in flight stays resident.
const BATCH_PER_LOCK: u32 = 2;

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let mut admin = server.admin().await;
    let queues = Queues::on(&server).await?;
    let resident = resident_bytes();
    let memory = info(&mut admin).await.memory;

    let count = if results.quick { 3_000 } else { 1_000_000 };
    for _ in 0..count / (LOCKS * BATCH_PER_LOCK) {
        queues.add_batch().await?;
    }
    sleep(LEASE).await;
    let memory = info(&mut admin).await.memory - memory;
    let per_waiter = [resident_bytes() - resident, memory].map(|bytes| bytes / f64::from(count));
    let mut table = Table::new("Waiters", &[("Client memory", "B", Lower), ("Server memory", "B", Lower)]);
    table.push(&format_number(count.into()), per_waiter);
    results.table("waiting", table);
    // A release would start a million hand-overs. The server ends with this process.
    std::mem::forget(queues);
    Ok(())
}

/// The locks that one client holds and another waits for.
struct Queues {
    locks: Vec<Lock>,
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
        // Warm up, so that fixed allocations are not counted as memory per waiter.
        let _ = waiting.lock("another")?.acquire().await?.release().await?;
        Ok(Self { locks, ended: Arc::default(), _guards: guards })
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
    async fn add_batch(&self) -> Result<(), Failure> {
        let expected = self.len().await? + u64::from(BATCH_PER_LOCK);
        for lock in (0..BATCH_PER_LOCK).flat_map(|_| self.locks.clone()) {
            let ended = self.ended.clone();
            tokio::spawn(async move {
                let result = lock.acquire().await;
                ended.get_or_init(|| format!("a waiter stopped waiting: {result:?}"));
            });
        }
        while self.len().await? < expected {}
        Ok(())
    }
}
