//! The first count of a server process.

use super::*;
use crate::simulation::world::RequestFault;

#[test]
fn the_first_acquisition_does_not_overtake_the_first_count() {
    Fixture::run(OneAddress, async |f| {
        let lock = unused_lock(&f).await;
        let mut delay = Some(RequestFault::Delayed(MOMENT * 3));
        f.world.network().on_request(f.process.host, move |name| delay.take_if(|_| name == b"INFO"));
        delay_replica(&f, MOMENT * 4);
        let _guard = hold(&lock).await;
        assert!(f.has(1, NAME));
    });
}

#[test]
fn the_first_acquisition_waits_for_a_distant_replica_that_has_acknowledged_nothing_yet() {
    for listing in [NEW_REPLICA, UNDESCRIBED, WITHOUT_OFFSET] {
        Fixture::run(OneAddress, async |f| {
            show_replicas(&f, Some(listing));
            delay_replica(&f, ms(450));
            let _guard = hold(&unused_lock(&f).await).await;
            assert!(f.has(1, NAME), "{listing:?}");
        });
    }
}

#[test]
fn the_first_trial_ends_at_the_listed_number() {
    for listing in [NEW_REPLICA, UNDESCRIBED, WITHOUT_OFFSET] {
        Fixture::run(OneAddress, async |f| {
            show_replicas(&f, Some(listing));
            let elapsed = time_acquisition(&unused_lock(&f).await).await;
            assert!(elapsed <= ms(40), "{elapsed:?} with {listing:?}");
        });
    }
}

#[test]
fn a_short_first_call_succeeds_beside_a_loading_replica() {
    const TWO_NEW_REPLICAS: &str = "connected_slaves:2\r\n\
        slave0:ip=10.0.0.2,port=6379,state=online,offset=0,lag=0\r\n\
        slave1:ip=10.0.0.3,port=6379,state=online,offset=0,lag=0\r\n";
    for (layout, listing, replicas) in [(Standalone, NEW_REPLICA, 0), (OneAddress, TWO_NEW_REPLICAS, 1)] {
        for max_wait in [None, Some(ms(250))] {
            Fixture::run(layout, async |f| {
                f.world.network().latency = 5..=5;
                show_replicas(&f, Some(listing));
                let lock = unused_lock(&f).await;
                let call = max_wait.map_or_else(|| lock.no_wait(), |limit| lock.max_wait(limit));
                let _guard = call.acquire().await.unwrap();
                assert_eq!(count(&lock), replicas);
            });
        }
    }
}

#[test]
fn a_first_trial_without_a_reply_does_not_discount_a_listed_replica() {
    for fault in [RequestFault::Lost, RequestFault::Delayed(SECOND)] {
        Fixture::run(OneAddress, async |f| {
            show_replicas(&f, Some(NEW_REPLICA));
            let lock = unused_lock(&f).await;
            let mut fault = Some(fault);
            f.world.network().on_request(f.process.host, move |name| fault.take_if(|_| name == b"WAIT"));
            let _guard = lock.acquire().await.unwrap();
            assert_eq!(count(&lock), 1);
        });
    }
}

#[test]
fn a_new_client_does_not_wait_for_a_replica_whose_loss_is_confirmed() {
    for layout in [Sentinel, Cluster] {
        Fixture::run(layout, async |f| {
            f.kill(1);
            assert_takes(&unused_lock(&f).await, Duration::ZERO).await;
            assert_eq!(logged("has no working replica"), 1);
        });
    }
}

#[test]
fn a_new_client_in_a_minority_asks_until_its_primary_is_confirmed() {
    for (layout, side) in [(Sentinel, &[0, 2][..]), (Cluster, &[0])] {
        Fixture::run(layout, async |f| {
            f.kill(1);
            let lock = unused_lock(&f).await;
            cut_off_with(&f, side);
            assert_fails(lock.no_wait().acquire().await, Unavailable, "has 0 of its 1 replicas");
            let mut waiter = f.queue(&lock).await;
            assert_pending(SECOND * 10, &mut waiter).await;
            f.world.network().island.clear();
            release(ends_within(SECOND * 5, waiter).await.unwrap()).await;
        });
    }
}

/// The replica has been promoted, and the two Sentinels that reply first do not know it yet.
#[test]
fn a_new_client_awaits_the_leader_of_a_failover() {
    Fixture::run(Sentinel, async |f| {
        let lock = unused_lock(&f).await;
        sleep(SECOND).await;
        f.deployment.start_leading(4);
        f.world.network().machines[4].request_delay = MOMENT * 2;
        f.world.network().set_primary(1, None);
        assert_fails(lock.no_wait().acquire().await, Unavailable, "a Sentinel reports a failover");
    });
}

#[test]
fn a_silent_sentinel_delays_a_new_client_by_a_limited_time() {
    Fixture::run(Sentinel, async |f| {
        f.kill(1);
        f.freeze(4..5, true);
        assert_takes(&unused_lock(&f).await, WITNESS_LIMIT).await;
    });
}

#[test]
fn a_restarted_primary_does_not_inherit_a_lowered_count() {
    for denied in [&[][..], &["CLIENT"]] {
        Fixture::run(OneAddress, async |mut f| {
            f.server(0, |server| server.set_denied(denied));
            let lock = used_lock(&f).await;
            // Each relapse prolongs the time for which the count stays down.
            for _ in 0..2 {
                sleep(SECOND * 15).await;
                f.freeze(1..2, true);
                assert_takes(&lock, PAUSE).await;
                f.freeze(1..2, false);
            }
            f.deployment.restart(0, Duration::ZERO, true).await;
            f.server(0, |server| server.set_denied(denied));
            sleep(SECOND * 2).await;
            delay_replica(&f, MOMENT * 4);
            let _guard = hold(&lock).await;
            assert!(f.has(1, NAME));
        });
    }
}

#[test]
fn a_promoted_replica_does_not_inherit_the_count_of_its_primary() {
    for layout in [OneAddress, Sentinel, Cluster] {
        Fixture::run(layout, async |mut f| {
            let lock = used_lock(&f).await;
            f.deployment.fail_over(0, Failover::Crash).await;
            f.kill(0);
            sleep(SECOND * 3).await;
            assert_takes(&lock, Duration::ZERO).await;
        });
    }
}
