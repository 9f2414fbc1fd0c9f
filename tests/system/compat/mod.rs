//! Checks that the current client can share locks with released versions, as it must during a rolling upgrade.
//!
//! Each release has a snapshot of its scripts in a directory here. [`old::OldClient`] runs those scripts with
//! the arguments that the release sent. The current client is used through its public API only.

mod acknowledgement;
mod archive;
mod dropped_waiters;
mod exclusive;
mod groups;
mod jobs;
mod missed_grants;
mod old;
mod push;
mod quorum;
mod record;
mod records;
mod redisson;
mod shared;
mod slots;
mod snapshot;
mod stop;
mod timeout;
mod until_free;
mod withdrawal;

use std::sync::Arc;

use futures_util::future::join_all;
use leasehold::{Client, Guard};
use leasehold_fencing::{Mark, Reissue as _};
use leasehold_testkit::{Server, eventually};
use tokio::task::JoinHandle;

use old::{OldClient, Resource};
use snapshot::Snapshot;
use timeout::{TIMEOUT, finish};

/// An hour in microseconds, the unit of tokens. A counter raised by this much stays ahead of the server's clock.
const HOUR: u64 = 3_600_000_000;

/// A released client and a current client on one server.
struct Pair {
    old: OldClient,
    new: Client,
    server: Arc<Server>,
}

impl Pair {
    /// Runs `test` for all releases at once, each on a server of its own.
    async fn per_release(test: impl AsyncFn(Self)) {
        Self::each_of(Snapshot::all(), test).await;
    }

    async fn each_of(snapshots: Vec<Snapshot>, test: impl AsyncFn(Self)) {
        let runs = snapshots.into_iter().map(async |snapshot| {
            let server = Arc::new(Server::dedicated().await);
            let old = OldClient::connect(&server, snapshot).await;
            let new = connect(&server).await;
            test(Self { old, new: new.clone(), server: Arc::clone(&server) }).await;
            // A release that is pending when the server stops would delay the runtime's shutdown.
            new.close_within(TIMEOUT).await;
        });
        join_all(runs).await;
    }
}

async fn connect(server: &Server) -> Client {
    leasehold_tests::client_builder(server).command_timeout(TIMEOUT).connect().await.unwrap()
}

/// Spawns `waiter` and returns once it has joined the queue of `resource`.
async fn spawn_waiter<T: Send + 'static>(
    old: &mut OldClient,
    resource: &Resource,
    waiter: impl Future<Output = T> + Send + 'static,
) -> JoinHandle<T> {
    let before = old.inspect(resource).await.waiters;
    let task = tokio::spawn(waiter);
    eventually("the new waiter is queued", TIMEOUT, async || old.inspect(resource).await.waiters > before)
        .await;
    task
}

async fn join<T>(waiter: JoinHandle<T>) -> T {
    finish("the new waiter", waiter).await.unwrap()
}

/// Replaces the guard's token with one above `floor`, as after a store has refused it.
async fn raise(guard: &Guard, floor: u64) -> u64 {
    guard.reissue(&guard.token(), Mark::new(floor, [0; 16])).await.unwrap().sequence()
}
