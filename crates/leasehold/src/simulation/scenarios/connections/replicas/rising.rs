//! When the count rises.

use super::*;

/// Waits until the client counts the replica, and returns how long that took.
async fn time_rise(lock: &Lock) -> Duration {
    let started = Instant::now();
    while count(lock) == 0 {
        sleep(MOMENT).await;
    }
    started.elapsed()
}

async fn lose_replica(f: &Fixture, lock: &Lock) {
    f.kill(1);
    assert_takes(lock, PAUSE).await;
}

#[test]
fn a_replica_that_returns_counts_within_ten_seconds() {
    for (delay, absence) in
        (0..8).flat_map(|step| [(ms(500) * step, Duration::ZERO), (ms(500) * step, LEASE)])
    {
        Fixture::run(OneAddress, async |f| {
            let lock = used_lock(&f).await;
            sleep(delay).await;
            lose_replica(&f, &lock).await;
            sleep(absence).await;
            f.deployment.start_again(1, None);
            within(SECOND * 10, time_rise(&lock)).await;
            assert_eq!(logged(RISE), 1);
            delay_replica(&f, MOMENT * 4);
            assert_takes(&lock, MOMENT * 4).await;
        });
    }
}

#[test]
fn a_server_that_had_no_replica_can_get_one() {
    Fixture::run(Standalone, async |f| {
        let lock = used_lock(&f).await;
        add_replica(&f);
        within(SECOND * 10, time_rise(&lock)).await;
    });
}

#[test]
fn a_frozen_replica_is_not_counted_again_although_it_is_online() {
    Fixture::run(OneAddress, async |f| {
        let lock = used_lock(&f).await;
        f.freeze(1..2, true);
        assert_takes(&lock, PAUSE).await;
        for _ in 0..100 {
            sleep(MOMENT * 3).await;
            assert!(time_acquisition(&lock).await < MOMENT);
        }
        assert_eq!(logged(RISE), 0);
    });
}

#[test]
fn each_relapse_doubles_the_delay_until_the_replica_is_stable() {
    Fixture::run_within(LONG * 3, OneAddress, async |f| {
        let lock = used_lock(&f).await;
        let relapses = [5, 10, 20, 40, 80, 160, 300, 300].map(|delay| (SECOND, SECOND * delay));
        for (stable_for, expected) in relapses.into_iter().chain([(SECOND * 61, SECOND * 5)]) {
            sleep(stable_for).await;
            lose_replica(&f, &lock).await;
            f.deployment.start_again(1, None);
            let delay = time_rise(&lock).await + MOMENT;
            assert!((expected..expected + SECOND * 5).contains(&delay), "{delay:?} instead of {expected:?}");
        }
    });
}
