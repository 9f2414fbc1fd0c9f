//! The read-write lock, the semaphore, the latch and the barrier.

use leasehold::{ErrorKind, Evicted, Outcome};
use leasehold_tests::{Limited, acquire_free};

use crate::compat::old::{AcquireResult, Resource, WRITER};
use crate::compat::snapshot::Snapshot;
use crate::compat::{HOUR, Pair, finish, join, raise, spawn_waiter};

#[tokio::test]
async fn readers_share_and_writers_exclude() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let read = Resource::reader("rw");
        let write = Resource::writer("rw");
        let lock = new.rw_lock("rw").unwrap();
        let (reader, token) = old.acquire(&read).await;
        assert!(lock.no_wait().write().await.is_busy());
        let guard = lock.no_wait().read().await.unwrap();
        guard.confirm().await.unwrap();
        assert_eq!(old.renew(&reader).await, Some(token));
        assert_eq!(lock.inspect().await.unwrap().holds().len(), 2);
        assert_eq!(old.inspect(&read).await.holders.len(), 2);
        assert!(old.release(&reader).await);
        assert_eq!(old.try_acquire(&write).await, AcquireResult::Busy);
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);

        let (writer, _) = old.acquire(&write).await;
        assert!(lock.no_wait().read().await.is_busy());
        assert!(lock.inspect().await.unwrap().is_written());
        assert!(old.release(&writer).await);

        let _guard = lock.no_wait().write().await.unwrap();
        assert_eq!(old.try_acquire(&read).await, AcquireResult::Busy);
    })
    .await;
}

#[tokio::test]
async fn queued_writer_blocks_later_readers_of_the_other_version() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let read = Resource::reader("rw");
        let write = Resource::writer("rw");
        let lock = new.rw_lock("rw").unwrap();
        let guard = lock.read().await.unwrap();
        let writer = old.enqueue(&write).await;
        assert!(lock.no_wait().read().await.is_busy());
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        assert!(old.claim(&writer).await.is_some());
        assert!(old.release(&writer).await);

        let (reader, token) = old.acquire(&read).await;
        let waiter = spawn_waiter(&mut old, &read, async move { lock.write().await.unwrap() }).await;
        assert_eq!(old.try_acquire(&read).await, AcquireResult::Busy);
        assert!(old.release(&reader).await);
        assert!(join(waiter).await.token().sequence() > token);
    })
    .await;
}

#[tokio::test]
async fn upgrade_and_downgrade_account_for_the_other_version() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let read = Resource::reader("rw");
        let lock = new.rw_lock("rw").unwrap();
        let (owner, _) = old.acquire(&Resource::writer("rw")).await;
        assert!(old.change_share(&owner, 1, 1).await);
        let guard = lock.no_wait().read().await.unwrap();
        assert_eq!(lock.inspect().await.unwrap().holds().len(), 2);
        assert!(!old.change_share(&owner, WRITER, 2).await);
        assert!(guard.try_upgrade().await.unwrap().is_err());

        assert!(old.release(&owner).await);
        assert!(guard.try_upgrade().await.unwrap().is_ok());
        assert_eq!(old.inspect(&read).await.used, WRITER);
        let waiter = old.enqueue(&read).await;
        guard.downgrade().await.unwrap();
        assert!(old.claim(&waiter).await.is_some());
    })
    .await;
}

#[tokio::test]
async fn semaphore_counts_permits_of_both_versions() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let permits = |count| Resource::permits("pool", count, 5);
        let semaphore = new.semaphore("pool", 5).unwrap();
        let (owner, token) = old.acquire(&permits(2)).await;
        assert!(semaphore.no_wait().acquire_many(4).await.is_busy());
        let guard = semaphore.no_wait().acquire_many(3).await.unwrap();
        assert_eq!(old.try_acquire(&permits(1)).await, AcquireResult::Busy);
        assert_eq!(old.inspect(&permits(1)).await.used, 5);

        let seen = semaphore.inspect().await.unwrap();
        let hold = seen.holds().iter().find(|hold| hold.holder().owner() == owner.id).unwrap();
        assert_eq!((hold.permits(), hold.holder().token()), (2, token));
        assert_eq!(semaphore.force_release(hold).await.unwrap(), Evicted::Freed);
        assert_eq!(old.renew(&owner).await, None);

        let holder = old.inspect(&permits(1)).await.holders.remove(0);
        assert_eq!(holder.owner, guard.owner_id());
        assert!(old.force_release(&permits(1), &holder).await);
        assert!(guard.confirm().await.is_err());
        assert_eq!(semaphore.available().await.unwrap(), 5);
    })
    .await;
}

#[tokio::test]
async fn semaphore_size_applies_to_both_versions() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let permit = Resource::permits("pool", 1, 1);
        let semaphore = new.semaphore("pool", 1).unwrap();
        old.acquire(&permit).await;
        old.resize(&permit, 2).await;
        let _guard = semaphore.no_wait().acquire().await.unwrap();

        let waiter = old.enqueue(&permit).await;
        semaphore.resize(4).await.unwrap();
        assert!(old.claim(&waiter).await.is_some());
        old.acquire(&permit).await;
        assert_eq!(old.try_acquire(&permit).await, AcquireResult::Busy);
    })
    .await;
}

#[tokio::test]
async fn raised_counter_applies_to_both_versions() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let permit = Resource::permits("pool", 1, 3);
        let semaphore = new.semaphore("pool", 3).unwrap();
        let (owner, token) = old.acquire(&permit).await;
        let raised = old.raise(&owner, token + HOUR).await.unwrap();
        assert!(raised > token + HOUR);

        let guard = semaphore.acquire().await.unwrap();
        assert!(guard.token().sequence() > raised);
        let raised = raise(&guard, raised + HOUR).await;
        assert!(old.inspect(&permit).await.holders.iter().any(|holder| holder.token == raised));
        assert!(old.acquire(&permit).await.1 > raised);
    })
    .await;
}

#[tokio::test]
async fn old_batch_skips_shares_that_the_new_client_holds_or_awaits() {
    Pair::each_of(vec![Snapshot::of("0.6.0")], async |Pair { mut old, new, .. }| {
        let [held, joined] = ["held", "joined"].map(|name| Resource::permits(name, 2, 3));
        let awaited = Resource::writer("awaited");
        let free = Resource::reader("free");
        let guard = new.semaphore("held", 3).unwrap().acquire().await.unwrap();
        let owners = [&held, &joined, &awaited, &free].map(|resource| old.owner(resource));
        let (token, results) = old.gather_shares(&owners, &[]).await;
        assert_eq!(results, "nyyy");

        let semaphore = new.semaphore("joined", 3).unwrap();
        let seen = semaphore.inspect().await.unwrap();
        assert_eq!((seen.holds()[0].permits(), seen.holds()[0].holder().token()), (2, token));
        assert!(semaphore.no_wait().acquire_many(2).await.is_busy());
        let permit = semaphore.no_wait().acquire().await.unwrap();
        let read_lock = new.rw_lock("free").unwrap();
        assert!(read_lock.no_wait().write().await.is_busy());
        let lock = new.rw_lock("awaited").unwrap();
        let waiter = spawn_waiter(&mut old, &awaited, async move { lock.read().await.unwrap() }).await;
        assert_eq!(old.gather_shares(&[], &owners).await.1, "nnny");

        assert!(old.release(&owners[2]).await);
        assert!(join(waiter).await.token().sequence() > token);
        assert!(read_lock.no_wait().write().await.unwrap().token().sequence() > token);
        guard.confirm().await.unwrap();
        assert_eq!(permit.release().await.unwrap(), Outcome::Released);
        assert_eq!(old.renew(&owners[1]).await, Some(token));
    })
    .await;
}

#[tokio::test]
async fn old_batch_shares_permits_with_the_new_client_unless_it_waits() {
    Pair::each_of(Snapshot::since("0.7.0"), async |Pair { mut old, new, .. }| {
        let resource = Resource::permits("semaphore", 1, 3);
        let semaphore = new.semaphore("semaphore", 3).unwrap();
        let guard = semaphore.acquire().await.unwrap();
        let owners = [(); 3].map(|()| old.owner(&resource));
        let (results, tokens) = old.gather_shares_0_7(&owners, &[]).await;
        // Of the two acquisitions, only the first can have the server's time as its token.
        assert!(matches!(&*results, "ytn" | "ttn"), "{results}");
        let token = *tokens.last().unwrap();
        assert!(token > guard.token().sequence());
        let seen = semaphore.inspect().await.unwrap();
        assert!(seen.holds().iter().any(|hold| hold.holder().token() == token));
        assert!(semaphore.no_wait().acquire().await.is_busy());

        assert_eq!(old.gather_shares_0_7(&[], &owners[..1]).await.0, "y");
        let waiter = spawn_waiter(&mut old, &resource, async move { semaphore.acquire_many(2).await }).await;
        assert_eq!(old.gather_shares_0_7(&owners[2..], &owners[1..2]).await.0, "nn");
        assert!(old.release(&owners[1]).await);
        assert!(join(waiter).await.unwrap().token().sequence() > token);
        guard.confirm().await.unwrap();
    })
    .await;
}

#[tokio::test]
async fn old_count_down_opens_latch_for_new_waiter() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let (ready, latch) = (Resource::latch("ready"), new.latch("ready").unwrap());
        assert!(latch.try_close(2).await.unwrap().is_ok());
        assert!(!old.close_latch(&ready, 5).await);
        assert_eq!(old.inspect(&ready).await.used, 2);
        assert_eq!(latch.count_down().await.unwrap(), 1);

        let waiter = spawn_waiter(&mut old, &ready, async move { latch.wait().await.unwrap() }).await;
        assert_eq!(old.count_down(&ready).await, 0);
        assert_eq!(old.inspect(&ready).await.waiters, 0);
        join(waiter).await;
    })
    .await;
}

#[tokio::test]
async fn new_count_down_opens_latch_for_old_waiter() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let (ready, latch) = (Resource::latch("ready"), new.latch("ready").unwrap());
        assert!(old.close_latch(&ready, 2).await);
        assert!(latch.try_close(5).await.unwrap().is_err());
        assert_eq!(old.count_down(&ready).await, 1);
        assert_eq!(latch.count().await.unwrap(), 1);

        let waiter = old.enqueue(&ready).await;
        assert_eq!(latch.count_down().await.unwrap(), 0);
        let message = old.message().await;
        assert_eq!((&*message.kind, message.owner, message.key), ("gl", waiter.id, old.key(&ready)));
    })
    .await;
}

#[tokio::test]
async fn barrier_opens_whichever_version_arrives_last() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let (start, barrier) = (Resource::barrier("start", 2), new.barrier("start", 2).unwrap());
        let first = old.enqueue(&start).await;
        finish("the barrier to open", barrier.wait()).await.unwrap();
        let message = old.message().await;
        assert_eq!((&*message.kind, &message.owner, message.key), ("gb", &first.id, old.key(&start)));
        // A waiter that missed the message must not be counted again in the next round.
        assert_eq!(old.take(&first, "wait").await, AcquireResult::Held(0));

        let waiter = spawn_waiter(&mut old, &start, async move { barrier.wait().await.unwrap() }).await;
        let last = old.owner(&start);
        assert_eq!(old.take(&last, "wait").await, AcquireResult::Held(0));
        join(waiter).await;
    })
    .await;
}

#[tokio::test]
async fn name_in_use_by_another_kind_is_refused() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        old.acquire(&Resource::lock("old-lock")).await;
        old.acquire(&Resource::reader("old-rw")).await;
        let error = new.rw_lock("old-lock").unwrap().no_wait().read().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::WrongKind);
        let error = new.lock("old-rw").unwrap().no_wait().acquire().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::WrongKind);

        let _lock = acquire_free(&new.lock("new-lock").unwrap()).await;
        let _reader = new.rw_lock("new-rw").unwrap().read().await.unwrap();
        assert_eq!(
            old.try_acquire(&Resource::reader("new-lock")).await,
            AcquireResult::WrongKind("x".to_owned())
        );
        assert_eq!(
            old.try_acquire(&Resource::lock("new-rw")).await,
            AcquireResult::WrongKind("r".to_owned())
        );
    })
    .await;
}
