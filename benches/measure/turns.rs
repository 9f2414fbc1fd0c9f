//! Computes the figures of a contended lock from recorded turns.

use std::time::Duration;

use super::stats::float;
use crate::peers::Turn;

/// The samples of all rounds on one lock. Times are in seconds.
#[derive(Debug, Default)]
pub(crate) struct Contention {
    /// The acquisitions per second of each round.
    pub(crate) rates: Vec<f64>,
    /// The time from each request to its acquisition, or to the end of the round.
    pub(crate) waits: Vec<f64>,
    /// The time from each release until a task that was waiting at that moment has the lock. If the releasing task
    /// reacquires first, its holds count toward the gap.
    pub(crate) gaps: Vec<f64>,
    /// Whether a task has waited for nine tenths of a round.
    pub(crate) starves: bool,
}

impl Contention {
    /// Adds a round that lasted from `start` to `end`.
    pub(crate) fn add(&mut self, mut turns: Vec<Turn>, start: u64, end: u64) {
        let seconds =
            |from: u64, to: u64| Duration::from_nanos(to.min(end).saturating_sub(from)).as_secs_f64();
        turns.sort_unstable_by_key(|turn| turn.acquired);
        let in_time = turns.partition_point(|turn| turn.acquired < end);
        self.rates.push(float(in_time) / seconds(start, end));
        for (index, turn) in turns.iter().enumerate() {
            let wait = seconds(turn.requested, turn.acquired);
            self.waits.push(wait);
            self.starves |= wait >= 0.9 * seconds(start, end);
            let waiter = turns[index + 1..].iter().find(|next| next.requested < turn.releasing);
            if let Some(waiter) = waiter.filter(|_| turn.releasing < end) {
                self.gaps.push(seconds(turn.releasing, waiter.acquired));
            }
        }
    }
}
