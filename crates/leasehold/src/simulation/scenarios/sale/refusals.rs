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
            sale.run(&peers, ms(400), &results).await;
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
        SALE.run(&peers[1..], ms(400), &results).await;
        peers[0].process.kill();
        assert!(SALE.count_holds(&peers[1..], ms(1_200), &results).await >= 15);
        finish(&scene, &results).await;
    });
}

#[test]
fn max_waiters_counts_the_calls_that_wait_in_the_client() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 2).await;
        let sale = Sale { wait: Wait::MaxWaiters(10), limit: ms(500), ..SALE };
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
        futures_util::future::join_all((0..100).map(|_| lock.acquire())).await;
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
        SALE.run(&peers, ms(400), &results).await;
        tokio::join!(biased; scene.deployment.restart(0, SECOND * 4, true), SALE.run(&peers, SECOND * 3, &results));
        let last = results.lock().errors.pop().unwrap();
        assert_eq!((last.kind(), last.may_have_changed_server()), (ErrorKind::Unavailable, false), "{last}");
    });
}
