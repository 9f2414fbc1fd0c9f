//! Waiting for a lock.

use leasehold::{ErrorKind, LostReason, Outcome};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::{Limited, acquire_free, client, time_out_in_queue, wait_for_waiters};

use crate::smoke::SOON;

#[tokio::test]
async fn waiters_of_three_clients_are_served_in_order() {
    let server = Server::start().await;
    let clients = [client(&server).await, client(&server).await, client(&server).await];
    let lock = clients[0].lock("a").unwrap();
    let guard = acquire_free(&lock).await;
    let mut waiters = Vec::new();
    for n in 0..6 {
        let waiting = clients[n % 3].lock("a").unwrap();
        waiters.push(tokio::spawn(async move {
            let guard = waiting.acquire().await.unwrap();
            let token = guard.token().sequence();
            assert_eq!(guard.release().await.unwrap(), Outcome::Released);
            token
        }));
        wait_for_waiters(&lock, n as u64 + 1, SOON).await;
    }
    let mut last = guard.token().sequence();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    for waiter in waiters {
        // The timeout is far below the 30 s lease, so each waiter must be served by the previous release.
        let token = tokio::time::timeout(SOON, waiter).await.expect("the waiter was not served").unwrap();
        assert!(token > last, "the waiters were served out of order");
        last = token;
    }
    assert!(lock.inspect().await.unwrap().is_free());
}

#[tokio::test]
async fn a_waiter_that_gives_up_or_is_dropped_leaves_the_queue() {
    let server = Server::start().await;
    let one = client(&server).await;
    let two = client(&server).await;
    let lock = one.lock("a").unwrap();
    let guard = acquire_free(&lock).await;
    let waiting = two.lock("a").unwrap();
    assert_eq!(time_out_in_queue(&waiting).await.place(), Some(1));
    wait_for_waiters(&lock, 0, SOON).await;
    let dropped = tokio::spawn(async move { waiting.acquire().await });
    wait_for_waiters(&lock, 1, SOON).await;
    dropped.abort();
    wait_for_waiters(&lock, 0, SOON).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert!(lock.inspect().await.unwrap().is_free(), "the lock was granted to a cancelled waiter");
}

#[tokio::test]
async fn wait_until_free_does_not_keep_the_lock() {
    let server = Server::start().await;
    let one = client(&server).await;
    let two = client(&server).await;
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let lock = two.lock("a").unwrap();
    let observer = tokio::spawn({
        let lock = lock.clone();
        async move { lock.wait_until_free().await }
    });
    wait_for_waiters(&lock, 1, SOON).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    tokio::time::timeout(SOON, observer).await.expect("the observer was not woken").unwrap().unwrap();
    eventually("the lock is free", SOON, async || lock.inspect().await.unwrap().is_free()).await;
}

#[tokio::test]
async fn closing_ends_waits_and_frees_holds() {
    let server = Server::start().await;
    let one = client(&server).await;
    let two = client(&server).await;
    let held = acquire_free(&two.lock("held").unwrap()).await;
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let waiter = tokio::spawn({
        let lock = two.lock("a").unwrap();
        async move { lock.acquire().await }
    });
    wait_for_waiters(&one.lock("a").unwrap(), 1, SOON).await;
    tokio::join!(two.close_within(SOON), async move { assert_eq!(held.lost().await, LostReason::Closed) });
    assert_eq!(waiter.await.unwrap().unwrap_err().kind(), ErrorKind::Closed);
    assert_eq!(two.lock("b").unwrap().no_wait().acquire().await.unwrap_err().kind(), ErrorKind::Closed);
    wait_for_waiters(&one.lock("a").unwrap(), 0, SOON).await;
    assert!(!one.lock("held").unwrap().no_wait().acquire().await.is_busy());
    drop(guard);
}
