//! The leases that outlast the loss of a replica.

use super::*;

/// The client warns of a shorter lease.
const SHORTEST: Duration = ms(6_000);

/// Freezes the replica after `delay`, and a Sentinel so late that the confirmation takes as long as it can.
async fn lose_replica_and_sentinel(f: &Fixture, lock: &Lock, delay: Duration) {
    sleep(delay).await;
    f.freeze(1..2, true);
    while !lock.driver.context.backend.status(&lock.spec.keys).is_ack_overdue {
        sleep(ms(10)).await;
    }
    sleep(ms(1_500)).await;
    f.freeze(4..5, true);
}

#[test]
fn a_lease_without_a_warning_survives_a_lost_replica() {
    for phase in 0..4 {
        Fixture::run(Sentinel, async |f| {
            let lock = f.lock(SHORTEST).await;
            let guard = hold(&lock).await;
            lose_replica_and_sentinel(&f, &lock, ms(700) * phase).await;
            sleep(SHORTEST * 2).await;
            release(guard).await;
            assert_eq!((logged(FALL), logged("lease is so short")), (1, 0));
        });
    }
}

#[test]
fn the_client_warns_once_of_a_shorter_lease_if_there_are_replicas() {
    for (layout, warnings) in [(Standalone, 0), (OneAddress, 1)] {
        Fixture::run(layout, async |f| {
            let guard = hold(&f.lock(ms(5_900)).await).await;
            sleep(LEASE).await;
            release(guard).await;
            assert_eq!(logged("use a lease of at least 6 s"), warnings);
        });
    }
}

#[test]
fn the_warning_about_a_replica_names_the_lock_with_the_short_lease() {
    Fixture::run(OneAddress, async |f| {
        let client = f.connect(f.builder()).await;
        let _guard = hold(&client.lock("default").unwrap()).await;
        release(hold(&client.lock("short").unwrap().renewed(SECOND * 5).unwrap()).await).await;
        sleep(LEASE).await;
        assert_eq!((logged("lease is so short"), logged_for("short", SECOND * 5)), (1, 1));
    });
}

#[test]
fn a_lost_replica_puts_no_hold_with_the_default_lease_at_risk() {
    Fixture::run(Sentinel, async |f| {
        let guard = hold(&f.lock(LEASE).await).await;
        f.freeze(1..2, true);
        sleep(LEASE).await;
        release(guard).await;
        assert_eq!((logged(FALL), logged("a renewal failed")), (1, 0));
    });
}

#[test]
fn a_fixed_lease_gets_no_such_warning() {
    Fixture::run(OneAddress, async |f| {
        let guard = hold(&unused_lock(&f).await.fixed(SECOND * 10).unwrap()).await;
        sleep(SECOND * 5).await;
        guard.confirm().await.unwrap();
        assert_eq!(logged("lease is so short"), 0);
    });
}
