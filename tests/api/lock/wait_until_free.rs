//! Waiting for a lock to become free without keeping it.

use leasehold::Outcome;
use leasehold_testkit::{Server, stats};
use leasehold_tests::{acquire_free, client};

use crate::lock::support::{TIMEOUT, until_free};
use crate::support::until_queued;

#[tokio::test]
async fn wait_until_free_does_not_delay_later_waiters() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let one = client(&server).await;
    let two = client(&server).await;
    let lock = two.lock("a").unwrap();
    tokio::time::timeout(TIMEOUT, lock.wait_until_free()).await.unwrap().unwrap();
    until_free(&lock).await;

    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let observer = tokio::spawn({
        let lock = lock.clone();
        async move { lock.wait_until_free().await.unwrap() }
    });
    until_queued(&lock, 1).await;
    let behind = tokio::spawn({
        let lock = one.lock("a").unwrap();
        async move { lock.acquire().await.unwrap() }
    });
    until_queued(&lock, 2).await;
    assert!(!observer.is_finished(), "the lock is still held");
    let before = stats(&mut admin).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    tokio::time::timeout(TIMEOUT, observer).await.unwrap().unwrap();
    // The next waiter acquires by an immediate hand-over, not after a lease expires.
    let next =
        tokio::time::timeout(TIMEOUT, behind).await.expect("the next waiter acquires immediately").unwrap();
    assert!(next.confirm().await.is_ok());
    let sent = (stats(&mut admin).await - before).scripts();
    assert!(sent < 20, "the waiters polled: {sent} calls");
    assert_eq!(next.release().await.unwrap(), Outcome::Released);
    assert!(lock.inspect().await.unwrap().is_free());
}

/// `wait_until_free` has given up its own grant by the time it returns.
#[tokio::test]
async fn try_succeeds_after_wait_until_free() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    for _ in 0..20 {
        lock.wait_until_free().await.unwrap();
        let guard = acquire_free(&lock).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}
