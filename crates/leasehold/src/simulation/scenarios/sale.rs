//! Calls that keep arriving at a fixed rate, whether or not the earlier ones have ended.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use leasehold_testkit::checkers::Rule;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};

use super::scene::{Peer, Scene, transient};
use crate::base::test_size;
use crate::simulation::crowd::NAME;
use crate::simulation::engine::rig::{hold, release};
use crate::simulation::history::Share;
use crate::simulation::ms;
use crate::simulation::world::Layout;
use crate::{Ack, Error, ErrorKind, Guard};

const LIMIT: Duration = ms(50);
const HOLD_TIME: Duration = ms(20);
const MAX_WAITERS: u32 = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Primitive {
    Lock,
    Semaphore,
    Writer,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Wait {
    TimeLimit,
    DropFuture,
    MaxWaiters,
    /// `wait_until_free` with a limit, while the test holds the lock.
    UntilFree,
}

#[derive(Debug, Clone, Copy)]
struct Sale {
    primitive: Primitive,
    wait: Wait,
    calls_per_ms: u32,
}

#[derive(Default)]
struct Results {
    holds: usize,
    errors: Vec<Error>,
    longest_call: Duration,
}

impl Sale {
    /// Starts calls for `duration`. They add to `results` as they end.
    async fn run(self, peer: &Peer, duration: Duration, results: &Arc<Mutex<Results>>) {
        for _ in 0..duration.as_millis() {
            for _ in 0..self.calls_per_ms {
                peer.process.spawn(self.call(peer.clone(), results.clone()));
            }
            sleep(ms(1)).await;
        }
    }

    async fn call(self, peer: Peer, results: Arc<Mutex<Results>>) {
        let share = if self.primitive == Primitive::Semaphore { Share(1, 2) } else { Share::LOCK };
        let mut operation = peer.history.begin(&peer.process, NAME, share);
        let started = Instant::now();
        let check = peer.history.busy_check(&peer.any, &[NAME], share, LIMIT);
        let dropped_after = if self.wait == Wait::DropFuture { LIMIT } else { Duration::MAX };
        let result = timeout(dropped_after, Box::pin(check.run(self.acquire(&peer)))).await;
        let guard = {
            let mut results = results.lock();
            results.longest_call = results.longest_call.max(started.elapsed());
            match result {
                Ok(Ok(Some(guard))) => {
                    results.holds += 1;
                    guard
                }
                Ok(Err(error)) if error.kind() != ErrorKind::Busy => return results.errors.push(error),
                _ => return,
            }
        };
        operation.acquired(&guard);
        sleep(HOLD_TIME).await;
        drop(operation);
    }

    async fn acquire(self, peer: &Peer) -> Result<Option<Guard>, Error> {
        let client = peer.client();
        let limit = if self.wait == Wait::DropFuture { Duration::MAX } else { LIMIT };
        // Every primitive has the same options, but no trait has them.
        macro_rules! limited {
            ($primitive:expr) => {
                match $primitive.max_wait(limit) {
                    primitive if self.wait == Wait::MaxWaiters => primitive.max_waiters(MAX_WAITERS)?,
                    primitive => primitive,
                }
            };
        }
        let guard = match self.primitive {
            _ if self.wait == Wait::UntilFree => {
                return client.lock(NAME)?.max_wait(limit).wait_until_free().await.map(|()| None);
            }
            Primitive::Lock => limited!(client.lock(NAME)?).acquire().await,
            Primitive::Semaphore => limited!(client.semaphore(NAME, 2)?).acquire().await,
            Primitive::Writer => limited!(client.rw_lock(NAME)?).write().await,
        };
        guard.map(Some)
    }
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

/// Returns the script calls and the holds in 200 ms of a sale, once its crowd has formed.
fn measure(layout: Layout, sale: Sale) -> (usize, usize) {
    let measured = Mutex::new((0, 0));
    Scene::run(layout, async |scene| {
        scene.world.network().latency = 1..=1;
        let builder = scene.deployment.builder();
        // With acknowledgement, each refused call also checks the replicas.
        let builder =
            if layout == Layout::Sentinel { builder.acknowledge(Ack::replicas(1)) } else { builder };
        let peer = scene.peer("shop", builder).await;
        let lock = peer.client().lock(NAME).unwrap();
        let holder = if sale.wait == Wait::UntilFree { Some(hold(&lock).await) } else { None };
        let results = Arc::default();
        sale.run(&peer, LIMIT * 2 + ms(200) / sale.calls_per_ms, &results).await;
        let holds_before = results.lock().holds;
        let calls = count_script_calls(&scene, &peer);
        sale.run(&peer, ms(200), &results).await;
        *measured.lock() = (calls.load(Relaxed), results.lock().holds - holds_before);

        sleep(LIMIT * 4).await;
        drop(holder);
        sleep(LIMIT).await;
        let Results { errors, longest_call, .. } = &*results.lock();
        assert!(errors.is_empty(), "{sale:?}: {:?}", errors[0]);
        assert!(*longest_call <= LIMIT + ms(25), "{sale:?}: a call took {longest_call:?}");
        scene.history.check(&[Rule::Exclusion, Rule::Tokens]);
        scene.assert_clean(&[NAME]);
    });
    measured.into_inner()
}

#[test]
fn ten_times_the_arrivals_cause_less_than_twice_the_script_calls() {
    let cases = [
        (Layout::Standalone, Primitive::Lock, Wait::TimeLimit),
        (Layout::Standalone, Primitive::Lock, Wait::DropFuture),
        (Layout::Standalone, Primitive::Lock, Wait::MaxWaiters),
        (Layout::Standalone, Primitive::Lock, Wait::UntilFree),
        (Layout::Standalone, Primitive::Semaphore, Wait::TimeLimit),
        (Layout::Standalone, Primitive::Semaphore, Wait::MaxWaiters),
        (Layout::Cluster, Primitive::Semaphore, Wait::DropFuture),
        (Layout::Cluster, Primitive::Writer, Wait::TimeLimit),
        (Layout::Sentinel, Primitive::Lock, Wait::TimeLimit),
    ];
    for (layout, primitive, wait) in test_size::sample(cases, 5) {
        let sale = Sale { primitive, wait, calls_per_ms: 1 };
        let (calls, holds) = measure(layout, sale);
        let (more_calls, more_holds) = measure(layout, Sale { calls_per_ms: 10, ..sale });
        let case =
            format!("{sale:?} on {layout:?}: {calls} and {more_calls} calls, {holds} and {more_holds} holds");
        println!("{case}");
        assert!(more_calls < 2 * calls, "{case}");
        // The measurement can begin or end in the middle of two holds.
        assert!(more_holds + 2 >= holds && (holds >= 6 || wait == Wait::UntilFree), "{case}");
    }
}

#[test]
fn calls_end_in_time_while_the_server_stalls_and_the_lock_recovers() {
    for primitive in test_size::sample([Primitive::Semaphore, Primitive::Lock], 2) {
        Scene::run(Layout::Standalone, async |scene| {
            scene.world.network().latency = 1..=1;
            let peer = scene.peer("shop", scene.deployment.builder()).await;
            let job = hold(&peer.client().lock("job").unwrap()).await;
            let sale = Sale { primitive, wait: Wait::TimeLimit, calls_per_ms: 1 };
            let results = Arc::default();
            sale.run(&peer, ms(400), &results).await;
            scene.world.network().machines[0].is_frozen = true;
            let calls = count_script_calls(&scene, &peer);
            sale.run(&peer, ms(3_000), &results).await;
            scene.world.network().machines[0].is_frozen = false;
            sale.run(&peer, ms(500), &results).await;
            let stalled = std::mem::take(&mut *results.lock());
            assert!(stalled.longest_call < LIMIT + ms(600), "{primitive:?}: {:?}", stalled.longest_call);
            assert!(stalled.errors.len() > 2_000, "{primitive:?}: {}", stalled.errors.len());
            for error in stalled.errors {
                transient::<()>(Err(error));
            }
            assert!(calls.load(Relaxed) < 1_000, "{primitive:?}: {calls:?} script calls");

            sale.run(&peer, ms(200), &results).await;
            let Results { holds, errors, .. } = std::mem::take(&mut *results.lock());
            assert!(holds >= 8 && errors.is_empty(), "{primitive:?}: {holds} holds, {errors:?}");
            release(job).await;
            sleep(LIMIT * 4).await;
            scene.assert_clean(&[NAME]);
        });
    }
}

/// Starts `count` waits for a lock that the test holds. They record their index when they are served.
fn start_waits(
    peer: &Peer,
    count: usize,
    served: &Arc<Mutex<Vec<usize>>>,
) -> impl Future<Output = ()> + use<> {
    let waits: Vec<_> = (0..count)
        .map(|index| {
            let lock = peer.client().lock(NAME).unwrap();
            let served = served.clone();
            async move {
                let _guard = lock.acquire().await.unwrap();
                served.lock().push(index);
            }
        })
        .collect();
    async { drop(futures_util::future::join_all(waits).await) }
}

/// Returns a client that has subscribed, and a hold of the lock by another client.
async fn blocked_peer(scene: &Scene) -> (Peer, Guard) {
    let holder = scene.peer("holder", scene.deployment.builder()).await;
    let guard = hold(&holder.client().lock(NAME).unwrap()).await;
    let peer = scene.peer("shop", scene.deployment.builder()).await;
    peer.client().lock(NAME).unwrap().max_wait(ms(200)).acquire().await.unwrap_err();
    (peer, guard)
}

#[test]
fn a_call_that_ends_before_its_group_is_sent_costs_the_server_nothing() {
    Scene::run(Layout::Standalone, async |scene| {
        let (peer, _holder) = blocked_peer(&scene).await;
        peer.process.spawn(start_waits(&peer, 200, &Arc::default()));
        sleep(ms(50)).await;
        let calls = count_script_calls(&scene, &peer);
        let lock = peer.client().lock(NAME).unwrap();
        for _ in 0..300 {
            assert!(futures_util::FutureExt::now_or_never(lock.acquire()).is_none());
        }
        sleep(ms(100)).await;
        assert_eq!(calls.load(Relaxed), 0);
    });
}

/// The first calls use the caller's connection, and the groups use the background connection.
#[test]
fn a_burst_of_one_client_is_served_in_order() {
    Scene::run(Layout::Standalone, async |scene| {
        let (peer, holder) = blocked_peer(&scene).await;
        scene.world.network().latency = 1..=10;
        // Loads the scripts. Requests that are repeated after `NOSCRIPT` can change their order.
        timeout(ms(200), start_waits(&peer, 400, &Arc::default())).await.unwrap_err();
        sleep(ms(2_000)).await;
        let served = Arc::default();
        let waits = peer.process.spawn(start_waits(&peer, 400, &served));
        sleep(ms(200)).await;
        release(holder).await;
        waits.await.unwrap();
        assert!(served.lock().iter().copied().eq(0..400), "{:?}", served.lock());
    });
}

#[test]
fn a_crowd_that_leaves_does_not_delay_the_release_of_a_hold() {
    Scene::run(Layout::Standalone, async |scene| {
        let (peer, _holder) = blocked_peer(&scene).await;
        let job = peer.client().lock("job").unwrap();
        release(hold(&job).await).await;
        let guard = hold(&job).await;
        scene.world.network().latency = 10..=10;
        let _ = timeout(ms(500), start_waits(&peer, 2_500, &Arc::default())).await;
        drop(guard);
        sleep(ms(15)).await;
        scene.assert_clean(&["job"]);
    });
}

/// While the server stalls, every call of a crowd is in its grace period.
#[test]
fn a_call_wakes_rarely_during_its_grace_period() {
    Scene::run(Layout::Standalone, async |scene| {
        let (peer, _holder) = blocked_peer(&scene).await;
        scene.world.network().machines[0].is_frozen = true;
        let lock = peer.client().lock(NAME).unwrap().max_wait(LIMIT);
        let mut call = Box::pin(lock.acquire());
        let mut polls = 0;
        let result = std::future::poll_fn(|task| {
            polls += 1;
            call.as_mut().poll(task)
        });
        assert_eq!(result.await.unwrap_err().kind(), ErrorKind::TimedOut);
        assert!(polls <= 12, "{polls} polls");
    });
}
