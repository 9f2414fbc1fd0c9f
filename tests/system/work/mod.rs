//! Work keeps its lock until it ends, whatever happens to its caller or its client.
//!
//! The client decides all of this without a server, so most tests use the in-memory store and paused time.

mod abandoned;
mod closing;
mod ended;
mod scope;
mod spawned;

use std::time::Duration;

use leasehold::memory::Store;
use leasehold::{Client, Lock};
use tokio::time::{Instant, sleep};

const SECOND: Duration = Duration::from_secs(1);

/// The default lease.
const LEASE: Duration = Duration::from_secs(30);

/// Returns a client, and another client's handle to the lock `a`.
fn client_and_rival() -> (Client, Lock) {
    let store = Store::new();
    (store.client(), store.client().lock("a").unwrap())
}

/// Returns how long it takes to acquire `lock`, in whole seconds.
async fn seconds_to_acquire(lock: &Lock) -> u64 {
    let started = Instant::now();
    drop(lock.acquire().await.unwrap());
    started.elapsed().as_secs()
}

/// Lets all other tasks run until they wait.
async fn settle() {
    sleep(Duration::from_millis(1)).await;
}
