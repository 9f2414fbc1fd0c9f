//! A service with a lock per order, on a server that takes time for each request.

mod no_overload;
mod past_capacity;
mod stalls;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{sleep, timeout};

use super::scene::{Peer, Scene};
use crate::simulation::ms;
use crate::simulation::world::Layout;
use crate::{Ack, ClientBuilder, Error, Lock};

const SECOND: Duration = ms(1_000);
const LIMIT: Duration = SECOND;

/// With this cost, a server can give between `CAPACITY` and twice as many holds a second, depending on the batches.
const REQUEST_COST: Duration = ms(1);
const CAPACITY: u32 = 500;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Wait {
    TimeLimit,
    Never,
    /// A timeout covers the wait and the work.
    Timeout,
}

/// Cheap to clone.
#[derive(Clone)]
struct Shop {
    peers: Vec<Peer>,
    wait: Wait,
    orders: Arc<AtomicU64>,
    finished: Arc<AtomicU64>,
    errors: Arc<Mutex<Vec<Error>>>,
}

impl Shop {
    async fn open(scene: &Scene, clients: usize, wait: Wait) -> Self {
        Self::open_with(scene, clients, wait, None).await
    }

    async fn open_with(scene: &Scene, clients: usize, wait: Wait, ack: Option<Ack>) -> Self {
        let mut peers = Vec::new();
        for index in 0..clients {
            let name = format!("shop{index}");
            peers.push(if let Layout::Quorum(_) = scene.deployment.layout {
                scene.quorum_peer(&name, scene.deployment.quorum_builder().settle(Duration::ZERO)).await
            } else {
                // A simulated ping waits behind the requests of all connections, and would raise an adaptive timeout.
                let builder = scene.deployment.builder().command_timeout(SECOND);
                scene.peer(&name, ack.into_iter().fold(builder, ClientBuilder::acknowledge)).await
            });
        }
        Self { peers, wait, orders: Arc::default(), finished: Arc::default(), errors: Arc::default() }
    }

    /// Starts `rate` orders a second for `duration`. Returns how many orders have finished per second in that time.
    async fn sell(&self, rate: u32, duration: Duration) -> f64 {
        self.sell_with(rate, duration, |order| format!("order:{order}")).await
    }

    async fn sell_with(&self, rate: u32, duration: Duration, name: impl Fn(u64) -> String) -> f64 {
        let before = self.finished.load(Relaxed);
        let mut started = 0;
        for tick in 1..=duration.as_millis() {
            while started < tick * u128::from(rate) / 1_000 {
                started += 1;
                let order = self.orders.fetch_add(1, Relaxed);
                let peer = &self.peers[usize::try_from(order).unwrap() % self.peers.len()];
                peer.process.spawn(self.clone().order(peer.any.lock(&name(order)).unwrap()));
            }
            sleep(ms(1)).await;
        }
        f64::from(u32::try_from(self.finished.load(Relaxed) - before).unwrap()) / duration.as_secs_f64()
    }

    async fn order(self, lock: Lock) {
        let (lock, dropped_after) = match self.wait {
            Wait::TimeLimit => (lock.max_wait(LIMIT), Duration::MAX),
            Wait::Never => (lock.no_wait(), Duration::MAX),
            Wait::Timeout => (lock, LIMIT),
        };
        let run = lock.run(async |_| {
            sleep(ms(10)).await;
            self.finished.fetch_add(1, Relaxed);
        });
        if let Ok(Err(error)) = timeout(dropped_after, Box::pin(run)).await {
            self.errors.lock().push(error);
        }
    }
}

fn name_on_first_shard(scene: &Scene, order: u64) -> String {
    let mut names = (0..).map(|suffix| format!("order:{order}:{suffix}"));
    names.find(|name| scene.deployment.shard_of(name) == 0).unwrap()
}

fn slow_down_servers(scene: &Scene) {
    scene.world.network().machines.iter_mut().for_each(|machine| machine.request_cost = REQUEST_COST);
}

/// Counts the script calls of `peer` from now on.
fn count_script_calls(scene: &Scene, peer: &Peer) -> Arc<AtomicUsize> {
    let calls = Arc::<AtomicUsize>::default();
    let counter = calls.clone();
    scene.world.network().on_request(peer.process.host, move |command| {
        counter.fetch_add(usize::from(command.starts_with(b"EVAL")), Relaxed);
        None
    });
    calls
}
