//! Concurrent tries of one client for one lock.

use std::pin::Pin;

use futures_util::FutureExt as _;
use futures_util::future::join_all;

use super::rig::unacknowledged;
use super::*;
use crate::simulation::world::{Deployment, Process, World};
use crate::{Client, ClientBuilder, Error, Lock};

/// A few round trips.
const SOON: Duration = ms(50);

fn both_forms(lock: &Lock) -> [Lock; 2] {
    [lock.no_wait(), lock.max_wait(Duration::ZERO)]
}

async fn try_together(lock: &Lock, count: usize) -> Vec<Result<Guard, Error>> {
    join_all((0..count).map(|_| lock.acquire())).await
}

/// Polls a try once.
fn begin(lock: &Lock) -> Pin<Box<impl Future<Output = Result<Guard, Error>>>> {
    let mut call = Box::pin(lock.acquire());
    assert!(call.as_mut().now_or_never().is_none());
    call
}

fn kind_of(result: Result<Guard, Error>) -> Result<(), ErrorKind> {
    result.map(drop).map_err(|error| error.kind())
}

fn holder_token(error: &Error) -> u64 {
    error.busy().unwrap().holder().unwrap().client().unwrap().token()
}

#[test]
fn concurrent_tries_share_a_refusal() {
    Rig::run(async |rig| {
        let holder = rig.holder(LEASE).await;
        for lock in both_forms(&rig.lock) {
            for result in try_together(&lock, 20).await {
                assert_eq!(holder_token(&result.unwrap_err()), holder.token().sequence());
            }
            assert_eq!(rig.sent().len(), 2, "the first try sends at once, and the others share a request");
        }
        assert!(rig.lock.driver.context.tries.is_empty());
    });
}

#[test]
fn the_next_try_sends_after_a_win() {
    Rig::run(async |rig| {
        let lock = rig.lock.no_wait();
        rig.plan("try", [Ignore]);
        let _first = begin(&lock);
        let (won, refused): (Vec<_>, Vec<_>) =
            try_together(&lock, 20).await.into_iter().partition(Result::is_ok);
        assert_eq!((won.len(), rig.count("try")), (1, 3));
        assert!(refused.into_iter().all(|result| kind_of(result) == Err(ErrorKind::Busy)));
    });
}

#[test]
fn a_dropped_guard_refuses_no_later_try() {
    Rig::run(async |rig| {
        let lock = rig.lock.no_wait();
        let guard = hold(&lock).await;
        rig.plan("try", [Pass, DelayReply(SOON)]);
        rig.plan("release", [DelayRequest(SOON)]);
        let later = async {
            sleep(SOON / 2).await;
            drop(guard);
            lock.acquire().await
        };
        let (earlier, later) = join!(biased; try_together(&lock, 3), later);
        assert!(earlier.iter().all(Result::is_err));
        assert_eq!(kind_of(later), Ok(()));
    });
}

#[test]
fn one_try_that_is_dropped_or_not_polled_delays_the_others_by_at_most_100_ms() {
    Rig::run(async |rig| {
        let _holder = rig.holder(LEASE).await;
        for lock in both_forms(&rig.lock) {
            for (is_dropped, limit) in [(true, SOON), (false, ms(100) + SOON)] {
                // The first sender has no followers of its own, unlike the second.
                let first = begin(&lock);
                let mut second = Some(begin(&lock));
                let follower = begin(&lock);
                first.await.unwrap_err();
                assert!(second.as_mut().unwrap().now_or_never().is_none());
                second.take_if(|_| is_dropped);
                let (follower, later) =
                    timeout(limit, async { join!(biased; follower, lock.acquire()) }).await.unwrap();
                assert_eq!([follower, later].map(kind_of), [Err(ErrorKind::Busy); 2]);
            }
        }
    });
}

#[test]
fn tries_share_an_error_of_the_server() {
    Rig::run(async |rig| {
        let lock = rig.lock.no_wait();
        rig.plan("try", [Ignore, DENIED]);
        let _first = begin(&lock);
        for result in try_together(&lock, 20).await {
            assert_eq!(kind_of(result), Err(ErrorKind::Denied));
        }
        assert_eq!(rig.count("try"), 2);
    });
}

#[test]
fn a_lease_that_is_too_short_for_the_link_fails_only_its_own_try() {
    Rig::run_with(Layout::Standalone, unacknowledged, async |rig| {
        let lock = rig.lock.no_wait();
        let short = lock.clone().renewed(ms(200)).unwrap();
        rig.world.network().distances.push((rig.process.host, ms(150)));
        rig.plan("try", [Ignore]);
        let first = begin(&lock);
        let sender = begin(&short);
        let follower = begin(&lock);
        drop(first);
        assert!(sender.await.unwrap_err().is_temporary());
        assert_eq!(kind_of(follower.await), Ok(()));
    });
}

#[test]
fn closing_ends_a_try_that_waits_for_another() {
    Rig::run(async |rig| {
        let lock = rig.lock.no_wait();
        let _unpolled = begin(&lock);
        let (result, ()) = join!(biased; timeout(SOON, lock.acquire()), rig.client.close_within(SECOND));
        assert_eq!(kind_of(result.unwrap()), Err(ErrorKind::Closed));
    });
}

/// Runs `test` with a client that has the default options.
fn with_defaults(layout: Layout, test: impl AsyncFn(World, Deployment, Client)) {
    World::run(0, async |world| {
        let deployment = Deployment::start(&world, layout);
        let process = Process::start(&world, "client", 1.0);
        let client = deployment.builder().connect_in(process.environment(false)).await.unwrap();
        release(hold(&client.lock("a").unwrap()).await).await;
        test(world, deployment, client).await;
    });
}

#[test]
fn with_a_distant_replica_a_burst_of_short_holds_ends_every_try_in_time() {
    with_defaults(Layout::OneAddress, async |world, deployment, client| {
        world.network().machines[deployment.replica_of(0)].replication_delay = ms(50);
        sleep(SECOND * 15).await;
        assert_eq!(client.health().await.replicas(), 1);
        for lock in both_forms(&client.lock("a").unwrap()) {
            let call = async |_| kind_of(timeout(ms(500), lock.acquire()).await.unwrap());
            let results = join_all((0..25).map(call)).await;
            assert!(results.iter().all(|result| matches!(result, Ok(()) | Err(ErrorKind::Busy))));
            assert!(results.contains(&Ok(())));
        }
    });
}

#[test]
fn tries_outlast_the_death_of_a_replica_or_name_it() {
    let short_timeout = |builder: ClientBuilder| builder.command_timeout(ms(200));
    Rig::run_with(Layout::OneAddress, short_timeout, async |rig| {
        release(hold(&rig.lock).await).await;
        sleep(SECOND * 15).await;
        rig.world.network().machines[rig.deployment.replica_of(0)].is_frozen = true;
        let no_wait = rig.lock.no_wait();
        let zero = rig.client.lock("b").unwrap().max_wait(Duration::ZERO);
        let (patient, limited) = join!(biased; try_together(&no_wait, 10), try_together(&zero, 10));
        assert!(patient.into_iter().all(|result| matches!(kind_of(result), Ok(()) | Err(ErrorKind::Busy))));
        for result in limited {
            let error = result.unwrap_err();
            assert!(error.to_string().contains("replicas"), "{error}");
        }
    });
}

#[test]
fn every_try_ends_in_time_during_an_outage_although_others_are_dropped() {
    for (is_killed, has_impatient_callers) in [(false, false), (false, true), (true, false), (true, true)] {
        with_defaults(Layout::Standalone, async |world, mut deployment, client| {
            let [no_wait, zero] = both_forms(&client.lock("a").unwrap());
            let call = async |index: u32| {
                sleep(ms(20) * index).await;
                let started = Instant::now();
                let (lock, allowed) = match index % 10 {
                    0 => (&no_wait, SECOND * 3..=SECOND * 4),
                    1 | 2 => (&zero, Duration::ZERO..=ms(700)),
                    _ if has_impatient_callers => return drop(timeout(ms(2_900), no_wait.acquire()).await),
                    _ => (&no_wait, SECOND * 3..=SECOND * 4),
                };
                let error = lock.acquire().await.unwrap_err();
                let is_refused = is_killed && index.is_multiple_of(10);
                assert!(
                    if is_refused { error.kind() == ErrorKind::Unavailable } else { error.is_temporary() },
                    "{error:?}"
                );
                assert!(allowed.contains(&started.elapsed()), "{error:?} after {:?}", started.elapsed());
            };
            let outage = async {
                if is_killed {
                    deployment.restart(0, SECOND * 10, true).await;
                } else {
                    world.network().machines[0].is_frozen = true;
                }
            };
            join!(biased; outage, join_all((1..200).map(call)));
        });
    }
}

#[test]
fn tries_outlast_a_short_stall() {
    with_defaults(Layout::Standalone, async |world, _, client| {
        let lock = client.lock("a").unwrap().no_wait();
        world.network().machines[0].is_frozen = true;
        let thaw = async {
            sleep(ms(1_500)).await;
            world.network().machines[0].is_frozen = false;
        };
        let (results, ()) = join!(biased; try_together(&lock, 20), thaw);
        let results: Vec<_> = results.into_iter().map(kind_of).collect();
        assert_eq!(results.iter().filter(|result| **result == Err(ErrorKind::Busy)).count(), 19);
        assert!(results.contains(&Ok(())));
    });
}
