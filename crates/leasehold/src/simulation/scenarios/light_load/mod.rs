//! Services with fewer than 500 calls a second, on a server that keeps up. Crowds and the window must not affect them.

mod random;
mod services;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::scene::{Peer, Scene};
use crate::backend::api::Share;
use crate::base::{Kind, overload_control};
use crate::simulation::ms;
use crate::simulation::world::Layout;
use crate::{Error, Lock};

const NAME: &str = "light";
const SECOND: Duration = ms(1_000);

/// A service must be back to normal this long after a disturbance.
const RECOVERY_TIME: Duration = ms(15_000);

/// How long the calls are counted.
const MEASURED_TIME: Duration = ms(6_000);

#[derive(Debug, Clone)]
struct Service {
    kind: Kind,
    instances: Vec<Instance>,
    wait: Wait,
    max_waiters: Option<u32>,
    min_hold: Duration,
    /// The number of tasks of one more instance, which take the lock in a loop and without a time limit.
    workers: usize,
    worker_hold_time: Duration,
}

#[derive(Debug, Clone, Copy)]
struct Instance {
    /// The calls per second.
    rate: u32,
    share: Share,
    hold_time: Duration,
    polls: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Wait {
    Unlimited,
    TimeLimit(Duration),
    /// A timeout drops the call.
    Timeout(Duration),
}

#[derive(Debug, Clone, Copy)]
enum Disturbance {
    SlowHolder,
    /// The first instance gets 1,500 more calls a second for this long.
    Rush(Duration),
    /// The same in the workers' instance.
    RushElsewhere(Duration),
    Stall,
    Outage,
}

struct Call {
    started: Instant,
    waited: Duration,
    is_served: bool,
}

type Calls = Arc<Mutex<Vec<Call>>>;

/// What became of one instance's calls.
#[derive(Debug, Default)]
struct Results {
    served: u32,
    unserved: u32,
    mean_wait: Duration,
    longest_call: Duration,
}

impl Results {
    fn of(calls: &Calls, ended: &Range<Instant>) -> Self {
        let mut results = Self::default();
        let mut total_wait = Duration::ZERO;
        for call in calls.lock().iter().filter(|call| ended.contains(&(call.started + call.waited))) {
            results.longest_call = results.longest_call.max(call.waited);
            if call.is_served {
                results.served += 1;
                total_wait += call.waited;
            } else {
                results.unserved += 1;
            }
        }
        Self { mean_wait: total_wait / results.served.max(1), ..results }
    }

    /// Chance decides which calls a contended lock serves, so this allows for three standard deviations.
    fn is_markedly_worse_than(&self, plain: &Self, tolerated_delay: Duration) -> bool {
        let is_less = self.served + 3 * plain.served.isqrt() < plain.served * 4 / 5;
        let is_later = plain.served >= 20 && self.mean_wait > plain.mean_wait * 3 / 2 + tolerated_delay;
        is_less || is_later
    }
}

impl Service {
    /// Panics if crowds or the window make the results of an instance markedly worse.
    #[track_caller]
    fn assert_like_plain_queue(&self, disturbance: Option<Disturbance>) -> Vec<Results> {
        let plain = overload_control::without(|| self.run(disturbance));
        let actual = self.run(disturbance);
        // A grant to a client that polls delays all waiters by a random time.
        let tolerated_delay =
            if self.instances.iter().any(|instance| instance.polls) { SECOND } else { ms(50) };
        let is_worse = actual
            .iter()
            .zip(&plain)
            .any(|(actual, plain)| actual.is_markedly_worse_than(plain, tolerated_delay));
        assert!(!is_worse, "after {disturbance:?}: {actual:?} instead of {plain:?} for {self:?}");
        actual
    }

    /// Returns the results of each instance, once the service has settled or has had its time to recover.
    fn run(&self, disturbance: Option<Disturbance>) -> Vec<Results> {
        let results = Mutex::default();
        Scene::run(Layout::Standalone, async |mut scene| {
            let mut instances = Vec::new();
            for (seed, instance) in (0..).zip(&self.instances) {
                let builder = scene.deployment.builder();
                let peer =
                    scene.peer("shop", if instance.polls { builder.without_push() } else { builder }).await;
                let calls = self.start_calls(&peer, *instance, seed, Duration::MAX);
                use_another_lock(&peer, seed);
                instances.push((peer, calls));
            }
            let other = scene.peer("workers", scene.deployment.builder()).await;
            self.start_workers(&other);
            sleep(SECOND).await;
            if let Some(disturbance) = disturbance {
                self.disturb(&mut scene, disturbance, &instances[0].0, &other).await;
                sleep(RECOVERY_TIME).await;
            } else {
                sleep(SECOND * 5).await;
            }
            let measured = Instant::now()..Instant::now() + MEASURED_TIME;
            sleep_until(measured.end).await;
            *results.lock() = instances.iter().map(|(_, calls)| Results::of(calls, &measured)).collect();
        });
        results.into_inner()
    }

    async fn disturb(&self, scene: &mut Scene, disturbance: Disturbance, first: &Peer, other: &Peer) {
        let rush = async |peer, duration| {
            self.start_calls(peer, Instance { rate: 1_500, ..self.instances[0] }, 0, duration);
            // A rush lasts until its last calls have ended.
            let limit = if let Wait::TimeLimit(limit) = self.wait { limit } else { Duration::ZERO };
            sleep(duration + limit).await;
        };
        match disturbance {
            Disturbance::SlowHolder => {
                let capacity = self.instances[0].share.capacity;
                let _guard = self.lock(other, Share { count: capacity, capacity }).acquire().await.unwrap();
                sleep(SECOND * 10).await;
            }
            Disturbance::Rush(duration) => rush(first, duration).await,
            Disturbance::RushElsewhere(duration) => rush(other, duration).await,
            Disturbance::Stall => {
                scene.world.network().machines[0].is_frozen = true;
                sleep(SECOND * 6).await;
                scene.world.network().machines[0].is_frozen = false;
            }
            Disturbance::Outage => scene.deployment.restart(0, SECOND * 3, true).await,
        }
    }

    fn lock(&self, peer: &Peer, share: Share) -> Lock {
        let lock = peer.client().lock(NAME).unwrap().for_share(share);
        lock.with(|spec| spec.keys = spec.keys.clone().of_kind(self.kind))
    }

    fn lock_with_options(&self, peer: &Peer, share: Share) -> Result<Lock, Error> {
        let mut lock = self.lock(peer, share).min_hold(self.min_hold)?;
        if let Some(limit) = self.max_waiters {
            lock = lock.max_waiters(limit)?;
        }
        Ok(if let Wait::TimeLimit(limit) = self.wait { lock.max_wait(limit) } else { lock })
    }

    /// Starts calls at random times for `duration`. Those times depend only on `seed` and the rate.
    fn start_calls(&self, peer: &Peer, instance: Instance, seed: u64, duration: Duration) -> Calls {
        let lock = self.lock_with_options(peer, instance.share).unwrap();
        let dropped_after = if let Wait::Timeout(limit) = self.wait { limit } else { Duration::MAX };
        let call = move |lock: Lock, calls: Calls| async move {
            let started = Instant::now();
            let result = timeout(dropped_after, lock.acquire()).await;
            calls.lock().push(Call {
                started,
                waited: started.elapsed(),
                is_served: matches!(result, Ok(Ok(_))),
            });
            if let Ok(Ok(_guard)) = result {
                sleep(instance.hold_time).await;
            }
        };
        let calls = Calls::default();
        let process = peer.process.clone();
        let shared = calls.clone();
        peer.process.spawn(async move {
            let mut rng = fastrand::Rng::with_seed(seed);
            let started = Instant::now();
            let mut next = started;
            while started.elapsed() < duration {
                next += SECOND.mul_f64(-(1.0 - rng.f64()).ln()) / instance.rate;
                sleep_until(next).await;
                process.spawn(call(lock.clone(), shared.clone()));
            }
        });
        calls
    }

    fn start_workers(&self, peer: &Peer) {
        for _ in 0..self.workers {
            let lock = self.lock(peer, self.instances[0].share);
            let hold_time = self.worker_hold_time;
            peer.process.spawn(async move {
                loop {
                    let _ = lock.run(async |_| sleep(hold_time).await).await;
                }
            });
        }
    }
}

/// A crowd takes the replies for other locks as a sign that the server is answering.
fn use_another_lock(peer: &Peer, number: u64) {
    let lock = peer.client().lock(&format!("other {number}")).unwrap();
    peer.process.spawn(async move {
        loop {
            let _ = lock.run(async |_| sleep(ms(80)).await).await;
            sleep(ms(80)).await;
        }
    });
}
