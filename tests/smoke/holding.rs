//! Leases, re-entry, tokens and `run`.

use std::time::Duration;

use leasehold::{ErrorKind, HoldState, LostReason, Outcome};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::{Limited, acquire_free, client, ms};

use crate::smoke::SOON;

#[tokio::test]
async fn a_renewed_hold_outlives_its_lease() {
    let server = Server::start().await;
    let client = client(&server).await;
    let guard = acquire_free(&client.lock("a").unwrap().renewed(ms(1_200)).unwrap()).await;
    tokio::select! {
        reason = guard.lost() => panic!("lost: {reason}"),
        () = tokio::time::sleep(ms(3_000)) => {}
    }
    assert_eq!(guard.state(), HoldState::Safe);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn fixed_lease_expires_and_can_be_extended() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap().fixed(ms(500)).unwrap();
    let guard = acquire_free(&lock).await;
    assert_eq!(guard.lost().await, LostReason::Expired);
    assert_eq!(guard.release().await.unwrap(), Outcome::Lost(LostReason::Expired));
    let guard = lock.acquire().await.unwrap();
    for _ in 0..10 {
        let remaining = guard.extend_to(Duration::from_secs(10)).await.unwrap();
        assert!(remaining > Duration::from_secs(5) && remaining <= Duration::from_secs(10));
    }
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn max_hold_bounds_work_that_hangs() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    let guard = acquire_free(&lock.clone().max_hold(ms(400)).unwrap()).await;
    assert_eq!(guard.lost().await, LostReason::MaxHold);
    eventually("the lock is free before its 30 s lease expires", SOON, async || {
        lock.inspect().await.unwrap().is_free()
    })
    .await;
}

#[tokio::test]
async fn re_entry_keeps_the_token_and_the_last_guard_releases() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    let outer = acquire_free(&lock).await;
    let (inner, by_owner) = (outer.reenter(), lock.acquire_as(&outer.owner()).unwrap());
    assert_eq!((inner.token(), by_owner.token()), (outer.token(), outer.token()));
    assert_eq!(outer.release().await.unwrap(), Outcome::StillHeld);
    drop(inner);
    assert!(lock.no_wait().acquire().await.is_busy());
    assert_eq!(by_owner.release().await.unwrap(), Outcome::Released);
    assert!(lock.inspect().await.unwrap().is_free());
}

#[tokio::test]
async fn tokens_increase_and_have_sixteen_digits() {
    let server = Server::start().await;
    let clients = [client(&server).await, client(&server).await];
    let mut last = 0;
    for n in 0..20 {
        let lock = clients[n % 2].lock("a").unwrap();
        let guard = acquire_free(&lock).await;
        let token = guard.token().sequence();
        assert!(token > last && token.to_string().len() == 16, "{token} after {last}");
        assert_eq!(lock.inspect().await.unwrap().held().unwrap().holder().token(), token);
        last = token;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn invalid_names_and_leases_are_explained() {
    let server = Server::start().await;
    let client = client(&server).await;
    for (name, rule) in [("", "empty"), (&"x".repeat(4097), "at most 4096")] {
        let error = client.lock(name).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Invalid);
        assert!(error.to_string().contains(rule), "{error}");
    }
    let error = client.lock("a").unwrap().renewed(ms(100)).unwrap_err();
    assert!(error.to_string().contains("at least 200ms"), "{error}");
}

#[tokio::test]
async fn run_handles_completion_loss_and_panic() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    let done = lock.run(|held| async move { (held.is_held(), held.token()) }).await.unwrap();
    assert!(done.output.0);
    assert_eq!(done.release.unwrap(), Outcome::Released);
    // The work is dropped when the lock is lost.
    let result = lock.clone().fixed(ms(400)).unwrap().run(|_| std::future::pending::<()>()).await;
    let error = result.unwrap_err();
    assert_eq!((error.kind(), error.lost_reason()), (ErrorKind::Lost, Some(LostReason::Expired)));
    // A panic in the work releases the lock and propagates.
    let task = tokio::spawn({
        let lock = lock.clone();
        async move {
            lock.run(|_| async { panic!("deliberate panic") })
                .await
                .map(|done: leasehold::Done<()>| done.output)
        }
    });
    assert!(task.await.unwrap_err().is_panic());
    let guard = tokio::time::timeout(SOON, lock.acquire()).await.expect("the lock was not released").unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}
