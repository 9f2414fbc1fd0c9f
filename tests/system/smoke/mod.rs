//! A short test of the main guarantees. CI runs it against every supported server and way to start one.

mod holding;
mod inspection;
mod loss;
mod waiting;

use std::time::Duration;

use leasehold::Outcome;
use leasehold_testkit::Server;
use leasehold_tests::{Limited, acquire_free, client, time_out_in_queue, wait_for_waiters};

/// Much longer than any step takes, and shorter than the default lease.
const SOON: Duration = Duration::from_secs(8);

#[tokio::test]
async fn one_of_twenty_concurrent_attempts_acquires() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    let mut tries = tokio::task::JoinSet::new();
    for _ in 0..20 {
        let lock = lock.clone();
        tries.spawn(async move { lock.no_wait().acquire().await.unless_busy() });
    }
    let attempts = tries.join_all().await;
    assert_eq!(attempts.iter().flatten().count(), 1);
}

#[tokio::test]
async fn release_and_drop_free_the_lock() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    let guard = acquire_free(&lock).await;
    let first = guard.token();
    assert!(guard.is_held());
    assert!(guard.confirm().await.unwrap() > Duration::from_secs(20));
    assert!(!lock.inspect().await.unwrap().is_free());
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert!(lock.inspect().await.unwrap().is_free());
    let guard = acquire_free(&lock).await;
    assert!(guard.token() > first);
    drop(guard);
    let guard = lock.acquire().await.unwrap();
    drop(guard);
}

#[tokio::test]
async fn a_waiter_of_another_client_is_served_by_push() {
    let server = Server::start().await;
    let one = client(&server).await;
    let two = client(&server).await;
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let lock = two.lock("a").unwrap();
    let waiter = tokio::spawn({
        let lock = lock.clone();
        async move { lock.acquire().await.unwrap() }
    });
    wait_for_waiters(&lock, 1, Duration::from_secs(5)).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let guard = waiter.await.unwrap();
    assert!(guard.is_held());
    let busy = time_out_in_queue(&one.lock("a").unwrap()).await;
    assert_eq!(busy.place(), Some(1));
    assert!(busy.to_string().starts_with("held by "), "{busy}");
    two.close_within(Duration::from_secs(2)).await;
    assert!(!guard.is_held());
    one.close_within(Duration::from_secs(2)).await;
}
