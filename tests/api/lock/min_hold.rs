//! A shortest hold: whoever releases early leaves a lock that rests.

use std::time::{Duration, Instant};

use leasehold::{Attempt, Client, Evicted, Holder, LostReason, Outcome, Remaining, Seen};
use leasehold_testkit::{Direction, Relay, Server};
use leasehold_tests::{client, options, push_connection, take};

use crate::lock::support::{SOON, busy, ms, until_waiting};

#[tokio::test]
async fn the_machine_whose_clock_is_late_finds_the_lock_taken() {
    let server = Server::start().await;
    let one = options(&server).label("web-1").connect().await.unwrap();
    let two = client(&server).await;
    let lock = one.lock("report").unwrap().min_hold(Duration::from_secs(60)).unwrap();
    let guard = take(&lock).await;
    let owner = guard.owner_id();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);

    let late = two.lock("report").unwrap();
    let told = busy(&late).await;
    let Some(Holder::Resting(last)) = told.holder() else { panic!("{told:?}") };
    assert_eq!((last.owner(), last.label()), (&*owner, Some("web-1")));
    assert!(told.to_string().contains("resting for another") && told.to_string().contains("web-1"), "{told}");
    let Remaining::For(rest) = told.remaining() else { panic!("{told:?}") };
    assert!(rest > Duration::from_secs(30) && rest <= Duration::from_secs(60), "counted from the beginning");

    let seen = late.inspect().await.unwrap();
    assert!(matches!(&seen, Seen::Resting(hold) if hold.holder().owner() == owner), "{seen:?}");
    assert_eq!(late.force_release(&seen).await.unwrap(), Evicted::Changed, "its purpose would be lost");
    busy(&lock).await;
}

/// Its old holder's lease is 30 s: a waiter that was not told would look then.
#[tokio::test]
async fn a_waiter_is_served_when_the_rest_is_over_and_not_before() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let shortest = ms(1_500);
    for (name, waits) in [("theirs", &two), ("our own", &one)] {
        let lock = one.lock(name).unwrap().min_hold(shortest).unwrap();
        let begun = Instant::now();
        let guard = take(&lock).await;
        let waiter = tokio::spawn({
            let lock = waits.lock(name).unwrap();
            async move { lock.acquire_within(SOON).await.unwrap() }
        });
        until_waiting(&lock, 1).await;
        drop(guard);
        let Attempt::Acquired(next) = waiter.await.unwrap() else { panic!("{name}: it was not told") };
        assert!(begun.elapsed() + ms(20) >= shortest, "{name}: after {:?}", begun.elapsed());
        // Held for longer than that, it passes on at once.
        let lock = waits.lock(name).unwrap();
        assert_eq!(next.release().await.unwrap(), Outcome::Released);
        assert!(lock.inspect().await.unwrap().is_free());
    }
}

/// The first in line was told when to look, and then left, or never heard of it. The second would look by itself when
/// the old lease of 30 s is over.
#[tokio::test]
async fn nobody_sleeps_on_behind_a_lock_that_rests() {
    let server = Server::start().await;
    let (one, three) = (client(&server).await, client(&server).await);
    for leaves in [true, false] {
        let relay = Relay::to(&server);
        let two = Client::builder(&relay.url()).prefix(server.prefix()).connect().await.unwrap();
        let name = format!("leaves {leaves}");
        let lock = one.lock(&name).unwrap().min_hold(ms(1_500)).unwrap();
        let guard = take(&lock).await;
        let waits = |client: &Client| {
            let lock = client.lock(&name).unwrap();
            tokio::spawn(async move { lock.acquire().await.map(drop).unwrap() })
        };
        let first = waits(&two);
        until_waiting(&lock, 1).await;
        let second = waits(&three);
        until_waiting(&lock, 2).await;
        if !leaves {
            push_connection(&relay).hold(Direction::ToClient);
        }
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        if leaves {
            first.abort();
        }
        tokio::time::timeout(Duration::from_secs(20), second).await.expect("it was woken").unwrap();
        relay.let_go();
    }
}

#[tokio::test]
async fn a_lease_that_ends_does_not_rest() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let lock = one.lock("report").unwrap().fixed(ms(1_000)).unwrap().min_hold(SOON * 10).unwrap();
    for adopted_by_nobody in [false, true] {
        let guard = lock.acquire().await.unwrap();
        if adopted_by_nobody {
            let _nobody_adopts = guard.hand_off().unwrap();
        } else {
            assert_eq!(guard.lost().await, LostReason::Expired);
        }
        let next = two.lock("report").unwrap().acquire_within(SOON).await.unwrap();
        assert!(matches!(next, Attempt::Acquired(_)), "{adopted_by_nobody}: {next:?}");
    }
}
