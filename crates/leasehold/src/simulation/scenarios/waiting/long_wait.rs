//! The warning about a call that one hold has blocked for a minute.

use std::pin::pin;

use futures_util::future::join;

use super::*;
use crate::AnyClient;
use crate::simulation::scenarios::scene::{Peer, Scene};
use crate::simulation::world::Trace;

const MINUTE: Duration = Duration::from_secs(60);
/// A minute, and the longest time until the next recheck.
const DUE: Duration = Duration::from_secs(91);

fn warnings() -> usize {
    Trace::current().count("waited over a minute")
}

async fn peer(scene: &Scene) -> Peer {
    scene.peer("peer", scene.deployment.builder()).await
}

fn lock_of(client: &AnyClient) -> Lock {
    client.lock("a").unwrap()
}

/// Runs `test` with a handle to a lock that another client holds.
fn behind_a_holder(test: impl AsyncFn(Lock)) {
    Scene::run(Layout::Standalone, async |scene| {
        let holder = peer(&scene).await;
        let waiter = peer(&scene).await;
        let _guard = hold(&lock_of(&holder.any)).await;
        test(lock_of(&waiter.any)).await;
    });
}

/// Polls a call that must not end for `time`.
async fn blocked_for(time: Duration, call: impl Future) {
    assert!(timeout(time, Box::pin(call)).await.is_err());
}

#[test]
fn a_client_warns_once_for_each_hold() {
    for is_quorum in [false, true] {
        Scene::run(if is_quorum { Layout::Quorum(3) } else { Layout::Standalone }, async |scene| {
            let peer = if is_quorum {
                scene.quorum_peer("peer", scene.deployment.quorum_builder()).await
            } else {
                peer(&scene).await
            };
            let lock = lock_of(&peer.any);
            let first = lock.acquire().await.unwrap();
            // This keeps the guard of the second hold.
            let mut calls = join_all((0..3).map(|_| lock.acquire()));
            blocked_for(SECOND * 59, &mut calls).await;
            assert_eq!(warnings(), 0);
            blocked_for(SECOND * 32, &mut calls).await;
            assert_eq!(warnings(), 1);
            blocked_for(MINUTE * 3, &mut calls).await;
            drop(first);
            blocked_for(SECOND * 59, &mut calls).await;
            assert_eq!(warnings(), 1);
            blocked_for(MINUTE * 3, &mut calls).await;
            assert_eq!(warnings(), 2);
        });
    }
}

#[test]
fn a_repeated_call_does_not_warn_of_the_same_hold_again() {
    behind_a_holder(async |lock| {
        for _ in 0..3 {
            blocked_for(DUE, lock.acquire()).await;
            assert_eq!(warnings(), 1);
        }
    });
}

#[test]
fn a_call_behind_silent_ones_warns_after_its_own_minute() {
    behind_a_holder(async |lock| {
        let limited = lock.max_wait(MINUTE * 60);
        let observed = lock.clone().on_wait(|_| {});
        let mut silent =
            Box::pin(async { join!(limited.acquire(), observed.acquire(), lock.wait_until_free()) });
        blocked_for(MINUTE * 3, &mut silent).await;
        let mut all = pin!(join(silent, lock.acquire()));
        blocked_for(SECOND * 59, &mut all).await;
        assert_eq!(warnings(), 0);
        blocked_for(SECOND * 32, &mut all).await;
        assert_eq!(warnings(), 1);
    });
}

#[test]
fn a_call_that_is_not_polled_leaves_the_warning_to_the_next() {
    Rig::run(async |rig| {
        let _holder = rig.holder(LEASE).await;
        let mut unpolled = pin!(rig.lock.acquire());
        blocked_for(SECOND, &mut unpolled).await;
        let _waiter = rig.spawn(&rig.lock);
        sleep(DUE).await;
        assert_eq!(warnings(), 1);
    });
}

#[test]
fn the_rate_limit_delays_warnings_but_loses_none() {
    Scene::run(Layout::Standalone, async |scene| {
        let holder = peer(&scene).await;
        let waiter = peer(&scene).await;
        let mut guards = Vec::new();
        for name in (0..20).map(|number| number.to_string()) {
            guards.push(hold(&holder.any.lock(&name).unwrap()).await);
            let lock = waiter.any.lock(&name).unwrap();
            waiter.process.spawn(async move { drop(lock.acquire().await) });
        }
        sleep(DUE).await;
        assert_eq!(warnings(), 8);
        sleep(DUE * 3).await;
        assert_eq!(warnings(), 20);
    });
}

#[test]
fn a_long_wait_does_not_use_up_the_warning_about_a_tasks_own_lock() {
    Rig::run(async |rig| {
        let _guard = hold(&rig.lock).await;
        let _waiter = rig.spawn(&rig.lock);
        sleep(DUE).await;
        assert_eq!(warnings(), 1);
        blocked_for(SECOND, rig.lock.acquire()).await;
        assert_eq!(Trace::current().count("waiting for a lock that it acquired"), 1);
    });
}

#[test]
fn only_this_librarys_holder_of_an_exclusive_lock_is_reported() {
    Rig::run(async |rig| {
        let lock = |name| rig.client.lock(name).unwrap();
        rig.admin(&["SET", "a", "another library", "PX", "600000"]);
        let reserved = lock("reserved").min_hold(MINUTE * 10).unwrap();
        release(hold(&reserved).await).await;
        let writer = shared(&lock("writer"), Share::WRITER);
        let permit = permits(&lock("permit"), 1, 1);
        let _guards = (hold(&writer).await, hold(&permit).await);
        let calls = [&rig.lock, &reserved, &writer, &permit].map(|lock| rig.spawn(lock));
        blocked_for(DUE, futures_util::future::select_all(calls)).await;
        assert_eq!(warnings(), 0);
    });
}

#[test]
fn an_outage_adds_no_warning() {
    Rig::run(async |rig| {
        let _holder = rig.holder(LEASE).await;
        let waiter = rig.queue(&rig.lock).await;
        rig.plan("wait", repeat(Ignore));
        blocked_for(DUE, waiter).await;
        assert_eq!(warnings(), 0);
    });
}
