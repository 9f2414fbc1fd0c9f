//! A barrier party or a latch waiter is released, but its client misses the release because of an outage.

use std::time::Duration;

use tokio::join;
use tokio::time::{sleep, timeout};

use super::scene::{Peer, Scene};
use crate::simulation::ms;
use crate::simulation::world::{Layout, PushFault, RequestFault};
use crate::{Error, ErrorKind};

const SHORT: Duration = Duration::from_secs(20);

/// Longer than the server remembers a release.
const LONG: Duration = Duration::from_secs(600);

/// Loses all push messages of a peer, and injects `fault` into all its script calls.
fn disturb_scripts(scene: &Scene, peer: &Peer, fault: Option<RequestFault>) {
    let mut network = scene.world.network();
    network.on_push(peer.process.host, move || fault.map(|_| PushFault::Lost));
    network.on_request(peer.process.host, move |command| fault.filter(|_| command.starts_with(b"EVAL")));
}

/// Checks the results of two parties of one client, whose release is followed by an outage.
fn check_parties(outage: Duration, polls: bool, expected: Result<(), ErrorKind>) {
    Scene::run(Layout::Standalone, async |scene| {
        let builder = scene.deployment.builder().lease(ms(12_000));
        let cut_off = scene.peer("cut off", if polls { builder.without_push() } else { builder }).await;
        let other = scene.peer("other", scene.deployment.builder()).await;
        let [waiting, last] = [&cut_off, &other].map(|peer| peer.client().barrier("start", 3).unwrap());
        let faults = async {
            sleep(ms(1_000)).await;
            disturb_scripts(&scene, &cut_off, Some(RequestFault::ReplyLost));
            last.wait().await.unwrap();
            sleep(ms(5_000)).await;
            scene.world.network().partitions.push((cut_off.process.host, None));
            disturb_scripts(&scene, &cut_off, None);
            sleep(outage).await;
            scene.world.network().partitions.clear();
        };
        let results =
            timeout(outage + SHORT * 3, async { join!(biased; waiting.wait(), waiting.wait(), faults) });
        let (first, second, ()) = results.await.expect("a party still waits");
        assert_eq!([first, second].map(|result| result.map_err(|error: Error| error.kind())), [expected; 2]);
        // A released party does not count towards the next group.
        sleep(SHORT).await;
        assert!(!scene.deployment.leftovers(&["start"]).contains(&"{start}:queue".to_owned()));
    });
}

#[test]
fn released_barrier_parties_leave_after_a_short_outage() {
    check_parties(SHORT, true, Ok(()));
    check_parties(SHORT, false, Ok(()));
}

#[test]
fn polling_barrier_parties_fail_after_a_long_outage() {
    check_parties(LONG, true, Err(ErrorKind::Lost));
}

#[test]
fn subscribed_barrier_parties_fail_after_a_long_outage() {
    check_parties(LONG, false, Err(ErrorKind::Lost));
}

/// The waiter never learns its ticket, which would show that it belongs to the earlier latch.
#[test]
fn latch_waiter_without_a_ticket_waits_for_the_current_latch() {
    Scene::run(Layout::Standalone, async |scene| {
        let cut_off = scene.peer("cut off", scene.deployment.builder().without_push()).await;
        let other = scene.peer("other", scene.deployment.builder()).await;
        let [waiting, latch] = [&cut_off, &other].map(|peer| peer.client().latch("ready").unwrap());
        // This loads the script.
        waiting.wait().await.unwrap();
        assert!(latch.try_close(1).await.unwrap().is_ok());
        disturb_scripts(&scene, &cut_off, Some(RequestFault::ReplyLost));
        let is_queued = || scene.deployment.leftovers(&["ready"]).contains(&"{ready}:queue".to_owned());
        let faults = async {
            sleep(ms(1_000)).await;
            assert!(is_queued());
            disturb_scripts(&scene, &cut_off, Some(RequestFault::Lost));
            sleep(ms(1_000)).await;
            assert_eq!(latch.count_down().await.unwrap(), 0);
            assert!(latch.try_close(1).await.unwrap().is_ok());
            // The side keys expire in a long outage.
            scene.world.network().admin(0, &["DEL", "{ready}:queue", "{ready}:waiters"]);
            disturb_scripts(&scene, &cut_off, None);
            sleep(SHORT).await;
            assert_eq!(latch.count_down().await.unwrap(), 0);
        };
        let wait = async {
            waiting.wait().await.unwrap();
            assert_eq!(latch.count().await.unwrap(), 0, "the waiter has left a closed latch");
        };
        join!(biased; wait, faults);
    });
}

/// The server has forgotten the latch and its waiters by then.
#[test]
fn latch_waiter_recognises_only_a_time_limit_after_a_long_outage() {
    for (life, expected) in [(LONG / 2, Ok(())), (LONG * 2, Err(ErrorKind::Lost))] {
        Scene::run(Layout::Standalone, async |scene| {
            let cut_off = scene.peer("cut off", scene.deployment.builder().without_push()).await;
            let other = scene.peer("other", scene.deployment.builder()).await;
            let [waiting, latch] = [&cut_off, &other].map(|peer| peer.client().latch("ready").unwrap());
            latch.clone().opens_after(life).unwrap().try_close(1).await.unwrap().unwrap();
            let faults = async {
                sleep(ms(1_000)).await;
                scene.world.network().partitions.push((cut_off.process.host, None));
                sleep(SHORT).await;
                latch.count_down().await.unwrap();
                sleep(LONG).await;
                scene.world.network().partitions.clear();
            };
            assert_eq!(join!(biased; waiting.wait(), faults).0.map_err(|error| error.kind()), expected);
        });
    }
}
