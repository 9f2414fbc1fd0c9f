//! Makes property tests repeatable.

use proptest::test_runner::{Config, RngSeed};

/// `LEASEHOLD_TEST_SEED=n` generates different cases.
pub(crate) fn seeded() -> Config {
    let seed = std::env::var("LEASEHOLD_TEST_SEED").ok().and_then(|text| text.parse().ok()).unwrap_or(1);
    Config { rng_seed: RngSeed::Fixed(seed), failure_persistence: None, ..Config::default() }
}
