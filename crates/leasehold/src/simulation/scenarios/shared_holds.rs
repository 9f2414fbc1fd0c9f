//! Detecting that the record of shared holds was deleted.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::handle::Kind;
use super::scene::Scene;
use crate::simulation::ms;
use crate::simulation::world::Layout;

const LEASE: Duration = Duration::from_secs(30);

/// The other reader's renewals, and this client's own short holds, each end the tracking of the key.
#[test]
fn readers_learn_within_two_seconds_that_their_record_is_deleted() {
    let cases = [Layout::Standalone, Layout::Cluster]
        .into_iter()
        .flat_map(|layout| [10, 4_000, 11_050, 95_000].map(|age| (layout, ms(age))));
    for (layout, age) in cases {
        Scene::run(layout, async |scene| {
            let peers = [
                scene.peer("a", scene.deployment.builder()).await,
                scene.peer("b", scene.deployment.builder()).await,
            ];
            let handles = peers.each_ref().map(|peer| peer.handle("rw", Kind::Reader, LEASE));
            let readers = [handles[0].acquire().await.unwrap(), handles[1].acquire().await.unwrap()];
            sleep(age).await;
            drop(handles[0].acquire().await.unwrap());
            sleep(ms(20)).await;

            for primary in scene.deployment.primaries() {
                scene.world.network().admin(primary, &["DEL", "rw"]);
            }
            let _writer = peers[1].client().rw_lock("rw").unwrap().write().await.unwrap();
            let losses = futures_util::future::join_all(readers.iter().map(|reader| reader.guard.lost()));
            assert!(timeout(ms(1_500), losses).await.is_ok(), "{layout:?} after {age:?}");
        });
    }
}
