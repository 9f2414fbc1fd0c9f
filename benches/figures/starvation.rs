//! Measures the longest wait under contention, relative to the fair wait and to the median wait.

use std::time::Duration;

use super::contention::{Contention, shared_lock};
use crate::measure::{Failure, Results, Spread, Target, longest_wait_ratio, median, start_server, waits};

const ROUNDS: usize = 5;

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let locks = shared_lock(&server).await?;
    // The hold times, in ms, are long enough that other work on the core is negligible.
    for (waiters, hold, turns_each) in [(2, 50, 12), (8, 20, 12), (100, 3, 12), (1_000, 1, 5)] {
        if results.quick && waiters > 8 {
            continue;
        }
        let contention = Contention {
            waiters,
            hold: Duration::from_millis(hold),
            requeue_delay: Duration::ZERO,
            turns: waiters * turns_each,
        };
        let (mut shares, mut medians) = (Vec::new(), Vec::new());
        for _ in 0..results.rounds(ROUNDS) {
            let (mut turns, _) = contention.run(&locks).await?;
            turns.sort_unstable_by_key(|turn| turn.acquired);
            // Skip the first turns, whose waits are shorter because the queue is still filling.
            let full = turns.split_off(2 * waiters);
            let waits = waits(&full);
            let longest = waits.iter().max().copied().unwrap_or_default();
            medians.push(longest.as_secs_f64() / median(&waits).as_secs_f64());
            shares.push(longest_wait_ratio(&full, waiters));
        }
        let (share, median) = (Spread::of(shares), Spread::of(medians));
        let notes = format!("{:.2} to {:.2}; {:.2}× the median wait", share.min, share.max, median.median);
        let label = format!("longest wait vs fair wait, {waiters} waiters");
        results.row(&label, share.median, "×", Target::AtMost(1.2, ""), &notes);
    }
    Ok(())
}
