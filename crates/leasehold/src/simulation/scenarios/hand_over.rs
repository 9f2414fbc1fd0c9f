//! Races between the end of a hold and a waiter.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::handle::Kind;
use super::scene::Scene;
use crate::LostReason;
use crate::simulation::ms;
use crate::simulation::world::{Layout, PushFault, RequestFault};

const LEASE: Duration = Duration::from_secs(30);

/// The release happens in each millisecond in which the waiter tries, opens its push connection, subscribes and queues.
#[test]
fn a_waiter_misses_no_release_while_it_starts_to_wait() {
    for layout in [Layout::Standalone, Layout::Cluster] {
        Scene::run(layout, async |scene| {
            let holder =
                scene.peer("holder", scene.deployment.builder()).await.handle("a", Kind::Lock, LEASE);
            for offset in 0..40 {
                let waiter = scene.peer("waiter", scene.deployment.builder()).await;
                let hold = holder.acquire().await.unwrap();
                let started = Instant::now();
                let release = async {
                    sleep(ms(offset)).await;
                    hold.release().await.unwrap();
                };
                let lock = waiter.handle("a", Kind::Lock, LEASE);
                let next = tokio::join!(biased; lock.acquire(), release).0.unwrap();
                assert!(
                    started.elapsed() < ms(80),
                    "released at {offset} ms, acquired at {:?}",
                    started.elapsed()
                );
                next.release().await.unwrap();
                waiter.any.close_within(LEASE).await;
            }
        });
    }
}

/// The history checks that the waiter's deadline precedes the expiry of its grant, which lasts 5 s.
#[test]
fn a_late_push_does_not_extend_a_grant() {
    for delay in [0, 1_000, 4_000, 6_000] {
        Scene::run(Layout::Standalone, async |scene| {
            let holder = scene.peer("holder", scene.deployment.builder()).await;
            let waiter = scene.peer("waiter", scene.deployment.builder()).await;
            let hold = holder.handle("a", Kind::Lock, LEASE).acquire().await.unwrap();
            scene.world.network().on_push(waiter.process.host, move || Some(PushFault::Overtaken(ms(delay))));
            let release = async {
                sleep(ms(100)).await;
                hold.release().await.unwrap();
            };
            let lock = waiter.handle("a", Kind::Lock, LEASE);
            let next = tokio::join!(biased; lock.acquire(), release).0.unwrap();
            // Only a prompt grant starts before it is claimed.
            assert_eq!(next.guard.remaining() < ms(5_000), delay <= 1_000, "a delay of {delay} ms");
            next.operation.work_for(LEASE).await;
            assert!(next.guard.is_held());
        });
    }
}

/// The holder's connections are either reset, or stay open and deliver nothing.
#[test]
fn isolated_holder_sees_the_loss_before_another_client_acquires() {
    for resets in [true, false] {
        Scene::run(Layout::Standalone, async |scene| {
            let isolated = scene.peer("isolated", scene.deployment.builder()).await;
            let other = scene.peer("other", scene.deployment.builder()).await.handle("a", Kind::Lock, LEASE);
            let hold = isolated.handle("a", Kind::Lock, LEASE).acquire().await.unwrap();
            if resets {
                scene.world.network().on_request(isolated.process.host, |_| Some(RequestFault::Lost));
            } else {
                scene.world.network().partitions.push((isolated.process.host, None));
            }
            let loss = async { (hold.guard.lost().await, Instant::now()) };
            let next = async { (other.acquire().await.unwrap(), Instant::now()) };
            let ((reason, lost_at), (next, acquired_at)) = tokio::join!(biased; loss, next);
            assert_eq!(reason, LostReason::Unreachable);
            assert!(lost_at < acquired_at && next.guard.token() > hold.guard.token());
        });
    }
}
