//! Subscribing, joining the queue, and the ways in which a wait ends.

use super::*;
use crate::backend::api::Mode;

/// Brings a waiter to the point where it is resubscribing while its recheck is in flight. Returns the responders for
/// the recheck and the subscription.
async fn recheck_during_resubscription(
    harness: &Harness,
) -> (WaitTask, Responder<Reply<AcquireReply>>, Responder<()>) {
    let (owner, task) = harness.queue(5, LEASE).await;
    sleep(Duration::from_millis(20)).await;
    harness.state().subscribed = false;
    // An expired grant makes the waiter rejoin the queue, and makes the lock's recheck due.
    harness.push_grant(owner, 6, Duration::ZERO);
    harness.expect_claim_of(owner).await.send(reply(Ownership::NotHeld(Found::Absent)));
    let subscription = harness.reject_try().await;
    (task, harness.expect_acquire_of(owner).await, subscription)
}

/// The later of two replies would find an owner that already holds the lock.
#[tokio::test]
async fn owner_has_one_request_in_flight() {
    let harness = Harness::new();
    let (task, recheck, subscription) = recheck_during_resubscription(&harness).await;
    subscription.send(());
    harness.expect_no_request().await;
    recheck.send(acquired(LEASE));
    let record = task.await.unwrap().unwrap();
    harness.expect_no_request().await;
    assert!(record.is_live());
}

#[tokio::test]
async fn recheck_acquires_although_the_subscription_fails() {
    let harness = Harness::new();
    let (task, recheck, subscription) = recheck_during_resubscription(&harness).await;
    recheck.send(acquired(LEASE));
    subscription.fail(unavailable());
    let record = timeout(SHORT, task).await.expect("the wait should end at once").unwrap().unwrap();
    assert!(record.is_live());
}

/// A release that happens during the subscription is not pushed to the waiter.
#[tokio::test]
async fn requests_the_lock_again_after_subscribing() {
    let harness = Harness::new();
    let _task = harness.spawn_waiter(spec("a", LEASE));
    let Request::Acquire(_, mode, responder) = harness.next_request().await else {
        panic!("expected an acquire")
    };
    responder.send(if mode == Mode::Try {
        reply(AcquireReply::Busy(held_by_other(LEASE)))
    } else {
        queued(5, LEASE)
    });
    let Request::Subscribe(subscription) = harness.next_request().await else {
        panic!("expected a subscription")
    };
    subscription.send(());
    harness.expect_acquire().await;
}

#[tokio::test]
async fn denied_subscription_ends_the_wait() {
    let harness = Harness::new();
    let task = harness.spawn_waiter(spec("a", LEASE));
    harness.reject_try().await.fail(failure(BackendErrorKind::Denied));
    harness.expect_no_request().await;
    let error = task.await.unwrap().unwrap_err();
    assert_eq!((error.kind(), error.phase()), (ErrorKind::Denied, Some(Phase::Subscribe)));
}

#[tokio::test]
async fn denied_recheck_ends_the_wait() {
    let harness = Harness::new();
    let (owner, task) = harness.queue(5, Duration::ZERO).await;
    harness.expect_acquire_of(owner).await.fail(failure(BackendErrorKind::Denied));
    let error = task.await.unwrap().unwrap_err();
    assert_eq!((error.kind(), error.phase()), (ErrorKind::Denied, Some(Phase::Wait)));
}

#[tokio::test]
async fn cancelled_waiter_leaves_the_queue() {
    let harness = Harness::new();
    let (owner, task) = harness.queue(5, LEASE).await;
    task.abort();
    harness.expect_release_of(owner).await;
}

#[tokio::test]
async fn timeout_without_a_reply_is_an_error() {
    let harness = Harness::new();
    let error = wait_until_free(harness.context(), &spec("a", LEASE), Some(SHORT)).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::TimedOut);
}

#[tokio::test]
async fn timeout_while_subscribing_reports_the_lock_as_held() {
    let (harness, spec) = (Harness::new(), spec("a", LEASE));
    let (is_free, _unanswered) =
        tokio::join!(wait_until_free(harness.context(), &spec, Some(SHORT)), harness.reject_try());
    assert!(!is_free.unwrap());
}
