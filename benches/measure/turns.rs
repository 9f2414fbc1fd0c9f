//! Computes hand-over gaps and wait times from recorded turns.

use std::time::Duration;

use crate::peers::Turn;

/// Returns the time from each release until a task that was waiting at that moment acquires the lock. If the
/// releasing task reacquires first, its holds count toward the gap.
pub(crate) fn gaps(turns: &[Turn]) -> Vec<Duration> {
    let mut turns = turns.to_vec();
    turns.sort_unstable_by_key(|turn| turn.acquired);
    let next = |(index, turn): (usize, &Turn)| {
        let waiter = turns[index + 1..].iter().find(|next| next.requested < turn.releasing)?;
        Some(Duration::from_nanos(waiter.acquired.saturating_sub(turn.releasing)))
    };
    turns.iter().enumerate().filter_map(next).collect()
}

/// Returns each turn's time from request to acquisition.
pub(crate) fn waits(turns: &[Turn]) -> Vec<Duration> {
    turns.iter().map(|turn| Duration::from_nanos(turn.acquired.saturating_sub(turn.requested))).collect()
}

/// Returns the longest wait divided by the fair wait, which is the time for every other waiter to have one
/// turn.
pub(crate) fn longest_wait_ratio(turns: &[Turn], waiters: usize) -> f64 {
    let acquired = || turns.iter().map(|turn| turn.acquired);
    let (Some(first), Some(last)) = (acquired().min(), acquired().max()) else { return f64::NAN };
    let intervals = |count: usize| f64::from(u32::try_from(count.saturating_sub(1)).unwrap_or(u32::MAX));
    let turn = Duration::from_nanos(last - first).as_secs_f64() / intervals(turns.len());
    let longest = waits(turns).into_iter().max().unwrap_or_default();
    longest.as_secs_f64() / (turn * intervals(waiters))
}
