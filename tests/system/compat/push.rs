//! Push messages between versions, and waiters that poll instead.

use std::time::Duration;

use leasehold::{Evicted, Guard, LostReason, Outcome};
use leasehold_testkit::Server;
use leasehold_tests::acquire_free;
use leasehold_tests::inspector::Inspector;

use crate::compat::old::{AcquireResult, CLAIM, Message, OldClient, Resource};
use crate::compat::{Pair, finish, join, spawn_waiter};

/// Checks that a release by the old client wakes `waiter` with a message.
///
/// A waiter that ignored the message would still acquire at its next check, 30 s later. The grant expires after
/// 5 s, so that hold would have another token than the message.
async fn assert_woken_by_push(
    server: &Server,
    old: &mut OldClient,
    resource: &Resource,
    waiter: impl Future<Output = Guard> + Send + 'static,
) {
    let (holder, _) = old.acquire(resource).await;
    let waiter = spawn_waiter(old, resource, waiter).await;
    Inspector::on(server).await.wait_until_subscribed(&resource.name).await;
    // The scripts do not count a pattern subscription as a subscriber.
    let mut observer = server.admin().await;
    observer.call(&["PSUBSCRIBE", "*"]).await;

    assert!(old.release(&holder).await);
    let message = Message::parse(&finish("a message to the new client", observer.next()).await.texts()[3]);
    let guard = join(waiter).await;
    assert_eq!((guard.owner_id(), guard.token().sequence()), (message.owner, message.token));
    guard.confirm().await.unwrap();
    assert_eq!(old.try_acquire(resource).await, AcquireResult::Busy);
}

#[tokio::test]
async fn old_release_wakes_new_lock_waiter() {
    Pair::per_release(async |Pair { mut old, new, server }| {
        let lock = new.lock("job").unwrap();
        let waiter = async move { lock.acquire().await.unwrap() };
        assert_woken_by_push(&server, &mut old, &Resource::lock("job"), waiter).await;
    })
    .await;
}

#[tokio::test]
async fn old_release_wakes_new_shared_waiters() {
    Pair::per_release(async |Pair { mut old, new, server }| {
        let lock = new.rw_lock("rw").unwrap();
        let waiter = async move { lock.read().await.unwrap() };
        assert_woken_by_push(&server, &mut old, &Resource::writer("rw"), waiter).await;

        let semaphore = new.semaphore("pool", 1).unwrap();
        let waiter = async move { semaphore.acquire().await.unwrap() };
        assert_woken_by_push(&server, &mut old, &Resource::permits("pool", 1, 1), waiter).await;
    })
    .await;
}

#[tokio::test]
async fn new_release_notifies_old_lock_waiter() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        // The name's length in the message counts bytes, and the name may contain spaces.
        let name = "nightly café job";
        let job = Resource::lock(name);
        let guard = acquire_free(&new.lock(name).unwrap()).await;
        let waiter = old.enqueue(&job).await;
        let before = old.time().await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);

        let message = old.message().await;
        assert_eq!((&*message.kind, &message.owner, message.key), ("g", &waiter.id, old.key(&job)));
        // The old client starts work before it claims, with a deadline computed from these two fields.
        assert!((before..=old.time().await).contains(&message.time));
        assert_eq!(message.ttl_ms.to_string(), CLAIM);
        assert_eq!(old.claim(&waiter).await, Some(message.token));
    })
    .await;
}

#[tokio::test]
async fn new_release_notifies_old_readers_in_one_message() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let read = Resource::reader("rw");
        let guard = new.rw_lock("rw").unwrap().write().await.unwrap();
        let first = old.enqueue(&read).await;
        let second = old.enqueue(&read).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);

        let message = old.message().await;
        assert_eq!((&*message.kind, &message.owner, message.key), ("gr", &first.id, old.key(&read)));
        assert_eq!(old.claim(&first).await, Some(message.token));
        let token = old.claim(&second).await.unwrap();
        assert_eq!(message.more, [(second.id, token)]);
    })
    .await;
}

#[tokio::test]
async fn new_release_notifies_old_waiter_of_minimum_hold_time() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let job = Resource::lock("job");
        let guard = acquire_free(&new.lock("job").unwrap().min_hold(Duration::from_secs(600)).unwrap()).await;
        let waiter = old.enqueue(&job).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);

        let message = old.message().await;
        assert_eq!((&*message.kind, message.owner, message.key), ("r", waiter.id, old.key(&job)));
        assert!((300_000..=600_000).contains(&message.ttl_ms), "{}", message.ttl_ms);
    })
    .await;
}

#[tokio::test]
async fn forced_release_reaches_holder_of_the_other_version() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let (job, lock) = (Resource::lock("job"), new.lock("job").unwrap());
        let (owner, token) = old.acquire(&job).await;
        assert_eq!(lock.force_release(&lock.inspect().await.unwrap()).await.unwrap(), Evicted::Freed);
        let message = old.message().await;
        assert_eq!((&*message.kind, message.owner, message.token), ("e", owner.id, token));
        assert_eq!(message.key, old.key(&job));

        let guard = acquire_free(&lock).await;
        let holder = old.inspect(&job).await.holders.remove(0);
        assert!(old.force_release(&job, &holder).await);
        let reason = finish("the loss", guard.lost()).await;
        assert!(matches!(reason, LostReason::Taken | LostReason::Gone), "{reason:?}");
    })
    .await;
}

#[tokio::test]
async fn polling_old_waiter_finds_new_grant() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        old.disable_push();
        let guard = acquire_free(&new.lock("job").unwrap()).await;
        let waiter = old.enqueue(&Resource::lock("job")).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        let token = old.inspect(&Resource::lock("job")).await.holders[0].token;
        assert_eq!(old.take(&waiter, "wait").await, AcquireResult::Held(token));

        // A barrier leaves no hold behind, so the waiter depends on the mailbox entry.
        let waiter = old.enqueue(&Resource::barrier("start", 2)).await;
        finish("the barrier to open", new.barrier("start", 2).unwrap().wait()).await.unwrap();
        assert_eq!(old.take(&waiter, "wait").await, AcquireResult::Held(0));
    })
    .await;
}

#[tokio::test]
async fn polling_new_waiter_finds_old_grant() {
    Pair::per_release(async |Pair { mut old, server, .. }| {
        let new = leasehold_tests::client_builder(&server).without_push().connect().await.unwrap();
        let (job, lock) = (Resource::lock("job"), new.lock("job").unwrap());
        let (holder, token) = old.acquire(&job).await;
        let waiter = spawn_waiter(&mut old, &job, async move { lock.acquire().await.unwrap() }).await;
        assert!(old.release(&holder).await);
        assert!(join(waiter).await.token().sequence() > token);

        let (start, barrier) = (Resource::barrier("start", 2), new.barrier("start", 2).unwrap());
        let waiter = spawn_waiter(&mut old, &start, async move { barrier.wait().await.unwrap() }).await;
        let last = old.owner(&start);
        old.take(&last, "wait").await;
        join(waiter).await;
        assert_eq!(old.take(&last, "wait").await, AcquireResult::Held(0));
    })
    .await;
}
