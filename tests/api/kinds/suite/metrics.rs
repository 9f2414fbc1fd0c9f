//! Each kind counts what happens to it as the lock does, under the class that it was given.

use std::collections::BTreeMap;

use leasehold_testkit::Server;
use leasehold_tests::client;
use leasehold_tests::kinds::KINDS;
use metrics_util::debugging::{DebugValue, DebuggingRecorder};

/// What each class was told, by name and outcome.
type Told = BTreeMap<String, BTreeMap<String, u32>>;

#[test]
fn case_m6_each_kind_counts_as_the_lock_does() {
    let recorder = DebuggingRecorder::new();
    let snapshotter = recorder.snapshotter();
    // The recorder is that of this thread, so everything runs on it.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    metrics::with_local_recorder(&recorder, || runtime.block_on(use_each()));
    let mut told = Told::new();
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
            *told.entry(class).or_default().entry(name).or_default() += count;
        }
    }
    let mut lock = told["Lock"].clone();
    lock.retain(|_, count| *count > 0);
    assert_eq!(lock["leasehold_acquisitions_total acquired"], 2);
    assert_eq!(lock["leasehold_acquisitions_total busy"], 1);
    for (class, mut told) in told {
        if class == "All" {
            // Each of the two locks counts.
            for count in told.values_mut() {
                *count /= 2;
            }
        }
        told.retain(|_, count| *count > 0);
        assert_eq!(told, lock, "{class}");
    }
}

async fn use_each() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    for kind in KINDS {
        let name = format!("{kind:?}");
        let handle = kind.of(&one, &name).metrics_class(&name);
        let hold = handle.take().await;
        let _ = hold.release().await.unwrap();
        let theirs = kind.whole().of(&two, &name).take().await;
        assert!(handle.try_acquire().await.unwrap().is_none());
        let _ = theirs.release().await.unwrap();
        let _ = handle.acquire().await.unwrap().release().await.unwrap();
    }
}
