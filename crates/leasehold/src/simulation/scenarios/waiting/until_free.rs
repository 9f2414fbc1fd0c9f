//! Callers of `wait_until_free`, which pass without a hold.

use tokio::sync::oneshot;

use super::both_backends::on_both;
use super::*;
use crate::Error;
use crate::simulation::world::{Deployment, Process, World};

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

#[test]
fn callers_pass_together_on_a_quorum() {
    World::run(0, async |world| {
        let deployment = Deployment::start(&world, Layout::Quorum(3));
        let builder = deployment.quorum_builder().settle(Duration::ZERO);
        let process = Process::start(&world, "client", 1.0);
        let client = builder.connect_in(process.environment(true)).await.unwrap();
        let lock = client.lock("a").unwrap();
        let holder = hold(&lock).await;
        let mut observers = Box::pin(try_join_all((0..100).map(|_| lock.wait_until_free())));
        timeout(SECOND, &mut observers).await.unwrap_err();
        release(holder).await;
        timeout(PROMPT * 3, observers).await.unwrap().unwrap();
        sleep(SECOND).await;
        assert_eq!(deployment.leftovers(&["a"]), [""; 0]);
    });
}
