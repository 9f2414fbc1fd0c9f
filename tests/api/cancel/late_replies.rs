//! Replies that arrive after the caller has cancelled or after the lease has expired.

use std::time::Duration;

use leasehold::Outcome;
use leasehold_testkit::{Direction, Server, eventually};
use leasehold_tests::cancel::{CancelPoint, poll_up_to};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{acquire_free, client, own_process, redis_only};

use crate::cancel::support::{TIMEOUT, client_with_relay};

/// Each call receives its own reply, although the calls before it were cancelled.
#[tokio::test]
async fn cancelled_calls_do_not_shift_replies() {
    own_process!();
    let server = Server::dedicated().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let mut guards = Vec::new();
    for n in 0..20 {
        let lock = one.lock(&format!("a{n}")).unwrap().label(&format!("l{n}")).unwrap();
        guards.push(acquire_free(&lock).await);
    }
    let lock = |n: usize| two.lock(&format!("a{}", n % 20)).unwrap();
    for n in 0..1_000 {
        drop(poll_up_to(1 + n % 2, CancelPoint::AfterPoll, lock(n * 7).inspect()).await);
        drop(poll_up_to(1 + n % 3, CancelPoint::AfterPoll, lock(n * 3).no_wait().acquire()).await);
        let seen = lock(n).inspect().await.unwrap();
        let label = seen.held().and_then(|hold| hold.holder().label().map(str::to_owned));
        assert_eq!(label, Some(format!("l{}", n % 20)), "{n}");
    }
    for guard in guards {
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

/// The reply to a successful acquire arrives after the lease has expired.
#[tokio::test]
async fn late_reply_never_yields_an_expired_guard() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (relay, client) = client_with_relay(&server, TIMEOUT * 2).await;
    let lock = client.lock("a").unwrap().fixed(Duration::from_secs(3)).unwrap();
    for waits in [false, true] {
        // Loads the scripts, and waits for the previous round's release, whose paused reply would block the next call.
        let _ = acquire_free(&lock).await.release().await.unwrap();
        relay.pause(Direction::ToClient);
        let lock = lock.clone();
        let acquire =
            tokio::spawn(
                async move { if waits { lock.acquire().await } else { lock.no_wait().acquire().await } },
            );
        eventually("the server grants the lock", TIMEOUT, async || inspector.holder("a").await.is_some())
            .await;
        eventually("the lease expires", TIMEOUT, async || inspector.holder("a").await.is_none()).await;
        relay.resume();
        match acquire.await.unwrap() {
            Ok(guard) => assert!(guard.remaining() > Duration::ZERO, "{guard:?}"),
            other => assert!(!waits, "{other:?}"),
        }
        inspector.wait_until_clean(TIMEOUT).await;
    }
}

/// Uses the shortest leases and delays replies by up to about one and a half leases. Whatever the outcome,
/// the deadline arithmetic must not panic and no key may remain.
#[tokio::test]
async fn short_leases_with_slow_replies_do_not_panic() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (relay, client) = client_with_relay(&server, TIMEOUT).await;
    for n in 0..12 {
        let lease = Duration::from_millis(200 + u64::from(n) * 5);
        let lock = client.lock("a").unwrap().renewed(lease).unwrap();
        relay.pause(Direction::ToClient);
        let acquire = tokio::spawn(async move {
            let guard = lock.acquire().await?;
            let left = guard.remaining();
            assert!(left <= lease, "{left:?} of {lease:?}");
            guard.release().await
        });
        tokio::time::sleep(lease * n / 8).await;
        relay.resume();
        println!("{lease:?}: {:?}", acquire.await.unwrap());
    }
    inspector.wait_until_clean(TIMEOUT).await;
}
