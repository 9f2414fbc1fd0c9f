//! Each metric moves when that happens which it is about, and docs/guide.md lists them all.
//!
//! This binary has one test, because only a global recorder receives the metrics of the background thread.
#![cfg(test)]

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use leasehold::{LostReason, Outcome};
use leasehold_fencing::Reissue;
use leasehold_testkit::{Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{client, take};
use metrics_util::debugging::{DebugValue, DebuggingRecorder, Snapshotter};

/// Lasts through any pause of this machine; a third of it is waited for.
const LEASE: Duration = Duration::from_secs(12);
/// Only a failure takes so long.
const SOON: Duration = Duration::from_secs(40);

/// What a recorder was told, summed up: a snapshot takes what it shows.
struct Told {
    snapshotter: Snapshotter,
    sums: BTreeMap<String, f64>,
}

impl Told {
    /// The sum of a counter or of a level's steps, or how many times were recorded.
    fn of(&mut self, metric: &str) -> f64 {
        for (key, _, _, value) in self.snapshotter.snapshot().into_vec() {
            let key = key.key();
            let labels: Vec<_> =
                key.labels().map(|label| format!("{}={}", label.key(), label.value())).collect();
            let sum = self.sums.entry(format!("{}{{{}}}", key.name(), labels.join(","))).or_default();
            *sum += match value {
                DebugValue::Counter(count) => f64::from(u32::try_from(count).unwrap()),
                DebugValue::Gauge(level) => level.into_inner(),
                DebugValue::Histogram(times) => f64::from(u32::try_from(times.len()).unwrap()),
            };
        }
        self.sums.get(metric).copied().unwrap_or_default()
    }

    async fn until(&mut self, metric: &str, count: f64) {
        let what = format!("{metric} is at {count}");
        eventually(&what, SOON, async || (self.of(metric) - count).abs() < 0.5).await;
    }

    async fn until_some(&mut self, metric: &str) {
        eventually(&format!("{metric} moves"), SOON, async || self.of(metric) > 0.5).await;
    }

    fn names(&self) -> BTreeSet<&str> {
        self.sums.keys().filter_map(|metric| metric.split('{').next()).collect()
    }
}

#[tokio::test]
async fn each_metric_moves_and_is_listed() {
    let recorder = DebuggingRecorder::new();
    let mut told = Told { snapshotter: recorder.snapshotter(), sums: BTreeMap::new() };
    recorder.install().unwrap();
    everything_happens(&mut told).await;

    let guide = include_str!("../../docs/guide.md");
    let rows = guide.lines().filter_map(|line| line.strip_prefix("| `leasehold_")?.split('`').next());
    let listed: BTreeSet<String> = rows.map(|name| format!("leasehold_{name}")).collect();
    assert_eq!(told.names(), listed.iter().map(String::as_str).collect());
}

async fn everything_happens(told: &mut Told) {
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap().renewed(LEASE).unwrap().metrics_class("orders");
    let guard = take(&lock).await;
    told.until("leasehold_acquisitions_total{class=orders,outcome=acquired}", 1.0).await;
    told.until("leasehold_wait_seconds{class=orders}", 1.0).await;
    told.until("leasehold_holds{class=orders}", 1.0).await;
    told.until_some("leasehold_script_calls_total{script=take,outcome=answered}").await;

    assert!(lock.try_acquire().await.unwrap().is_busy());
    told.until("leasehold_acquisitions_total{class=orders,outcome=busy}", 1.0).await;
    let waiter = tokio::spawn({
        let lock = lock.clone();
        async move { lock.acquire().await.map(drop) }
    });
    told.until("leasehold_waiters{class=orders}", 1.0).await;
    // The push connection is there as soon as the waiter is in the queue.
    inspector.queue_is("a", 1).await;
    waiter.abort();
    told.until("leasehold_waiters{class=orders}", 0.0).await;
    told.until("leasehold_acquisitions_total{class=orders,outcome=cancelled}", 1.0).await;

    let free = client.lock("free").unwrap().metrics_class("free");
    free.wait_until_free().await.unwrap();
    drop(free.acquire().await.unwrap());
    told.until("leasehold_wait_seconds{class=free}", 1.0).await;
    assert!(!told.sums.contains_key("leasehold_waiters{class=free}"), "it has not waited");
    tokio::select! {
        freed = lock.wait_until_free() => panic!("{freed:?}"),
        () = told.until("leasehold_waiters{class=orders}", 1.0) => {}
    }
    told.until("leasehold_waiters{class=orders}", 0.0).await;

    admin.call(&["SET", &inspector.key("text"), "x"]).await;
    client.lock("text").unwrap().try_acquire().await.unwrap_err();
    told.until("leasehold_acquisitions_total{outcome=failed}", 1.0).await;

    let newer = guard.reissue(&guard.token(), guard.token().mark()).await.unwrap();
    assert_eq!(newer, guard.token());
    told.until("leasehold_tokens_reissued_total{class=orders}", 1.0).await;

    admin.call(&["CLIENT", "KILL", "TYPE", "normal"]).await;
    admin.call(&["CLIENT", "KILL", "TYPE", "pubsub"]).await;
    told.until_some("leasehold_reconnects_total{connection=commands}").await;
    told.until_some("leasehold_reconnects_total{connection=pushes}").await;

    let gone = take(&client.lock("b").unwrap().renewed(LEASE).unwrap()).await;
    admin.call(&["DEL", &inspector.key("b")]).await;
    told.until("leasehold_losses_total{reason=gone}", 1.0).await;
    told.until("leasehold_renewals_total{outcome=lost}", 1.0).await;
    told.until_some("leasehold_renewals_total{outcome=renewed}").await;
    told.until_some("leasehold_renewal_lateness_seconds{}").await;
    told.until_some("leasehold_acquisitions_total{outcome=acquired}").await;
    drop(gone);
    // In its first second nobody watches it, and the release is the first to know.
    for (n, dropped) in [(2.0, false), (3.0, true)] {
        let gone = take(&client.lock("b").unwrap()).await;
        admin.call(&["DEL", &inspector.key("b")]).await;
        if dropped {
            drop(gone);
        } else {
            assert_eq!(gone.release().await.unwrap(), Outcome::Lost(LostReason::Gone));
        }
        told.until("leasehold_losses_total{reason=gone}", n).await;
    }

    for script in ["take", "pass"] {
        told.until_some(&format!("leasehold_script_calls_total{{script={script},outcome=answered}}")).await;
    }

    server.pause().await;
    told.until("leasehold_holds_at_risk{class=orders}", 1.0).await;
    told.until_some("leasehold_renewals_total{outcome=failed}").await;
    told.until_some("leasehold_script_calls_total{script=renew,outcome=failed}").await;
    server.resume().await;
    told.until("leasehold_holds_at_risk{class=orders}", 0.0).await;
    let _ = guard.release().await;
    told.until("leasehold_hold_seconds{class=orders}", 1.0).await;
    told.until("leasehold_holds{class=orders}", 0.0).await;
}
