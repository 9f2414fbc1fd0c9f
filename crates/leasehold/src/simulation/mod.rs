//! Runs the real client and its scripts on a model of the servers, in simulated time and with seeded faults.
//!
//! `docs/testing.md` describes what this covers, and how to replay a seed.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "tests report failures by panicking")]

mod engine;
mod history;
mod random;
mod scenarios;
mod world;

use std::time::{Duration, Instant};

/// The number of seeds that an ordinary test run covers.
const DEFAULT_SEEDS: u64 = 16;

fn variable(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{name} must be a number, but is {text:?}")))
}

/// Runs `LEASEHOLD_TEST_SEED`, or new seeds for `LEASEHOLD_TEST_MINUTES`, or else the default seeds. If both variables
/// are set, the seeds count up from the given one.
#[test]
fn replay() {
    let (started, seed) = (Instant::now(), variable("LEASEHOLD_TEST_SEED"));
    let seeds: Box<dyn Iterator<Item = u64>> = match (seed, variable("LEASEHOLD_TEST_MINUTES")) {
        (Some(seed), None) => Box::new(seed..=seed),
        (None, None) => Box::new(0..DEFAULT_SEEDS),
        (first, Some(minutes)) => {
            let first = first.unwrap_or_else(|| uuid::Uuid::new_v4().as_u64_pair().0 >> 24);
            Box::new((first..).take_while(move |_| started.elapsed().as_secs() / 60 < minutes))
        }
    };
    let (mut count, mut simulated) = (0, Duration::ZERO);
    for seed in seeds {
        let report = random::run(seed);
        println!("seed {seed}: {report}\ndigest {}", report.digest);
        (count, simulated) = (count + 1, simulated + report.simulated);
    }
    println!(
        "{count} seeds, {:.2} simulated hours in {:.1?}",
        simulated.as_secs_f64() / 3_600.0,
        started.elapsed()
    );
}

#[test]
fn a_seed_has_the_same_digest_in_every_run() {
    let digests = || (16..20).map(|seed| random::run(seed).digest).collect::<Vec<_>>();
    let first = digests();
    assert_eq!(first, digests());
    assert!(first.windows(2).all(|pair| pair[0] != pair[1]), "{first:?}");
}
