//! When a queue keeps its order and its count of waiters, and when a client switches to delegates.

use super::*;

#[test]
fn a_long_queue_in_which_nobody_gives_up_is_served_in_order() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 2).await;
        let holder = hold(&peers[0].client().lock(NAME).unwrap()).await;
        let served = Arc::<Mutex<Vec<usize>>>::default();
        for index in 0..200 {
            let peer = &peers[index % 2];
            let lock = peer.client().lock(NAME).unwrap();
            let served = served.clone();
            peer.process.spawn(async move {
                let _guard = lock.acquire().await.unwrap();
                served.lock().push(index);
            });
            sleep(ms(5)).await;
        }
        assert_eq!(waiters(&peers[0]).await, 200);
        release(holder).await;
        sleep(SECOND).await;
        assert!(served.lock().iter().copied().eq(0..200), "{:?}", served.lock());
    });
}

#[test]
fn a_short_queue_in_which_many_give_up_has_all_its_waiters() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 1).await;
        let length = Sale { rate: 400, ..SALE }.during(&peers, &Arc::default(), waiters(&peers[0])).await;
        assert!((39..=41).contains(&length), "{length} waiters");
    });
}

#[test]
fn a_load_that_keeps_crossing_the_threshold_keeps_the_lock_busy() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 2).await;
        let sale = Sale { rate: 5_000, limit: ms(200), hold_time: ms(48), ..SALE };
        let results = Arc::default();
        for _ in 0..2 {
            // The crowd forms after about 400 ms, and the calls that have queued by then give up 200 ms later.
            let heavy = sale.count_holds(&peers, ms(650), &results).await;
            assert!(waiters(&peers[0]).await <= 2);
            let mild = Sale { rate: 100, ..sale }.count_holds(&peers, SECOND * 6, &results).await;
            assert!(waiters(&peers[0]).await >= 18, "the calls have not returned to the server's queue");
            assert!(heavy >= 12 && mild >= 118, "{heavy} and {mild} holds");
        }
        finish(&scene, &results).await;
    });
}

#[test]
fn a_crowd_that_leaves_does_not_delay_the_release_of_a_hold() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 1).await;
        let [lock, job] = [NAME, "job"].map(|name| peers[0].client().lock(name).unwrap());
        let _holder = hold(&lock).await;
        release(hold(&job).await).await;
        let guard = hold(&job).await;
        scene.world.network().latency = 10..=10;
        let _ = timeout(ms(500), futures_util::future::join_all((0..2_500).map(|_| lock.acquire()))).await;
        drop(guard);
        sleep(ms(15)).await;
        scene.assert_clean(&["job"]);
    });
}

#[test]
fn the_calls_that_outlast_a_crowd_keep_their_order_and_precede_new_calls() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 1).await;
        let lock = peers[0].client().lock(NAME).unwrap();
        let holder = hold(&lock).await;
        overload(&lock).await;
        let served = Arc::<Mutex<Vec<usize>>>::default();
        for index in 0..10 {
            let (lock, served) = (lock.clone(), served.clone());
            peers[0].process.spawn(async move {
                let _guard = lock.acquire().await.unwrap();
                served.lock().push(index);
            });
            sleep(if index == 7 { CROWD_LIFETIME } else { ms(30) }).await;
        }
        assert_eq!(waiters(&peers[0]).await, 10);
        release(holder).await;
        sleep(SECOND).await;
        assert!(served.lock().iter().copied().eq(0..10), "{:?}", served.lock());
    });
}

#[test]
fn a_delegate_without_calls_leaves_the_queue_after_a_second() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 1).await;
        let lock = peers[0].client().lock(NAME).unwrap();
        let _holder = hold(&lock).await;
        overload(&lock).await;
        lock.max_wait(SALE.limit).acquire().await.unwrap_err();
        assert_eq!(waiters(&peers[0]).await, 1);
        sleep(ms(1_050)).await;
        assert_eq!(waiters(&peers[0]).await, 0);
    });
}
