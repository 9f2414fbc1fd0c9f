//! Changing the size of a semaphore.

use leasehold::Outcome;
use leasehold_testkit::Server;
use leasehold_tests::{Limited, client};

use crate::support::{TIMEOUT, until_queued};

/// A size set by `resize` applies to all clients and persists while the semaphore is unused.
#[tokio::test]
async fn stored_size_overrides_the_size_of_a_handle() {
    let server = Server::start().await;
    let one = client(&server).await;
    let two = client(&server).await;
    let (pool, other) = (one.semaphore("pool", 1).unwrap(), two.semaphore("pool", 5).unwrap());
    pool.resize(1).await.unwrap();
    for _ in 0..2 {
        let guard = pool.no_wait().acquire().await.unwrap();
        assert!(other.no_wait().acquire().await.is_busy(), "the stored size applies");
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
    other.unset_size().await.unwrap();
    drop(other.no_wait().acquire_many(5).await.unwrap());
}

/// With a size below the permits in use, the available count is zero and never negative.
#[tokio::test]
async fn resize_changes_the_available_permits() {
    let server = Server::start().await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", 7).unwrap();
    let guard = pool.no_wait().acquire_many(5).await.unwrap();
    for (size, available) in [(2, 0), (5, 0), (6, 1), (0, 0), (9, 4)] {
        pool.resize(size).await.unwrap();
        assert_eq!(pool.available().await.unwrap(), available);
        let one = pool.no_wait().acquire().await.unless_busy();
        assert_eq!(one.is_none(), available == 0);
        if let Some(one) = one {
            assert_eq!(one.release().await.unwrap(), Outcome::Released);
        }
    }
    pool.resize(2).await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert_eq!(pool.available().await.unwrap(), 2);
}

#[tokio::test]
async fn semaphore_can_be_resized_while_in_use() {
    let server = Server::start().await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", 2).unwrap();
    let two = pool.no_wait().acquire_many(2).await.unwrap();
    let waiter = tokio::spawn({
        let pool = pool.clone();
        async move { pool.acquire().await.unwrap() }
    });
    until_queued(&pool, 1).await;
    pool.resize(3).await.unwrap();
    let third = tokio::time::timeout(TIMEOUT, waiter).await.expect("the waiter acquires").unwrap();
    pool.resize(1).await.unwrap();
    assert_eq!(pool.available().await.unwrap(), 0);
    assert!(two.is_held() && third.is_held(), "shrinking evicts no holder");
    let _ = two.release().await.unwrap();
    assert!(pool.no_wait().acquire().await.is_busy(), "the only permit is in use");
    pool.resize(0).await.unwrap();
    let _ = third.release().await.unwrap();
    assert!(pool.no_wait().acquire().await.is_busy(), "a size of 0 admits no one");
    pool.unset_size().await.unwrap();
    let _ = pool.no_wait().acquire_many(2).await.unwrap();
}
