//! Random programs of nested calls, some of which are dropped.
//!
//! `LEASEHOLD_TEST_SEEDS` sets the number of programs, and `LEASEHOLD_TEST_SEED` the first seed.

mod execute;
mod generate;

use leasehold_tests::log::Log;
use leasehold_tests::rng::Rng;

use super::{DETACHED_WORK_WARNING, Reentry};

fn setting(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|value| value.parse().unwrap())
}

async fn check_programs(reentry: Reentry) {
    let first_seed = setting("LEASEHOLD_TEST_SEED").unwrap_or(0);
    let count = setting("LEASEHOLD_TEST_SEEDS").unwrap_or(300);
    let mut with_overlap = 0;
    let mut with_dropped_work = 0;
    let mut without_dropped_call = 0;
    for seed in first_seed..first_seed + count {
        let log = Log::capture();
        let mut rng = Rng::new(seed);
        let program = generate::program(&mut rng);
        let history = execute::execute(program.clone(), reentry, rng).await;

        let has_warned = !log.containing(DETACHED_WORK_WARNING).is_empty();
        let mut violations = history.violations;
        if history.overlaps > 0 && !has_warned {
            violations.push("two writes have overlapped without a warning".to_owned());
        }
        if history.dropped_calls == 0 && has_warned {
            violations.push("the client has warned, although no call was dropped".to_owned());
        }
        assert!(violations.is_empty(), "LEASEHOLD_TEST_SEED={seed}: {violations:#?}\n{program:?}");

        with_overlap += u32::from(history.overlaps > 0);
        with_dropped_work += u32::from(!history.holds_of_dropped_work.is_empty());
        without_dropped_call += u32::from(history.dropped_calls == 0);
    }
    println!(
        "of {count} programs, {with_overlap} had an overlap, {with_dropped_work} dropped work, and \
         {without_dropped_call} dropped no call"
    );
    let has_covered_each_rule = with_overlap > 0 && with_dropped_work > 0 && without_dropped_call > 0;
    assert!(has_covered_each_rule || count < 300);
}

#[tokio::test(start_paused = true)]
async fn no_program_of_a_reentrant_client_fails_silently() {
    check_programs(Reentry::Option).await;
}

#[tokio::test(start_paused = true)]
async fn no_program_with_scopes_fails_silently() {
    check_programs(Reentry::Scope).await;
}
