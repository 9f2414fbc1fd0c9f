//! Transferring a hold to another client without freeing the lock.

use std::time::Duration;

use leasehold::{ErrorKind, HandOff, HoldState, LostReason, Outcome};
use leasehold_testkit::{Direction, Relay, Server, eventually, stats};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{acquire_free, builder_via, client, ms, redis_only};

use crate::lock::support::{TIMEOUT, assert_busy, current_hold};
use crate::support::until_queued;

#[tokio::test]
async fn hand_off_transfers_a_hold_without_freeing_it() {
    let server = Server::start().await;
    let (one, two, three) = (client(&server).await, client(&server).await, client(&server).await);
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
    let (one, two) = (client(&server).await, client(&server).await);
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
    let (one, two) = (client(&server).await, client(&server).await);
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

#[tokio::test]
async fn rejected_hand_off_keeps_the_hold() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lease = Duration::from_secs(5);
    let lock = client.lock("a").unwrap().fixed(lease).unwrap();
    let guard = acquire_free(&lock).await;
    let inner = guard.reenter();
    for guard in [&guard, &inner] {
        let error = guard.hand_off().unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Invalid);
        assert!(error.to_string().contains("other guards"), "{error}");
    }
    assert_eq!(inner.release().await.unwrap(), Outcome::StillHeld);
    eventually("two thirds of the lease elapse", TIMEOUT, async || guard.remaining() < lease / 3).await;
    let error = guard.hand_off().unwrap_err();
    assert!(error.to_string().contains("third"), "{error}");
    assert!(guard.is_held());
    guard.extend_to(lease).await.unwrap();
    let given = guard.hand_off().unwrap();
    assert!(given.remaining() > lease / 3);
    drop(lock.adopt(&given).await.unwrap());

    let lost = acquire_free(&client.lock("b").unwrap().fixed(ms(200)).unwrap()).await;
    lost.lost().await;
    assert_eq!(lost.hand_off().unwrap_err().lost_reason(), Some(LostReason::Expired));
}

#[tokio::test]
async fn adoption_with_a_lost_reply_issues_one_token() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let relay = Relay::to(&server);
    let one = client(&server).await;
    let two = builder_via(&relay, &server).connect().await.unwrap();
    // Load the script first. Otherwise the delayed reply would be NOSCRIPT and nothing would run.
    drop(two.adopt(&acquire_free(&one.lock("warm").unwrap()).await.hand_off().unwrap()).await.unwrap());
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let previous_owner = guard.owner_id();
    let given = guard.hand_off().unwrap();
    let before = inspector.stats().await.of("incr");
    relay.pause(Direction::ToClient);
    let adopting = tokio::spawn({
        let two = two.clone();
        async move { two.adopt(&given).await }
    });
    eventually("the server runs the adoption", TIMEOUT, async || {
        inspector.holder("a").await != Some(previous_owner.clone())
    })
    .await;
    relay.cut();
    relay.resume();
    let adopted = adopting.await.unwrap().unwrap();
    assert_eq!(inspector.holder("a").await, Some(adopted.owner_id()));
    assert_eq!(inspector.stats().await.of("incr"), before + 1, "one token");
    assert_eq!(adopted.release().await.unwrap(), Outcome::Released);
    inspector.wait_until_clean(TIMEOUT).await;
}
