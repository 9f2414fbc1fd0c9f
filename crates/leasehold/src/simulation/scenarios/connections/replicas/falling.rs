//! When the count falls.

use super::*;

#[test]
fn a_lost_replica_delays_calls_once_and_fails_none() {
    let losses: [fn(&Fixture); 2] = [|f| f.kill(1), |f| f.freeze(1..2, true)];
    for (layout, lose) in
        [OneAddress, Sentinel, Cluster].into_iter().flat_map(|it| losses.map(|lose| (it, lose)))
    {
        Fixture::run(layout, async |f| {
            let (client, lock) = used_client(&f, f.builder()).await;
            assert_eq!(client.health().await.replicas(), 1);
            lose(&f);
            let later = async {
                sleep(SECOND).await;
                assert_takes(&client.lock("{b}later").unwrap(), SECOND).await;
            };
            join!(assert_takes(&lock, PAUSE), later);
            assert_takes(&lock, Duration::ZERO).await;
            let health = client.health().await;
            assert!(health.is_ready() && health.replicas() == 0, "{health}");
            assert_eq!(logged(FALL), 1);
        });
    }
}

#[test]
fn a_time_limit_ends_a_call_during_the_pause() {
    Fixture::run(OneAddress, async |f| {
        let lock = used_lock(&f).await;
        f.kill(1);
        // A request in flight gets a grace period of about half a second.
        let result = within(ms(1_100), lock.max_wait(ms(500)).acquire()).await;
        assert_fails(result, Unavailable, "did not acknowledge");
    });
}

#[test]
fn a_replica_that_stalls_for_less_than_the_pause_still_counts() {
    Fixture::run(OneAddress, async |f| {
        let lock = used_lock(&f).await;
        delay_replica(&f, ms(1_900));
        assert_takes(&lock, ms(1_900)).await;
        assert_eq!(count(&lock), 1);
    });
}

/// The primary freezes during a `WAIT`, which has timed out when it resumes.
#[test]
fn a_silent_primary_lowers_nothing() {
    for silence in [PAUSE + MOMENT, SECOND * 20] {
        Fixture::run(OneAddress, async |f| {
            let lock = used_client(&f, f.builder().command_timeout(SECOND * 3)).await.1;
            delay_replica(&f, MOMENT * 2);
            let waiter = f.queue(&lock).await;
            f.freeze(0..1, true);
            sleep(silence).await;
            f.freeze(0..1, false);
            release(ends_within(SECOND * 5, waiter).await.unwrap()).await;
            assert_eq!((count(&lock), logged(FALL)), (1, 0));
        });
    }
}

#[test]
fn the_client_waits_for_every_replica_and_then_for_those_that_remain() {
    Fixture::run(OneAddress, async |f| {
        let second = add_replica(&f);
        let lock = used_lock(&f).await;
        delay_replica(&f, MOMENT * 4);
        assert_takes(&lock, MOMENT * 4).await;
        f.kill(second);
        assert_takes(&lock, PAUSE).await;
        assert_takes(&lock, MOMENT * 4).await;
        assert_eq!(count(&lock), 1);
    });
}

#[test]
fn ten_seconds_of_slow_waits_lower_the_count() {
    for (delay, falls) in [(ms(450), false), (ms(600), true)] {
        Fixture::run(OneAddress, async |f| {
            let lock = used_lock(&f).await;
            delay_replica(&f, delay);
            for (time, expected) in [(ms(9_000), 1), (PAUSE, u32::from(!falls)), (LEASE, u32::from(!falls))] {
                let end = Instant::now() + time;
                while Instant::now() < end {
                    time_acquisition(&lock).await;
                    sleep(ms(10)).await;
                }
                assert_eq!(count(&lock), expected, "with {delay:?}, at {:?}", f.world.now());
            }
            assert_eq!((logged(FALL), logged(RISE)), (usize::from(falls), 0));
        });
    }
}

/// A failover has this effect if it happens between the acquisition and the wait for the replica.
#[test]
fn a_call_that_does_not_wait_tries_again_if_its_hold_vanishes_before_the_acknowledgement() {
    Fixture::run(OneAddress, async |f| {
        // A new client has no count yet, so a second script waits for the replica.
        let lock = unused_lock(&f).await;
        f.tap().plans.push(("renew", Box::new([Fault::DelayRequest(MOMENT)].into_iter())));
        let vanish = async {
            sleep(MOMENT / 2).await;
            assert!(f.has(0, NAME));
            f.admin(0..1, &["DEL", NAME]);
        };
        let (_guard, ()) = join!(hold(&lock), vanish);
        assert!(f.has(1, NAME));
    });
}
