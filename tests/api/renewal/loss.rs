//! Holds that end before their release are reported once, with the reason.

use std::time::Duration;

use leasehold::{ErrorKind, Evicted, HoldState, LostReason, Outcome};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::log::Log;
use leasehold_tests::memory::keep_real_time;
use leasehold_tests::{Limited, acquire_free, client, client_without_push};
use tokio::time::Instant;

use crate::renewal::support::{LEASE, TIMEOUT, assert_no_scripts, check_during, ttl};
use crate::support::{exists, loss_reason, until_queued};

const SECOND: Duration = Duration::from_secs(1);

#[tokio::test]
async fn expiry_is_reported_by_every_accessor() {
    let server = Server::dedicated().await;
    let log = Log::capture();
    let client = client(&server).await;
    let lock = client.lock("a").unwrap().fixed(SECOND).unwrap();
    let start = Instant::now();
    let guard = acquire_free(&lock).await;
    let states = guard.states();
    assert_eq!(loss_reason(&guard).await, LostReason::Expired);
    assert!(start.elapsed() > SECOND / 2, "the hold expired early");
    assert!(!guard.is_held());
    assert_eq!(guard.remaining(), Duration::ZERO);
    assert_eq!(guard.state(), HoldState::Lost(LostReason::Expired));
    assert_eq!(states.get(), HoldState::Lost(LostReason::Expired));
    assert!(guard.cancellation_token().is_cancelled());
    assert_eq!(guard.confirm().await.unwrap_err().kind(), ErrorKind::Lost);
    // No local state blocks the lock: the same client can acquire it again.
    let other = lock.acquire().await.unwrap();
    assert!(!guard.is_held() && other.is_held());
    assert_eq!(guard.release().await.unwrap(), Outcome::Lost(LostReason::Expired));
    assert!(other.is_held(), "the late release left the other hold alone");
    assert_eq!(other.release().await.unwrap(), Outcome::Released);
    log.wait_for_count("lock lost", 1).await;
}

#[tokio::test]
async fn fixed_hold_expires_while_the_runtime_is_blocked() {
    // A paused clock does not advance while the thread is blocked.
    keep_real_time();
    let server = Server::dedicated().await;
    let guard = acquire_free(&client(&server).await.lock("a").unwrap().fixed(SECOND).unwrap()).await;
    std::thread::sleep(SECOND);
    assert_eq!(guard.state(), HoldState::Lost(LostReason::Expired));
    assert_eq!(loss_reason(&guard).await, LostReason::Expired);
    assert_eq!(guard.confirm().await.unwrap_err().lost_reason(), Some(LostReason::Expired));
    assert_eq!(guard.release().await.unwrap(), Outcome::Lost(LostReason::Expired));
}

#[tokio::test]
async fn release_reports_the_reason_of_each_loss() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    // Without push, the release is the first request to find each loss.
    let (one, two) = (client_without_push(&server).await, client(&server).await);
    let lock = one.lock("a").unwrap();

    let deleted = acquire_free(&lock).await;
    admin.call(&["DEL", "t:a"]).await;
    assert_eq!(deleted.release().await.unwrap(), Outcome::Lost(LostReason::Gone));

    let evicted = acquire_free(&lock).await;
    let seen = two.lock("a").unwrap().inspect().await.unwrap();
    assert_eq!(two.lock("a").unwrap().force_release(&seen).await.unwrap(), Evicted::Freed);
    let successor = acquire_free(&two.lock("a").unwrap()).await;
    assert_eq!(evicted.release().await.unwrap(), Outcome::Lost(LostReason::Taken));
    assert!(successor.confirm().await.is_ok(), "the late release left the other hold alone");
    assert_eq!(successor.release().await.unwrap(), Outcome::Released);

    let expired = acquire_free(&lock.fixed(Duration::from_millis(200)).unwrap()).await;
    loss_reason(&expired).await;
    assert_eq!(expired.release().await.unwrap(), Outcome::Lost(LostReason::Expired));
}

/// The guard reports the loss without a call to `confirm`.
#[tokio::test]
async fn deleted_or_taken_hold_is_lost_by_the_next_renewal() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let log = Log::capture();
    let (one, two) = (client_without_push(&server).await, client(&server).await);
    let lock = one.lock("a").unwrap().renewed(LEASE).unwrap();
    let guard = acquire_free(&lock).await;
    admin.call(&["DEL", "t:a"]).await;
    assert_eq!(loss_reason(&guard).await, LostReason::Gone);
    drop(guard);

    let guard = acquire_free(&lock).await;
    // One script passes the lock to the waiter, so that no renewal finds the key absent.
    let (operator, waiter) = (two.lock("a").unwrap(), two.lock("a").unwrap());
    let other = tokio::spawn(async move { waiter.acquire().await.unwrap() });
    until_queued(&operator, 1).await;
    assert_eq!(operator.force_release(&operator.inspect().await.unwrap()).await.unwrap(), Evicted::Freed);
    assert_eq!(loss_reason(&guard).await, LostReason::Taken);
    assert_eq!(other.await.unwrap().release().await.unwrap(), Outcome::Released);
    log.wait_for_count("lock lost", 2).await;
    // An attempt waits for the client's background release of the same lock.
    assert_eq!(acquire_free(&lock).await.release().await.unwrap(), Outcome::Released);
    assert_no_scripts(&mut admin, LEASE).await;
}

#[tokio::test]
async fn max_hold_hands_over_to_a_waiter() {
    let server = Server::dedicated().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let limit = Duration::from_millis(2_500);
    // The lease is much longer, so only the release at the limit can admit the waiter this soon.
    let lock = one.lock("a").unwrap().max_hold(limit).unwrap();
    let start = Instant::now();
    let guard = acquire_free(&lock).await;
    let next = tokio::spawn({
        let lock = two.lock("a").unwrap();
        async move { lock.max_wait(TIMEOUT).acquire().await.unless_busy() }
    });
    assert_eq!(loss_reason(&guard).await, LostReason::MaxHold);
    assert!(start.elapsed() >= limit, "the hold ended early");
    let next = next.await.unwrap().expect("the waiter is served");
    assert!(!guard.is_held() && next.is_held());
    assert_eq!(guard.release().await.unwrap(), Outcome::Lost(LostReason::MaxHold));
}

/// The lease is shorter than the limit, so the hold reaches the limit only if it is renewed.
#[tokio::test]
async fn max_hold_is_reached_by_renewals() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap().renewed(SECOND).unwrap().max_hold(SECOND * 3).unwrap();
    let start = Instant::now();
    let guard = acquire_free(&lock).await;
    assert_eq!(loss_reason(&guard).await, LostReason::MaxHold);
    assert!(start.elapsed() >= SECOND * 3);
    drop(guard);
    drop(lock.acquire().await.unwrap());
}

#[tokio::test]
async fn extend_to_only_moves_the_deadline_later() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let fixed = acquire_free(&client.lock("a").unwrap().fixed(SECOND * 5).unwrap()).await;
    assert!(fixed.extend_to(SECOND * 60).await.unwrap() > SECOND * 30);
    assert!(fixed.remaining() > SECOND * 30);
    assert!(fixed.extend_to(SECOND).await.unwrap() > SECOND * 30, "an extension never shortens the lease");
    assert!(fixed.extend_to(SECOND * 60).await.unwrap() < SECOND * 60, "extensions do not accumulate");
    assert!(ttl(&mut admin, "t:a").await <= SECOND * 60);
    assert_eq!(fixed.extend_to(Duration::ZERO).await.unwrap_err().kind(), ErrorKind::Invalid);
    let before = ttl(&mut admin, "t:a").await;
    check_during(SECOND, async || {
        assert!(ttl(&mut admin, "t:a").await <= before, "the fixed hold was renewed");
    })
    .await;

    // A renewed hold is still renewed after an extension.
    let renewed = acquire_free(&client.lock("b").unwrap().renewed(LEASE).unwrap()).await;
    assert!(renewed.extend_to(LEASE * 2).await.unwrap() > LEASE);
    check_during(LEASE * 4, async || assert!(renewed.is_held(), "{renewed:?}")).await;
    assert_eq!(renewed.release().await.unwrap(), Outcome::Released);
    assert_eq!(fixed.release().await.unwrap(), Outcome::Released);
    assert!(!exists(&mut admin, "t:a").await && !exists(&mut admin, "t:b").await);
}

#[tokio::test]
async fn key_of_an_extended_hold_expires_at_the_new_deadline() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let start = Instant::now();
    let guard = acquire_free(&client.lock("a").unwrap().fixed(SECOND).unwrap()).await;
    let _ = guard.extend_to(SECOND * 3).await.unwrap();
    assert_eq!(loss_reason(&guard).await, LostReason::Expired);
    assert!(start.elapsed() > SECOND * 2, "the hold outlived its original lease");
    eventually("the key is deleted", TIMEOUT, async || !exists(&mut admin, "t:a").await).await;
}
