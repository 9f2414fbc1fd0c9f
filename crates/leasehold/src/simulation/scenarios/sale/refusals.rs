//! What the calls of a crowd report when they are not served. Each sale also checks that every `Busy` is true.

use super::super::scene::transient;
use super::*;

#[test]
fn calls_end_in_time_while_the_server_stalls_and_the_lock_recovers() {
    for primitive in test_size::sample([Primitive::Permits(1, 2), Primitive::Lock], 2) {
        Scene::run(Layout::Standalone, async |scene| {
            let peers = peers(&scene, 1).await;
            let job = hold(&peers[0].client().lock("job").unwrap()).await;
            let sale = Sale { primitive, ..SALE };
            let results = Arc::default();
            sale.run(&peers, SALE.time_to_form_crowds(), &results).await;
            scene.world.network().machines[0].is_frozen = true;
            let commands = count_commands(&scene, &peers);
            sale.run(&peers, ms(3_000), &results).await;
            assert!(commands.load(Relaxed) < 50, "{primitive:?}: {commands:?} commands");
            scene.world.network().machines[0].is_frozen = false;
            sale.run(&peers, ms(500), &results).await;
            let stalled = std::mem::take(&mut *results.lock());
            assert!(stalled.longest_call < sale.limit + ms(600), "{primitive:?}: {:?}", stalled.longest_call);
            assert!(stalled.errors.len() > 2_000, "{primitive:?}: {}", stalled.errors.len());
            for error in stalled.errors {
                transient::<()>(Err(error));
            }

            let holds = sale.count_holds(&peers, ms(200), &results).await;
            assert!(holds >= 15, "{primitive:?}: {holds} holds");
            release(job).await;
            finish(&scene, &results).await;
        });
    }
}

/// Each lock has one refusal in 200 ms, so a request for each would be needed without the replies for other locks.
#[test]
fn one_reply_shows_that_all_of_a_clients_locks_are_busy() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 2).await;
        let locks =
            |peer: &Peer| (0..10).map(|name| peer.client().lock(&format!("{name}")).unwrap()).collect();
        let [held, wanted]: [Vec<_>; 2] = [locks(&peers[0]), locks(&peers[1])];
        let _holders = futures_util::future::join_all(held.iter().map(hold)).await;
        let refuse = async |lock: &crate::Lock, limit| {
            assert_eq!(lock.max_wait(limit).acquire().await.unwrap_err().kind(), ErrorKind::Busy);
        };
        overload(&wanted[0]).await;
        for lock in &wanted {
            futures_util::future::join_all((0..70).map(|_| refuse(lock, ms(30)))).await;
        }
        for lock in &wanted {
            refuse(lock, ms(20)).await;
        }
        let commands = count_commands(&scene, &peers[1..]);
        for lock in wanted.iter().cycle().take(100) {
            refuse(lock, ms(20)).await;
        }
        assert!(commands.load(Relaxed) <= 25, "{commands:?} commands for 100 refusals");
    });
}

#[test]
fn a_crowd_takes_over_from_a_holder_that_has_crashed() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 2).await;
        let _holder = hold(&peers[0].client().lock(NAME).unwrap().renewed(SECOND).unwrap()).await;
        let results = Arc::default();
        SALE.run(&peers[1..], SALE.time_to_form_crowds(), &results).await;
        peers[0].process.kill();
        assert!(SALE.count_holds(&peers[1..], ms(1_200), &results).await >= 15);
        finish(&scene, &results).await;
    });
}

#[test]
fn max_waiters_counts_the_calls_that_wait_in_the_client() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 2).await;
        let sale = Sale { wait: Wait::MaxWaiters(10), rate: 2_000, limit: ms(500), ..SALE };
        let results = Arc::default();
        sale.run(&peers, SECOND, &results).await;
        results.lock().longest_call = Duration::ZERO;
        let holds = sale.count_holds(&peers, ms(600), &results).await;
        assert!(waiters(&peers[0]).await <= 2);
        let longest_call = results.lock().longest_call;
        assert!(holds >= 48 && longest_call <= ms(12 * 12), "{holds} holds, and a call of {longest_call:?}");
        finish(&scene, &results).await;
    });
}

/// While the server stalls, every call is in its grace period.
#[test]
fn a_call_wakes_rarely_during_its_grace_period() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 1).await;
        scene.world.network().machines[0].is_frozen = true;
        let lock = peers[0].client().lock(NAME).unwrap().max_wait(SALE.limit);
        let mut call = Box::pin(lock.acquire());
        let mut polls = 0;
        let result = std::future::poll_fn(|task| {
            polls += 1;
            call.as_mut().poll(task)
        });
        assert_eq!(result.await.unwrap_err().kind(), ErrorKind::TimedOut);
        assert!(polls <= 8, "{polls} polls");
    });
}

#[test]
fn max_waiters_stops_refusing_when_the_other_waiters_have_left() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 2).await;
        let [other, lock] = [0, 1].map(|index| peers[index].client().lock(NAME).unwrap());
        let lock = lock.max_waiters(10).unwrap();
        let _holder = hold(&other).await;
        for limit in [ms(500)].into_iter().chain([SECOND; 9]) {
            let other = other.max_wait(limit);
            peers[0].process.spawn(async move { drop(other.acquire().await) });
        }
        sleep(ms(100)).await;
        overload(&lock).await;
        sleep(ms(500)).await;
        let mut tenth = Box::pin(lock.acquire());
        timeout(ms(1_100), &mut tenth).await.unwrap_err();
        assert_eq!(waiters(&peers[0]).await, 1);
        timeout(ms(500), lock.acquire()).await.expect_err("the call should wait");
    });
}

#[test]
fn a_call_reports_the_outage_that_its_delegate_has_met() {
    Scene::run(Layout::Standalone, async |mut scene| {
        let peers = peers(&scene, 1).await;
        let results = SharedResults::default();
        SALE.run(&peers, SALE.time_to_form_crowds(), &results).await;
        tokio::join!(biased; scene.deployment.restart(0, SECOND * 4, true), SALE.run(&peers, SECOND * 3, &results));
        let last = results.lock().errors.pop().unwrap();
        assert_eq!((last.kind(), last.may_have_changed_server()), (ErrorKind::Unavailable, false), "{last}");
    });
}

/// Returns the lock of a client that has a crowd and gets replies for another lock, and another client's hold.
async fn hot_lock(scene: &Scene, builder: crate::ClientBuilder) -> (crate::Lock, Guard) {
    let held = peers(scene, 1).await[0].client().lock(NAME).unwrap();
    let holder = hold(&held.fixed(SECOND * 600).unwrap()).await;
    let peer = scene.peer("shop", builder).await;
    let [lock, other] = [NAME, "other"].map(|name| peer.client().lock(name).unwrap());
    peer.process.spawn(async move { while other.run(async |_| sleep(ms(20)).await).await.is_ok() {} });
    overload(&lock).await;
    (lock, holder)
}

#[test]
fn a_crowd_reports_the_holders_remaining_lease() {
    Scene::run(Layout::Standalone, async |scene| {
        let (lock, _holder) = hot_lock(&scene, scene.deployment.builder()).await;
        let error = lock.max_wait(SECOND).acquire().await.unwrap_err();
        let crate::Remaining::For(left) = error.busy().unwrap().remaining() else { panic!("{error:?}") };
        assert_eq!(left.as_secs(), 598);
    });
}

#[test]
fn a_crowd_that_polls_finds_its_grant_before_it_reports_a_busy_lock() {
    Scene::run(Layout::Standalone, async |scene| {
        let (lock, holder) = hot_lock(&scene, scene.deployment.builder().without_push()).await;
        let lock = lock.max_wait(ms(300));
        lock.acquire().await.unwrap_err();
        release(holder).await;
        release(lock.acquire().await.unwrap()).await;
    });
}

#[test]
fn a_client_warns_once_of_its_hot_locks() {
    Scene::run(Layout::Standalone, async |scene| {
        let (lock, _holder) = hot_lock(&scene, scene.deployment.builder()).await;
        overload(&lock.renewed(SECOND).unwrap()).await;
        let trace = crate::simulation::world::Trace::current();
        assert_eq!((trace.count("the lock is hot"), trace.count(NAME)), (1, 1));
        assert_eq!(trace.count("dropped"), 0);
    });
}

#[test]
fn the_warning_names_max_wait_if_dropped_calls_have_made_the_lock_hot() {
    Scene::run(Layout::Standalone, async |scene| {
        let lock = scene.peer("a", scene.deployment.builder()).await.client().lock(NAME).unwrap();
        let _holder = lock.acquire().await.unwrap();
        let calls = (0..100).map(|_| tokio::time::timeout(SECOND, lock.acquire()));
        futures_util::future::join_all(calls).await;
        let trace = crate::simulation::world::Trace::current();
        assert_eq!(
            (trace.count("the lock is hot: most calls are dropped"), trace.count("`max_wait`")),
            (1, 1)
        );
    });
}

#[test]
fn the_warning_does_not_name_max_wait_if_calls_have_failed_in_a_long_queue() {
    Scene::run(Layout::Standalone, async |scene| {
        let lock = scene.peer("a", scene.deployment.builder()).await.client().lock(NAME).unwrap();
        let _holder = lock.acquire().await.unwrap();
        let calls = futures_util::future::join_all((0..100).map(|_| lock.acquire()));
        tokio::join!(biased; calls, async {
            sleep(SECOND).await;
            scene.world.network().admin(0, &["SET", NAME, "other data"]);
        });
        let trace = crate::simulation::world::Trace::current();
        assert_eq!((trace.count("the lock is hot"), trace.count("`max_wait`")), (1, 0));
    });
}

/// Each change starts a recomputation, unless one is waiting.
#[test]
fn a_full_queue_means_that_a_hold_starts_after_the_refused_call() {
    for (changes, bursts) in [(20, test_size::choose(30, 200, 200)), (600, test_size::choose(8, 40, 40))] {
        Scene::run(Layout::Standalone, async |scene| {
            let peers = peers(&scene, 3).await;
            let mut rng = scene.world.rng();
            let is_stale = Mutex::new(false);
            let change = async |peer: &Peer, delay| {
                sleep(delay).await;
                *is_stale.lock() = true;
                let lock = peer.client().lock(NAME).unwrap().max_waiters(1).unwrap();
                if let Ok(_guard) = lock.acquire().await {
                    *is_stale.lock() = false;
                    sleep(ms(15)).await;
                }
            };
            for burst in 0..bursts {
                // The last changes come late, when the queue may have room again.
                let spreads = (0..changes).map(|index| if index < 3 { 90 } else { 40 });
                let calls = spreads.map(|spread| change(rng.choice(&peers).unwrap(), ms(rng.u64(..spread))));
                futures_util::future::join_all(calls).await;
                assert!(!*is_stale.lock(), "burst {burst} of {changes} changes");
            }
        });
    }
}

#[test]
fn max_waiters_never_refuses_a_call_that_it_has_admitted_to_a_crowd() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 2).await;
        let [other, lock] = [0, 1].map(|index| peers[index].client().lock(NAME).unwrap());
        let lock = lock.max_waiters(3).unwrap();
        let holder = hold(&other).await;
        overload(&lock).await;
        let calls = |lock, count| {
            futures_util::future::try_join_all(
                (0..count).map(move |_| crate::Lock::run(lock, async |_| sleep(ms(10)).await)),
            )
        };
        let fill_the_queue = async {
            sleep(ms(100)).await;
            assert_eq!(waiters(&peers[0]).await, 1);
            tokio::join!(biased; calls(&other, 5), async {
                sleep(ms(100)).await;
                release(holder).await;
            })
        };
        tokio::join!(biased; calls(&lock, 3), fill_the_queue).0.unwrap();
    });
}

#[test]
fn a_crowd_with_max_waiters_keeps_no_delegate_without_a_call() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 1).await;
        let lock = peers[0].client().lock(NAME).unwrap().max_waiters(1).unwrap();
        let _holder = hold(&lock).await;
        overload(&lock).await;
        lock.max_wait(SALE.limit).acquire().await.unwrap_err();
        sleep(ms(2)).await;
        assert_eq!(waiters(&peers[0]).await, 0);
    });
}

#[test]
fn a_crowd_without_a_waiting_call_refuses_each_call_after_one_reply() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 2).await;
        let [other, lock] =
            [0, 1].map(|index| peers[index].client().lock(NAME).unwrap().max_waiters(1).unwrap());
        let _holder = hold(&other).await;
        peers[0].process.spawn(async move { drop(other.acquire().await) });
        sleep(ms(100)).await;
        overload(&lock).await;
        let commands = count_commands(&scene, &peers[1..]);
        for limit in [SECOND, ms(1), SECOND] {
            let error = timeout(ms(3), lock.max_wait(limit).acquire()).await.unwrap().unwrap_err();
            assert!(error.busy().unwrap().is_queue_full(), "{error:?}");
        }
        assert_eq!(commands.load(Relaxed), 3);
    });
}
