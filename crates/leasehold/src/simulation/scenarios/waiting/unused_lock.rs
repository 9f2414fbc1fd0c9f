//! Random mixes of waiters, in which one instance fails. The lock must not stay unused for longer than is promised.

use super::*;
use crate::base::test_size;

/// Its claim time is 1 s. A queued waiter rechecks after about one lease.
const SHORT_LEASE: Duration = ms(3_000);
const ASKING_INTERVAL: Duration = ms(200);
const HOLD_TIME: Duration = ms(100);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Caller {
    Acquires,
    /// Makes a new call with a short limit five times a second.
    KeepsAsking,
    /// Alternates between `no_wait` and `wait_until_free`.
    WaitsUntilFree,
}

impl Caller {
    /// Acquires the lock again and again, and records when each hold begins.
    async fn run(self, lock: Lock, holds: Arc<Mutex<Vec<Instant>>>) {
        loop {
            let result = match self {
                Self::Acquires => lock.acquire().await,
                Self::KeepsAsking => lock.max_wait(ASKING_INTERVAL).acquire().await,
                Self::WaitsUntilFree => lock.no_wait().acquire().await,
            };
            match result {
                Ok(_guard) => {
                    holds.lock().push(Instant::now());
                    sleep(HOLD_TIME).await;
                }
                Err(_) if self == Self::WaitsUntilFree => drop(lock.wait_until_free().await),
                Err(error) => assert_eq!(error.kind(), ErrorKind::Busy),
            }
        }
    }
}

#[test]
fn a_lock_with_a_live_waiter_is_not_unused_for_longer_than_promised() {
    for seed in test_size::sample(0..60, 12) {
        Rig::run(async |rig| {
            let mut rng = fastrand::Rng::with_seed(seed);
            let failure = rng.choice(Failure::ALL).unwrap();
            let is_shared = rng.u8(..3) == 0;
            let kinds = [Caller::Acquires, Caller::KeepsAsking, Caller::WaitsUntilFree];
            let kinds = if is_shared { &kinds[..2] } else { &kinds[..] };
            let handle = |client: &crate::Client| {
                let lock = client.lock("a").unwrap().renewed(SHORT_LEASE).unwrap();
                if is_shared { permits(&lock, 1, 1) } else { lock }
            };
            let holder = hold(&handle(&rig.client)).await;
            let holds = Arc::<Mutex<Vec<Instant>>>::default();
            let instances = [rig.other().await, rig.other().await, rig.other().await];
            let dead_count = rng.choice([1, 10, 100]).unwrap();
            // The first instance fails. Its callers are mixed with the others in the queue.
            let mut callers: Vec<_> = std::iter::repeat_n(0, dead_count)
                .chain([1, 1, 2])
                .map(|index| (index, *rng.choice(kinds).unwrap()))
                .collect();
            rng.shuffle(&mut callers);
            for &(index, caller) in &callers {
                let (process, client) = &instances[index];
                // Calls with a limit would only make a hot lock of it.
                let caller =
                    if index == 0 && caller == Caller::KeepsAsking { Caller::Acquires } else { caller };
                process.spawn(caller.run(handle(client), holds.clone()));
                sleep(ms(5)).await;
            }
            sleep(SHORT).await;
            failure.hit(&instances[0].0).await;
            release(holder).await;
            holds.lock().push(Instant::now());
            sleep(SECOND * 12).await;

            let holds = holds.lock();
            let starts = || holds.iter().copied().chain([Instant::now()]);
            let gaps = starts().zip(starts().skip(1)).map(|(start, next)| next - start);
            let unused: Duration = gaps.map(|gap| gap.saturating_sub(HOLD_TIME + PROMPT * 2)).sum();
            let keeps_asking =
                callers.iter().any(|&(index, caller)| index > 0 && caller == Caller::KeepsAsking);
            let next_request = if keeps_asking { ASKING_INTERVAL } else { SHORT_LEASE };
            let promised =
                if failure == Failure::Killed { Duration::ZERO } else { SECOND + next_request + SHORT };
            assert!(
                unused <= promised,
                "seed {seed}, {failure:?} with {dead_count} callers: unused for {unused:?}"
            );
        });
    }
}

/// The first waiter's future is not polled, so its grant expires. The next waiter's reply shows the old holder's lease.
#[test]
fn a_reply_that_arrives_behind_a_grant_does_not_leave_the_lock_unused() {
    for is_shared in [false, true] {
        for delay in [0, 15, 200, 1_500].map(ms) {
            Rig::run(async |rig| {
                let handle = |lock: &Lock| if is_shared { permits(lock, 1, 1) } else { lock.clone() };
                let lock = handle(&rig.lock);
                let holder = hold(&handle(&other_lock(&rig).await)).await;
                let mut unpolled = Box::pin(lock.acquire());
                timeout(SHORT, &mut unpolled).await.unwrap_err();
                rig.plan(if is_shared { "take" } else { "wait" }, [DelayReply(delay)]);
                let waiter = rig.spawn(&lock);
                sleep(PROMPT).await;
                release(holder).await;
                serve(CLAIM_TIME + ms(200), [waiter]).await;
            });
        }
    }
}
