//! A hold that changes hands without ever being free.

use std::time::Duration;

use leasehold::{ErrorKind, HandOff, HoldState, LostReason, Outcome};
use leasehold_testkit::{Relay, Server, eventually, stats};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{client, take};

use crate::lock::support::{SOON, busy, ms, seen, until_waiting};

#[tokio::test]
async fn a_hold_goes_to_another_client_as_a_text_and_is_never_free() {
    let server = Server::start().await;
    let (one, two, three) = (client(&server).await, client(&server).await, client(&server).await);
    let guard = take(&one.lock("a").unwrap()).await;
    let held = guard.held();
    let next = tokio::spawn({
        let lock = three.lock("a").unwrap();
        async move { lock.acquire().await.unwrap() }
    });
    until_waiting(&two.lock("a").unwrap(), 1).await;

    let text = guard.hand_off().unwrap().to_string();
    assert!(!held.is_held() && held.remaining().is_zero());
    assert_eq!(held.state(), HoldState::Released);
    assert_eq!(guard.hand_off().unwrap_err().kind(), ErrorKind::Invalid, "once");
    assert_eq!(guard.confirm().await.unwrap_err().kind(), ErrorKind::Invalid);
    assert_eq!(guard.release().await.unwrap(), Outcome::StillHeld);
    // Neither the end of the guard nor that of its client touches what it gave away.
    one.close_within(SOON).await;
    assert_eq!(seen(&two.lock("a").unwrap()).await.holder().owner(), held.owner_id());

    let given: HandOff = text.parse().unwrap();
    let lock = two.lock("a").unwrap().label("heir").unwrap();
    let adopted = lock.adopt(&given).await.unwrap();
    assert!(adopted.is_held() && adopted.confirm().await.is_ok());
    assert!(adopted.token() > held.token(), "late writes of the giver are refused");
    assert!(adopted.remaining() > Duration::from_secs(20), "the whole lease, and not the giver's rest");
    assert_eq!(seen(&lock).await.holder().label(), Some("heir"));
    assert!(!next.is_finished(), "it was never free");
    assert_eq!(adopted.release().await.unwrap(), Outcome::Released);
    let next = tokio::time::timeout(SOON, next).await.expect("served by the release").unwrap();
    assert!(next.is_held());
}

#[tokio::test]
async fn a_script_that_hands_off_at_every_step_keeps_its_lock() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let mut guard = take(&one.lock("a").unwrap().fixed(SOON).unwrap()).await;
    for step in 0..20 {
        let before = guard.token();
        let given = guard.hand_off().unwrap();
        busy(&two.lock("a").unwrap()).await;
        guard = [&one, &two][step % 2].adopt(&given).await.unwrap();
        assert!(guard.token() > before);
    }
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn a_hand_off_is_adopted_once_and_in_time() {
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let lock = two.lock("a").unwrap();
    let given = take(&one.lock("a").unwrap()).await.hand_off().unwrap();
    let before = stats(&mut admin).await;
    let error = two.lock("b").unwrap().adopt(&given).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Invalid);
    assert!(error.to_string().contains(lock.name()), "it says whose it is: {error}");
    assert_eq!((stats(&mut admin).await - before).scripts(), 0, "refused before any command");

    let guard = lock.adopt(&given).await.unwrap();
    let error = one.adopt(&given).await.unwrap_err();
    assert_eq!((error.kind(), error.lost_reason()), (ErrorKind::Lost, Some(LostReason::Taken)), "{error}");
    assert!(guard.confirm().await.is_ok(), "who came too late has changed nothing");
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let error = lock.adopt(&given).await.unwrap_err();
    assert_eq!(error.lost_reason(), Some(LostReason::Gone), "{error}");
}

#[tokio::test]
async fn a_refused_hand_off_leaves_the_hold_with_its_guard() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lease = Duration::from_secs(5);
    let lock = client.lock("a").unwrap().fixed(lease).unwrap();
    let guard = take(&lock).await;
    let inner = guard.reenter();
    for guard in [&guard, &inner] {
        let error = guard.hand_off().unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Invalid);
        assert!(error.to_string().contains("other guards"), "{error}");
    }
    assert_eq!(inner.release().await.unwrap(), Outcome::StillHeld);
    eventually("two thirds of the lease are over", SOON, async || guard.remaining() < lease / 3).await;
    let error = guard.hand_off().unwrap_err();
    assert!(error.to_string().contains("third"), "{error}");
    assert!(guard.is_held());
    guard.extend_to(lease).await.unwrap();
    let given = guard.hand_off().unwrap();
    assert!(given.remaining() > lease / 3);
    drop(lock.adopt(&given).await.unwrap());

    let lost = take(&client.lock("b").unwrap().fixed(ms(200)).unwrap()).await;
    lost.lost().await;
    assert_eq!(lost.hand_off().unwrap_err().lost_reason(), Some(LostReason::Expired));
}

#[tokio::test]
async fn an_adoption_whose_reply_is_lost_is_one_adoption() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let relay = Relay::to(&server);
    let one = client(&server).await;
    let two = leasehold::Client::builder(&relay.url()).prefix(server.prefix()).connect().await.unwrap();
    // The server knows the script by then: a first call is answered before it has run.
    drop(two.adopt(&take(&one.lock("warm").unwrap()).await.hand_off().unwrap()).await.unwrap());
    let guard = take(&one.lock("a").unwrap()).await;
    let giver = guard.owner_id();
    let given = guard.hand_off().unwrap();
    let before = inspector.stats().await.of("incr");
    relay.hold(leasehold_testkit::Direction::ToClient);
    let adopting = tokio::spawn({
        let two = two.clone();
        async move { two.adopt(&given).await }
    });
    eventually("the server has done it", SOON, async || inspector.holder("a").await != Some(giver.clone()))
        .await;
    relay.cut();
    relay.let_go();
    let adopted = adopting.await.unwrap().unwrap();
    assert_eq!(inspector.holder("a").await, Some(adopted.owner_id()));
    assert_eq!(inspector.stats().await.of("incr"), before + 1, "one token");
    assert_eq!(adopted.release().await.unwrap(), Outcome::Released);
    inspector.nothing_left(SOON).await;
}
