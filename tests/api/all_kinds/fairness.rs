//! A request is never overtaken by a later one. The tests compare fencing tokens, not times.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use leasehold_testkit::Server;
use leasehold_tests::client_with_push;
use leasehold_tests::kinds::{Handle, Kind};
use tokio::task::JoinSet;

use crate::support::TIMEOUT;

/// Records the request number and the fencing token of every acquire.
#[derive(Clone, Default)]
struct History {
    calls: Arc<AtomicU64>,
    entries: Arc<Mutex<Vec<(u64, u64)>>>,
}

impl History {
    /// Acquires and releases once. On a single-threaded runtime no other task runs between taking the number
    /// and sending the request, and the requests of one client keep their order.
    async fn acquire_once(&self, handle: &Handle) -> (u64, u64) {
        let called = self.calls.fetch_add(1, Ordering::Relaxed);
        let hold = handle.acquire().await.unwrap();
        let token = hold.holds()[0].token().sequence();
        self.entries.lock().unwrap().push((called, token));
        tokio::time::sleep(Duration::from_millis(2)).await;
        let _ = hold.release().await.unwrap();
        (called, token)
    }
}

/// Asserts that an occasional acquire of kind `one` is not overtaken by 20 tasks that loop as kind `many`.
async fn assert_not_overtaken(many: Kind, one: Kind) {
    let server = Server::start().await;
    let client = client_with_push(&server).await;
    let history = History::default();
    let mut looping = JoinSet::new();
    let started = Arc::new(tokio::sync::Semaphore::new(0));
    for _ in 0..20 {
        let history = history.clone();
        let started = started.clone();
        let handle = many.handle(&client, "a");
        looping.spawn(async move {
            history.acquire_once(&handle).await;
            started.add_permits(1);
            loop {
                history.acquire_once(&handle).await;
            }
        });
    }
    // In a cluster, a task joins the queue only once the client has subscribed to the lock's channel.
    let _all =
        tokio::time::timeout(TIMEOUT, started.acquire_many(20)).await.expect("every task has had a turn");
    let handle = one.handle(&client, "a");
    let mut samples = Vec::new();
    for round in 0..20 {
        let entered = tokio::time::timeout(TIMEOUT * 2, history.acquire_once(&handle))
            .await
            .expect("the request is granted");
        if round > 2 {
            // From here on a wait is a single request.
            samples.push(entered);
        }
    }
    looping.shutdown().await;
    let entries = history.entries.lock().unwrap();
    assert!(entries.len() > 40, "too few acquires: {}", entries.len());
    for (called, token) in samples {
        // This also means that each looping task acquires at most once during the wait.
        let overtakers = entries.iter().filter(|(later, earlier)| *later > called && *earlier < token);
        assert_eq!(overtakers.count(), 0, "a later {many:?} request overtook {one:?}");
    }
}

#[tokio::test]
async fn writer_is_not_starved_by_readers() {
    assert_not_overtaken(Kind::Reader, Kind::Writer).await;
}

#[tokio::test]
async fn reader_is_not_starved_by_writers() {
    assert_not_overtaken(Kind::Writer, Kind::Reader).await;
}

#[tokio::test]
async fn large_permit_request_is_not_starved_by_small_ones() {
    assert_not_overtaken(Kind::Permit, Kind::Permits).await;
}
