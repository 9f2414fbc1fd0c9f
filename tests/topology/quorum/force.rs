//! A release by force says what a majority says.

use std::time::Duration;

use leasehold::{Evicted, HoldState, LostReason};
use leasehold_testkit::{eventually, patience};

use crate::quorum::faults::LONG_LEASE;
use crate::quorum::{SOON, options, servers};

#[tokio::test]
async fn a_hold_is_over_when_a_majority_has_ended_it() {
    let servers = servers(3).await;
    let holder = options(&servers).lease(LONG_LEASE).connect().await.unwrap();
    let lock = holder.lock("a").unwrap();
    let held = lock.acquire().await.unwrap();
    let seen = lock.inspect().await.unwrap();
    let hasty = options(&servers).command_timeout(Duration::from_millis(100)).connect().await.unwrap();
    for server in &servers[1..] {
        server.pause().await;
    }
    let error = hasty.lock("a").unwrap().force_release(&seen).await.expect_err("two of three have it still");
    assert!(error.to_string().contains("of 3 servers"), "{error}");
    for server in &servers[1..] {
        server.resume().await;
    }
    held.confirm().await.expect("it was not over");
    assert_eq!(held.state(), HoldState::Safe);

    assert_eq!(lock.force_release(&seen).await.unwrap(), Evicted::Freed);
    assert!(held.confirm().await.is_err());
    assert_eq!(held.state(), HoldState::Lost(LostReason::Gone));
}

/// The answer of the server with the queue says so, whichever comes last.
#[tokio::test]
async fn whoever_ends_a_hold_that_it_waits_for_has_the_lock_at_once() {
    let servers = servers(3).await;
    let connect = async || options(&servers).lease(LONG_LEASE).connect().await.unwrap();
    let (a, b) = (connect().await.lock("a").unwrap(), connect().await.lock("a").unwrap());
    for _ in 0..5 {
        let held = a.acquire().await.unwrap();
        let waits = tokio::spawn({
            let b = b.clone();
            async move { b.acquire().await.unwrap() }
        });
        eventually("it waits", SOON, async || {
            b.inspect().await.unwrap().held().is_some_and(|hold| hold.waiters() == 1)
        })
        .await;
        let seen = b.inspect().await.unwrap();
        assert_eq!(b.force_release(&seen).await.unwrap(), Evicted::Freed);
        let next = tokio::time::timeout(patience(SOON / 2), waits).await.expect("it is told").unwrap();
        let _ = next.release().await.unwrap();
        drop(held);
    }
}
