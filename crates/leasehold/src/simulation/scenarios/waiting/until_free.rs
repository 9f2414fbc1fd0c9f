//! Callers of `wait_until_free`, which pass without a hold.

use tokio::sync::oneshot;

use super::both_backends::on_both;
use super::*;
use crate::Error;

type Observer = oneshot::Receiver<Result<(), Error>>;

/// Starts `count` calls of `wait_until_free`, on `locks` in rotation, and lets them join the queue.
async fn observe(rig: &Rig, locks: &[Lock], count: usize) -> Vec<Observer> {
    let spawn = |lock: Lock| {
        let (sender, observer) = oneshot::channel();
        rig.process.spawn(async move { drop(sender.send(lock.wait_until_free().await)) });
        observer
    };
    let observers = locks.iter().cloned().cycle().take(count).map(spawn).collect();
    sleep(ms(100)).await;
    observers
}

async fn assert_pass_within(limit: Duration, observers: Vec<Observer>) {
    for result in timeout(limit, join_all(observers)).await.expect("all callers should have passed") {
        result.unwrap().unwrap();
    }
}

#[test]
fn adjacent_callers_pass_together_with_or_without_a_limit() {
    on_both(async |rig, fleet| {
        let [holding, one, other] = fleet.locks;
        let holder = hold(&holding).await;
        let locks = [one.max_wait(SECOND), one, other.max_wait(SECOND), other, holding];
        let observers = observe(&rig, &locks, 600).await;
        release(holder).await;
        assert_pass_within(PROMPT, observers).await;
        assert!(locks[0].inspect().await.unwrap().is_free());
        assert_clean(&rig);
    });
}

#[test]
fn a_caller_passes_only_when_the_earlier_waiters_are_done() {
    on_both(async |rig, fleet| {
        let holder = hold(&fleet.locks[0]).await;
        let earlier = observe(&rig, &fleet.locks, 6).await;
        let waiter = queue_up(&rig, &fleet.locks[1..], 1).await.remove(0);
        let later = observe(&rig, &fleet.locks, 6).await;

        release(holder).await;
        assert_pass_within(PROMPT, earlier).await;
        let holder = ends_within(PROMPT, waiter).await.unwrap();
        // Long enough for every client to recheck.
        sleep(LEASE * 2).await;
        assert!(later.iter().all(Observer::is_empty));

        release(holder).await;
        assert_pass_within(PROMPT, later).await;
    });
}

#[test]
fn callers_pass_together_when_the_holder_crashes() {
    Rig::run(async |rig| {
        rig.dead_holder(SECOND).await;
        let observers = observe(&rig, &[rig.lock.clone(), other_lock(&rig).await], 100).await;
        assert_pass_within(SECOND, observers).await;
        assert_clean(&rig);
    });
}

/// The next waiter holds the lock when the callers reach their limit, but their turn came before.
#[test]
fn callers_that_miss_their_message_still_pass() {
    Rig::run(async |rig| {
        let holder = rig.holder(LEASE).await;
        let observers = observe(&rig, &[rig.lock.max_wait(SECOND), rig.lock.clone()], 10).await;
        let next = queue_up(&rig, &[other_lock(&rig).await], 1).await.remove(0);
        lose_pushes(&rig);
        release(holder).await;
        let _next = ends_within(PROMPT, next).await.unwrap();
        assert_pass_within(SECOND, observers).await;
    });
}

#[test]
fn callers_of_a_polling_client_pass_together() {
    Rig::run_with(Layout::Standalone, ClientBuilder::without_push, async |rig| {
        let holder = rig.holder(LEASE).await;
        let observers = observe(&rig, std::slice::from_ref(&rig.lock), 100).await;
        release(holder).await;
        // One poll is enough for all of them.
        assert_pass_within(CLAIM_TIME / 3 + PROMPT, observers).await;
        assert_eq!(rig.count("release"), 0);
        assert_clean(&rig);
    });
}

/// A hand-over skips the waiters of a client whose push connection is down, and lets a later caller pass.
#[test]
fn a_skipped_caller_stays_behind_the_earlier_waiter_of_its_client() {
    Rig::run(async |rig| {
        let holder = rig.holder(LEASE).await;
        let waiter = rig.queue(&rig.lock).await;
        let skipped = observe(&rig, std::slice::from_ref(&rig.lock), 1).await;
        let later = observe(&rig, &[other_lock(&rig).await], 1).await;
        rig.plan("subscribe", [DelayRequest(SHORT)]);
        rig.reset_push_connection();
        sleep(PROMPT).await;

        release(holder).await;
        assert_pass_within(PROMPT, later).await;
        let holder = ends_within(SECOND, waiter).await.unwrap();
        sleep(LEASE * 2).await;
        assert!(skipped[0].is_empty());
        release(holder).await;
        assert_pass_within(PROMPT, skipped).await;
    });
}

/// The lock is free, so the caller's own request makes the hand-over.
#[test]
fn a_caller_behind_a_dead_waiter_passes_a_free_lock_without_a_message() {
    Rig::run(async |rig| {
        let holder = rig.holder(LEASE).await;
        let (process, client) = rig.other().await;
        process.spawn(async move { drop(client.lock("a").unwrap().acquire().await) });
        // This call makes the client subscribe.
        assert_eq!(rig.lock.max_wait(SHORT).wait_until_free().await.unwrap_err().kind(), ErrorKind::Busy);
        process.kill();
        sleep(PROMPT).await;
        release(holder).await;

        lose_pushes(&rig);
        timeout(PROMPT, rig.lock.max_wait(ms(1)).wait_until_free()).await.unwrap().unwrap();
    });
}

#[test]
fn callers_pass_together_on_a_quorum() {
    Rig::run_with(Layout::Quorum(3), identity, async |rig| {
        let lock = rig.quorum_lock().await;
        let holder = hold(&lock).await;
        let observers = observe(&rig, &[lock], 100).await;
        release(holder).await;
        assert_pass_within(PROMPT, observers).await;
        sleep(SECOND).await;
        assert_clean(&rig);
    });
}

/// Until its claim, the waiter has the lock only on the leader.
#[test]
fn a_try_on_a_quorum_does_not_pass_a_waiter_that_was_granted_the_lock() {
    Rig::run_with(Layout::Quorum(3), identity, async |rig| {
        let lock = rig.quorum_lock().await;
        let other = rig.quorum_lock().await;
        let holder = hold(&lock).await;
        let _waiter = rig.spawn(&other);
        sleep(SHORT).await;
        lose_pushes(&rig);
        release(holder).await;
        assert_eq!(lock.no_wait().wait_until_free().await.unwrap_err().kind(), ErrorKind::Busy);
    });
}

#[test]
fn a_silent_minority_does_not_delay_a_caller_on_a_free_quorum_lock() {
    Rig::run_with(Layout::Quorum(3), identity, async |rig| {
        let lock = rig.quorum_lock().await;
        rig.world.network().machines[2].is_frozen = true;
        for limit in [Duration::ZERO, SHORT, Duration::ZERO] {
            timeout(PROMPT, lock.max_wait(limit).wait_until_free()).await.unwrap().unwrap();
        }
    });
}

/// The record expires on the frozen server, which then lets its waiters pass.
#[test]
fn a_caller_on_a_quorum_does_not_pass_a_holder_that_only_the_leader_has_lost() {
    for (frozen_for, holder_is_newer) in [(ms(6_000), false), (ms(6_400), true), (ms(6_800), false)] {
        Rig::run_with(Layout::Quorum(3), identity, async |rig| {
            let lock = rig.quorum_lock().await;
            let other = rig.quorum_lock().await;
            let first = hold(&other).await;
            let earlier_waiter = queue_up(&rig, &[other], usize::from(holder_is_newer)).await.pop();
            let observers = observe(&rig, &[lock.max_wait(LEASE), lock], 6).await;
            let holder = if let Some(waiter) = earlier_waiter {
                release(first).await;
                ends_within(SECOND, waiter).await.unwrap()
            } else {
                first
            };
            rig.world.network().machines[0].is_frozen = true;
            sleep(frozen_for).await;
            rig.world.network().machines[0].is_frozen = false;
            sleep(SECOND * 10).await;
            assert!(holder.is_held());
            assert!(observers.iter().all(Observer::is_empty));

            release(holder).await;
            assert_pass_within(SECOND * 4, observers).await;
        });
    }
}

#[test]
fn a_caller_on_a_quorum_does_not_wait_for_a_later_holder() {
    Rig::run_with(Layout::Quorum(3), identity, async |rig| {
        let lock = rig.quorum_lock().await;
        let holder = hold(&lock).await;
        let observers = observe(&rig, std::slice::from_ref(&lock), 1).await;
        let next = queue_up(&rig, &[lock], 1).await.remove(0);
        // The caller then learns that it has passed only after the next holder has its majority.
        rig.world.network().on_push(rig.process.host, || Some(PushFault::Delayed(SHORT)));
        release(holder).await;
        let _next = ends_within(SECOND * 4, next).await.unwrap();
        assert_pass_within(SECOND * 4, observers).await;
    });
}

/// The caller's recheck makes the hand-over, and its reply arrives after the next holder has its majority.
#[test]
fn a_caller_behind_a_dead_waiter_on_a_quorum_does_not_wait_for_a_later_holder() {
    Rig::run_with(Layout::Quorum(3), identity, async |rig| {
        let lock = rig.quorum_lock().await;
        let later = rig.quorum_lock().await;
        let process = Process::start(&rig.world, "dead", 1.0);
        let dead = rig.quorum_lock_in(&process).await;
        let _holder = hold(&dead).await;
        process.spawn(async move { drop(dead.acquire().await) });
        sleep(SHORT).await;
        let observers = observe(&rig, &[lock.max_wait(SECOND)], 1).await;
        let next = queue_up(&rig, &[later], 1).await.remove(0);
        process.kill();
        // This ends the lease early, so the first recheck is the one at the caller's limit.
        for server in 0..3 {
            rig.world.network().admin(server, &["DEL", "a"]);
        }
        rig.plan("wait", [DelayReply(ms(50))]);
        let _next = ends_within(SECOND, next).await.unwrap();
        assert_pass_within(SECOND, observers).await;
    });
}

#[test]
fn a_caller_on_a_quorum_keeps_its_place_while_the_release_is_on_its_way() {
    Rig::run_with(Layout::Quorum(3), identity, async |rig| {
        let lock = rig.quorum_lock().await;
        let holder = hold(&rig.quorum_lock().await).await;
        let observers = observe(&rig, std::slice::from_ref(&lock), 1).await;
        let _next = queue_up(&rig, &[lock], 1).await;
        // The leader gets the script `release`, and the other servers get `unvote`.
        rig.plan("unvote", std::iter::repeat_n(DelayRequest(ms(20)), 2));
        release(holder).await;
        assert_pass_within(SECOND, observers).await;
    });
}

#[test]
fn callers_pass_together_if_their_client_was_reconnecting_at_the_release() {
    Rig::run(async |rig| {
        let holder = rig.holder(LEASE).await;
        let observers = observe(&rig, std::slice::from_ref(&rig.lock), 100).await;
        rig.reset_push_connection();
        release(holder).await;
        assert_pass_within(SECOND, observers).await;
    });
}

#[test]
fn the_waiters_of_a_latch_pass_together_if_their_client_was_reconnecting_when_it_opened() {
    Rig::run(async |rig| {
        let [latch, awaited] = [&rig.other().await.1, &rig.client].map(|client| client.latch("a").unwrap());
        latch.try_close(1).await.unwrap().unwrap();
        let mut waits = Box::pin(try_join_all((0..100).map(|_| awaited.wait())));
        timeout(SECOND, &mut waits).await.unwrap_err();
        rig.reset_push_connection();
        latch.count_down().await.unwrap();
        timeout(SECOND, waits).await.unwrap().unwrap();
    });
}
