//! Model-based tests. Several clients run a random program against one name, while holds expire and keys are deleted.
//! Every reply and push must match a small model of the protocol.
//!
//! `LEASEHOLD_TEST_SEED=n` generates different programs, and `CI_FULL=1` runs twenty times as many.

mod model;
mod runner;
mod step;

use std::cell::RefCell;

use proptest::test_runner::{Config, RngAlgorithm, TestError, TestRng, TestRunner};

use self::runner::Harness;
use self::step::programs;
use crate::base::key::Kind;
use crate::base::test_size;

const PROGRAMS: u32 = 100;

fn check_against_model(kind: Kind) {
    let seed: u64 = std::env::var("LEASEHOLD_TEST_SEED").ok().and_then(|text| text.parse().ok()).unwrap_or(1);
    let config = Config {
        cases: test_size::choose(PROGRAMS / 4, PROGRAMS, 20 * PROGRAMS),
        failure_persistence: None,
        max_shrink_time: 120_000,
        ..Config::default()
    };
    let mut bytes = [0; 32];
    bytes[..8].copy_from_slice(&seed.to_le_bytes());
    let mut runner = TestRunner::new_with_rng(config, TestRng::from_seed(RngAlgorithm::ChaCha, &bytes));

    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let _inside = runtime.enter();
    let harness = RefCell::new(runtime.block_on(Harness::start()));
    let result =
        runner.run(&programs(kind), |program| runtime.block_on(harness.borrow_mut().run(kind, &program)));
    match result {
        Ok(()) => {}
        Err(TestError::Fail(reason, program)) => {
            panic!("LEASEHOLD_TEST_SEED={seed}: {reason}\nthe shortest program: {program:#?}")
        }
        Err(error) => panic!("{error}"),
    }
}

#[test]
fn locks_agree_with_the_model() {
    check_against_model(Kind::Lock);
}

#[test]
fn read_write_locks_agree_with_the_model() {
    check_against_model(Kind::RwLock);
}

#[test]
fn semaphores_agree_with_the_model() {
    check_against_model(Kind::Semaphore);
}
