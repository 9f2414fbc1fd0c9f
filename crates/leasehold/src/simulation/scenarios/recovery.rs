//! Situations that could leave a client broken, or a lock without a holder.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{sleep, timeout};

use super::handle::{Handle, Kind};
use super::scene::Scene;
use crate::Outcome;
use crate::base::test_size;
use crate::simulation::ms;
use crate::simulation::world::{Failover, Layout, RequestFault};

const LEASE: Duration = Duration::from_secs(30);

#[test]
fn clients_that_connect_together_do_not_overload_the_server() {
    let clients = test_size::choose(20, 100, 100);
    Scene::run(Layout::Standalone, async |mut scene| {
        let holder = scene.peer("holder", scene.deployment.builder()).await;
        let hold = holder.handle("held", Kind::Lock, LEASE).acquire().await.unwrap();
        scene.world.network().machines[0].handshake_cost = ms(15);
        let names: Vec<_> = (0..clients).map(|n| format!("c{n}")).collect();
        let peers: Vec<_> =
            names.iter().map(|name| scene.lazy_peer(name, scene.deployment.builder())).collect();
        let locks: Vec<_> =
            peers.iter().map(|peer| peer.handle(&peer.process.name, Kind::Lock, LEASE)).collect();
        for restarts in [false, true] {
            if restarts {
                scene.deployment.restart(0, ms(500), true).await;
            }
            let before = scene.world.network().attempts;
            let served = timeout(LEASE, join_all(locks.iter().map(Handle::acquire))).await;
            let holds: Vec<_> =
                served.expect("a client was not served").into_iter().map(Result::unwrap).collect();
            sleep(LEASE).await;
            // Each client needs three connections.
            let attempts = scene.world.network().attempts - before;
            assert!(attempts <= clients * 5, "{attempts} connection attempts");
            assert!(holds.iter().chain([&hold]).all(|hold| hold.operation.is_held()));
            drop(holds);
            sleep(ms(100)).await;
        }
    });
}

/// After an earlier failover, the change by hand also makes the epoch fall.
#[test]
fn a_demoted_primary_is_left_within_two_seconds() {
    for has_failed_over in [false, true] {
        Scene::run(Layout::Sentinel, async |mut scene| {
            let peer = scene.peer("a", scene.deployment.builder()).await;
            let hold = peer.handle("held", Kind::Lock, LEASE).acquire().await.unwrap();
            if has_failed_over {
                scene.deployment.fail_over(0, Failover::Planned).await;
                sleep(LEASE).await;
            }
            scene.deployment.fail_over(0, Failover::ByHand).await;
            let acquired =
                peer.handle("free", Kind::Lock, LEASE).acquire_within(Duration::from_secs(2)).await;
            assert!(acquired.unwrap().is_some());
            hold.operation.work_for(LEASE * 2).await;
            assert!(hold.guard.is_held());
        });
    }
}

/// The first call's `CLUSTERDOWN` ends the connection, and becomes the error of the second, which the server has run.
#[test]
fn a_call_behind_a_clusterdown_reply_leaves_no_lock() {
    Scene::run(Layout::Cluster, async |scene| {
        scene.world.network().latency = 10..=10;
        // The calls are cancelled before they are retried.
        let builder = scene.deployment.builder().retry(ms(2_000), ms(2_000), Duration::ZERO);
        let peer = scene.peer("a", builder).await;
        let [refused, served] = ["{a}1", "{a}2"].map(|name| peer.handle(name, Kind::Lock, LEASE));
        served.acquire().await.unwrap().release().await.unwrap();
        sleep(ms(1_000)).await;

        let primary = scene.deployment.primaries()[scene.deployment.shard_of("a")];
        // The calls share a batch, and the outage ends between them.
        let mut faults = [None, Some(RequestFault::Delayed(ms(4)))].into_iter();
        scene.world.network().on_request(peer.process.host, move |name| {
            if name.starts_with(b"EVAL") { faults.next().flatten() } else { None }
        });
        let outage = async {
            scene.deployment.change_view(primary, |view| view.is_down = true);
            sleep(ms(12)).await;
            scene.deployment.change_view(primary, |view| view.is_down = false);
            sleep(ms(4)).await;
            assert_eq!(scene.deployment.leftovers(&["{a}1", "{a}2"]), ["{a}2"]);
        };
        let calls = timeout(ms(50), async { tokio::join!(biased; refused.acquire(), served.acquire()) });
        assert!(tokio::join!(biased; outage, calls).1.is_err(), "the calls returned");
        sleep(LEASE / 3).await;
        scene.assert_clean(&["{a}1", "{a}2"]);
    });
}

/// The addresses that the client was given belong to Sentinels, or to nodes that may be healthy.
#[test]
fn a_wait_without_a_reply_names_the_primary_of_its_lock() {
    for layout in [Layout::Sentinel, Layout::Cluster] {
        Scene::run(layout, async |scene| {
            let lock = scene.peer("a", scene.deployment.builder()).await.client().lock("a").unwrap();
            assert_eq!(lock.acquire().await.unwrap().release().await.unwrap(), Outcome::Released);
            let shard = scene.deployment.shard_of("a");
            scene.world.network().kill(scene.deployment.primaries()[shard]);
            sleep(ms(100)).await;

            let error = lock.max_wait(ms(300)).acquire().await.unwrap_err().to_string();
            let expected = format!("lock \"a\": redis-{shard}a:6379 did not reply in time");
            assert!(error.starts_with(&expected), "{error}");
        });
    }
}
