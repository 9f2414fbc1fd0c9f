//! Checks that the tries and releases of several clients are linearizable, although concurrent tries share requests.
//!
//! Tokens rise, so they give each call its position in the only possible order: a hold's acquisition, the tries that it refuses, and
//! its release. The history is linearizable if no call has a position before that of a call that had returned when it began. A call
//! that fails or is dropped may take effect at any later time, so it has no position.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use crate::base::test_size;
use crate::simulation::ms;
use crate::simulation::world::{Deployment, Layout, Process, RequestFault, World};
use crate::{Lock, Outcome};

const DURATION: Duration = Duration::from_secs(8);
const TASKS_PER_CLIENT: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Call {
    Acquisition,
    Refusal,
    Release,
}

/// A token, and a call that concerns its hold.
type Position = Option<(u64, Call)>;

#[derive(Default)]
struct History {
    /// The latest position of the calls that have returned.
    latest: Position,
    holds: usize,
    refusals: usize,
    violations: Vec<(Position, Position)>,
}

impl History {
    /// Records a call that began when the latest position was `before`.
    fn record(&mut self, before: Position, token: u64, call: Call) {
        let position = Some((token, call));
        if position < before {
            self.violations.push((before, position));
        }
        self.latest = self.latest.max(position);
        self.holds += usize::from(call == Call::Acquisition);
        self.refusals += usize::from(call == Call::Refusal);
    }
}

async fn keep_trying(world: World, lock: Lock, history: Arc<Mutex<History>>) {
    let mut rng = world.rng();
    while world.now() < DURATION {
        sleep(ms(rng.u64(..150))).await;
        let lock = if rng.u8(..4) == 0 { lock.max_wait(Duration::ZERO) } else { lock.no_wait() };
        let patience = if rng.u8(..50) == 0 { ms(rng.u64(..20)) } else { DURATION };
        let before = history.lock().latest;
        match timeout(patience, lock.acquire()).await {
            Ok(Ok(guard)) => {
                let token = guard.token().sequence();
                history.lock().record(before, token, Call::Acquisition);
                sleep(ms(rng.u64(..40))).await;
                let before = history.lock().latest;
                if matches!(guard.release().await, Ok(Outcome::Released)) {
                    history.lock().record(before, token, Call::Release);
                }
            }
            Ok(Err(error)) if !error.is_temporary() => {
                let holder = error.busy().unwrap().holder().unwrap().client().unwrap();
                history.lock().record(before, holder.token(), Call::Refusal);
            }
            Ok(Err(_)) | Err(_) => {}
        }
    }
}

fn spoil_requests(world: &World, process: &Process) {
    let mut rng = world.rng();
    world.network().on_request(process.host, move |name| match rng.u16(..600) {
        0 => Some(RequestFault::Lost),
        1 => Some(RequestFault::ReplyLost),
        2 | 3 => Some(RequestFault::Delayed(ms(rng.u64(..400)))),
        4 if name.starts_with(b"EVAL") => Some(RequestFault::Repeated(ms(rng.u64(..400)))),
        _ => None,
    });
}

async fn interrupt_at_random(world: &World, processes: &[Process]) {
    let mut rng = world.rng();
    while world.now() < DURATION {
        sleep(ms(rng.u64(..2_000))).await;
        let process = rng.choice(processes).unwrap();
        let duration = ms(rng.u64(..400));
        match rng.u8(..3) {
            0 => process.block_runtime_for(duration).await,
            1 => world.network().reset_all(process.host),
            _ => {
                world.network().machines[0].is_frozen = true;
                sleep(duration).await;
                world.network().machines[0].is_frozen = false;
            }
        }
    }
}

#[test]
fn tries_and_releases_are_linearizable() {
    for seed in 0..test_size::choose(2, 6, 100) {
        World::run(seed, async |world| {
            let layout = if seed % 2 == 0 { Layout::Standalone } else { Layout::OneAddress };
            let deployment = Deployment::start(&world, layout);
            let history = Arc::new(Mutex::new(History::default()));
            let mut processes = Vec::new();
            let mut tasks = Vec::new();
            // A release of a near client can return while a refusal is still on its way to a distant one.
            for distance in [0, 10, 40] {
                let process = Process::start(&world, &format!("c{distance}"), 1.0);
                world.network().distances.push((process.host, ms(distance)));
                let client = deployment.builder().connect_in(process.environment(true)).await.unwrap();
                spoil_requests(&world, &process);
                for _ in 0..TASKS_PER_CLIENT {
                    let task = keep_trying(world.clone(), client.lock("a").unwrap(), history.clone());
                    let (finished, has_finished) = oneshot::channel();
                    process.spawn(async move {
                        task.await;
                        finished.send(()).unwrap();
                    });
                    tasks.push(has_finished);
                }
                processes.push(process);
            }
            let (results, ()) =
                tokio::join!(biased; join_all(tasks), interrupt_at_random(&world, &processes));
            assert!(results.iter().all(Result::is_ok), "a task has panicked");
            let History { holds, refusals, violations, .. } = &*history.lock();
            assert_eq!(*violations, []);
            assert!(*holds > 10 && *refusals > 100, "{holds} holds and {refusals} refusals");
        });
    }
}
