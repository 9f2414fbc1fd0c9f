//! A call that is not polled delays no other call, except with what it holds.

use std::pin::pin;

use futures_util::FutureExt as _;

use super::*;

/// A few round trips.
const SOON: Duration = ms(50);

#[test]
fn call_that_began_behind_a_release_delays_no_other() {
    Rig::run(async |rig| {
        let semaphore = rig.client.semaphore("a", 100).unwrap();
        drop(semaphore.acquire().await.unwrap());
        let mut unpolled = pin!(semaphore.acquire());
        assert!(unpolled.as_mut().now_or_never().is_none());
        drop(timeout(SOON, semaphore.acquire()).await.unwrap().unwrap());
    });
}

#[test]
fn call_that_was_offered_a_grant_delays_no_other() {
    Rig::run(async |rig| {
        let semaphore = rig.client.semaphore("a", 100).unwrap();
        let all = semaphore.acquire_many(100).await.unwrap();
        let mut dropped = Box::pin(semaphore.acquire());
        let mut unpolled = pin!(semaphore.acquire_many(1));
        timeout(SOON, &mut dropped).await.unwrap_err();
        timeout(SOON, &mut unpolled).await.unwrap_err();
        // The first waiter gets the new permit. When it is dropped, the client offers that grant to the second.
        semaphore.resize(101).await.unwrap();
        drop(dropped);
        release(all).await;
        drop(timeout(SOON, semaphore.no_wait().acquire()).await.unwrap().unwrap());
    });
}

#[test]
fn multi_lock_that_is_polled_after_its_limit_does_not_report_a_former_holder() {
    Rig::run(async |rig| {
        let holder = rig.holder(LEASE).await;
        let all = rig.client.all(["a", "b"]).unwrap().max_wait(SHORT);
        let mut unpolled = pin!(all.acquire());
        assert!(unpolled.as_mut().now_or_never().is_none());
        sleep(SOON).await;
        release(holder).await;
        sleep(SHORT).await;
        drop(unpolled.await.unwrap());
    });
}
