//! Random services. `LEASEHOLD_TEST_SEED` sets the first seed, and `LEASEHOLD_TEST_SEEDS` their number.

use fastrand::Rng;

use super::*;
use crate::base::test_size;
use crate::simulation::variable;

fn for_each_seed(check: impl Fn(&mut Rng)) {
    let first = variable("LEASEHOLD_TEST_SEED").unwrap_or(0);
    let count = variable("LEASEHOLD_TEST_SEEDS").unwrap_or(test_size::choose(1, 5, 25));
    for seed in first..first + count {
        println!("light load with seed {seed}");
        check(&mut Rng::with_seed(seed));
    }
}

fn draw_service(rng: &mut Rng) -> Service {
    let permits = |count| Share { count, capacity: 4 };
    let primitives = [
        (Kind::Lock, [Share::LOCK; 2]),
        (Kind::Lock, [Share::LOCK; 2]),
        (Kind::Semaphore, [permits(1), permits(2)]),
        (Kind::RwLock, [Share::READER, Share::WRITER]),
    ];
    let (kind, shares) = rng.choice(primitives).unwrap();
    let total_rate = rng.choice([20, 20, 40, 40, 80, 80, 160, 400]).unwrap();
    let weights: Vec<u32> = (0..rng.u8(1..=4)).map(|_| rng.choice([1, 3, 10]).unwrap()).collect();
    let draw_instance = |weight| Instance {
        rate: u32::div_ceil(total_rate * weight, weights.iter().sum()),
        share: rng.choice(shares).unwrap(),
        hold_time: ms(rng.choice([2, 2, 15, 80, 400]).unwrap()),
        polls: rng.u8(..10) == 0,
    };
    let instances = weights.iter().map(draw_instance).collect();
    let max_waiters = rng.choice([None, None, None, None, Some(1), Some(10), Some(25)]).unwrap();
    let wait = match rng.u8(..8) {
        // Without any limit, the queue could grow indefinitely.
        0..3 if max_waiters.is_some() => Wait::Unlimited,
        3 => Wait::TimeLimit(Duration::ZERO),
        _ => Wait::TimeLimit(ms(rng.choice([200, 1_000, 3_000, 5_000]).unwrap())),
    };
    let (workers, worker_hold_time) = rng.choice([(0, 0), (1, 500), (1, 100), (7, 50), (100, 30)]).unwrap();
    let min_hold = ms(if kind == Kind::Lock && rng.u8(..4) == 0 { 20 } else { 0 });
    Service { kind, instances, wait, max_waiters, min_hold, workers, worker_hold_time: ms(worker_hold_time) }
}

#[test]
fn a_light_load_is_served_as_by_the_plain_queue() {
    for_each_seed(|rng| {
        let service = draw_service(rng);
        let results = service.assert_like_plain_queue(None);
        // Calls that keep being dropped form a crowd at any rate, so a timeout is tried only if it rarely expires.
        if let Wait::TimeLimit(limit) = service.wait
            && results.iter().all(|results| results.unserved == 0)
        {
            Service { wait: Wait::Timeout(limit), ..service }.assert_like_plain_queue(None);
        }
    });
}

#[test]
fn a_light_load_returns_to_the_plain_queue_after_a_disturbance() {
    use Disturbance::{Outage, Rush, RushElsewhere, SlowHolder, Stall};
    for_each_seed(|rng| {
        let service = draw_service(rng);
        service.assert_like_plain_queue(rng.choice([
            SlowHolder,
            Rush(SECOND * 2),
            RushElsewhere(SECOND * 2),
            Stall,
            Outage,
        ]));
    });
}
