//! The waiters of a quorum move to the next server if the server of their queue fails. All clients have the default timeouts.

use super::*;
use crate::base::test_size;

/// The time in which the waiters must have moved.
const MOVE_TIME: Duration = ms(8_000);

#[derive(Debug, Clone, Copy)]
enum Failure {
    Killed,
    Suspended,
    Vanished,
}

impl Failure {
    const ALL: [Self; 3] = [Self::Killed, Self::Suspended, Self::Vanished];

    fn hit_first_server(self, f: &Fixture) {
        match self {
            Self::Killed => f.kill(0),
            Self::Suspended => f.freeze(0..1, true),
            Self::Vanished => {
                f.world.network().drop_packets((Host::Server(0), None), OldConnections::StayDead);
            }
        }
    }
}

async fn connect(f: &Fixture, process: &Process) -> Lock {
    let builder = f.deployment.quorum_builder().settle(Duration::ZERO);
    builder.connect_in(process.environment(true)).await.unwrap().lock("a").unwrap()
}

async fn other_client(f: &Fixture) -> Lock {
    connect(f, &Process::start(&f.world, "other", 1.0)).await
}

/// The failure comes at several points between two pings of the push connection.
#[test]
fn a_waiter_gets_a_lock_that_is_released_after_its_server_has_failed() {
    for failure in Failure::ALL {
        for delay in [ms(1_000), ms(3_000), ms(5_100)] {
            Fixture::run(Quorum(3), async |f| {
                let guard = hold(&other_client(&f).await).await;
                let waiter = f.queue(&other_client(&f).await.max_wait(SECOND * 15)).await;
                sleep(delay).await;
                failure.hit_first_server(&f);
                let holder = async {
                    sleep(SECOND * 2).await;
                    release(guard).await;
                };
                drop(join!(ends_within(MOVE_TIME, waiter), holder).0.unwrap());
            });
        }
    }
}

/// The failure comes at many points between two pings of the push connection.
#[test]
fn a_waiter_with_a_round_trip_of_300_ms_moves_in_time() {
    for failure in Failure::ALL {
        for step in test_size::sample(0..11, 5) {
            Fixture::run(Quorum(3), async |f| {
                // This lease is too long to cause a recheck.
                let _guard = hold(&other_client(&f).await.renewed(LONG).unwrap()).await;
                f.world.network().latency = 150..=150;
                let _waiter = f.queue(&other_client(&f).await).await;
                sleep(SECOND * 5 + ms(500) * step).await;
                assert!(f.has(0, "{a}:queue") && !f.has(1, "{a}:queue"));
                failure.hit_first_server(&f);
                sleep(MOVE_TIME).await;
                assert!(f.has(1, "{a}:queue"), "{failure:?} at step {step}");
            });
        }
    }
}

#[test]
fn waiters_keep_their_order_and_stay_ahead_of_a_newcomer() {
    for failure in Failure::ALL {
        for seconds in test_size::sample([8, 10, 14, 19, 25, 32, 40], 3) {
            Fixture::run(Quorum(3), async |f| {
                let mut guard = hold(&other_client(&f).await).await;
                let (one, another, newcomer) =
                    (other_client(&f).await, other_client(&f).await, other_client(&f).await);
                let mut waiters = Vec::new();
                for lock in [&one, &another, &one] {
                    waiters.push(f.queue(lock).await);
                }
                failure.hit_first_server(&f);
                sleep(SECOND * seconds).await;
                waiters.push(f.queue(&newcomer).await);
                // The newcomer first waits for the failed server.
                sleep(SECOND * 3).await;
                for (place, waiter) in waiters.into_iter().enumerate() {
                    release(guard).await;
                    let served = timeout(SECOND * 3, waiter).await;
                    guard = served
                        .unwrap_or_else(|_| panic!("{failure:?}, {seconds} s: waiter {place}"))
                        .unwrap()
                        .unwrap();
                }
            });
        }
    }
}

/// The holder's lease is too long to cause a recheck.
#[test]
fn a_silence_causes_one_recheck_and_replies_cause_none() {
    Fixture::run(Quorum(3), async |f| {
        let _guard = hold(&other_client(&f).await.renewed(LONG).unwrap()).await;
        let _waiter = f.queue(&connect(&f, &f.process).await).await;
        let requests_in = async |duration| {
            f.tap().log.clear();
            sleep(duration).await;
            f.tap().count("acquire")
        };
        assert_eq!(requests_in(SECOND * 31).await, 1);
        Failure::Suspended.hit_first_server(&f);
        assert_eq!(requests_in(SECOND * 25).await, 1);
    });
}
