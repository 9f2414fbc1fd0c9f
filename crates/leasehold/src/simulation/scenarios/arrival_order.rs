//! A client's calls join the queue at once, so they are served in the order in which they began.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::time::sleep;

use super::scene::{Peer, Scene};
use crate::simulation::contenders::{Contenders, GiveUp, NAME, Primitive};
use crate::simulation::engine::rig::{hold, release};
use crate::simulation::ms;
use crate::simulation::world::Layout;

async fn peer(scene: &Scene, name: &str) -> Peer {
    scene.peer(name, scene.deployment.builder()).await
}

/// The first call opens the push connection, so the calls begin before, during and after the subscription. On a
/// quorum, the calls before it first try the lock, so later ones can overtake them.
#[test]
fn the_first_waits_of_a_client_are_served_in_order() {
    for layout in [Layout::Standalone, Layout::Cluster] {
        for latency in [1, 3, 10] {
            Scene::run(layout, async |scene| {
                scene.world.network().latency = latency..=latency;
                let lock = peer(&scene, "holder").await.any.lock(NAME).unwrap();
                let holder = hold(&lock).await;
                // Loads the script. Requests that are repeated after `NOSCRIPT` can change their order.
                lock.max_wait(ms(200)).acquire().await.unwrap_err();
                let waiter = peer(&scene, "waiter").await;
                // Opens the connection to the lock's shard. Calls that wait for it can change their order.
                waiter.any.lock(NAME).unwrap().inspect().await.unwrap();
                let served = Arc::new(Mutex::new(Vec::new()));
                for call in 0..8 {
                    let lock = waiter.any.lock(NAME).unwrap();
                    let served = served.clone();
                    waiter.process.spawn(async move {
                        let _guard = lock.acquire().await.unwrap();
                        served.lock().push(call);
                    });
                    sleep(ms(5)).await;
                }
                sleep(ms(500)).await;
                release(holder).await;
                sleep(ms(1_000)).await;
                assert_eq!(*served.lock(), [0, 1, 2, 3, 4, 5, 6, 7], "{layout:?} at {latency} ms");
            });
        }
    }
}

#[test]
fn a_call_that_is_still_subscribing_is_not_overtaken_by_another_client() {
    Scene::run(Layout::Standalone, async |scene| {
        let subscribed = peer(&scene, "subscribed").await.any.lock(NAME).unwrap();
        let holder = hold(&subscribed).await;
        subscribed.max_wait(ms(100)).acquire().await.unwrap_err();
        let new = peer(&scene, "new").await.any.lock(NAME).unwrap();
        let first = async {
            let guard = new.acquire().await.unwrap();
            guard.token().sequence()
        };
        let second = async {
            sleep(ms(1)).await;
            let guard = subscribed.acquire().await.unwrap();
            guard.token().sequence()
        };
        let hand_over = async {
            sleep(ms(100)).await;
            release(holder).await;
        };
        let (first, second, ()) = tokio::join!(biased; first, second, hand_over);
        assert!(first < second);
    });
}

/// Each instance always has withdrawals in flight, and those of the distant one take longer.
#[test]
fn a_distant_instance_gets_its_part_when_calls_are_dropped() {
    Scene::run(Layout::Standalone, async |scene| {
        let mut instances = Vec::new();
        for name in ["near", "distant"] {
            let peer = scene.lazy_peer(name, scene.deployment.builder());
            instances.push((peer.process.clone(), peer.any.clone(), Some(peer.client().clone())));
        }
        // A client measures its round trip when it connects.
        scene.world.network().distances.push((instances[1].0.host, ms(10)));
        sleep(ms(500)).await;
        let crowd = Contenders {
            primitive: Primitive::Lock,
            callers: 400,
            limit: ms(1_000),
            give_up: GiveUp::DropFuture,
            duration: ms(2_000),
        };
        let holds = crowd.run(&scene.history, &instances).await;
        let distant = holds.iter().filter(|(_, instance)| *instance == 1).count();
        println!("{distant} of {} holds", holds.len());
        assert!(distant * 3 >= holds.len(), "{distant} of {} holds", holds.len());
    });
}
