//! An operator's calls while replies are lost.

use super::*;
use crate::simulation::world::{RequestFault, Trace};

#[test]
fn resuming_and_forgetting_report_their_change_after_a_lost_reply() {
    // A call sends several scripts, and repeats one that the server has not loaded.
    for (forgets, lost) in [false, true].into_iter().flat_map(|forgets| (1..=4).map(move |n| (forgets, n))) {
        Scene::run(Layout::Standalone, async |scene| {
            let peer = scene.peer("operator", scene.deployment.builder()).await;
            let lock = peer.client().lock("job").unwrap();
            lock.register_job(&cron("0 2 * * *", 1)).await.unwrap();
            lock.pause_job("maintenance", None).await.unwrap();
            let mut scripts = 0;
            scene.world.network().on_request(peer.process.host, move |command| {
                let is_script = command.starts_with(b"EVAL");
                scripts += u32::from(is_script);
                (is_script && scripts == lost).then_some(RequestFault::ReplyLost)
            });
            for expected in [true, false] {
                let result = if forgets { lock.forget_job().await } else { lock.resume_job().await };
                assert_eq!(result.unwrap(), expected, "forgets: {forgets}, lost reply: {lost}");
            }
            assert_eq!(Trace::current().count("ends its pause"), usize::from(forgets));
        });
    }
}
