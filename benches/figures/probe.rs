//! Times an operation beside an empty server, to show whether many locks or waiters slow it down.

use std::time::Instant;

use leasehold::Lock;

use crate::measure::{Failure, Results, Table, format_number, median};

const PAIRS: usize = 500;
const ROUNDS: usize = 21;

/// Returns the time in seconds of each of `count` pairs, which run in a task of the runtime.
async fn time_pairs(lock: &Lock, count: usize) -> Result<Vec<f64>, Failure> {
    let lock = lock.clone();
    time_each(count, move || {
        let lock = lock.clone();
        async move { Ok(lock.acquire().await?.release().await.map(drop)?) }
    })
    .await
}

/// Returns the time in seconds of each of `count` operations, which run in a task of the runtime.
pub(super) async fn time_each<F>(
    count: usize,
    operation: impl Fn() -> F + Send + 'static,
) -> Result<Vec<f64>, Failure>
where
    F: Future<Output = Result<(), Failure>> + Send,
{
    let measure = async move {
        let mut times = Vec::with_capacity(count);
        for _ in 0..count {
            let started = Instant::now();
            operation().await?;
            times.push(started.elapsed().as_secs_f64());
        }
        Ok(times)
    };
    tokio::spawn(measure).await?
}

/// Returns the median time of a pair in seconds.
pub(super) async fn typical_pair(lock: &Lock) -> Result<f64, Failure> {
    Ok(median(&time_pairs(lock, PAIRS).await?))
}

/// Returns how many times longer `time` reports for `loaded` than for `empty`, as the median of alternating rounds. A
/// change in the machine's speed affects both sides of a round.
pub(super) async fn slowdown<T>(
    results: &Results,
    [loaded, empty]: [&T; 2],
    time: impl AsyncFn(&T) -> Result<f64, Failure>,
) -> Result<f64, Failure> {
    let mut ratios = Vec::new();
    for _ in 0..results.rounds(ROUNDS) {
        ratios.push(time(loaded).await? / time(empty).await?);
    }
    Ok(median(&ratios))
}

/// Returns the numbers of locks or waiters to measure, each with its label.
pub(super) fn counts(results: &Results) -> impl Iterator<Item = (u32, String)> + use<> {
    let counts: &[u32] = if results.quick { &[1_000, 3_000] } else { &[10_000, 100_000, 1_000_000] };
    counts.iter().map(|&count| (count, format_number(count.into())))
}

/// Returns the largest factor by which one of these columns grows from one row to a later one.
pub(super) fn growth(table: &Table, columns: [usize; 2]) -> f64 {
    let mut largest = f64::NAN;
    for (index, (earlier, _)) in table.rows.iter().enumerate() {
        for (later, _) in &table.rows[index + 1..] {
            let factors = columns.map(|column| table.number(later, column) / table.number(earlier, column));
            largest = factors.into_iter().fold(largest, f64::max);
        }
    }
    largest
}
