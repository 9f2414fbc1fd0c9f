//! A server stops for a while, under a load that it can carry.

use super::*;
use crate::base::test_size;
use crate::simulation::engine::rig::{hold, release};
use crate::simulation::world::{Process, Trace};
use crate::{ErrorKind, Slot};

const RATE: u32 = CAPACITY * 4 / 5;

/// The orders are on one shard of a cluster, where they cannot share a batch.
#[test]
fn a_service_returns_to_its_full_rate_after_a_stall() {
    // A hold that waits for a replica needs up to four requests instead of two.
    let loads = [(None, RATE / 2), (Some(Ack::none()), RATE)];
    let shops = [(4, Wait::Timeout), (4, Wait::TimeLimit), (20, Wait::TimeLimit)];
    let cases = loads.into_iter().flat_map(|load| shops.map(|shop| (load, shop)));
    for ((ack, offered), (clients, wait)) in test_size::sample(cases, 6) {
        Scene::run(Layout::Cluster, async |scene| {
            slow_down_servers(&scene);
            let shop = Shop::open_with(&scene, clients, wait, ack).await;
            let name = |order| name_on_first_shard(&scene, order);
            let job = shop.peers[0].client().lock(&name(u64::MAX)).unwrap();
            let job = hold(&job.renewed(SECOND * 7).unwrap()).await;
            shop.sell_with(offered, SECOND, name).await;
            scene.world.network().machines[0].is_frozen = true;
            shop.sell_with(offered, SECOND * 3, name).await;
            scene.world.network().machines[0].is_frozen = false;
            shop.sell_with(offered, SECOND * 2, name).await;
            for _ in 0..3 {
                let rate = shop.sell_with(offered, SECOND, name).await;
                assert!(rate >= f64::from(offered) * 0.95, "{wait:?}, {ack:?}: {rate} orders a second");
            }
            release(job).await;
        });
    }
}

/// A cluster has no batches of different names, so each call is one script call.
#[test]
fn a_stalled_server_gets_a_bounded_number_of_requests_however_the_calls_end() {
    for wait in test_size::sample([Wait::Timeout, Wait::TimeLimit, Wait::Never], 3) {
        Scene::run(Layout::Cluster, async |scene| {
            let shop = Shop::open(&scene, 1, wait).await;
            shop.sell(100, SECOND).await;
            let calls = count_script_calls(&scene, &shop.peers[0]);
            scene.world.network().machines.iter_mut().for_each(|machine| machine.is_frozen = true);
            shop.sell(300, SECOND * 8).await;
            // The client notices the stall within 200 ms, and has three servers.
            assert!(calls.load(Relaxed) <= 3 * 40, "{wait:?}: {calls:?} script calls");
        });
    }
}

#[test]
fn a_call_that_was_never_sent_reports_overload_and_costs_nothing() {
    Scene::run(Layout::Standalone, async |scene| {
        let shop = Shop::open(&scene, 1, Wait::TimeLimit).await;
        let client = shop.peers[0].client();
        scene.world.network().machines[0].is_frozen = true;
        shop.sell(100, ms(400)).await;
        let calls = count_script_calls(&scene, &shop.peers[0]);
        let lock = client.lock("a").unwrap().max_wait(ms(10));
        let semaphore = client.semaphore("b", 2).unwrap().max_wait(Duration::ZERO);
        let all = client.all(["c", "d"]).unwrap().max_wait(ms(10));
        let slot = Slot::named("slot", std::time::Duration::from_hours(7 * 24)).unwrap();
        let (single, free, permit, multi, once) = tokio::join!(
            biased;
            lock.acquire(),
            lock.wait_until_free(),
            semaphore.acquire(),
            all.acquire(),
            Box::pin(lock.once(&slot, async |_| Ok::<(), ()>(())))
        );
        for error in [single.err(), free.err(), permit.err(), multi.err(), once.err()].map(Option::unwrap) {
            assert_eq!(error.kind(), ErrorKind::TimedOut);
            assert!(
                error.to_string().contains("is overloaded") && !error.may_have_changed_server(),
                "{error:?}"
            );
        }
        assert_eq!(calls.load(Relaxed), 0);
    });
}

#[test]
fn waiting_for_room_uses_up_no_lease() {
    Scene::run(Layout::Standalone, async |scene| {
        let shop = Shop::open(&scene, 1, Wait::TimeLimit).await;
        scene.world.network().machines[0].is_frozen = true;
        shop.sell(100, ms(400)).await;
        let lock = shop.peers[0].client().lock("a").unwrap().fixed(SECOND * 5).unwrap();
        let resume = async {
            sleep(SECOND).await;
            scene.world.network().machines[0].is_frozen = false;
        };
        let (guard, ()) = tokio::join!(biased; hold(&lock), resume);
        // The client keeps a tenth of the lease and its margin in reserve.
        assert!(guard.remaining() > ms(4_400), "{:?}", guard.remaining());
    });
}

#[test]
fn closing_ends_the_calls_that_wait_for_room() {
    Scene::run(Layout::Standalone, async |scene| {
        let shop = Shop::open(&scene, 1, Wait::TimeLimit).await;
        let client = shop.peers[0].client();
        scene.world.network().machines[0].is_frozen = true;
        shop.sell(100, ms(400)).await;
        let lock = client.lock("a").unwrap();
        let (result, ()) = tokio::join!(biased; timeout(ms(1), lock.acquire()), client.close_within(SECOND));
        assert_eq!(result.unwrap().unwrap_err().kind(), ErrorKind::Closed);
    });
}

#[test]
fn the_other_shards_keep_their_rate_beside_a_stalled_one() {
    Scene::run(Layout::Cluster, async |scene| {
        let shop = Shop::open(&scene, 1, Wait::Timeout).await;
        let [stalled, healthy] = [0, 1]
            .map(|shard| (0..100).find(|tag| scene.deployment.shard_of(&format!("{tag}")) == shard).unwrap());
        let name = |order| format!("{{{}}}{order}", if order % 2 == 0 { stalled } else { healthy });
        shop.sell_with(1_000, ms(200), name).await;
        scene.world.network().machines[scene.deployment.primaries()[0]].is_frozen = true;
        for _ in 0..3 {
            assert!(shop.sell_with(1_000, SECOND, name).await >= 499.0);
        }
    });
}

#[test]
fn a_quorum_keeps_its_rate_beside_a_stalled_server() {
    // Server 0 is the leader, whose reply each call awaits until its timeout.
    for (stalled, delay) in test_size::sample([(2, Duration::ZERO), (0, SECOND * 3)], 2) {
        Scene::run(Layout::Quorum(3), async |scene| {
            let shop = Shop::open(&scene, 1, Wait::Never).await;
            shop.sell(200, ms(200)).await;
            scene.world.network().machines[stalled].is_frozen = true;
            shop.sell(200, delay).await;
            for _ in 0..3 {
                let rate = shop.sell(200, SECOND).await;
                assert!(rate >= 199.0, "{rate} orders a second beside server {stalled}");
            }
            assert!(shop.errors.lock().is_empty(), "{:?}", shop.errors.lock()[0]);
        });
    }
}

#[test]
fn an_outage_is_logged_once_for_all_calls() {
    Scene::run(Layout::Standalone, async |mut scene| {
        let process = Process::start(&scene.world, "shop", 1.0);
        let client = scene.deployment.builder().connect_in(process.environment(true)).await.unwrap();
        let orders = futures_util::future::join_all((0..100).map(|order| {
            let lock = client.lock(&format!("order:{order}")).unwrap();
            async move { release(lock.acquire().await.unwrap()).await }
        }));
        tokio::join!(biased; scene.deployment.restart(0, SECOND * 5, false), orders);
        assert_eq!(Trace::current().count("the server is unavailable"), 1);
    });
}
