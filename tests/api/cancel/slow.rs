//! Answers that come when nobody waits for them any more, or when they are true no more.

use std::time::Duration;

use leasehold::{Attempt, Outcome};
use leasehold_testkit::{Direction, Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{client, take};

use crate::cancel::{Cut, SOON, poll_up_to, relayed};

/// Each of a thousand answers is that of its own question, although one before it was dropped.
#[tokio::test]
async fn case_x11_dropped_calls_shift_no_answers() {
    let server = Server::own().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let mut guards = Vec::new();
    for n in 0..20 {
        let lock = one.lock(&format!("a{n}")).unwrap().label(&format!("l{n}")).unwrap();
        guards.push(take(&lock).await);
    }
    let lock = |n: usize| two.lock(&format!("a{}", n % 20)).unwrap();
    for n in 0..1_000 {
        drop(poll_up_to(1 + n % 2, Cut::AtOnce, lock(n * 7).inspect()).await);
        drop(poll_up_to(1 + n % 3, Cut::AtOnce, lock(n * 3).try_acquire()).await);
        let seen = lock(n).inspect().await.unwrap();
        let label = seen.held().and_then(|hold| hold.holder().label().map(str::to_owned));
        assert_eq!(label, Some(format!("l{}", n % 20)), "{n}");
    }
    for guard in guards {
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

/// The server took the lock, and says so when the lease is over.
#[tokio::test]
async fn case_x13_case_x14_nobody_is_given_a_hold_that_is_over() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let (relay, client) = relayed(&server, SOON * 2).await;
    let lock = client.lock("a").unwrap().fixed(Duration::from_secs(3)).unwrap();
    drop(take(&lock).await);
    inspector.nothing_left(SOON).await;
    for waits in [false, true] {
        relay.hold(Direction::ToClient);
        let lock = lock.clone();
        let taking = tokio::spawn(async move {
            if waits { lock.acquire().await.map(Attempt::Acquired) } else { lock.try_acquire().await }
        });
        eventually("the server gave it", SOON, async || inspector.holder("a").await.is_some()).await;
        eventually("its lease is over", SOON, async || inspector.holder("a").await.is_none()).await;
        relay.let_go();
        match taking.await.unwrap() {
            Ok(Attempt::Acquired(guard)) => assert!(guard.remaining() > Duration::ZERO, "{guard:?}"),
            other => assert!(!waits, "{other:?}"),
        }
        inspector.nothing_left(SOON).await;
    }
}

/// The shortest leases, with answers that take up to one and a half of them: whatever is said, no
/// arithmetic fails, and nothing stays.
#[tokio::test]
async fn case_x29_short_leases_and_a_slow_server_are_no_panic() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let (relay, client) = relayed(&server, SOON).await;
    for n in 0..12 {
        let lease = Duration::from_millis(200 + u64::from(n) * 5);
        let lock = client.lock("a").unwrap().renewed(lease).unwrap();
        relay.hold(Direction::ToClient);
        let taking = tokio::spawn(async move {
            let guard = lock.acquire().await?;
            let left = guard.remaining();
            assert!(left <= lease, "{left:?} of {lease:?}");
            guard.release().await
        });
        tokio::time::sleep(lease * n / 8).await;
        relay.let_go();
        println!("{lease:?}: {:?}", taking.await.unwrap());
    }
    inspector.nothing_left(SOON).await;
}
