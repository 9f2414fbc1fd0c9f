//! Many tasks and clients on few locks. These tests correspond to Redisson's concurrency tests.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use leasehold::{Lock, Outcome};
use leasehold_testkit::Server;
use leasehold_tests::{Limited, acquire_free, client, is_full_run, own_process};
use tokio::task::JoinSet;

use crate::lock::support::TIMEOUT;
use crate::support::{patient_client, until_queued, within};

/// A counter whose increment yields between its read and its write, so it loses updates without a lock.
#[derive(Clone, Default)]
struct Count(Arc<AtomicU64>);

impl Count {
    async fn add_one(&self) {
        let read = self.0.load(Ordering::Relaxed);
        tokio::task::yield_now().await;
        self.0.store(read + 1, Ordering::Relaxed);
    }

    fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// Increments the counter `rounds` times under the lock.
async fn increment_under_lock(lock: Lock, count: Count, rounds: usize) {
    for _ in 0..rounds {
        let guard = lock.acquire().await.unwrap();
        count.add_one().await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn waiting_tasks_lose_no_update() {
    own_process!();
    let server = Server::start().await;
    for (clients, tasks_each, rounds) in [(1, 15, 1), (16, 1, 10), (100, 1, 1)] {
        let count = Count::default();
        let mut locks = Vec::new();
        for _ in 0..clients {
            locks.extend(vec![patient_client(&server).await.lock("a").unwrap(); tasks_each]);
        }
        let tasks = locks.into_iter().map(|lock| increment_under_lock(lock, count.clone(), rounds));
        tasks.collect::<JoinSet<_>>().join_all().await;
        assert_eq!(count.get(), (clients * tasks_each * rounds) as u64);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_tries_lose_no_update() {
    own_process!();
    let server = Server::dedicated().await;
    let client = patient_client(&server).await;
    let count = Count::default();
    let won = Count::default();
    let mut tasks = JoinSet::new();
    let wins = if is_full_run() { 5_000 } else { 101 };
    for _ in 0..16 {
        let lock = client.lock("a").unwrap();
        let count = count.clone();
        let won = won.clone();
        tasks.spawn(async move {
            while won.get() < wins {
                if let Ok(guard) = lock.no_wait().acquire().await.or_busy() {
                    won.0.fetch_add(1, Ordering::Relaxed);
                    count.add_one().await;
                    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
                }
            }
        });
    }
    within("the tries succeed", TIMEOUT * 40, tasks.join_all()).await;
    assert_eq!(count.get(), won.get(), "no lost update");
}

#[tokio::test]
async fn aborted_waiters_do_not_disturb_the_queue() {
    let server = Server::start().await;
    let one = client(&server).await;
    let two = client(&server).await;
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let lock = two.lock("a").unwrap();
    let mut waiters = Vec::new();
    for n in 0..6_u64 {
        let waiting = lock.clone();
        waiters.push(tokio::spawn(async move {
            let guard = waiting.acquire().await.unwrap();
            let token = guard.token().sequence();
            assert_eq!(guard.release().await.unwrap(), Outcome::Released);
            token
        }));
        until_queued(&lock, n + 1).await;
    }
    for n in [0, 2, 5] {
        waiters[n].abort();
    }
    until_queued(&lock, 3).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let mut last = 0;
    for n in [1, 3, 4] {
        let token =
            tokio::time::timeout(TIMEOUT, &mut waiters[n]).await.expect("the waiter acquires").unwrap();
        assert!(token > last, "waiters acquire in order");
        last = token;
    }
}
