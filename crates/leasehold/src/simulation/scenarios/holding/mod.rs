//! Renewal, release and the loss of a hold.

mod leases;
mod limits;
mod multi_lock;
mod outages;
mod renewal;
mod slots;
mod tracking;
mod watches;

use std::iter::repeat;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::join;
use tokio::time::{Instant, sleep, timeout};

use crate::simulation::engine::rig::{Rig, ends_within, hold, release};
use crate::simulation::engine::{DENIED, LEASE, RESET, SECOND, SHORT};
use crate::simulation::ms;
use crate::simulation::world::{Fault, Layout, Process, RequestFault, Trace};
use crate::{Client, ErrorKind, Guard, HoldState, Lock, LostReason, Outcome, Remaining};

/// A few round trips.
const SOON: Duration = ms(30);

/// Runs `test` with two clients of a simulated server, and then with two of an in-memory store.
fn on_each_backend(test: impl AsyncFn(&Client, &Client)) {
    Rig::run(async |rig| test(&rig.client, &rig.other().await.1).await);
    #[cfg(feature = "memory")]
    crate::simulation::world::World::run(0, async move |_| {
        let store = crate::memory::Store::new();
        timeout(LEASE * 4, test(&store.client(), &store.client())).await.expect("the test hangs");
    });
}

/// Awaits `future`, which must end within [`SOON`] of the expected time.
async fn takes<T>(expected: Duration, future: impl Future<Output = T>) -> T {
    let started = Instant::now();
    let output = future.await;
    assert!(started.elapsed().abs_diff(expected) <= SOON, "{:?} instead of {expected:?}", started.elapsed());
    output
}

/// Returns the lease that is left on the server.
async fn ttl(lock: &Lock) -> Duration {
    match lock.inspect().await.unwrap().held().map(crate::SeenHold::remaining) {
        Some(Remaining::For(left)) => left,
        _ => Duration::ZERO,
    }
}

/// Acquires the locks `0` to `count - 1` at once.
async fn hold_many(client: &Client, count: usize, lease: Duration) -> Vec<Guard> {
    let locks = (0..count).map(|n| client.lock(&n.to_string()).unwrap().renewed(lease).unwrap());
    join_all(locks.map(async |lock| hold(&lock).await)).await
}

/// Resets the client's connections, and each new one until [`restore_link`].
fn cut_link(rig: &Rig) {
    let mut network = rig.world.network();
    network.on_request(rig.process.host, |_| Some(RequestFault::Lost));
    for connection in network.connections_of(rig.process.host) {
        network.reset(connection);
    }
}

fn restore_link(rig: &Rig) {
    rig.world.network().on_request(rig.process.host, |_| None);
}

/// Clears the log, and returns the number of script calls that the client sends in the next `duration`.
async fn calls_within(rig: &Rig, duration: Duration) -> usize {
    rig.sent();
    // The log omits the reads of watches.
    let (sender, commands) = std::sync::mpsc::channel();
    rig.world.network().on_request(rig.process.host, move |command| {
        drop(sender.send(command.to_vec()));
        None
    });
    sleep(duration).await;
    commands.try_iter().filter(|command| command.starts_with(b"EVAL")).count()
}
