//! Compares a measurement with its baseline.

use std::time::Duration;

use super::results::{Results, Target};
use super::stats::{Spread, median};

/// Paired timings of a benchmark and its baseline, one pair per round.
#[derive(Debug, Default)]
pub(crate) struct Ratio {
    samples: Vec<Duration>,
    baselines: Vec<Duration>,
}

impl Ratio {
    /// Records one round.
    pub(crate) fn record(&mut self, sample: Duration, baseline: Duration) {
        self.samples.push(sample);
        self.baselines.push(baseline);
    }

    /// Returns the per-round ratios of time.
    pub(crate) fn times(&self) -> Spread {
        self.of(|sample, baseline| sample / baseline)
    }

    /// Returns the per-round ratios of throughput.
    pub(crate) fn throughput(&self) -> Spread {
        self.of(|sample, baseline| baseline / sample)
    }

    fn of(&self, ratio: impl Fn(f64, f64) -> f64) -> Spread {
        let pairs = self.samples.iter().zip(&self.baselines);
        Spread::of(pairs.map(|(sample, baseline)| ratio(sample.as_secs_f64(), baseline.as_secs_f64())))
    }

    /// Adds a row with the median ratio: of throughput if the target is a minimum, and of time otherwise.
    pub(crate) fn report(&self, results: &mut Results, label: &str, target: Target) {
        let ratio = if matches!(target, Target::AtLeast(..)) { self.throughput() } else { self.times() };
        let (sample, baseline) = (median(&self.samples), median(&self.baselines));
        let notes = format!("{:.2} to {:.2}; {sample:.1?} vs {baseline:.1?}", ratio.min, ratio.max);
        results.row(label, ratio.median, "×", target, &notes);
    }
}
