//! A slow or distant server delays calls, but does not cause the loss of a lock.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::join;
use tokio::time::{sleep, timeout};

use super::handle::Kind;
use super::scene::Scene;
use crate::simulation::ms;
use crate::simulation::world::{Layout, RequestFault, Trace};
use crate::{ErrorKind, Outcome};

const LEASE: Duration = Duration::from_secs(30);

/// A round trip that is longer than the default command timeout.
const SLOW: u64 = 1_200;

fn set_round_trip(scene: &Scene, millis: u64) {
    scene.world.network().latency = millis / 2..=millis / 2;
}

#[test]
fn the_default_lease_is_renewed_when_replies_become_slower_than_the_timeout() {
    Scene::run(Layout::Standalone, async |scene| {
        let peer = scene.peer("a", scene.deployment.builder()).await;
        let hold = peer.handle("a", Kind::Lock, LEASE).acquire().await.unwrap();
        set_round_trip(&scene, SLOW);
        hold.operation.work_for(LEASE * 3).await;
        assert_eq!(hold.guard.release().await.unwrap(), Outcome::Released);
    });
}

/// Each of these locks has its own slot, and so its own read. One read per round trip would take 10 s.
#[test]
fn many_holds_in_a_distant_cluster_are_tracked_soon_after_their_first_renewal() {
    Scene::run(Layout::Cluster, async |scene| {
        set_round_trip(&scene, 100);
        let peer = scene.peer("a", scene.deployment.builder()).await;
        let locks: Vec<_> = (0..300).map(|n| peer.client().lock(&n.to_string()).unwrap()).collect();
        let guards = join_all(locks.iter().map(async |lock| lock.acquire().await.unwrap())).await;
        sleep(ms(3_000)).await;

        for lock in &locks {
            let primary = scene.deployment.primaries()[scene.deployment.shard_of(lock.name())];
            scene.world.network().admin(primary, &["DEL", lock.name()]);
        }
        assert!(timeout(ms(500), join_all(guards.iter().map(|guard| guard.lost()))).await.is_ok());
        assert_eq!(Trace::current().count("to track them all"), 0);
    });
}

#[test]
fn the_first_health_check_of_a_distant_cluster_is_ready() {
    for (round_trip, is_lazy) in [(150, true), (280, false), (500, false)] {
        Scene::run(Layout::Cluster, async |scene| {
            set_round_trip(&scene, round_trip);
            let builder = scene.deployment.builder();
            let peer = if is_lazy { scene.lazy_peer("a", builder) } else { scene.peer("a", builder).await };
            let health = peer.client().health().await;
            assert!(health.is_ready(), "{round_trip} ms: {health}");
        });
    }
}

#[test]
fn holds_that_are_too_many_to_track_at_once_are_logged_once() {
    Scene::run(Layout::Cluster, async |scene| {
        set_round_trip(&scene, 100);
        let peer = scene.peer("a", scene.deployment.builder()).await;
        // Each name is its own hash tag, and so needs its own read.
        let names = (0..).map(|n| n.to_string()).filter(|name| scene.deployment.shard_of(name) == 0);
        let locks: Vec<_> = names.take(1_500).map(|name| peer.client().lock(&name).unwrap()).collect();
        let guards = join_all(locks.iter().map(async |lock| lock.acquire().await.unwrap())).await;
        sleep(ms(3_000)).await;

        assert!(guards.iter().all(|guard| guard.is_held()));
        assert_eq!(Trace::current().count("to track them all"), 1);
    });
}

/// The explicit timeout does not grow, so only a late reply can renew the hold.
#[test]
fn a_late_reply_renews_from_the_time_it_was_requested() {
    const LEASE: Duration = ms(4_000);
    Scene::run(Layout::Standalone, async |scene| {
        let peer = scene.peer("a", scene.deployment.builder().command_timeout(ms(400))).await;
        let hold = peer.handle("a", Kind::Lock, LEASE).acquire().await.unwrap();
        set_round_trip(&scene, 1_000);
        sleep(LEASE / 2).await;
        for _ in 0..200 {
            assert!(hold.operation.is_held());
            assert!(hold.guard.remaining() + ms(1_000) < LEASE * 9 / 10, "the lease counts from the reply");
            sleep(ms(100)).await;
        }
    });
}

#[test]
fn a_quorum_hold_is_renewed_by_late_replies() {
    const LEASE: Duration = ms(4_000);
    Scene::run(Layout::Quorum(3), async |scene| {
        let builder = scene.deployment.quorum_builder().settle(Duration::ZERO).lease(LEASE);
        let peer = scene.quorum_peer("a", builder.command_timeout(ms(400))).await;
        let hold = peer.handle("a", Kind::Lock, LEASE).acquire().await.unwrap();
        set_round_trip(&scene, 800);
        hold.operation.work_for(LEASE * 5).await;
        assert!(hold.guard.is_held());
    });
}

#[test]
fn the_default_timeout_adapts_to_a_link_that_becomes_slow_and_an_explicit_one_does_not() {
    Scene::run(Layout::Standalone, async |scene| {
        let adaptive = scene.peer("adaptive", scene.deployment.builder()).await;
        let fixed = scene.peer("fixed", scene.deployment.builder().command_timeout(ms(1_000))).await;
        let adaptive = adaptive.any.lock("a").unwrap();
        let fixed = fixed.any.lock("b").unwrap();
        set_round_trip(&scene, SLOW);
        let adaptive = adaptive.max_wait(LEASE);
        let fixed = fixed.no_wait();
        let (attempt, refused) = join!(biased; adaptive.acquire(), fixed.acquire());
        assert_eq!(attempt.unwrap().release().await.unwrap(), Outcome::Released);
        assert_eq!(refused.unwrap_err().kind(), ErrorKind::TimedOut);
    });
}

#[test]
fn a_bounded_wait_is_served_before_a_slow_push_connection_has_opened() {
    for fault in [RequestFault::Delayed(LEASE), RequestFault::Lost] {
        Scene::run(Layout::Standalone, async |scene| {
            let holder = scene.peer("holder", scene.deployment.builder()).await;
            let hold = holder.handle("a", Kind::Lock, LEASE).acquire().await.unwrap();
            set_round_trip(&scene, 400);
            let waiter = scene.peer("waiter", scene.deployment.builder()).await;
            sleep(LEASE / 10).await;
            // From now on, only a new connection asks for its ID.
            let hook = move |command: &[u8]| (command == b"CLIENT").then_some(fault);
            scene.world.network().on_request(waiter.process.host, hook);
            let release = async {
                sleep(ms(2_000)).await;
                assert!(scene.deployment.leftovers(&["a"]).contains(&"{a}:queue".to_owned()));
                hold.release().await.unwrap();
            };
            let lock = waiter.handle("a", Kind::Lock, LEASE);
            assert!(join!(biased; lock.acquire_within(ms(6_000)), release).0.unwrap().is_some());
        });
    }
}

/// The usual claim time of this lease is 1 s, which is over before the claim arrives.
#[test]
fn a_distant_waiter_gets_enough_time_to_claim_its_grant() {
    const LEASE: Duration = ms(6_000);
    Scene::run(Layout::Standalone, async |scene| {
        set_round_trip(&scene, SLOW);
        let holder = scene.peer("holder", scene.deployment.builder()).await;
        let waiter = scene.peer("waiter", scene.deployment.builder()).await;
        let hold = holder.handle("a", Kind::Lock, LEASE * 5).acquire().await.unwrap();
        let release = async {
            sleep(LEASE * 4).await;
            hold.release().await.unwrap();
        };
        let lock = waiter.handle("a", Kind::Lock, LEASE);
        let hand_over = async {
            let next = join!(biased; lock.acquire(), release).0.unwrap();
            next.operation.work_for(LEASE * 2).await;
            assert!(next.guard.is_held());
        };
        let watch = async {
            for _ in 0..5_000 {
                assert!(scene.deployment.leftovers(&["a"]).contains(&"a".to_owned()), "the grant expired");
                sleep(ms(20)).await;
            }
        };
        tokio::select! { biased; () = hand_over => {}, () = watch => panic!("the waiter is not served") }
    });
}
