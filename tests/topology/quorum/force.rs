//! A forced release reports the result of the majority.

use std::time::Duration;

use leasehold::{Evicted, HoldState, LostReason};
use leasehold_testkit::scale_timeout;
use leasehold_tests::wait_for_waiters;

use super::support::{LONG_LEASE, SOON, builder, servers};

#[tokio::test]
async fn forced_release_needs_a_majority() {
    let servers = servers(3).await;
    let holder = builder(&servers).lease(LONG_LEASE).connect().await.unwrap();
    let lock = holder.lock("a").unwrap();
    let held = lock.acquire().await.unwrap();
    let seen = lock.inspect().await.unwrap();
    let short_timeout =
        builder(&servers).command_timeout(Duration::from_millis(100)).connect().await.unwrap();
    for server in &servers[1..] {
        server.pause().await;
    }
    let error = short_timeout
        .lock("a")
        .unwrap()
        .force_release(&seen)
        .await
        .expect_err("two of three servers still have the hold");
    assert!(error.to_string().contains("of 3 servers"), "{error}");
    for server in &servers[1..] {
        server.resume().await;
    }
    held.confirm().await.expect("the hold must still be valid");
    assert_eq!(held.state(), HoldState::Safe);

    assert_eq!(lock.force_release(&seen).await.unwrap(), Evicted::Freed);
    assert!(held.confirm().await.is_err());
    assert_eq!(held.state(), HoldState::Lost(LostReason::Gone));
}

/// The reply of the queue's server contains the grant. It must be used even if it arrives last.
#[tokio::test]
async fn waiter_that_forces_a_release_acquires_immediately() {
    let servers = servers(3).await;
    let connect = async || builder(&servers).lease(LONG_LEASE).connect().await.unwrap();
    let (a, b) = (connect().await.lock("a").unwrap(), connect().await.lock("a").unwrap());
    for _ in 0..5 {
        let held = a.acquire().await.unwrap();
        let waiter = tokio::spawn({
            let b = b.clone();
            async move { b.acquire().await.unwrap() }
        });
        wait_for_waiters(&b, 1, SOON).await;
        let seen = b.inspect().await.unwrap();
        assert_eq!(b.force_release(&seen).await.unwrap(), Evicted::Freed);
        let next = tokio::time::timeout(scale_timeout(SOON / 2), waiter)
            .await
            .expect("the waiter missed its grant")
            .unwrap();
        let _ = next.release().await.unwrap();
        drop(held);
    }
}
