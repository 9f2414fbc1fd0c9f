//! Random programs: whatever several clients do with one name, and whatever happens to its keys, every answer and
//! every push is what a model of a page or two says.
//!
//! `LEASEHOLD_TEST_SEED=n` plays others than the usual ones, and `CI_FULL=1` twenty times as many.

mod model;
mod play;
mod step;

use std::cell::RefCell;

use proptest::test_runner::{Config, RngAlgorithm, TestError, TestRng, TestRunner};

use self::play::Stage;
use self::step::programs;
use crate::base::key::Kind;

const PROGRAMS: u32 = 100;

fn agree(kind: Kind) {
    let full = std::env::var("CI_FULL").is_ok_and(|text| text == "1");
    let seed: u64 = std::env::var("LEASEHOLD_TEST_SEED").ok().and_then(|text| text.parse().ok()).unwrap_or(1);
    let config = Config {
        cases: if full { 20 * PROGRAMS } else { PROGRAMS },
        failure_persistence: None,
        max_shrink_time: 120_000,
        ..Config::default()
    };
    let mut bytes = [0; 32];
    bytes[..8].copy_from_slice(&seed.to_le_bytes());
    let mut runner = TestRunner::new_with_rng(config, TestRng::from_seed(RngAlgorithm::ChaCha, &bytes));

    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let _inside = runtime.enter();
    let stage = RefCell::new(runtime.block_on(Stage::set()));
    let played =
        runner.run(&programs(kind), |program| runtime.block_on(stage.borrow_mut().play(kind, &program)));
    match played {
        Ok(()) => {}
        Err(TestError::Fail(why, program)) => {
            panic!("LEASEHOLD_TEST_SEED={seed}: {why}\nthe shortest program: {program:#?}")
        }
        Err(error) => panic!("{error}"),
    }
}

#[test]
fn locks_agree_with_the_model() {
    agree(Kind::Lock);
}

#[test]
fn read_write_locks_agree_with_the_model() {
    agree(Kind::RwLock);
}

#[test]
fn semaphores_agree_with_the_model() {
    agree(Kind::Semaphore);
}
