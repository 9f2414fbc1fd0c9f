//! Seeds and random message faults for the randomized tests.

use std::time::{Duration, Instant};

use leasehold_testkit::{Fault, Proxy, PushFault, Recorder, print_notice};
use leasehold_tests::rng::Rng;
use leasehold_tests::{is_full_run, ms};

/// Runs `round` once per seed.
///
/// By default the seeds are `1..=count`, or five times as many with `CI_FULL=1`. They are fixed so that an
/// unrelated change does not fail on a newly drawn seed. `LEASEHOLD_TEST_SEED` and `LEASEHOLD_TEST_MINUTES`
/// override them.
pub(crate) async fn for_each_seed(label: &str, count: u64, round: impl AsyncFn(u64)) {
    let run = async |seed| {
        print_notice(&format!("{label}: LEASEHOLD_TEST_SEED={seed}"));
        round(seed).await;
    };
    if let Some(seed) = env_number("LEASEHOLD_TEST_SEED") {
        return run(seed).await;
    }
    if let Some(minutes) = env_number("LEASEHOLD_TEST_MINUTES") {
        let (start, first) = (Instant::now(), Recorder::now());
        for seed in first.. {
            run(seed).await;
            if start.elapsed() > Duration::from_secs(60 * minutes) {
                return;
            }
        }
    }
    for seed in 1..=if is_full_run() { 5 * count } else { count } {
        run(seed).await;
    }
}

pub(crate) fn env_number(name: &str) -> Option<u64> {
    let value = std::env::var(name).ok().filter(|value| !value.is_empty())?;
    Some(value.parse().unwrap_or_else(|_| panic!("{name}={value}: not a number")))
}

/// Makes `proxy` inject a random fault into one of `request_odds` requests and one of `push_odds` pushes.
pub(crate) fn inject_message_faults(proxy: &Proxy, rng: &mut Rng, request_odds: u64, push_odds: u64) {
    let (mut requests, mut pushes) = (rng.split(), rng.split());
    proxy.on_request(move |_| requests.once_in(request_odds).then(|| request_fault(&mut requests)));
    proxy.on_push(move |_| pushes.once_in(push_odds).then(|| push_fault(&mut pushes)));
}

fn request_fault(rng: &mut Rng) -> Fault {
    let delay = ms(rng.below(700));
    match rng.below(6) {
        0 => Fault::Lost,
        1 => Fault::ReplyLost,
        2 => Fault::Delayed(delay),
        3 => Fault::Duplicated,
        _ => Fault::Replayed(delay),
    }
}

fn push_fault(rng: &mut Rng) -> PushFault {
    let delay = ms(rng.below(1_500));
    match rng.below(4) {
        0 => PushFault::Lost,
        1 => PushFault::Delayed(delay),
        2 => PushFault::Duplicated,
        _ => PushFault::Swapped(delay),
    }
}
