//! Which call gets a delegate's grant, and on what terms.

use futures_util::FutureExt as _;

use super::*;

/// Returns a client that has a crowd with no calls, and another client's hold of its lock.
async fn crowd(scene: &Scene) -> (Peer, Guard) {
    let peers = peers(scene, 2).await;
    let holder = hold(&peers[0].client().lock(NAME).unwrap()).await;
    overload(&peers[1].client().lock(NAME).unwrap()).await;
    SALE.run(&peers[1..], ms(10), &Arc::default()).await;
    sleep(ms(200)).await;
    assert_eq!(waiters(&peers[0]).await, 1);
    (peers[1].clone(), holder)
}

#[test]
fn calls_are_served_oldest_first_each_with_its_own_token_and_label() {
    Scene::run(Layout::Standalone, async |scene| {
        let (peer, holder) = crowd(&scene).await;
        let tokens = Mutex::new(Vec::new());
        let call = async |index: usize| {
            let lock = peer.client().lock(NAME).unwrap().label(&format!("call {index}")).unwrap();
            let guard = lock.acquire().await.unwrap();
            sleep(ms(150)).await;
            let seen = lock.inspect().await.unwrap();
            assert_eq!(seen.held().unwrap().holder().label(), Some(&*format!("call {index}")));
            tokens.lock().push((index, guard.token().sequence()));
        };
        tokio::join!(biased; call(0), call(1), call(2), release(holder));
        let tokens = tokens.into_inner();
        assert!(tokens.windows(2).all(|pair| pair[0].0 < pair[1].0 && pair[0].1 < pair[1].1), "{tokens:?}");
    });
}

#[test]
fn a_call_with_another_lease_joins_the_queue_itself() {
    Scene::run(Layout::Standalone, async |scene| {
        let (peer, holder) = crowd(&scene).await;
        let lock = peer.client().lock(NAME).unwrap().fixed(SECOND).unwrap();
        let (guard, ()) = tokio::join!(biased; lock.acquire(), async {
            sleep(ms(10)).await;
            assert_eq!(waiters(&peer).await, 2);
            release(holder).await;
        });
        assert!(guard.unwrap().remaining() < SECOND);
    });
}

#[test]
fn a_call_without_a_limit_is_served_among_dropped_ones() {
    Scene::run(Layout::Standalone, async |scene| {
        let peers = peers(&scene, 1).await;
        let lock = peers[0].client().lock(NAME).unwrap();
        let call = async { timeout(SALE.limit * 2, lock.acquire()).await };
        drop(
            Sale { wait: Wait::Timeout, ..SALE }
                .during(&peers, &Arc::default(), call)
                .await
                .unwrap()
                .unwrap(),
        );
    });
}

#[test]
fn a_grant_that_no_call_wants_is_released_at_once() {
    Scene::run(Layout::Standalone, async |scene| {
        let (_peer, holder) = crowd(&scene).await;
        release(holder).await;
        sleep(ms(3)).await;
        scene.assert_clean(&[NAME]);
    });
}

#[test]
fn a_grant_lapses_if_its_call_is_not_polled() {
    Scene::run(Layout::Standalone, async |scene| {
        let (peer, holder) = crowd(&scene).await;
        let lock = peer.client().lock(NAME).unwrap();
        let mut unpolled = Box::pin(lock.acquire());
        assert!((&mut unpolled).now_or_never().is_none());
        release(holder).await;
        sleep(CROWD_LIFETIME).await;
        scene.assert_clean(&[NAME]);
        release(unpolled.await.unwrap()).await;
    });
}

#[test]
fn spawned_work_is_served_while_the_client_closes() {
    Scene::run(Layout::Standalone, async |scene| {
        let (peer, holder) = crowd(&scene).await;
        let [outer, lock] = ["outer", NAME].map(|name| peer.client().lock(name).unwrap());
        let inner = lock.clone();
        let work = outer.run_spawned(async move |_| inner.acquire().await.map(drop));
        let close = async {
            sleep(ms(20)).await;
            tokio::join!(biased; peer.client().close_within(SECOND * 5), async {
                sleep(ms(20)).await;
                release(holder).await;
            })
        };
        let (work, other, _) = tokio::join!(biased; work, lock.acquire(), close);
        work.unwrap().output.unwrap();
        assert_eq!(other.unwrap_err().kind(), ErrorKind::Closed);
        scene.assert_clean(&[NAME]);
    });
}

#[test]
fn a_dropped_client_leaves_no_delegate() {
    Scene::run(Layout::Standalone, async |scene| {
        let (peer, holder) = crowd(&scene).await;
        drop(peer);
        sleep(ms(10)).await;
        let seen = scene.peer("other", scene.deployment.builder()).await;
        assert_eq!(waiters(&seen).await, 0);
        drop(holder);
    });
}
