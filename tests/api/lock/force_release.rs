//! A forced release ends exactly the hold that was inspected.

use std::time::Duration;

use leasehold::{Evicted, HoldState, LostReason, Outcome};
use leasehold_testkit::Server;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{Limited, acquire_free, client, client_without_push, ms};

use crate::lock::support::{TIMEOUT, record};
use crate::support::{exists, key, until_queued};

#[tokio::test]
async fn force_release_lets_another_client_acquire() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let held = acquire_free(&one.lock("a").unwrap()).await;
    let lock = two.lock("a").unwrap();
    assert_eq!(lock.force_release(&lock.inspect().await.unwrap()).await.unwrap(), Evicted::Freed);
    let next = acquire_free(&lock).await;
    assert!(matches!(held.release().await.unwrap(), Outcome::Lost(_)));
    assert_eq!(next.release().await.unwrap(), Outcome::Released);
    assert!(!one.lock("a").unwrap().no_wait().acquire().await.is_busy());
}

#[tokio::test]
async fn force_release_frees_only_the_inspected_hold() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let (lock, operator) = (one.lock("a").unwrap(), two.lock("a").unwrap());
    let key = key(&server, "a");

    let free = operator.inspect().await.unwrap();
    let guard = acquire_free(&lock).await;
    assert_eq!(
        operator.force_release(&free).await.unwrap(),
        Evicted::Changed,
        "the snapshot showed a free lock"
    );
    let old = operator.inspect().await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert_eq!(operator.force_release(&old).await.unwrap(), Evicted::Changed, "the lock is already free");

    // A new hold by the same client is still a different hold.
    let later = acquire_free(&lock).await;
    let before = record(&mut admin, &key).await;
    assert_eq!(operator.force_release(&old).await.unwrap(), Evicted::Changed);
    assert_eq!(record(&mut admin, &key).await, before, "a later hold is untouched");
    assert!(later.confirm().await.is_ok());

    let seen = operator.inspect().await.unwrap();
    assert_eq!(operator.force_release(&seen).await.unwrap(), Evicted::Freed);
    assert!(!exists(&mut admin, &key).await);
    assert_eq!(operator.force_release(&seen).await.unwrap(), Evicted::Changed, "the hold is already gone");
    let next = acquire_free(&operator).await;
    assert!(matches!(later.release().await.unwrap(), Outcome::Lost(_)));
    assert!(next.confirm().await.is_ok());
}

#[tokio::test]
async fn eviction_is_reported_by_push() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    // The first wait opens the client's push connection.
    let first = acquire_free(&two.lock("warm").unwrap()).await;
    let warm = one.lock("warm").unwrap();
    let waiter = tokio::spawn(async move { warm.acquire().await.unwrap() });
    let mut inspector = Inspector::on(&server).await;
    inspector.wait_for_queue_len("warm", 1).await;
    inspector.wait_until_subscribed("warm").await;
    drop(first);
    drop(waiter.await.unwrap());

    // Renewals are 10 s apart.
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let cancelled = guard.cancellation_token();
    let states = guard.states();
    let operator = two.lock("a").unwrap();
    let seen = operator.inspect().await.unwrap();
    assert_eq!(operator.force_release(&seen).await.unwrap(), Evicted::Freed);
    let reason = tokio::time::timeout(Duration::from_secs(5), guard.lost())
        .await
        .expect("the loss is reported before the next renewal");
    assert_eq!(reason, LostReason::Taken);
    assert!(cancelled.is_cancelled());
    assert_eq!(states.get(), HoldState::Lost(LostReason::Taken));
    assert!(!guard.is_held());
    assert_eq!(guard.release().await.unwrap(), Outcome::Lost(LostReason::Taken));
}

#[tokio::test]
async fn eviction_without_push_is_reported_at_the_next_renewal() {
    let server = Server::start().await;
    let (one, two) = (client_without_push(&server).await, client(&server).await);
    let guard = acquire_free(&one.lock("a").unwrap().renewed(ms(3_000)).unwrap()).await;
    let (operator, waiter) = (two.lock("a").unwrap(), two.lock("a").unwrap());
    // The forced release hands the lock to this waiter, so that no renewal finds it free.
    let next = tokio::spawn(async move { waiter.acquire().await.unwrap() });
    until_queued(&operator, 1).await;
    assert_eq!(operator.force_release(&operator.inspect().await.unwrap()).await.unwrap(), Evicted::Freed);
    assert_eq!(tokio::time::timeout(TIMEOUT, guard.lost()).await.unwrap(), LostReason::Taken);
    assert!(next.await.unwrap().confirm().await.is_ok());
}

#[tokio::test]
async fn force_release_serves_the_next_waiter() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let stuck = acquire_free(&one.lock("a").unwrap()).await;
    let lock = two.lock("a").unwrap();
    let waiter = tokio::spawn({
        let lock = lock.clone();
        async move { lock.acquire().await.unwrap() }
    });
    until_queued(&lock, 1).await;
    let operator = client(&server).await.lock("a").unwrap();
    assert_eq!(operator.force_release(&operator.inspect().await.unwrap()).await.unwrap(), Evicted::Freed);
    let next =
        tokio::time::timeout(TIMEOUT, waiter).await.expect("the waiter acquires after the eviction").unwrap();
    assert!(next.token() > stuck.token());
    assert!(next.confirm().await.is_ok());
}
