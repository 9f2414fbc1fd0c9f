//! Every kind records the same metrics as the lock, under its own class.

use std::collections::BTreeMap;

use leasehold_testkit::Server;
use leasehold_tests::kinds::KINDS;
use leasehold_tests::{Limited, client, current_thread_runtime};
use metrics_util::debugging::{DebugValue, DebuggingRecorder};

/// Counts by class, then by metric name and outcome.
type Counts = BTreeMap<String, BTreeMap<String, u32>>;

#[test]
fn every_kind_records_the_same_metrics_as_the_lock() {
    let recorder = DebuggingRecorder::new();
    let snapshotter = recorder.snapshotter();
    // The recorder is thread-local, so the test uses a single-threaded runtime.
    let runtime = current_thread_runtime();
    metrics::with_local_recorder(&recorder, || runtime.block_on(exercise_every_kind()));
    let mut counts = Counts::new();
    for (key, _, _, value) in snapshotter.snapshot().into_vec() {
        let key = key.key();
        let label =
            |name| key.labels().find(|label| label.key() == name).map(|label| label.value().to_owned());
        let count = match value {
            DebugValue::Counter(count) => u32::try_from(count).unwrap(),
            DebugValue::Gauge(level) => u32::from(level.into_inner().abs() > 0.5),
            DebugValue::Histogram(times) => u32::try_from(times.len()).unwrap(),
        };
        if let Some(class) = label("class") {
            let name = format!("{} {}", key.name(), label("outcome").unwrap_or_default());
            *counts.entry(class).or_default().entry(name).or_default() += count;
        }
    }
    let mut lock = counts["Lock"].clone();
    lock.retain(|_, count| *count > 0);
    assert_eq!(lock["leasehold_acquisitions_total acquired"], 2);
    assert_eq!(lock["leasehold_acquisitions_total busy"], 1);
    for (class, mut counts) in counts {
        if class == "All" {
            // Each of the two locks records its own metrics.
            for count in counts.values_mut() {
                *count /= 2;
            }
        }
        counts.retain(|_, count| *count > 0);
        assert_eq!(counts, lock, "{class}");
    }
}

async fn exercise_every_kind() {
    let server = Server::start().await;
    let one = client(&server).await;
    let two = client(&server).await;
    for kind in KINDS {
        let name = format!("{kind:?}");
        let handle = kind.handle(&one, &name).metrics_class(&name);
        let hold = handle.acquire_free().await;
        let _ = hold.release().await.unwrap();
        let conflicting = kind.exclusive().handle(&two, &name).acquire_free().await;
        assert!(handle.no_wait().acquire().await.is_busy());
        let _ = conflicting.release().await.unwrap();
        let _ = handle.acquire().await.unwrap().release().await.unwrap();
    }
}
