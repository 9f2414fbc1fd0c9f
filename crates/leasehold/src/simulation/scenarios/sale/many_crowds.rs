//! One client with many hot locks, whose calls need a recent reply from their server to report `Busy`.

use futures_util::FutureExt as _;
use futures_util::future::join_all;

use super::*;
use crate::Lock;
use crate::simulation::world::Host;

const LOCKS: usize = 20;
const LIMIT: Duration = ms(50);

/// A client with a crowd for each of its locks, all of which another client holds.
struct Shop {
    peer: Peer,
    locks: Vec<Lock>,
    _holders: Vec<Guard>,
}

/// How a call has ended, and how long it took.
type Refusal = (ErrorKind, Duration);

impl Shop {
    async fn open(scene: &Scene, max_waiters: Option<u32>) -> Self {
        let peers = peers(scene, 2).await;
        let peer = peers[1].clone();
        let mut holders = Vec::new();
        let mut locks = Vec::new();
        for name in (0..LOCKS).map(|index| format!("item{index}")) {
            holders.push(hold(&peers[0].client().lock(&name).unwrap()).await);
            let lock = peer.client().lock(&name).unwrap();
            locks.push(max_waiters.map_or(lock.clone(), |limit| lock.max_waiters(limit).unwrap()));
        }
        // Refusals count only under a heavy load. With another lease, these calls have a crowd of their own.
        overload(&locks[0].clone().renewed(SECOND).unwrap()).await;
        for lock in &locks {
            join_all((0..70).map(|_| timeout(ms(20), lock.acquire()))).await;
            // This call keeps a delegate in the server's queue.
            let patient = lock.clone();
            peer.process.spawn(async move { drop(patient.acquire().await) });
        }
        sleep(ms(200)).await;
        Self { peer, locks, _holders: holders }
    }

    /// Makes `count` calls within a second, for one lock after another.
    async fn calls(&self, count: u32) -> Vec<Refusal> {
        let call = async |(index, lock)| {
            sleep(SECOND * index / count).await;
            refusal(lock).await
        };
        join_all((0..count).zip(self.locks.iter().cycle()).map(call)).await
    }
}

async fn refusal(lock: &Lock) -> Refusal {
    let started = Instant::now();
    (lock.max_wait(LIMIT).acquire().await.unwrap_err().kind(), started.elapsed())
}

#[track_caller]
fn assert_ends(refusal: Refusal, kind: ErrorKind, after_limit: Duration) {
    assert!(refusal.0 == kind && refusal.1 <= LIMIT + after_limit, "{refusal:?}");
}

fn assert_one_request_at_a_time(max_waiters: Option<u32>) {
    for calls in [20, 200] {
        Scene::run(Layout::Standalone, async |scene| {
            let shop = Shop::open(&scene, max_waiters).await;
            scene.world.network().machines[0].request_delay = ms(200);
            let commands = count_commands(&scene, std::slice::from_ref(&shop.peer));
            for refusal in shop.calls(calls).await {
                assert_ends(refusal, ErrorKind::Busy, ms(310));
            }
            assert!(commands.load(Relaxed) <= 6, "{commands:?} commands for {calls} calls");
        });
    }
}

#[test]
fn the_requests_to_a_slow_server_do_not_grow_with_the_calls_that_give_up() {
    assert_one_request_at_a_time(None);
}

#[test]
fn the_requests_to_a_slow_server_do_not_grow_with_the_calls_that_max_waiters_refuses() {
    assert_one_request_at_a_time(Some(1));
}

#[test]
fn calls_to_a_distant_server_end_as_busy_within_two_round_trips() {
    for round_trip in test_size::sample([ms(450), ms(300)], 2) {
        Scene::run(Layout::Standalone, async |scene| {
            let shop = Shop::open(&scene, None).await;
            let opened = Instant::now();
            scene.world.network().distances.push((Host::Server(0), round_trip / 2));
            // The delegates' first replies show a busy lock for 5 s, and that time ends during the second round.
            let first_round = shop.calls(100).await;
            sleep(ms(3_300).saturating_sub(opened.elapsed())).await;
            for refusal in first_round.into_iter().chain(shop.calls(100).await) {
                assert_ends(refusal, ErrorKind::Busy, round_trip * 2);
            }
        });
    }
}

#[test]
fn a_readonly_reply_to_one_crowd_shows_no_other_that_its_lock_is_busy() {
    Scene::run(Layout::Standalone, async |scene| {
        let shop = Shop::open(&scene, None).await;
        let primary = scene.world.network().add_machine("other:6379".to_owned());
        scene.world.network().set_primary(0, Some(primary));
        for refusal in join_all(shop.locks.iter().map(refusal)).await {
            assert_ends(refusal, ErrorKind::Unavailable, ms(1_520));
        }
    });
}

#[test]
fn a_redirection_does_not_show_that_a_lock_is_busy() {
    Scene::run(Layout::Cluster, async |scene| {
        let shop = Shop::open(&scene, None).await;
        let name = shop.locks[0].name();
        let shard = scene.deployment.shard_of(name);
        let source = scene.deployment.primaries()[shard];
        let target = format!("redis-{}a:6379", (shard + 1) % 3);
        let slot = leasehold_testkit::slot_of(name);
        scene.deployment.change_view(source, |view| drop(view.migrating.insert(slot, target)));
        scene.world.network().admin(source, &["DEL", name]);
        assert_ne!(refusal(&shop.locks[0]).await.0, ErrorKind::Busy);
    });
}

#[test]
fn every_crowd_reports_a_stopped_server_after_one_command_timeout() {
    Scene::run(Layout::Standalone, async |scene| {
        let shop = Shop::open(&scene, None).await;
        scene.world.network().kill(0);
        for refusal in shop.calls(40).await.split_off(LOCKS) {
            assert_ends(refusal, ErrorKind::Unavailable, ms(520));
        }
    });
}

#[test]
fn a_silent_shard_fails_its_own_calls_and_delays_no_others() {
    Scene::run(Layout::Cluster, async |scene| {
        let shop = Shop::open(&scene, None).await;
        let silent = scene.deployment.shard_of(shop.locks[0].name());
        let machine = scene.deployment.primaries()[silent];
        scene.world.network().machines[machine].is_frozen = true;
        for (refusal, lock) in shop.calls(100).await.into_iter().zip(shop.locks.iter().cycle()) {
            if scene.deployment.shard_of(lock.name()) == silent {
                assert_ends(refusal, ErrorKind::TimedOut, ms(520));
            } else {
                assert_ends(refusal, ErrorKind::Busy, ms(5));
            }
        }
    });
}

#[test]
fn a_call_that_has_asked_for_a_recheck_and_is_no_longer_polled_blocks_no_other() {
    Scene::run(Layout::Standalone, async |scene| {
        let shop = Shop::open(&scene, None).await;
        let mut unpolled = Box::pin(refusal(&shop.locks[0]));
        for _ in 0..2 {
            assert!((&mut unpolled).now_or_never().is_none());
            sleep(LIMIT).await;
        }
        for refusal in shop.calls(20).await {
            assert_ends(refusal, ErrorKind::Busy, ms(5));
        }
    });
}
