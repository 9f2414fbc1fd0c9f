//! A workload in which tasks of this process take turns holding one lock.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use leasehold::{Client, Lock};
use leasehold_testkit::Server;
use tokio::task::JoinSet;

use crate::measure::Failure;
use crate::peers::{Turn, now};

/// The number of clients. With more waiters than this, clients are shared.
const CLIENTS: usize = 100;

/// The parameters of the workload.
#[derive(Debug, Clone, Copy)]
pub(super) struct Contention {
    pub(super) waiters: usize,
    pub(super) hold: Duration,
    /// The pause between a task's release and its next acquire.
    pub(super) requeue_delay: Duration,
    pub(super) turns: usize,
}

/// Returns handles to the same lock from separate clients.
pub(super) async fn shared_lock(server: &Server) -> Result<Vec<Lock>, Failure> {
    let mut locks = Vec::new();
    for _ in 0..CLIENTS {
        let client = Client::builder(&server.url()).prefix(server.prefix()).connect().await?;
        locks.push(client.lock("shared")?);
    }
    Ok(locks)
}

impl Contention {
    /// Returns the recorded turns and the total number of acquisitions, which includes one final unrecorded
    /// acquisition per task.
    pub(super) async fn run(self, locks: &[Lock]) -> Result<(Vec<Turn>, usize), Failure> {
        let acquisitions = Arc::new(AtomicUsize::new(0));
        let mut tasks = JoinSet::new();
        for lock in locks.iter().cycle().take(self.waiters) {
            tasks.spawn(self.take_turns(lock.clone(), acquisitions.clone()));
        }
        let mut turns = Vec::with_capacity(self.turns);
        while let Some(result) = tasks.join_next().await {
            turns.extend(result??);
        }
        Ok((turns, acquisitions.load(Ordering::Relaxed)))
    }

    async fn take_turns(self, lock: Lock, acquisitions: Arc<AtomicUsize>) -> Result<Vec<Turn>, Failure> {
        let mut turns = Vec::new();
        loop {
            let requested = now();
            let guard = lock.acquire().await?;
            let acquired = now();
            if acquisitions.fetch_add(1, Ordering::Relaxed) >= self.turns {
                let _ = guard.release().await?;
                return Ok(turns);
            }
            pause(self.hold).await;
            turns.push(Turn { requested, acquired, releasing: now() });
            let _ = guard.release().await?;
            pause(self.requeue_delay).await;
        }
    }
}

/// Sleeps unless `duration` is zero. A tokio sleep of zero would yield and take up to a millisecond.
pub(super) async fn pause(duration: Duration) {
    if !duration.is_zero() {
        tokio::time::sleep(duration).await;
    }
}
