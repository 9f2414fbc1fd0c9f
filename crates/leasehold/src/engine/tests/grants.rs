//! Grants, and claims that are sent before the hold starts.

use super::*;
use crate::backend::api::Grant;

#[tokio::test]
async fn grant_for_another_lock_is_ignored() {
    let harness = Harness::new();
    let (owner, _task) = harness.queue(5, LEASE).await;
    harness.push(Push::Grants(vec![Grant { lock: "b".to_owned(), ..grant(owner, 6) }]));
    harness.expect_no_request().await;
    harness.push_grant(owner, 6, LEASE);
    harness.expect_claim_of(owner).await;
}

/// The push for an earlier grant arrives after the same waiter has been granted the lock again.
#[tokio::test]
async fn token_comes_from_the_claim_reply() {
    let harness = Harness::new();
    let (owner, task) = harness.queue(5, LEASE).await;
    harness.push_grant(owner, 7, LEASE);
    harness.expect_claim_of(owner).await.send(owned(9, LEASE));
    let record = task.await.unwrap().unwrap();
    assert_eq!(record.token().sequence(), 9);
    harness.push_grant(owner, 7, LEASE);
    harness.expect_no_request().await;
    assert_eq!(record.token().sequence(), 9);
}

#[tokio::test]
async fn claim_waits_for_the_request_in_flight() {
    let harness = Harness::new();
    let (owner, _task) = harness.queue(5, Duration::ZERO).await;
    let recheck = harness.expect_acquire_of(owner).await;
    harness.push_grant(owner, 6, LEASE);
    harness.expect_no_request().await;
    recheck.send(queued(5, LEASE));
    harness.expect_claim_of(owner).await;
}

#[tokio::test]
async fn claim_is_retried_while_the_grant_lasts() {
    let harness = Harness::new();
    let (owner, task) = harness.queue(5, LEASE).await;
    harness.push_grant(owner, 6, LEASE);
    for kind in [BackendErrorKind::Unavailable, BackendErrorKind::TimedOut] {
        harness.expect_claim_of(owner).await.fail(failure(kind));
    }
    harness.expect_claim_of(owner).await.send(owned(6, LEASE));
    assert!(task.await.unwrap().unwrap().is_live());
}

/// `Busy` would name a holder that has left, and hide that the server is not replying.
#[tokio::test]
async fn timeout_during_the_claim_fails_and_releases_the_grant() {
    let (harness, spec) = (Harness::with_timeout(Duration::from_secs(3_600)), spec("a", LEASE));
    harness.state().subscribed = true;
    let (result, (owner, _unanswered)) =
        tokio::join!(wait(harness.context(), &spec, Some(Duration::from_secs(1)), None), async {
            let (owner, responder) = harness.expect_acquire().await;
            responder.send(queued(5, LEASE));
            harness.push_grant(owner, 6, LEASE);
            (owner, harness.expect_claim_of(owner).await)
        });
    let error = result.err().unwrap();
    assert_eq!((error.kind(), error.phase()), (ErrorKind::TimedOut, Some(Phase::Claim)));
    harness.expect_release_of(owner).await;
}

/// Every reply reports the grant until the release has run.
#[tokio::test]
async fn grant_for_a_finished_owner_is_released_once() {
    let harness = Harness::new();
    let (owner, task) = harness.queue(5, LEASE).await;
    task.abort();
    let left_queue = ReleaseReply::NotHeld { queued: true, already_released: false, found: Found::Other };
    harness.expect_release_of(owner).await.send(reply(left_queue));
    harness.context().cleanup.idle().await;
    for _ in 0..5 {
        harness.push_grant(owner, 9, LEASE);
    }
    let responder = harness.expect_release_of(owner).await;
    harness.expect_no_request().await;
    responder.send(released());
    harness.context().cleanup.idle().await;
    // A grant that arrives after that release needs another one.
    harness.push_grant(owner, 9, LEASE);
    harness.expect_release_of(owner).await;
}
