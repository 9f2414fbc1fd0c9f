//! Locks keep working when a minority of the servers fails. Without a majority, every hold ends within a
//! lease.

use std::time::Duration;

use leasehold::{HoldState, Outcome};
use leasehold_tests::{Limited, busy_as_none};

use super::support::{LONG_LEASE, SOON, builder, servers, sorted_servers, wait_until_clean};

#[tokio::test]
async fn lock_works_while_a_minority_is_down() {
    let servers = sorted_servers(5).await;
    let lease = Duration::from_secs(2);
    let a = builder(&servers).lease(lease).connect().await.unwrap();
    let b = builder(&servers).lease(lease).connect().await.unwrap();
    let (a, b) = (a.lock("a").unwrap(), b.lock("a").unwrap());
    let held = a.acquire().await.unwrap();
    let waiter = tokio::spawn({
        let b = b.clone();
        async move { b.acquire().await.unwrap() }
    });
    // The first server has the queue.
    servers[0].kill().await;
    servers[3].pause().await;
    // The hold must survive for two leases.
    for _ in 0..8 {
        tokio::time::sleep(lease / 4).await;
        assert!(held.is_held(), "{:?}", held.state());
    }
    assert_eq!(held.release().await.unwrap(), Outcome::Released);
    let next = tokio::time::timeout(SOON, waiter).await.expect("the lock was not handed over").unwrap();
    assert!(next.is_held());
    assert_eq!(next.release().await.unwrap(), Outcome::Released);
    servers[3].resume().await;
    wait_until_clean(&servers[1..]).await;
}

#[tokio::test]
async fn errors_count_the_servers_when_the_majority_is_down() {
    let servers = servers(3).await;
    let lease = Duration::from_secs(1);
    let client = builder(&servers).lease(lease).connect().await.unwrap();
    let lock = client.lock("a").unwrap();
    let held = lock.acquire().await.unwrap();
    servers[0].kill().await;
    servers[1].kill().await;
    let reason = tokio::time::timeout(SOON, held.lost()).await.expect("the loss was not reported");
    assert_eq!(held.state(), HoldState::Lost(reason));
    for error in [
        lock.no_wait().acquire().await.unwrap_err(),
        lock.max_wait(Duration::from_secs(3)).acquire().await.unwrap_err(),
        lock.inspect().await.unwrap_err(),
    ] {
        assert!(error.to_string().contains("of 3 servers"), "{error}");
    }
}

#[tokio::test]
async fn cancelled_acquisitions_are_cleaned_up_on_every_server() {
    let servers = servers(3).await;
    let connect = async || builder(&servers).lease(LONG_LEASE).connect().await.unwrap();
    let (a, b) = (connect().await, connect().await);
    let held = a.lock("a").unwrap().acquire().await.unwrap();
    let lock = b.lock("a").unwrap();
    assert!(lock.max_wait(Duration::from_millis(200)).acquire().await.is_busy());
    for timeout_ms in [0, 1, 2, 5, 10] {
        let _ = tokio::time::timeout(Duration::from_millis(timeout_ms), lock.acquire()).await;
    }
    let _ = held.release().await.unwrap();
    for timeout_ms in [0, 1, 2, 5, 10] {
        let _ = tokio::time::timeout(Duration::from_millis(timeout_ms), lock.acquire()).await;
    }
    wait_until_clean(&servers).await;
}

/// A suspended server still receives the requests, and executes them when it resumes.
#[tokio::test]
async fn cancelled_acquisitions_are_cleaned_up_when_a_server_resumes() {
    for suspended in [1, 2] {
        let servers = servers(3).await;
        let client = builder(&servers).lease(LONG_LEASE).command_timeout(Duration::from_millis(100));
        let lock = client.connect().await.unwrap().lock("a").unwrap();
        for server in &servers[..suspended] {
            server.pause().await;
        }
        let attempt = busy_as_none(lock.no_wait().acquire().await);
        assert_eq!(attempt.is_ok(), suspended == 1, "{attempt:?}");
        drop(attempt);
        let _ = lock.max_wait(Duration::from_millis(300)).acquire().await;
        for timeout_ms in [0, 1, 5, 50, 150] {
            let _ = tokio::time::timeout(Duration::from_millis(timeout_ms), lock.acquire()).await;
        }
        for server in &servers[..suspended] {
            server.resume().await;
        }
        wait_until_clean(&servers).await;
    }
}
