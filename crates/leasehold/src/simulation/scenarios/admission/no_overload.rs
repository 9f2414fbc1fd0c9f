//! A server that keeps up must not be held back by the window.

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use tokio::time::Instant;

use super::*;
use crate::Client;
use crate::simulation::engine::rig::{hold, release};
use crate::simulation::world::Failover;

/// Acquires `count` free locks at once, and returns how long that took.
async fn burst(client: &Client, count: usize, configure: fn(Lock) -> Lock) -> Duration {
    let locks: Vec<_> =
        (0..count).map(|index| configure(client.lock(&format!("{index}")).unwrap())).collect();
    let started = Instant::now();
    let guards = join_all(locks.iter().map(hold)).await;
    let took = started.elapsed();
    join_all(guards.into_iter().map(release)).await;
    took
}

#[test]
fn a_new_client_of_a_distant_server_sends_a_thousand_requests_at_once() {
    Scene::run(Layout::Standalone, async |scene| {
        scene.world.network().latency = 25..=25;
        let peer = scene.peer("shop", scene.deployment.builder()).await;
        // The first batches also load their script.
        assert!(burst(peer.client(), 1_024, |lock| lock).await <= ms(105));
        assert!(burst(peer.client(), 1_024, |lock| lock).await <= ms(55));
    });
}

#[test]
fn a_burst_beyond_the_window_is_served_even_with_a_limit_of_zero() {
    Scene::run(Layout::Standalone, async |scene| {
        let peer = scene.peer("shop", scene.deployment.builder()).await;
        assert!(burst(peer.client(), 5_000, |lock| lock.max_wait(Duration::ZERO)).await <= ms(10));
    });
}

#[test]
fn futures_that_are_not_polled_do_not_keep_the_window_full() {
    Scene::run(Layout::Standalone, async |scene| {
        let peer = scene.peer("shop", scene.deployment.builder()).await;
        let locks: Vec<_> =
            (0..5_000).map(|index| peer.client().lock(&format!("{index}")).unwrap()).collect();
        let mut unpolled: Vec<_> = locks.iter().map(|lock| Box::pin(lock.acquire())).collect();
        for call in &mut unpolled {
            assert!(tokio::task::unconstrained(call).now_or_never().is_none());
        }
        let lock = peer.client().lock("other").unwrap().max_wait(Duration::ZERO);
        release(timeout(ms(100), hold(&lock)).await.unwrap()).await;
        assert!(join_all(unpolled).await.iter().all(Result::is_ok));
    });
}

#[test]
fn a_server_that_is_farther_away_after_a_failover_gets_the_full_rate() {
    Scene::run(Layout::Sentinel, async |mut scene| {
        let shop = Shop::open(&scene, 1, Wait::TimeLimit).await;
        let sell = async {
            shop.sell(1_000, SECOND * 2).await;
            shop.sell(1_000, SECOND).await
        };
        let fail_over = async {
            sleep(ms(200)).await;
            scene.world.network().distances.push((crate::simulation::world::Host::Server(1), ms(40)));
            scene.deployment.fail_over(0, Failover::Planned).await;
        };
        let (rate, ()) = tokio::join!(biased; sell, fail_over);
        assert!(rate >= 990.0, "{rate} orders a second");
        assert!(shop.errors.lock().is_empty(), "{:?}", shop.errors.lock()[0]);
    });
}

#[test]
fn a_link_that_becomes_slower_refuses_no_call() {
    Scene::run(Layout::Standalone, async |scene| {
        let shop = Shop::open(&scene, 1, Wait::TimeLimit).await;
        shop.sell(1_000, ms(200)).await;
        scene.world.network().latency = 30..=30;
        shop.sell(1_000, SECOND * 2).await;
        assert!(shop.sell(1_000, SECOND).await >= 990.0);
        assert!(shop.errors.lock().is_empty(), "{:?}", shop.errors.lock()[0]);
    });
}

#[test]
fn a_runtime_that_is_often_blocked_keeps_its_rate() {
    Scene::run(Layout::Standalone, async |scene| {
        let shop = Shop::open(&scene, 1, Wait::TimeLimit).await;
        let block = async {
            loop {
                // A real runtime blocks each of a request's tasks in turn, so this stands for shorter blocks.
                shop.peers[0].process.pause_for(ms(249)).await;
                sleep(ms(1)).await;
            }
        };
        let sell = async {
            shop.sell(300, SECOND * 2).await;
            shop.sell(300, SECOND * 2).await
        };
        let rate = tokio::select! { biased; rate = sell => rate, never = block => never };
        assert!(rate >= 280.0, "{rate} orders a second");
    });
}
