//! A lock that is released before its minimum hold time rests: it stays unavailable until that time has
//! passed.

use std::time::Duration;

use leasehold::{Client, Evicted, Holder, LostReason, Outcome, Remaining, Seen};
use leasehold_testkit::{Direction, Relay, Server};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::topology::beside_a;
use leasehold_tests::{acquire_free, builder_via, client, client_builder, ms, push_connection, redis_only};
use tokio::time::Instant;

use crate::lock::support::{TIMEOUT, assert_busy};
use crate::support::until_queued;

#[tokio::test]
async fn early_release_leaves_the_lock_resting() {
    let server = Server::start().await;
    let one = client_builder(&server).label("web-1").connect().await.unwrap();
    let two = client(&server).await;
    let lock = one.lock("report").unwrap().min_hold(Duration::from_secs(60)).unwrap();
    let guard = acquire_free(&lock).await;
    let owner = guard.owner_id();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);

    let other = two.lock("report").unwrap();
    let busy = assert_busy(&other).await;
    let Some(Holder::Resting(last)) = busy.holder() else { panic!("{busy:?}") };
    assert_eq!((last.owner(), last.label()), (&*owner, Some("web-1")));
    assert!(
        busy.to_string().contains("reserved for another") && busy.to_string().contains("web-1"),
        "{busy}"
    );
    let Remaining::For(rest) = busy.remaining() else { panic!("{busy:?}") };
    assert!(
        rest > Duration::from_secs(30) && rest <= Duration::from_secs(60),
        "the minimum counts from the acquire"
    );

    let seen = other.inspect().await.unwrap();
    assert!(matches!(&seen, Seen::Resting(hold) if hold.holder().owner() == owner), "{seen:?}");
    assert_eq!(
        other.force_release(&seen).await.unwrap(),
        Evicted::Changed,
        "a resting lock cannot be force-released"
    );
    assert_busy(&lock).await;
}

/// The previous holder's lease is 30 s, so a waiter that was not notified would recheck only then.
#[tokio::test]
async fn waiter_acquires_when_min_hold_ends() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let min_hold = ms(1_500);
    for (name, waiting) in [("other client", &two), ("same client", &one)] {
        let lock = one.lock(name).unwrap().min_hold(min_hold).unwrap();
        let start = Instant::now();
        let guard = acquire_free(&lock).await;
        let waiter = tokio::spawn({
            let lock = waiting.lock(name).unwrap();
            async move { lock.max_wait(TIMEOUT).acquire().await.unwrap() }
        });
        until_queued(&lock, 1).await;
        drop(guard);
        let next = waiter.await.unwrap();
        assert!(start.elapsed() + ms(20) >= min_hold, "{name}: after {:?}", start.elapsed());
        // The second hold has no minimum, so its release frees the lock immediately.
        let lock = waiting.lock(name).unwrap();
        assert_eq!(next.release().await.unwrap(), Outcome::Released);
        assert!(lock.inspect().await.unwrap().is_free());
    }
}

/// The first waiter is sent the time to recheck, but then cancels or never receives the message. Unless it is
/// notified too, the second waiter rechecks only when the old 30 s lease ends.
#[tokio::test]
async fn second_waiter_is_woken_when_a_lock_rests() {
    redis_only!("injects network faults");
    let server = Server::start().await;
    let (one, three) = (client(&server).await, client(&server).await);
    for leaves in [true, false] {
        let relay = Relay::to(&server);
        let two = builder_via(&relay, &server).connect().await.unwrap();
        let name = beside_a(&server, &format!("leaves {leaves}"));
        let lock = one.lock(&name).unwrap().min_hold(ms(1_500)).unwrap();
        let guard = acquire_free(&lock).await;
        let spawn_acquire = |client: &Client| {
            let lock = client.lock(&name).unwrap();
            tokio::spawn(async move { lock.acquire().await.map(drop).unwrap() })
        };
        let first = spawn_acquire(&two);
        until_queued(&lock, 1).await;
        let second = spawn_acquire(&three);
        until_queued(&lock, 2).await;
        if !leaves {
            Inspector::on(&server).await.wait_until_subscribed(&name).await;
            push_connection(&relay).pause(Direction::ToClient);
        }
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        if leaves {
            first.abort();
        }
        tokio::time::timeout(Duration::from_secs(20), second)
            .await
            .expect("the second waiter is woken")
            .unwrap();
        relay.resume();
    }
}

#[tokio::test]
async fn expired_lease_ignores_min_hold() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let lock = one.lock("report").unwrap().fixed(ms(1_000)).unwrap().min_hold(TIMEOUT * 10).unwrap();
    for handed_off in [false, true] {
        let guard = lock.acquire().await.unwrap();
        if handed_off {
            let _never_adopted = guard.hand_off().unwrap();
        } else {
            assert_eq!(guard.lost().await, LostReason::Expired);
        }
        let next = two.lock("report").unwrap().max_wait(TIMEOUT).acquire().await;
        assert!(next.is_ok(), "{handed_off}: {next:?}");
    }
}
