//! Steps of the server's clock between two calls.

use tokio::join;
use tokio::time::sleep;

use super::scene::Scene;
use crate::simulation::ms;
use crate::simulation::world::{Layout, RequestFault};

/// The scripts compare timestamps to recognize the waiters of an earlier latch with the same name.
#[test]
fn a_backward_step_does_not_open_a_latch_for_a_new_waiter() {
    for fault in [None, Some(RequestFault::Lost), Some(RequestFault::ReplyLost)] {
        Scene::run(Layout::Standalone, async |scene| {
            let peer = scene.peer("a", scene.deployment.builder()).await;
            let latch = peer.client().latch("ready").unwrap();
            latch.try_close(1).await.unwrap().unwrap();
            scene.world.network().machines[0].clock_offset = -10_000;
            let mut fault = fault;
            let first_script = move |command: &[u8]| fault.take_if(|_| command.starts_with(b"EVAL"));
            scene.world.network().on_request(peer.process.host, first_script);
            let wait = async {
                latch.wait().await.unwrap();
                assert_eq!(latch.count().await.unwrap(), 0, "the waiter has left a closed latch");
            };
            let count_down = async {
                sleep(ms(60_000)).await;
                latch.count_down().await.unwrap();
            };
            join!(biased; wait, count_down);
        });
    }
}

/// By the server's clock, the waiter's first request seems to have been sent before the latch was closed.
#[test]
fn a_backward_step_does_not_open_a_latch_for_a_waiter_without_a_reply() {
    Scene::run(Layout::Standalone, async |scene| {
        let peer = scene.peer("a", scene.deployment.builder()).await;
        let latch = peer.client().latch("ready").unwrap();
        latch.try_close(2).await.unwrap().unwrap();
        let lose_scripts = |command: &[u8]| command.starts_with(b"EVAL").then_some(RequestFault::Lost);
        scene.world.network().on_request(peer.process.host, lose_scripts);
        let wait = async {
            latch.wait().await.unwrap();
            assert_eq!(latch.count().await.unwrap(), 0, "the waiter has left a closed latch");
        };
        let count_down = async {
            sleep(ms(8_000)).await;
            scene.world.network().machines[0].clock_offset = -3_000;
            scene.world.network().on_request(peer.process.host, |_| None);
            sleep(ms(60_000)).await;
            latch.count_down_by(2).await.unwrap();
        };
        join!(biased; wait, count_down);
    });
}
