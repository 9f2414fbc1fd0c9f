//! The warning about a call that the same holds have blocked for a minute.

use std::pin::pin;

use futures_util::future::join;

use super::*;
use crate::simulation::scenarios::scene::{Peer, Scene};
use crate::simulation::world::Trace;
use crate::{AnyClient, Client};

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

fn with_each_backend(test: impl AsyncFn(Client)) {
    Scene::run(Layout::Standalone, async |scene| test(peer(&scene).await.client().clone()).await);
    #[cfg(feature = "memory")]
    Scene::run(Layout::Standalone, async |_| test(crate::memory::Store::new().client()).await);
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
fn only_a_holder_of_this_library_is_reported() {
    Rig::run(async |rig| {
        let lock = |name| rig.client.lock(name).unwrap();
        rig.admin(&["SET", "a", "another library", "PX", "600000"]);
        let reserved = lock("reserved").min_hold(MINUTE * 10).unwrap();
        release(hold(&reserved).await).await;
        let calls = [&rig.lock, &reserved].map(|lock| rig.spawn(lock));
        blocked_for(DUE, futures_util::future::select_all(calls)).await;
        assert_eq!(warnings(), 0);
    });
}

/// Returns handles that compete for `size` holds of each kind of shared primitive: for the holders, and for a waiter.
fn shared_handles(client: &Client, size: u64) -> [(Lock, Lock); 3] {
    let lock = |name| client.lock(name).unwrap();
    let permit = permits(&lock("permit"), 1, size);
    let number = permits(&lock("number"), 1, size)
        .with(|spec| spec.keys = spec.keys.clone().of_kind(Kind::NumberedPermits));
    let reader = shared(&lock("rw"), Share::READER);
    [(permit.clone(), permit), (number.clone(), number), (reader, shared(&lock("rw"), Share::WRITER))]
}

#[test]
fn a_call_for_a_share_names_the_oldest_of_the_holds_that_block_it() {
    with_each_backend(async |client| {
        for (size, text) in
            [(1, "holder: the lock is held by oldest ("), (3, "3 holds: the oldest is held by oldest (")]
        {
            for (holder, waiter) in shared_handles(&client, size) {
                let before = (warnings(), Trace::current().count(text));
                let mut guards = vec![hold(&holder.clone().label("oldest").unwrap()).await];
                for _ in 1..size {
                    // The holds are renewed at different times, so they take turns to expire first.
                    sleep(SECOND * 3).await;
                    guards.push(hold(&holder).await);
                }
                blocked_for(MINUTE * 2, waiter.acquire()).await;
                assert_eq!(
                    (warnings(), Trace::current().count(text)),
                    (before.0 + 1, before.1 + 1),
                    "{holder:?}"
                );
                join_all(guards.into_iter().map(release)).await;
            }
        }
    });
}

#[test]
fn a_reader_warns_of_the_writer_that_blocks_it() {
    Rig::run(async |rig| {
        let _writer = hold(&shared(&rig.lock, Share::WRITER)).await;
        blocked_for(DUE, shared(&rig.lock, Share::READER).acquire()).await;
        assert_eq!(warnings(), 1);
    });
}

#[test]
fn a_long_queue_for_a_busy_semaphore_causes_no_warning_even_beside_a_long_hold() {
    with_each_backend(async |client| {
        let permit = permits(&client.lock("a").unwrap(), 1, 3);
        let _long = hold(&permit).await;
        let started = Instant::now();
        let work = async || {
            let _guard = permit.acquire().await.unwrap();
            sleep(SECOND * 20).await;
        };
        join_all((0..20).map(|_| work())).await;
        assert!(started.elapsed() > MINUTE * 3);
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
