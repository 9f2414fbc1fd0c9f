//! The recipe of "Filling a cache" in the manual.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

use tokio::task::JoinHandle;

use super::*;

const CACHE_LEASE: Duration = ms(5_000);
const COMPUTE_TIME: Duration = ms(100);

/// After how many waits without a value the recipe calls `acquire`.
const MAX_WAITS: usize = 2;

#[derive(Default)]
struct Cache {
    has_value: AtomicBool,
    /// How many of the next computations fail.
    failures: AtomicUsize,
}

impl Cache {
    fn failing(failures: usize) -> Arc<Self> {
        Arc::new(Self { failures: failures.into(), ..Self::default() })
    }

    async fn get(&self, lock: &Lock, max_waits: usize, compute_time: Duration) {
        let lock = lock.clone().renewed(CACHE_LEASE).unwrap();
        let mut waits = 0;
        let guard = loop {
            if self.has_value.load(Relaxed) {
                return;
            }
            if waits == max_waits {
                break lock.acquire().await.unwrap();
            }
            match lock.no_wait().acquire().await {
                Err(error) if error.kind() == ErrorKind::Busy => lock.wait_until_free().await.unwrap(),
                acquired => break acquired.unwrap(),
            }
            waits += 1;
        };
        if !self.has_value.load(Relaxed) {
            sleep(compute_time).await;
            let has_failed = self.failures.try_update(Relaxed, Relaxed, |left| left.checked_sub(1)).is_ok();
            self.has_value.store(!has_failed, Relaxed);
        }
        release(guard).await;
    }

    fn request(
        self: &Arc<Self>,
        (process, lock): &Instance,
        max_waits: usize,
        compute_time: Duration,
    ) -> JoinHandle<()> {
        let (cache, lock) = (self.clone(), lock.clone());
        process.spawn(async move { cache.get(&lock, max_waits, compute_time).await })
    }
}

type Instance = (Process, Lock);

async fn instance(rig: &Rig) -> Instance {
    let (process, client) = rig.other().await;
    (process, client.lock("a").unwrap())
}

#[test]
fn waiters_get_the_value_within_a_lease_although_the_dead_instance_has_waiters() {
    for failure in [Failure::Killed, Failure::Frozen] {
        for dead_waiter_wants_hold in [false, true] {
            Rig::run(async |rig| {
                let cache = Cache::failing(0);
                let victim = instance(&rig).await;
                cache.request(&victim, MAX_WAITS, LEASE);
                sleep(SHORT).await;
                cache.request(&victim, if dead_waiter_wants_hold { 0 } else { MAX_WAITS }, LEASE);
                sleep(SHORT).await;
                let mut requests = Vec::new();
                for _ in 0..10 {
                    requests.push(cache.request(&instance(&rig).await, MAX_WAITS, COMPUTE_TIME));
                }
                sleep(SECOND).await;
                failure.hit(&victim.0).await;
                // A frozen waiter that wants a hold may get one grant, of 1 s.
                let limit = CACHE_LEASE + if dead_waiter_wants_hold { SECOND * 2 } else { ms(500) };
                let result = timeout(limit, try_join_all(requests)).await;
                assert!(result.is_ok(), "{failure:?}, {dead_waiter_wants_hold}");
            });
        }
    }
}

#[test]
fn a_failing_origin_costs_a_few_scripts_per_request() {
    Rig::run(async |rig| {
        let cache = Cache::failing(30);
        let instances = [instance(&rig).await, instance(&rig).await];
        let load = async {
            let mut requests = Vec::new();
            for instance in instances.iter().cycle().take(150) {
                requests.push(cache.request(instance, MAX_WAITS, COMPUTE_TIME));
                sleep(ms(20)).await;
            }
            try_join_all(requests).await.unwrap();
        };
        let scripts = scripts_during(&rig, load).await;
        assert!(scripts <= 150 * 7, "{scripts} scripts");
    });
}

#[test]
fn waiters_get_the_value_together_after_one_failure_or_crash() {
    for is_crash in [false, true] {
        Rig::run(async |rig| {
            let cache = Cache::failing(usize::from(!is_crash));
            let [first, other] = [instance(&rig).await, instance(&rig).await];
            cache.request(&first, MAX_WAITS, SECOND);
            sleep(SHORT).await;
            let requests: Vec<_> = (0..200).map(|_| cache.request(&other, MAX_WAITS, COMPUTE_TIME)).collect();
            sleep(SHORT).await;
            if is_crash {
                first.0.kill();
            }
            while !cache.has_value.load(Relaxed) {
                sleep(ms(1)).await;
            }
            timeout(PROMPT, try_join_all(requests)).await.unwrap().unwrap();
        });
    }
}
