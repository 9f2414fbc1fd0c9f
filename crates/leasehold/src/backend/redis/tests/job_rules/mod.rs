//! Checks that the scripts and the in-memory store apply the same rules to jobs.
//!
//! Both get the same random requests at the same times. Their replies must be equal, and so must the records of every
//! slot afterwards. The scripts run on the protocol model, whose clock the test can set.
//!
//! `LEASEHOLD_TEST_SEED=n` generates different programs, and `CI_FULL=1` runs twenty times as many.

mod runner;
mod step;
mod stores;

use proptest::test_runner::{Config, RngAlgorithm, TestError, TestRng, TestRunner};

use self::runner::Runner;
use crate::base::test_size;

const PROGRAMS: u32 = 150;

#[test]
fn the_scripts_and_the_memory_store_agree_on_jobs() {
    let seed: u64 = std::env::var("LEASEHOLD_TEST_SEED").ok().and_then(|text| text.parse().ok()).unwrap_or(1);
    let config = Config {
        cases: test_size::choose(PROGRAMS / 5, PROGRAMS, 20 * PROGRAMS),
        failure_persistence: None,
        max_shrink_iters: 2_000,
        ..Config::default()
    };
    let mut bytes = [0; 32];
    bytes[..8].copy_from_slice(&seed.to_le_bytes());
    let mut runner = TestRunner::new_with_rng(config, TestRng::from_seed(RngAlgorithm::ChaCha, &bytes));

    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    match runner.run(&step::programs(), |(kind, steps)| runtime.block_on(Runner::run(kind, &steps))) {
        Ok(()) => {}
        Err(TestError::Fail(reason, (kind, steps))) => {
            let steps: Vec<_> = steps.iter().map(|step| format!("{step:?}")).collect();
            panic!(
                "LEASEHOLD_TEST_SEED={seed}: {reason}\nthe shortest program, for {kind:?}:\n{}",
                steps.join("\n")
            )
        }
        Err(error) => panic!("{error}"),
    }
}
