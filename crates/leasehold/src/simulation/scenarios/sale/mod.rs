//! Calls for one name that keep arriving at a fixed rate, whether or not the earlier ones have ended.

mod cost;
mod dropped_work;
mod fairness;
mod grants;
mod many_crowds;
mod order;
mod refusals;

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use leasehold_testkit::checkers::Rule;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};

use super::scene::{Peer, Scene};
use crate::base::test_size;
use crate::simulation::contenders::NAME;
use crate::simulation::engine::rig::{hold, release};
use crate::simulation::history::Share;
use crate::simulation::ms;
use crate::simulation::world::Layout;
use crate::{Error, ErrorKind, Guard};

const SECOND: Duration = ms(1_000);

/// A crowd has ended this long after its last call.
const CROWD_LIFETIME: Duration = ms(5_100);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Primitive {
    Lock,
    /// This many permits of a semaphore of that size.
    Permits(u32, u32),
    Reader,
    Writer,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Wait {
    TimeLimit,
    /// Each call has its own limit, between a half and the whole, and its own label.
    OwnOptions,
    /// A timeout covers the wait and the work.
    Timeout,
    /// The same, but the work runs in `run`, so a drop can delay the release.
    TimeoutAroundRun,
    MaxWaiters(u32),
}

#[derive(Debug, Clone, Copy)]
struct Sale {
    primitive: Primitive,
    wait: Wait,
    /// The calls per second, of all clients together.
    rate: u32,
    limit: Duration,
    hold_time: Duration,
}

const SALE: Sale = Sale {
    primitive: Primitive::Lock,
    wait: Wait::TimeLimit,
    rate: 1_000,
    limit: ms(100),
    hold_time: ms(10),
};

#[derive(Default)]
struct Results {
    calls: u32,
    /// The holds whose work has finished.
    holds: usize,
    errors: Vec<Error>,
    longest_call: Duration,
}

type SharedResults = Arc<Mutex<Results>>;

impl Sale {
    /// Returns the time in which enough calls give up to prove a heavy load, and the earlier calls leave the queue.
    fn time_to_form_crowds(self) -> Duration {
        self.limit * 3 + (SECOND * 800 / self.rate).min(SECOND)
    }

    /// Starts calls for `duration`, on one peer after another. They add to `results` as they end.
    async fn run(self, peers: &[Peer], duration: Duration, results: &SharedResults) {
        let mut started = 0;
        for tick in 1..=duration.as_millis() {
            while started < tick * u128::from(self.rate) / 1_000 {
                started += 1;
                let mut counts = results.lock();
                counts.calls += 1;
                let peer = &peers[counts.calls as usize % peers.len()];
                peer.process.spawn(self.call(peer.clone(), counts.calls, results.clone()));
            }
            sleep(ms(1)).await;
        }
    }

    /// Continues the sale, and returns how many holds finish in that time.
    async fn count_holds(self, peers: &[Peer], duration: Duration, results: &SharedResults) -> usize {
        let before = results.lock().holds;
        self.run(peers, duration, results).await;
        results.lock().holds - before
    }

    /// Runs `test` during the sale, once its crowds have formed.
    async fn during<T>(self, peers: &[Peer], results: &SharedResults, test: impl Future<Output = T>) -> T {
        self.run(peers, self.time_to_form_crowds(), results).await;
        tokio::select! {
            biased;
            output = test => output,
            () = self.run(peers, SECOND * 20, results) => panic!("the test did not end during {self:?}"),
        }
    }

    async fn call(self, peer: Peer, number: u32, results: SharedResults) {
        let limit = match self.wait {
            Wait::OwnOptions => self.limit * (20 - number % 10) / 20,
            Wait::Timeout | Wait::TimeoutAroundRun => Duration::MAX,
            Wait::TimeLimit | Wait::MaxWaiters(_) => self.limit,
        };
        let share = self.primitive.share();
        let started = Instant::now();
        let call = async {
            let mut operation = peer.history.begin(&peer.process, NAME, share);
            let check = peer.history.busy_check(&peer.any, &[NAME], share, limit);
            let result = Box::pin(check.run(self.acquire(&peer, number, limit))).await;
            let longest_call = results.lock().longest_call.max(started.elapsed());
            results.lock().longest_call = longest_call;
            match result {
                Ok(guard) => {
                    operation.acquired(&guard);
                    let work = async {
                        let _ends_before_the_release = operation;
                        sleep(self.hold_time).await;
                        results.lock().holds += 1;
                    };
                    if self.wait == Wait::TimeoutAroundRun {
                        drop(Box::pin(guard.run(|_| work)).await);
                    } else {
                        work.await;
                    }
                }
                Err(error) if error.kind() == ErrorKind::Busy => {}
                Err(error) => results.lock().errors.push(error),
            }
        };
        let is_dropped = matches!(self.wait, Wait::Timeout | Wait::TimeoutAroundRun);
        let _ = timeout(if is_dropped { self.limit } else { Duration::MAX }, call).await;
    }

    async fn acquire(self, peer: &Peer, number: u32, limit: Duration) -> Result<Guard, Error> {
        fn configure<P: crate::HoldOptions>(primitive: P, wait: Wait, number: u32) -> Result<P, Error> {
            match wait {
                Wait::OwnOptions => primitive.label(&format!("request {number}")),
                Wait::MaxWaiters(limit) => primitive.max_waiters(limit),
                Wait::TimeLimit | Wait::Timeout | Wait::TimeoutAroundRun => Ok(primitive),
            }
        }
        let client = peer.client();
        let rw_lock = || configure(client.rw_lock(NAME)?.max_wait(limit), self.wait, number);
        match self.primitive {
            Primitive::Lock => {
                configure(client.lock(NAME)?.max_wait(limit), self.wait, number)?.acquire().await
            }
            Primitive::Permits(count, size) => {
                configure(client.semaphore(NAME, size)?.max_wait(limit), self.wait, number)?
                    .acquire_many(count)
                    .await
            }
            Primitive::Reader => rw_lock()?.read().await,
            Primitive::Writer => rw_lock()?.write().await,
        }
    }
}

impl Primitive {
    fn share(self) -> Share {
        match self {
            Self::Lock => Share::LOCK,
            Self::Permits(count, size) => Share(count.into(), size.into()),
            Self::Reader => Share::READER,
            Self::Writer => Share::WRITER,
        }
    }
}

async fn peers(scene: &Scene, count: usize) -> Vec<Peer> {
    let mut peers = Vec::new();
    for index in 0..count {
        peers.push(scene.peer(&format!("shop{index}"), scene.deployment.builder()).await);
    }
    peers
}

/// Makes the calls of `lock` a crowd. The lock must be held.
async fn overload(lock: &crate::Lock) {
    let limited = lock.max_wait(SALE.limit);
    futures_util::future::join_all((0..700).map(|_| limited.acquire())).await;
}

/// Counts the commands that `peers` send from now on.
fn count_commands(scene: &Scene, peers: &[Peer]) -> Arc<AtomicUsize> {
    let commands = Arc::<AtomicUsize>::default();
    for peer in peers {
        let counter = commands.clone();
        scene.world.network().on_request(peer.process.host, move |_| {
            counter.fetch_add(1, Relaxed);
            None
        });
    }
    commands
}

/// Returns the length of the server's queue.
async fn waiters(peer: &Peer) -> u64 {
    peer.client().lock(NAME).unwrap().inspect().await.unwrap().held().map_or(0, crate::SeenHold::waiters)
}

/// Waits for the last calls, and checks the history and what the server has left.
async fn finish(scene: &Scene, results: &SharedResults) {
    sleep(CROWD_LIFETIME).await;
    assert!(results.lock().errors.is_empty(), "{:?}", results.lock().errors[0]);
    scene.history.check(&[Rule::Exclusion, Rule::Tokens]);
    scene.assert_clean(&[NAME]);
}
