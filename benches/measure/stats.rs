//! Summary statistics.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The minimum, median and maximum of some values.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) struct Spread {
    pub(crate) min: f64,
    pub(crate) median: f64,
    pub(crate) max: f64,
}

impl Spread {
    /// Summarises the finite values, since JSON cannot store the others. If there are none, all fields are NaN.
    pub(crate) fn of(values: impl IntoIterator<Item = f64>) -> Self {
        let mut values: Vec<f64> = values.into_iter().filter(|value| value.is_finite()).collect();
        values.sort_by(f64::total_cmp);
        let nth = |index: usize| values.get(index).copied().unwrap_or(f64::NAN);
        Self { min: nth(0), median: nth(values.len() / 2), max: nth(values.len().saturating_sub(1)) }
    }
}

/// Returns the median, or zero for an empty slice.
#[must_use]
pub(crate) fn median(durations: &[Duration]) -> Duration {
    let mut durations = durations.to_vec();
    durations.sort_unstable();
    durations.get(durations.len() / 2).copied().unwrap_or_default()
}
