//! Writes that the replica, which is machine 1, must acknowledge.

use super::*;
use crate::__command::{SlotState, Start};
use crate::simulation::contenders::{NAME, Primitive};
use crate::{Error, Slot};

async fn connect(f: &Fixture, limit: Duration) -> (Client, Lock) {
    let client = f.connect(f.builder().lease(LONG).acknowledge(Ack::replicas(1).timeout(limit))).await;
    (client.clone(), client.lock("a").unwrap())
}

#[track_caller]
fn assert_unacknowledged<T>(result: Result<T, Error>) {
    assert_fails(result, Unavailable, "0 of 1 replicas acknowledged");
}

/// Checks that `call` outlasts many attempts while the replica is frozen, and then succeeds.
async fn needs_the_replica<T>(f: &Fixture, call: impl Future<Output = Result<T, Error>>) -> T {
    let mut call = Box::pin(call);
    f.freeze(1..2, true);
    assert_pending(SECOND * 5, &mut call).await;
    f.freeze(1..2, false);
    within(SECOND * 2, call).await.unwrap()
}

#[test]
fn a_frozen_replica_prevents_every_new_hold() {
    Fixture::run(Sentinel, async |f| {
        let (client, lock) = connect(&f, MOMENT).await;
        let brief = client.lock("b").unwrap().renewed(SECOND).unwrap();
        let shared = client.rw_lock("c").unwrap();
        let guard = hold(&brief).await;
        let reader = shared.read().await.unwrap();
        f.freeze(1..2, true);
        assert_unacknowledged(brief.adopt(&guard.hand_off().unwrap()).await);
        assert_unacknowledged(reader.try_upgrade().await);
        assert_unacknowledged(client.rw_lock("d").unwrap().no_wait().read().await);
        let instance = (f.process.clone(), client.clone().into(), Some(client));
        for primitive in Primitive::ALL {
            assert_unacknowledged(Box::pin(primitive.acquire(&instance, Duration::ZERO)).await);
            sleep(SECOND).await;
            assert!(!f.has(0, NAME) && !f.has(0, "d"), "{primitive:?}");
        }

        // A hand-over was written by another connection, and a repeated request writes nothing.
        let rival = f.lock(LONG).await;
        let guard = hold(&rival).await;
        let mut waiter = f.queue(&lock.anonymous()).await;
        release(guard).await;
        assert_pending(SECOND * 5, &mut waiter).await;
        release(within(SECOND, rival.acquire()).await.unwrap()).await;
        f.freeze(1..2, false);
        release(ends_within(SECOND * 2, waiter).await.unwrap()).await;
    });
}

#[test]
fn grants_that_the_replica_does_not_acknowledge_make_no_lock_hot() {
    Fixture::run(Sentinel, async |f| {
        let (_client, lock) = connect(&f, MOMENT).await;
        let guard = hold(&f.rival().await).await;
        let waiters = join_all((0..5).map(|_| f.queue(&lock))).await;
        f.freeze(1..2, true);
        release(guard).await;
        sleep(SECOND * 10).await;
        assert_eq!(Trace::current().count("the lock is hot"), 0);
        assert!(Trace::current().count("0 of 1 replicas acknowledged") > 0, "no warning names the cause");
        f.freeze(1..2, false);
        let served =
            waiters.into_iter().map(|waiter| async { release(waiter.await.unwrap().unwrap()).await });
        within(SECOND * 5, join_all(served)).await;
    });
}

#[test]
fn a_waiter_warns_if_its_lease_is_too_short_for_the_distance() {
    Fixture::run(Sentinel, async |f| {
        f.world.network().distances.push((f.process.host, ms(260)));
        let (_client, lock) = connect(&f, SECOND).await;
        assert_pending(LEASE, lock.renewed(SECOND).unwrap().acquire()).await;
        assert_eq!(Trace::current().count("use a longer lease"), 1);
    });
}

#[test]
fn some_of_the_required_replicas_are_not_enough() {
    Fixture::run(Sentinel, async |f| {
        let lock = f.connect(f.builder().acknowledge(Ack::replicas(2))).await.lock("a").unwrap();
        assert_fails(lock.no_wait().acquire().await, Unavailable, "1 of 2 replicas acknowledged");
    });
}

#[test]
fn a_hold_without_acknowledged_renewals_ends_at_its_old_deadline() {
    Fixture::run(Sentinel, async |f| {
        let guard = hold(&connect(&f, MOMENT).await.1.renewed(SECOND * 3).unwrap()).await;
        let deadline = Instant::now() + guard.remaining();
        f.freeze(1..2, true);
        assert_unacknowledged(guard.extend_to(LONG).await);
        assert_eq!(Instant::now() + guard.remaining(), deadline);
        sleep(SECOND).await;
        assert!(guard.state().is_at_risk());
        assert_eq!(within(guard.remaining() + ms(2), guard.lost()).await, LostReason::Unreachable);
    });
}

#[test]
fn a_contender_is_not_told_busy_while_a_required_replica_is_missing() {
    Fixture::run(Sentinel, async |f| {
        let (client, lock) = connect(&f, MOMENT).await;
        let (patient, first) = connect(&f, LEASE).await;
        let earlier = hold(&patient.lock("earlier").unwrap()).await;
        f.freeze(1..2, true);
        let first = f.queue(&first).await;
        // A release does not wait behind a `WAIT` of its client.
        within(ms(10), release(earlier)).await;
        assert!(f.has(0, "a") && first.is_empty());
        assert_unacknowledged(lock.no_wait().acquire().await);
        assert_unacknowledged(lock.max_wait(SECOND).acquire().await);
        assert_unacknowledged(client.all(["a", "b"]).unwrap().no_wait().acquire().await);
        f.freeze(1..2, false);
        let _guard = ends_within(MOMENT, first).await.unwrap();
        assert_fails(lock.no_wait().acquire().await, Busy, "");
    });
}

#[test]
fn a_minimum_hold_time_is_released_only_when_the_replicas_have_it() {
    for (is_frozen, outcome) in [(true, Outcome::Unknown), (false, Outcome::Released)] {
        Fixture::run(Sentinel, async |f| {
            let lock = connect(&f, MOMENT).await.1.fixed(LEASE).unwrap().min_hold(LONG).unwrap();
            let guard = hold(&lock).await;
            let expiry = || f.server(1, |server| server.entries()[&b"a"[..]].expires_at().unwrap());
            let before = expiry();
            f.freeze(1..2, is_frozen);
            assert_eq!(guard.release().await.unwrap(), outcome);
            assert_eq!(expiry() > before + 560_000, !is_frozen);
        });
    }
}

#[test]
fn an_adoption_outlasts_a_stalled_replica() {
    Fixture::run(Sentinel, async |f| {
        let lock = connect(&f, MOMENT).await.1;
        let hand_off = hold(&lock).await.hand_off().unwrap();
        release(needs_the_replica(&f, lock.adopt(&hand_off)).await).await;
    });
}

#[test]
fn an_attempt_and_its_success_count_only_when_the_replicas_have_them() {
    Fixture::run(Sentinel, async |f| {
        let lock = connect(&f, MOMENT).await.1;
        let slot = Slot::named("x", std::time::Duration::from_hours(7 * 24)).unwrap();
        let SlotState::Open(open) = lock.check_slot(&slot).await.unwrap() else { panic!("closed") };
        let guard = hold(&lock).await;
        let start = needs_the_replica(&f, open.start(&guard)).await;
        assert!(matches!(&start, Start::Attempt(attempt) if attempt.number() == 1), "{start:?}");
        assert!(f.has(1, "{a}:fence:attempts-slot=x"));
        needs_the_replica(&f, open.record_success(&guard)).await;
        assert!(f.has(1, "{a}:fence:slot=x"));
    });
}

/// The old primary keeps accepting writes that the new one never sees.
#[test]
fn sentinel_failover_gives_no_second_holder() {
    Fixture::run(Sentinel, async |mut f| {
        let guard = hold(&connect(&f, MOMENT).await.1).await;
        let stale = f.connect(Client::builder("redis://redis-0a:6379?replicas=1")).await.lock("b").unwrap();
        let attempt = async {
            sleep(MOMENT).await;
            stale.no_wait().acquire().await
        };
        assert_unacknowledged(join!(f.deployment.fail_over(0, Failover::Isolation), attempt).1);
        assert_fails(f.rival().await.no_wait().acquire().await, Busy, "");
        release(guard).await;
    });
}

/// The counter is replicated with the hold.
#[test]
fn tokens_rise_on_a_promoted_replica_whose_clock_is_behind() {
    Fixture::run(Sentinel, async |mut f| {
        f.world.network().machines[1].clock_offset = -10_000;
        let guard = hold(&connect(&f, MOMENT).await.1).await;
        f.deployment.fail_over(0, Failover::Crash).await;
        let lock = f.rival().await;
        let seen = lock.inspect().await.unwrap();
        assert_eq!(seen.held().unwrap().holder().token(), guard.token().sequence());
        assert_eq!(lock.force_release(&seen).await.unwrap(), crate::Evicted::Freed);
        assert!(hold(&lock).await.token() > guard.token());
    });
}
