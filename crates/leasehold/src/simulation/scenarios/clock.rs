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
