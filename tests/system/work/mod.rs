//! Work keeps its lock until it ends, whatever happens to its caller or its client.
//!
//! The client decides all of this without a server, so most tests use the in-memory store and paused time.

mod abandoned;
mod closing;
mod detached;
mod ended;
mod own_lock;
mod programs;
mod scope;
mod spawned;

use std::time::Duration;

use leasehold::memory::Store;
use leasehold::{Client, Held, Lock};
use tokio::time::{Instant, sleep};

const SECOND: Duration = Duration::from_secs(1);

/// The default lease.
const LEASE: Duration = Duration::from_secs(30);

const DETACHED_WORK_WARNING: &str = "stopped waiting for a call of `run_spawned`";

/// What lets work re-enter its hold.
#[derive(Debug, Clone, Copy)]
enum Reentry {
    Option,
    Scope,
}

impl Reentry {
    const ALL: [Self; 2] = [Self::Option, Self::Scope];

    async fn client(self, store: &Store) -> Client {
        match self {
            Self::Option => store.builder().reentrant().connect().await.unwrap(),
            Self::Scope => store.client(),
        }
    }

    /// Runs a part of the work under `held`, so that it can re-enter that hold.
    async fn around<F: Future>(self, held: &Held, work: F) -> F::Output {
        match self {
            Self::Option => work.await,
            Self::Scope => held.scope(work).await,
        }
    }
}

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
