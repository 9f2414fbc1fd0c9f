//! A minority can do what it likes; without a majority nobody holds anything for longer than a lease.

use std::time::Duration;

use leasehold::{Attempt, HoldState, Outcome};

use crate::quorum::{SOON, options, servers, until_nothing_is_left};

#[tokio::test]
async fn case_m3_x63_a_dead_minority_stops_nothing() {
    let servers = servers(5).await;
    let lease = Duration::from_secs(2);
    let a = options(&servers).lease(lease).connect().await.unwrap();
    let b = options(&servers).lease(lease).connect().await.unwrap();
    let (a, b) = (a.lock("a").unwrap(), b.lock("a").unwrap());
    let held = a.acquire().await.unwrap();
    let waits = tokio::spawn({
        let b = b.clone();
        async move { b.acquire().await.unwrap() }
    });
    // The first by address has the queue.
    let mut by_address: Vec<_> = servers.iter().collect();
    by_address.sort_by_key(|server| server.address().to_owned());
    by_address[0].kill().await;
    by_address[3].pause().await;
    // Two leases of a holder that lives.
    for _ in 0..8 {
        tokio::time::sleep(lease / 4).await;
        assert!(held.is_held(), "{:?}", held.state());
    }
    assert_eq!(held.release().await.unwrap(), Outcome::Released);
    let next = tokio::time::timeout(SOON, waits).await.expect("it is handed on").unwrap();
    assert!(next.is_held());
    assert_eq!(next.release().await.unwrap(), Outcome::Released);
    by_address[3].resume().await;
    until_nothing_is_left(by_address.into_iter().skip(1)).await;
}

#[tokio::test]
async fn without_a_majority_the_votes_are_counted() {
    let servers = servers(3).await;
    let lease = Duration::from_secs(1);
    let client = options(&servers).lease(lease).connect().await.unwrap();
    let lock = client.lock("a").unwrap();
    let held = lock.acquire().await.unwrap();
    servers[0].kill().await;
    servers[1].kill().await;
    let reason = tokio::time::timeout(SOON, held.lost()).await.expect("it is told");
    assert_eq!(held.state(), HoldState::Lost(reason));
    for error in [
        lock.try_acquire().await.unwrap_err(),
        lock.acquire_within(Duration::from_secs(3)).await.unwrap_err(),
        lock.inspect().await.unwrap_err(),
    ] {
        assert!(error.to_string().contains("of 3 servers"), "{error}");
    }
}

/// Longer than any test waits: what is left behind does not go away by itself.
pub(crate) const LONG_LEASE: Duration = Duration::from_secs(300);

#[tokio::test]
async fn what_was_given_up_is_taken_back_everywhere() {
    let servers = servers(3).await;
    let connect = async || options(&servers).lease(LONG_LEASE).connect().await.unwrap();
    let (a, b) = (connect().await, connect().await);
    let held = a.lock("a").unwrap().acquire().await.unwrap();
    let lock = b.lock("a").unwrap();
    assert!(matches!(lock.acquire_within(Duration::from_millis(200)).await.unwrap(), Attempt::Busy(_)));
    for after in [0, 1, 2, 5, 10] {
        let _ = tokio::time::timeout(Duration::from_millis(after), lock.acquire()).await;
    }
    let _ = held.release().await.unwrap();
    for after in [0, 1, 2, 5, 10] {
        let _ = tokio::time::timeout(Duration::from_millis(after), lock.acquire()).await;
    }
    until_nothing_is_left(&servers).await;
}

/// One that has stopped has the requests all the same, and does them when it goes on.
#[tokio::test]
async fn what_was_given_up_is_taken_back_when_a_server_answers_again() {
    for stopped in [1, 2] {
        let servers = servers(3).await;
        let client = options(&servers).lease(LONG_LEASE).command_timeout(Duration::from_millis(100));
        let lock = client.connect().await.unwrap().lock("a").unwrap();
        for server in &servers[..stopped] {
            server.pause().await;
        }
        let tried = lock.try_acquire().await;
        assert_eq!(tried.is_ok(), stopped == 1, "{tried:?}");
        drop(tried);
        let _ = lock.acquire_within(Duration::from_millis(300)).await;
        for after in [0, 1, 5, 50, 150] {
            let _ = tokio::time::timeout(Duration::from_millis(after), lock.acquire()).await;
        }
        for server in &servers[..stopped] {
            server.resume().await;
        }
        until_nothing_is_left(&servers).await;
    }
}
