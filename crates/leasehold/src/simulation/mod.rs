//! Runs the real client and its scripts on a model of the servers, in simulated time and with seeded faults.
//!
//! It replaces the client's `Environment`: the transport, the clock, the executor and the client ID.
//! `tests/guarantees.md` describes what this covers, and `docs/internals/testing.md` how to replay a seed.
//!
//! A run prints a `digest` of its history, and `LEASEHOLD_TEST_TRACE=1` writes its trace even if it passes. If two runs
//! of one seed differ, compare their traces. The usual causes are an unbiased `select!`, the order of a hash map, and a
//! `watch` channel with several receivers in one task.
//!
//! - `random` runs a random workload. With `CI`, it has one seed for each severity on each deployment.
//! - `scenarios` has each message fault at each position of ten exchanges, server and quorum outages, slow links, and
//!   recovery.
//! - `engine` checks which requests the client sends when single requests, replies and push messages fail or are
//!   replaced.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "tests report failures by panicking")]

mod busy;
mod contenders;
mod engine;
mod history;
mod random;
mod scenarios;
mod share;
mod world;

use std::ops::Range;
use std::time::{Duration, Instant};

use crate::base::test_size;

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn variable(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{name} must be a number, but is {text:?}")))
}

/// Runs `LEASEHOLD_TEST_SEED`, or new seeds for `LEASEHOLD_TEST_MINUTES`, or else seed 20. If both variables
/// are set, the seeds count up from the given one.
#[test]
fn replay() {
    let started = Instant::now();
    let seed = variable("LEASEHOLD_TEST_SEED");
    let seeds: Box<dyn Iterator<Item = u64>> = match (seed, variable("LEASEHOLD_TEST_MINUTES")) {
        (seed, None) => Box::new(std::iter::once(seed.unwrap_or(20))),
        (first, Some(minutes)) => {
            let first = first.unwrap_or_else(|| uuid::Uuid::new_v4().as_u64_pair().0 >> 24);
            Box::new((first..).take_while(move |_| started.elapsed().as_secs() / 60 < minutes))
        }
    };
    let mut count = 0;
    let mut simulated = Duration::ZERO;
    for seed in seeds {
        // The seed comes first, in case its run hangs or aborts.
        println!("seed {seed}");
        let report = random::run(seed);
        println!("{report}\ndigest {}", report.digest);
        count += 1;
        simulated += report.simulated;
    }
    println!(
        "{count} seeds, {:.2} simulated hours in {:.1?}",
        simulated.as_secs_f64() / 3_600.0,
        started.elapsed()
    );
}

/// These seeds use Sentinel, a cluster and a quorum.
#[test]
fn repeating_a_seed_gives_the_same_digest() {
    let digests = || test_size::sample(21..24, 3).map(|seed| random::run(seed).digest).collect::<Vec<_>>();
    let first = digests();
    assert_eq!(first, digests());
    assert!(first.windows(2).all(|pair| pair[0] != pair[1]), "{first:?}");
}

/// Runs seeds of one severity. The `seeds` have one kind of deployment each. With `CI` they all run, and in the full
/// run five times as many. By default only one runs, and each severity has a different kind of deployment.
fn run_seeds(seeds: Range<u64>) {
    let default = seeds.start + seeds.start / 4 % 4;
    let seeds = test_size::choose(default..default + 1, seeds.clone(), seeds);
    for round in 0..test_size::choose(1, 1, 5) {
        seeds.clone().for_each(|seed| drop(random::run(seed + round * random::PLAN_CYCLE)));
    }
}

/// Every random run also checks that no slot runs again after its success, and no attempt unless it was handed over.
#[test]
fn random_faults_preserve_mutual_exclusion() {
    run_seeds(0..4);
}

#[test]
fn fencing_holds_under_random_data_loss() {
    run_seeds(4..8);
}

#[test]
fn no_hold_is_lost_without_a_fault() {
    run_seeds(8..12);
}

#[test]
fn fencing_holds_under_random_clock_steps() {
    run_seeds(12..16);
}

#[test]
fn random_client_faults_preserve_mutual_exclusion() {
    run_seeds(16..20);
}

/// These seeds use one address, Sentinel and a cluster.
#[test]
fn default_clients_preserve_mutual_exclusion_through_failovers_and_replica_faults() {
    run_seeds(24..27);
}

/// This seed uses Sentinel and the default lease, whose grants last long enough to outlive the old primary.
#[test]
fn default_clients_with_the_default_lease_preserve_mutual_exclusion_through_a_planned_failover() {
    random::run(285);
}
