//! Work writes its own data to the key of its lock.

use futures_util::future::join_all;
use tokio::join;
use tokio::time::{sleep, timeout};

use super::scene::Scene;
use crate::ErrorKind;
use crate::simulation::ms;
use crate::simulation::world::Layout;

fn add_field(scene: &Scene, server: usize) {
    scene.world.network().admin(server, &["HSET", "a", "price", "3"]);
}

async fn assert_kept(scene: &Scene, server: usize) {
    sleep(ms(300_000)).await;
    let entries = scene.world.network().with_server(server, |server| server.entries().clone()).unwrap();
    assert!(entries.into_iter().any(|(key, _)| key == b"a"), "the data is gone");
}

#[test]
fn waiters_fail_soon_after_a_release_that_keeps_foreign_fields() {
    Scene::run(Layout::Standalone, async |scene| {
        let holder = scene.peer("holder", scene.deployment.builder()).await;
        let other = scene.peer("other", scene.deployment.builder()).await;
        let locks = [&holder, &other, &other].map(|peer| peer.client().lock("a").unwrap());
        let guard = locks[0].acquire().await.unwrap();
        let work = async {
            sleep(ms(1_000)).await;
            add_field(&scene, 0);
            assert_eq!(guard.release().await.unwrap_err().kind(), ErrorKind::Foreign);
        };
        let waiters = timeout(ms(4_000), join_all(locks.iter().map(crate::Lock::acquire)));
        for result in join!(biased; waiters, work).0.unwrap() {
            assert_eq!(result.unwrap_err().kind(), ErrorKind::Foreign);
        }
        assert_kept(&scene, 0).await;
    });
}

#[test]
fn each_server_of_a_quorum_keeps_foreign_fields() {
    for server in 0..3 {
        Scene::run(Layout::Quorum(3), async |scene| {
            let peer = scene.quorum_peer("a", scene.deployment.quorum_builder()).await;
            let guard = peer.any.lock("a").unwrap().acquire().await.unwrap();
            sleep(ms(100)).await;
            add_field(&scene, server);
            // The release returns once a majority has replied, which may not include this server.
            drop(guard);
            assert_kept(&scene, server).await;
        });
    }
}

#[test]
fn opening_a_latch_keeps_foreign_fields() {
    Scene::run(Layout::Standalone, async |scene| {
        let peer = scene.peer("a", scene.deployment.builder()).await;
        let latch = peer.client().latch("a").unwrap().opens_after(ms(60_000)).unwrap();
        latch.try_close(1).await.unwrap().unwrap();
        add_field(&scene, 0);
        assert_eq!(latch.count_down().await.unwrap(), 0);
        assert_kept(&scene, 0).await;
    });
}
