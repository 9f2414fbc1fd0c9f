//! A client reconnects promptly after its packets have been dropped, and a slow server gets no further handshake.

use super::*;
use crate::Guard;
use crate::base::test_size;

/// Drops the client's packets for `duration`.
async fn cut_off(f: &Fixture, duration: Duration, old: OldConnections) {
    f.world.network().drop_packets((f.process.host, None), old);
    sleep(duration).await;
    f.world.network().stop_dropping((f.process.host, None));
}

async fn until_reachable(lock: &Lock) {
    while lock.inspect().await.is_err() {
        sleep(ms(10)).await;
    }
}

/// Waits for the next renewal, and returns how long that has taken.
async fn until_renewed(guard: &Guard) -> Duration {
    let started = Instant::now();
    loop {
        let before = guard.remaining();
        sleep(ms(50)).await;
        if guard.remaining() > before {
            return started.elapsed();
        }
    }
}

#[test]
fn a_client_resumes_within_two_seconds_of_a_long_outage() {
    for layout in [Standalone, Sentinel, Cluster, Quorum(3)] {
        for (seconds, old) in
            [29, 37, 45, 59].into_iter().zip([OldConnections::Resume, OldConnections::StayDead].repeat(2))
        {
            Fixture::run(layout, async |f| {
                let lock = if layout == Quorum(3) { f.quorum_lock(LEASE).await } else { f.lock(LEASE).await };
                release(hold(&lock).await).await;
                let outage = SECOND * seconds;
                join!(cut_off(&f, outage, old), within(outage + SECOND * 2, until_reachable(&lock)));
            });
        }
    }
}

/// Each outage starts just before a renewal. The delays between attempts are random, and differ for each new client.
#[test]
fn a_hold_survives_dropped_packets_for_half_its_lease() {
    for skipped_clients in 0..test_size::choose(20, 20, 170) {
        Fixture::run(Standalone, async |f| {
            (0..skipped_clients).for_each(|_| drop(f.process.environment(true)));
            let guard = hold(&f.lock(LEASE).await).await;
            until_renewed(&guard).await;
            sleep(until_renewed(&guard).await.saturating_sub(MOMENT)).await;
            cut_off(&f, (LEASE / 2).saturating_sub(MOMENT), OldConnections::StayDead).await;
            sleep(LEASE / 2).await;
            release(guard).await;
        });
    }
}

#[test]
fn a_client_follows_a_server_that_starts_after_its_host_has_returned() {
    for seconds in 29..59 {
        Fixture::run(Standalone, async |f| {
            let lock = f.lock(LEASE).await;
            let outage = SECOND * seconds;
            let reboot = async {
                join!(biased; cut_off(&f, outage, OldConnections::StayDead), async { f.kill(0) });
                sleep(SECOND).await;
                f.deployment.start_again(0, None);
            };
            join!(biased; reboot, within(outage + SECOND * 3, until_reachable(&lock)));
        });
    }
}

#[test]
fn a_host_that_answers_is_probed_once() {
    for is_killed in [false, true] {
        Fixture::run(Standalone, async |f| {
            let lock = f.lock(LEASE).await;
            if is_killed {
                f.kill(0);
            } else {
                f.freeze(0..1, true);
            }
            assert_pending(LEASE * 2, until_reachable(&lock)).await;
            assert_eq!(f.world.network().probes, 1);
        });
    }
}

/// The server is frozen when the packets get through again.
#[test]
fn the_probes_end_at_the_first_answer() {
    Fixture::run(Standalone, async |f| {
        let lock = f.lock(LEASE).await;
        f.freeze(0..1, true);
        join!(
            cut_off(&f, LEASE, OldConnections::Resume),
            assert_pending(LEASE + SECOND, until_reachable(&lock))
        );
        let probes = f.world.network().probes;
        // The first probe follows one command timeout and one attempt's limit.
        assert!((25..=30).contains(&probes), "{probes} probes");
        assert_pending(LEASE * 2, until_reachable(&lock)).await;
        assert_eq!(f.world.network().probes, probes);
    });
}

#[test]
fn a_first_connection_sends_no_probes() {
    Fixture::run(Standalone, async |f| {
        let lock = f.builder().connect_lazy_in(f.process.environment(true)).unwrap().lock("a").unwrap();
        join!(cut_off(&f, LEASE, OldConnections::Resume), until_reachable(&lock));
        assert_eq!(f.world.network().probes, 0);
    });
}
