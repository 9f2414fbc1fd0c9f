//! Transferring a hold to another client without freeing the lock.

use std::time::Duration;

use leasehold::{ErrorKind, HandOff, HoldState, LostReason, Outcome};
use leasehold_testkit::{Server, stats};
use leasehold_tests::{acquire_free, client, client_without_push};

use crate::lock::support::{TIMEOUT, assert_busy, current_hold};
use crate::support::until_queued;

#[tokio::test]
async fn hand_off_transfers_a_hold_without_freeing_it() {
    let server = Server::start().await;
    let one = client(&server).await;
    let two = client(&server).await;
    let three = client(&server).await;
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let held = guard.held();
    let next = tokio::spawn({
        let lock = three.lock("a").unwrap();
        async move { lock.acquire().await.unwrap() }
    });
    until_queued(&two.lock("a").unwrap(), 1).await;

    let encoded = guard.hand_off().unwrap().to_string();
    assert!(!held.is_held() && held.remaining().is_zero());
    assert_eq!(held.state(), HoldState::Released);
    assert_eq!(guard.hand_off().unwrap_err().kind(), ErrorKind::Invalid, "a hold is handed off only once");
    assert_eq!(guard.confirm().await.unwrap_err().kind(), ErrorKind::Invalid);
    assert_eq!(guard.release().await.unwrap(), Outcome::StillHeld);
    // Neither releasing the guard nor closing its client affects the handed-off hold.
    one.close_within(TIMEOUT).await;
    assert_eq!(current_hold(&two.lock("a").unwrap()).await.holder().owner(), held.owner_id());

    let given: HandOff = encoded.parse().unwrap();
    let lock = two.lock("a").unwrap().label("adopter").unwrap();
    let adopted = lock.adopt(&given).await.unwrap();
    assert!(adopted.is_held() && adopted.confirm().await.is_ok());
    assert!(adopted.token() > held.token(), "the new token fences off the previous holder");
    assert!(adopted.remaining() > Duration::from_secs(20), "the adopter gets a full lease");
    assert_eq!(current_hold(&lock).await.holder().label(), Some("adopter"));
    assert!(!next.is_finished(), "the lock was never free");
    assert_eq!(adopted.release().await.unwrap(), Outcome::Released);
    let next = tokio::time::timeout(TIMEOUT, next).await.expect("the waiter acquires on release").unwrap();
    assert!(next.is_held());
}

#[tokio::test]
async fn repeated_hand_offs_keep_the_lock() {
    let server = Server::start().await;
    let one = client(&server).await;
    let two = client(&server).await;
    let mut guard = acquire_free(&one.lock("a").unwrap().fixed(TIMEOUT).unwrap()).await;
    for step in 0..20 {
        let before = guard.token();
        let given = guard.hand_off().unwrap();
        assert_busy(&two.lock("a").unwrap()).await;
        guard = [&one, &two][step % 2].adopt(&given).await.unwrap();
        assert!(guard.token() > before);
    }
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn hand_off_is_adopted_at_most_once() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let one = client_without_push(&server).await;
    let two = client(&server).await;
    let lock = two.lock("a").unwrap();
    let given = acquire_free(&one.lock("a").unwrap()).await.hand_off().unwrap();
    let before = stats(&mut admin).await;
    let error = two.lock("b").unwrap().adopt(&given).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Invalid);
    assert!(error.to_string().contains(lock.name()), "the error names the handed-off lock: {error}");
    assert_eq!((stats(&mut admin).await - before).scripts(), 0, "rejected before any command");

    let guard = lock.adopt(&given).await.unwrap();
    let error = one.adopt(&given).await.unwrap_err();
    assert_eq!((error.kind(), error.lost_reason()), (ErrorKind::Lost, Some(LostReason::Taken)), "{error}");
    assert!(guard.confirm().await.is_ok(), "the second adoption changed nothing");
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let error = lock.adopt(&given).await.unwrap_err();
    assert_eq!(error.lost_reason(), Some(LostReason::Gone), "{error}");
}
