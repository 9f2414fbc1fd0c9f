//! Many tasks and clients on few locks. These tests correspond to Redisson's concurrency tests.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use leasehold::{Lock, Outcome};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{Limited, acquire_free, client, is_full_run, ms, own_process, redis_only};
use tokio::task::JoinSet;

use crate::lock::support::TIMEOUT;
use crate::support::{patient_client, until_queued};

/// A counter whose increment yields between its read and its write, so it loses updates without a lock.
#[derive(Clone, Default)]
struct Count(Arc<AtomicU64>);

impl Count {
    async fn add_one(&self, hold: Duration) {
        let read = self.0.load(Ordering::Relaxed);
        if hold.is_zero() {
            tokio::task::yield_now().await;
        } else {
            tokio::time::sleep(hold).await;
        }
        self.0.store(read + 1, Ordering::Relaxed);
    }

    fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// Increments the counter `rounds` times under the lock.
async fn increment_under_lock(lock: Lock, count: Count, rounds: usize, hold: Duration) {
    for _ in 0..rounds {
        let guard = lock.acquire().await.unwrap();
        count.add_one(hold).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn tasks_of_one_client_lose_no_update() {
    let server = Server::start().await;
    let client = patient_client(&server).await;
    let count = Count::default();
    let mut tasks = JoinSet::new();
    for _ in 0..15 {
        tasks.spawn(increment_under_lock(client.lock("a").unwrap(), count.clone(), 1, Duration::ZERO));
    }
    tasks.join_all().await;
    assert_eq!(count.get(), 15);
}

#[tokio::test]
async fn sixteen_looping_clients_lose_no_update() {
    own_process!();
    let server = Server::start().await;
    let count = Count::default();
    let mut tasks = JoinSet::new();
    for _ in 0..16 {
        let lock = patient_client(&server).await.lock("a").unwrap();
        tasks.spawn(increment_under_lock(lock, count.clone(), 100, ms(10)));
    }
    tasks.join_all().await;
    assert_eq!(count.get(), 1_600);
}

#[tokio::test]
async fn hundred_clients_lose_no_update() {
    own_process!();
    let server = Server::start().await;
    let count = Count::default();
    let mut tasks = JoinSet::new();
    for _ in 0..100 {
        let lock = patient_client(&server).await.lock("a").unwrap();
        tasks.spawn(increment_under_lock(lock, count.clone(), 1, ms(1)));
    }
    tasks.join_all().await;
    assert_eq!(count.get(), 100);
}

/// 16 tasks run 2,000 rounds each, or 10,000 with `CI_FULL=1`.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_tries_lose_no_update() {
    own_process!();
    let server = Server::dedicated().await;
    let client = patient_client(&server).await;
    let count = Count::default();
    let won = Count::default();
    let mut tasks = JoinSet::new();
    let rounds = if is_full_run() { 10_000 } else { 2_000 };
    for _ in 0..16 {
        let lock = client.lock("a").unwrap();
        let (count, won) = (count.clone(), won.clone());
        tasks.spawn(async move {
            for _ in 0..rounds {
                if let Ok(guard) = lock.no_wait().acquire().await.or_busy() {
                    won.0.fetch_add(1, Ordering::Relaxed);
                    count.add_one(Duration::ZERO).await;
                    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
                }
            }
        });
    }
    tasks.join_all().await;
    assert!(won.get() > 100, "{}", won.get());
    assert_eq!(count.get(), won.get(), "no lost update");
    // Renewal still works after the churn: a new hold outlives its lease.
    let guard = acquire_free(&client.lock("a").unwrap().renewed(ms(1_500)).unwrap()).await;
    tokio::time::sleep(ms(4_000)).await;
    assert!(guard.confirm().await.is_ok());
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

/// 32 tasks of two clients run 5,000 operations on 5 locks.
#[tokio::test]
async fn heavy_contention_uses_one_channel_per_client() {
    redis_only!("inspects connections");
    own_process!();
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let client = patient_client(&server).await;
    let other = patient_client(&server).await;
    let mut tasks = JoinSet::new();
    for n in 0..32 {
        let client = if n % 4 == 0 { other.clone() } else { client.clone() };
        tasks.spawn(async move {
            let mut busy = 0;
            for op in 0..(5_000_usize.div_ceil(32)) {
                let lock = client.lock(&format!("a{}", (n + op) % 5)).unwrap();
                // Only a timeout can make this attempt fail.
                match lock.max_wait(Duration::from_secs(20)).acquire().await.or_busy() {
                    Ok(guard) => assert_eq!(guard.release().await.unwrap(), Outcome::Released),
                    Err(_) => busy += 1,
                }
            }
            busy
        });
    }
    let busy: usize = tasks.join_all().await.into_iter().sum();
    assert!(busy < 32, "{busy} of 5,000 attempts timed out although every hold is short");
    let channels = inspector.channels().await.len();
    assert!(channels <= 2, "one for each client: {channels}");
    client.close_within(TIMEOUT).await;
    other.close_within(TIMEOUT).await;
    eventually("no channel is left", TIMEOUT, async || inspector.channels().await.is_empty()).await;
}

#[tokio::test]
async fn aborted_waiters_do_not_disturb_the_queue() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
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
