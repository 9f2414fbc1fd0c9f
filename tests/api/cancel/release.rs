//! A release completes even if it is cancelled or its connection breaks.

use std::time::Duration;

use leasehold::{ErrorKind, HoldState, Outcome};
use leasehold_testkit::{Direction, Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{acquire_free, client, redis_only};

use crate::cancel::support::{TIMEOUT, client_with_relay};

/// Cancelling the future drops the guard. The key is still deleted, and the owner becomes invalid.
#[tokio::test]
async fn cancelled_release_finishes_in_the_background() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (relay, client) = client_with_relay(&server, Duration::from_secs(1)).await;
    let lock = client.lock("a").unwrap();
    for direction in [Direction::ToServer, Direction::ToClient] {
        let guard = acquire_free(&lock).await;
        let (owner, held) = (guard.owner(), guard.held());
        relay.pause(direction);
        let cancelled = tokio::time::timeout(Duration::from_millis(100), guard.release()).await;
        assert!(cancelled.is_err(), "{direction:?}");
        assert!(!held.is_held());
        // The owner cannot be used to get a new guard and release again.
        let error = lock.acquire_as(&owner).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Invalid, "{error}");
        relay.resume();
        inspector.wait_until_clean(TIMEOUT).await;
        assert_eq!(held.state(), HoldState::Released);
    }
}

/// The connection breaks while the request is in flight.
#[tokio::test]
async fn release_is_retried_when_its_request_is_lost() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (relay, client) = client_with_relay(&server, Duration::from_secs(1)).await;
    let guard = acquire_free(&client.lock("a").unwrap()).await;
    relay.pause(Direction::ToServer);
    let release = tokio::spawn(guard.release());
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert!(inspector.holder("a").await.is_some());
    relay.cut();
    relay.resume();
    assert_eq!(release.await.unwrap().unwrap(), Outcome::Released);
    assert_eq!(inspector.holder("a").await, None);
}

/// The server runs the release but the reply is lost. The retry finds the lock free or held by another owner,
/// and must not report either as a loss.
#[tokio::test]
async fn lost_release_reply_is_not_reported_as_a_loss() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let other = client(&server).await;
    let (relay, client) = client_with_relay(&server, Duration::from_secs(1)).await;
    // Load the script first: the client sends its source only after a NOSCRIPT reply.
    let _ = acquire_free(&client.lock("a").unwrap()).await.release().await.unwrap();
    for reacquired in [false, true] {
        let guard = acquire_free(&client.lock("a").unwrap()).await;
        let held = guard.held();
        relay.pause(Direction::ToClient);
        let release = tokio::spawn(guard.release());
        eventually("the lock is released", TIMEOUT, async || inspector.holder("a").await.is_none()).await;
        let successor = if reacquired { Some(acquire_free(&other.lock("a").unwrap()).await) } else { None };
        relay.cut();
        relay.resume();
        let outcome = release.await.unwrap().unwrap();
        assert!(matches!(outcome, Outcome::Released | Outcome::Unknown), "{outcome:?}");
        assert!(!held.state().is_lost());
        if let Some(successor) = successor {
            assert!(successor.confirm().await.is_ok(), "the next hold is untouched");
        }
        inspector.wait_until_clean(TIMEOUT).await;
    }
}
