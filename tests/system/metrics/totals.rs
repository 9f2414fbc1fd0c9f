//! A recorder whose values a test can read.

use std::collections::{BTreeMap, BTreeSet};

use leasehold_testkit::eventually;
use metrics_util::debugging::{DebugValue, DebuggingRecorder, Snapshotter};

use super::SOON;

/// Running totals of all metrics. They are needed because each snapshot resets the recorder's values.
pub(super) struct Totals {
    snapshotter: Snapshotter,
    pub(super) sums: BTreeMap<String, f64>,
}

impl Totals {
    /// Installs the global recorder, so the test needs its own process.
    pub(super) fn install() -> Self {
        let recorder = DebuggingRecorder::new();
        let snapshotter = recorder.snapshotter();
        recorder.install().unwrap();
        Self { snapshotter, sums: BTreeMap::new() }
    }

    /// Returns the value of a counter or a gauge, or the number of samples in a histogram.
    pub(super) fn get(&mut self, metric: &str) -> f64 {
        for (key, unit, help, value) in self.snapshotter.snapshot().into_vec() {
            let key = key.key();
            assert!(help.is_some() && unit.is_none(), "{} needs a description without a unit", key.name());
            let labels: Vec<_> =
                key.labels().map(|label| format!("{}={}", label.key(), label.value())).collect();
            let sum = self.sums.entry(format!("{}{{{}}}", key.name(), labels.join(","))).or_default();
            *sum += match value {
                DebugValue::Counter(count) => f64::from(u32::try_from(count).unwrap()),
                DebugValue::Gauge(level) => level.into_inner(),
                DebugValue::Histogram(samples) => f64::from(u32::try_from(samples.len()).unwrap()),
            };
        }
        self.sums.get(metric).copied().unwrap_or_default()
    }

    pub(super) async fn wait_for(&mut self, metric: &str, count: f64) {
        let description = format!("{metric} is at {count}");
        eventually(&description, SOON, async || (self.get(metric) - count).abs() < 0.5).await;
    }

    pub(super) async fn wait_for_nonzero(&mut self, metric: &str) {
        eventually(&format!("{metric} is above zero"), SOON, async || self.get(metric) > 0.5).await;
    }

    pub(super) fn names(&self) -> BTreeSet<&str> {
        self.sums.keys().filter_map(|metric| metric.split('{').next()).collect()
    }
}
