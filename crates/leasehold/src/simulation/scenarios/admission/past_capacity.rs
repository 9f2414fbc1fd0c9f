//! Calls keep arriving faster than the server can answer them.

use tokio::time::Instant;

use super::*;
use crate::base::test_size;
use crate::simulation::engine::rig::{hold, release};
use crate::{ErrorKind, Schedule, Slot};

const FIVEFOLD: u32 = CAPACITY * 5;

/// Runs `test` while one client has `FIVEFOLD` orders a second, once the first of them have given up.
async fn during_overload<T>(shop: &Shop, test: impl Future<Output = T>) -> T {
    shop.sell(FIVEFOLD, SECOND + ms(200)).await;
    tokio::select! {
        biased;
        output = test => output,
        _ = shop.sell(FIVEFOLD, SECOND * 10) => panic!("the test did not end during the overload"),
    }
}

#[test]
fn an_overloaded_service_keeps_finishing_work() {
    let cases =
        [(Wait::Timeout, FIVEFOLD, 1), (Wait::TimeLimit, CAPACITY * 3, 4), (Wait::Never, CAPACITY * 3, 2)];
    for (wait, rate, seconds) in test_size::sample(cases, 3) {
        Scene::run(Layout::Standalone, async |scene| {
            slow_down_servers(&scene);
            let shop = Shop::open(&scene, 2, wait).await;
            shop.sell(rate, SECOND * 2).await;
            for second in 0..seconds {
                let finished = shop.sell(rate, SECOND).await;
                assert!(
                    finished >= f64::from(CAPACITY) * 0.9,
                    "{wait:?}: {finished} orders in second {second}"
                );
            }
            for error in shop.errors.lock().iter() {
                assert_eq!(error.kind(), ErrorKind::TimedOut, "{error:?}");
            }
        });
    }
}

/// On one shard of a cluster, each hold needs a third script, which has the replica acknowledge it.
#[test]
fn new_calls_do_not_starve_the_holds_that_wait_for_a_replica() {
    Scene::run(Layout::Cluster, async |scene| {
        slow_down_servers(&scene);
        let shop = Shop::open(&scene, 4, Wait::Timeout).await;
        let name = |order| name_on_first_shard(&scene, order);
        shop.sell_with(CAPACITY * 2, SECOND * 2, name).await;
        let finished = shop.sell_with(CAPACITY * 2, SECOND * 3, name).await;
        assert!(finished >= f64::from(CAPACITY) / 2.0, "{finished} orders a second");
    });
}

#[test]
fn other_work_of_an_overloaded_client_is_still_served() {
    Scene::run(Layout::Standalone, async |scene| {
        slow_down_servers(&scene);
        let shop = Shop::open(&scene, 1, Wait::Timeout).await;
        let client = shop.peers[0].client();
        let leader = scene.peer("leader", scene.deployment.builder()).await;
        let election = |peer: &Peer| peer.client().election("leader").unwrap().renewed(SECOND * 2).unwrap();
        let leadership = election(&leader).campaign("old").await.unwrap();

        let standby = async {
            leader.process.kill();
            drop(election(&shop.peers[0]).campaign("new").await.unwrap());
        };
        let scheduled_job = async {
            let slot = Slot::cron(Schedule::new("* * * * *", "UTC").unwrap());
            let once = client.lock("report").unwrap().once(&slot, async |_| Ok::<(), ()>(())).await;
            assert!(matches!(once, Ok(crate::Once::Ran(_))), "{once:?}");
        };
        let multi_lock = async { drop(client.all(["a", "b"]).unwrap().acquire().await.unwrap()) };
        let nested = async {
            let outer = client.lock("outer").unwrap();
            let inner = async |_| {
                let started = Instant::now();
                for _ in 0..5 {
                    release(hold(&client.lock("inner").unwrap()).await).await;
                }
                started.elapsed()
            };
            let took = outer.run(inner).await.unwrap().output;
            assert!(took < ms(600), "five nested holds took {took:?}");
        };
        let short_lease = async {
            let guard = hold(&client.lock("short").unwrap().renewed(ms(200)).unwrap()).await;
            sleep(SECOND).await;
            release(guard).await;
        };
        let all = async { tokio::join!(biased; standby, scheduled_job, multi_lock, nested, short_lease) };
        during_overload(&shop, Box::pin(all)).await;
        drop(leadership);
    });
}

#[test]
fn a_hot_name_does_not_starve_the_other_names() {
    Scene::run(Layout::Standalone, async |scene| {
        slow_down_servers(&scene);
        let shop = Shop::open(&scene, 1, Wait::Never).await;
        let client = shop.peers[0].client();
        let hot = async {
            shop.sell_with(FIVEFOLD, SECOND * 3, |_| "hot".to_owned()).await;
        };
        let other = async {
            sleep(SECOND * 2).await;
            for order in 0..5 {
                let lock = client.lock(&format!("order:{order}")).unwrap();
                release(timeout(ms(100), hold(&lock)).await.unwrap()).await;
            }
        };
        tokio::join!(biased; hot, other);
    });
}
