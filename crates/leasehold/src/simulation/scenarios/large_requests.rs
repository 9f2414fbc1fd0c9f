//! Requests that need several holders to leave, in a crowd of small requests whose waits have limits.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use super::scene::Scene;
use crate::base::test_size;
use crate::simulation::ms;
use crate::simulation::world::Layout;
use crate::{Client, Error, ErrorKind};

const NAME: &str = "hot";
const ACCOUNTS: [&str; 2] = ["first", "second"];
const INSTANCES: usize = 4;

/// One caller in this many makes large requests.
const LARGE_ONE_IN: u32 = 9;

/// The mean duration of a hold.
const HOLD_MILLIS: u64 = 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mix {
    /// Writers among readers.
    Writers,
    /// Requests for 4 of 8 permits among requests for one.
    Permits,
    /// Multi-locks of two accounts among locks of one.
    Transfers,
}

#[derive(Debug, Clone, Copy)]
struct Load {
    mix: Mix,
    callers: u32,
    limit: Duration,
    large_limit: Duration,
    /// How long the queue builds up before holds are counted.
    warm_up: Duration,
    duration: Duration,
}

#[derive(Debug, Clone, Copy)]
struct Holds {
    small: u32,
    large: u32,
}

impl Load {
    fn without_limits(self) -> Self {
        Self { limit: Duration::MAX, large_limit: Duration::MAX, ..self }
    }

    /// Counts the holds of callers that each call again as soon as they are done.
    async fn run(self, scene: &Scene) -> Holds {
        scene.world.network().latency = 1..=2;
        let mut peers = Vec::new();
        for index in 0..INSTANCES {
            peers.push(scene.peer(&format!("c{index}"), scene.deployment.builder()).await);
        }
        let start = Instant::now() + self.warm_up;
        let small = Arc::new(AtomicU32::new(0));
        let large = Arc::new(AtomicU32::new(0));
        let mut tasks = Vec::new();
        for (caller, peer) in (0..self.callers).zip(peers.iter().cycle()) {
            let is_large = caller % LARGE_ONE_IN == 0;
            let count = if is_large { large.clone() } else { small.clone() };
            let client = peer.client().clone();
            let mut rng = scene.world.rng();
            let calls = async move {
                sleep(ms(rng.u64(..200))).await;
                loop {
                    match Box::pin(self.acquire(&client, is_large, ACCOUNTS[rng.usize(..2)])).await {
                        Ok(_guard) => {
                            count.fetch_add(u32::from(Instant::now() >= start), Relaxed);
                            sleep(ms(rng.u64(HOLD_MILLIS / 2..=HOLD_MILLIS * 3 / 2))).await;
                        }
                        Err(error) => assert_eq!(error.kind(), ErrorKind::Busy, "{error:?}"),
                    }
                }
            };
            tasks.push(peer.process.spawn(async move {
                let _ = timeout(self.warm_up + self.duration, calls).await;
            }));
        }
        for task in tasks {
            task.await.unwrap();
        }
        for peer in peers {
            peer.any.close_within(ms(5_000)).await;
        }
        let holds = Holds { small: small.load(Relaxed), large: large.load(Relaxed) };
        println!("{holds:?} with {self:?}");
        holds
    }

    async fn acquire(self, client: &Client, is_large: bool, account: &str) -> Result<Box<dyn Send>, Error> {
        let limit = if is_large { self.large_limit } else { self.limit };
        Ok(match self.mix {
            Mix::Writers if is_large => Box::new(client.rw_lock(NAME)?.max_wait(limit).write().await?),
            Mix::Writers => Box::new(client.rw_lock(NAME)?.max_wait(limit).read().await?),
            Mix::Permits => {
                let count = if is_large { 4 } else { 1 };
                Box::new(client.semaphore(NAME, 8)?.max_wait(limit).acquire_many(count).await?)
            }
            Mix::Transfers if is_large => Box::new(client.all(ACCOUNTS)?.max_wait(limit).acquire().await?),
            Mix::Transfers => Box::new(client.lock(account)?.max_wait(limit).acquire().await?),
        })
    }
}

const LOAD: Load = Load {
    mix: Mix::Writers,
    callers: 90,
    limit: ms(100),
    large_limit: ms(100),
    warm_up: ms(800),
    duration: ms(2_000),
};

/// Compares the holds of both sizes with those of callers that never give up.
fn assert_keeps_half_of_the_holds(load: Load) {
    let load = Load { duration: load.duration / test_size::choose(4, 1, 1), ..load };
    Scene::run(Layout::Standalone, async |scene| {
        let unlimited = load.without_limits().run(&scene).await;
        let limited = load.run(&scene).await;
        let case = format!("{limited:?} instead of {unlimited:?}");
        assert!(limited.large * 2 >= unlimited.large, "{case}");
        assert!(limited.small * 2 >= unlimited.small, "{case}");
    });
}

#[test]
fn writers_and_readers_keep_half_of_their_holds_under_limits() {
    assert_keeps_half_of_the_holds(LOAD);
}

#[test]
fn large_and_small_requests_for_permits_keep_half_of_their_holds_under_limits() {
    assert_keeps_half_of_the_holds(Load { mix: Mix::Permits, ..LOAD });
}

/// With the limit of the other callers, a transfer spends all its time in the first queue, and never gets both locks.
#[test]
fn multi_locks_with_a_longer_limit_keep_half_of_their_holds() {
    assert_keeps_half_of_the_holds(Load {
        mix: Mix::Transfers,
        callers: 45,
        limit: ms(200),
        large_limit: ms(1_000),
        warm_up: ms(1_500),
        duration: ms(4_000),
    });
}

/// Starts a writer with a limit, and returns the position at which it gives up.
async fn last_place_of_writer(client: &Client, limit: Duration) -> Option<u64> {
    let error = client.rw_lock(NAME).unwrap().max_wait(limit).write().await.unwrap_err();
    error.busy().unwrap().place()
}

/// A reader keeps the lock throughout, so no writer ever fits.
async fn assert_ticket_is_inherited_once(writer: &Client, other: &Client) {
    let lock = other.rw_lock(NAME).unwrap();
    let _reader = lock.read().await.unwrap();
    let writers = async {
        assert_eq!(last_place_of_writer(writer, ms(100)).await, Some(1));
        let limited_queue = writer.rw_lock(NAME).unwrap().max_waiters(1).unwrap().max_wait(ms(100));
        assert!(limited_queue.write().await.unwrap_err().busy().unwrap().is_queue_full());
        assert_eq!(last_place_of_writer(writer, ms(100)).await, Some(1), "the ticket is inherited");
        assert_eq!(last_place_of_writer(writer, ms(100)).await, Some(2), "a ticket is inherited once");
    };
    let other_writer = async {
        sleep(ms(50)).await;
        lock.write().await
    };
    tokio::select! {
        biased;
        () = writers => {}
        result = other_writer => panic!("{result:?}"),
    }
}

#[test]
fn ticket_of_a_writer_that_gives_up_at_the_head_is_inherited_once() {
    Scene::run(Layout::Standalone, async |scene| {
        let writer = scene.peer("writer", scene.deployment.builder()).await;
        let other = scene.peer("other", scene.deployment.builder()).await;
        assert_ticket_is_inherited_once(writer.client(), other.client()).await;
    });
}

#[cfg(feature = "memory")]
#[tokio::test(start_paused = true)]
async fn ticket_is_inherited_once_in_memory() {
    let store = crate::memory::Store::new();
    assert_ticket_is_inherited_once(&store.client(), &store.client()).await;
}
