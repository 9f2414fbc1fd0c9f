//! Lost holds and unreachable servers.

use std::time::Duration;

use leasehold::{ErrorKind, Evicted, LostReason, Outcome, Phase};
use leasehold_testkit::{Direction, Relay, Server, eventually};
use leasehold_tests::{acquire_free, builder_via, client, client_with_push};

use crate::smoke::SOON;
use crate::support::SHORT;

#[tokio::test]
async fn partitioned_holder_learns_of_the_loss_before_another_client_acquires() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let relayed = builder_via(&relay, &server).connect().await.unwrap();
    let guard = acquire_free(&relayed.lock("a").unwrap().renewed(SHORT).unwrap()).await;
    let states = guard.states();
    let cancellation = guard.cancellation_token();
    let lock = client(&server).await.lock("a").unwrap();
    relay.pause(Direction::Both);
    eventually("the hold is at risk", SOON, async || states.get().is_at_risk() || !guard.is_held()).await;
    let next = tokio::time::timeout(SOON, lock.acquire()).await.expect("the lease did not expire").unwrap();
    assert!(
        !guard.is_held() && cancellation.is_cancelled(),
        "the loss must be reported before the next acquisition"
    );
    assert_eq!(guard.lost().await, LostReason::Unreachable);
    assert!(next.token() > guard.token(), "the next token must fence off the old holder");
    relay.resume();
    assert_eq!(guard.release().await.unwrap(), Outcome::Lost(LostReason::Unreachable));
    assert!(next.confirm().await.is_ok(), "a stale release removed the next hold");
}

#[tokio::test]
async fn deleted_key_is_reported() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    let guard = acquire_free(&lock.clone().renewed(SHORT).unwrap()).await;
    server.admin().await.call(&["DEL", lock.name()]).await;
    assert_eq!(
        tokio::time::timeout(SOON, guard.lost()).await.expect("the loss was not reported"),
        LostReason::Gone
    );
    assert_eq!(guard.confirm().await.unwrap_err().kind(), ErrorKind::Lost);
    assert_eq!(guard.release().await.unwrap(), Outcome::Lost(LostReason::Gone));
}

#[tokio::test]
async fn forced_release_frees_the_inspected_hold_and_notifies_its_holder() {
    let server = Server::start().await;
    let one = client_with_push(&server).await;
    let two = client(&server).await;
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let operator = two.lock("a").unwrap();
    let seen = operator.inspect().await.unwrap();
    assert_eq!(operator.force_release(&seen).await.unwrap(), Evicted::Freed);
    assert_eq!(operator.force_release(&seen).await.unwrap(), Evicted::Changed);
    // The next renewal is 10 s away, so only a push can report the loss in time.
    let reason =
        tokio::time::timeout(Duration::from_secs(5), guard.lost()).await.expect("the loss was not pushed");
    assert_eq!(reason, LostReason::Taken);
}

#[tokio::test]
async fn hold_survives_reconnects() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let client = builder_via(&relay, &server).connect().await.unwrap();
    let lock = client.lock("a").unwrap();
    let guard = acquire_free(&lock).await;
    relay.cut();
    eventually("the hold is confirmed", SOON, async || guard.confirm().await.is_ok()).await;
    relay.cut();
    eventually("the client has reconnected", SOON, async || {
        lock.inspect().await.is_ok_and(|seen| seen.held().is_some())
    })
    .await;
    assert!(guard.is_held());
}

#[tokio::test]
async fn unresponsive_server_causes_an_error() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let client = builder_via(&relay, &server).connect().await.unwrap();
    relay.pause(Direction::ToClient);
    let error = client.lock("a").unwrap().no_wait().acquire().await.unwrap_err();
    assert_eq!((error.kind(), error.phase()), (ErrorKind::TimedOut, Some(Phase::Acquire)), "{error}");
    assert!(error.may_have_changed_server(), "{error}");
    relay.resume();
    let lock = leasehold_tests::client(&server).await.lock("a").unwrap();
    eventually("the hold of the failed attempt is released", SOON, async || {
        lock.inspect().await.unwrap().is_free()
    })
    .await;
}
