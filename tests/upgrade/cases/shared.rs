//! Read-write locks, semaphores, numbered permits, latches and barriers.

use super::{first, queue, second, with_clients};

#[tokio::test]
async fn readers_share_and_a_queued_writer_blocks_later_readers() {
    with_clients(async |a, b| {
        let (lock_a, lock_b) = (a.rw_lock("rw").unwrap(), b.rw_lock("rw").unwrap());
        let reader_a = lock_a.read().await.unwrap();
        let reader_b = lock_b.no_wait().read().await.unwrap();
        assert!(reader_b.try_upgrade().await.unwrap().is_err());
        assert_eq!(reader_b.release().await.unwrap(), second::Outcome::Released);

        let writer = queue!(a, "rw", lock_b.write());
        assert_fails!(lock_a.no_wait().read().await, first::Busy);
        assert_eq!(reader_a.release().await.unwrap(), first::Outcome::Released);
        let writer = writer.await.unwrap();
        assert_fails!(lock_a.no_wait().write().await, first::Busy);

        let reader = queue!(a, "rw", lock_a.read());
        writer.downgrade().await.unwrap();
        reader.await.unwrap().confirm().await.unwrap();
    })
    .await;
}

#[tokio::test]
async fn a_semaphore_counts_the_permits_of_both_versions_against_its_stored_size() {
    with_clients(async |a, b| {
        let (pool_a, pool_b) = (a.semaphore("pool", 3).unwrap(), b.semaphore("pool", 3).unwrap());
        let two = pool_a.acquire_many(2).await.unwrap();
        assert_eq!(pool_b.available().await.unwrap(), 1);
        assert_fails!(pool_b.no_wait().acquire_many(2).await, second::Busy);

        pool_a.resize(4).await.unwrap();
        let _other_two = pool_b.no_wait().acquire_many(2).await.unwrap();
        let waiter = queue!(a, "pool", pool_b.acquire());
        assert_eq!(two.release().await.unwrap(), first::Outcome::Released);
        let _one = waiter.await.unwrap();
        assert_eq!(pool_a.available().await.unwrap(), 1);
    })
    .await;
}

#[tokio::test]
async fn a_permit_number_has_one_holder_and_passes_to_the_next_waiter() {
    with_clients(async |a, b| {
        let permit_a = a.numbered_permits("ids", 2).unwrap().acquire().await.unwrap();
        let number = permit_a.number();
        let permits = b.numbered_permits("ids", 2).unwrap();
        let permit_b = permits.no_wait().acquire().await.unwrap();
        assert_ne!(permit_b.number(), number);

        let waiter = queue!(a, "ids", permits.acquire());
        assert_eq!(permit_a.release().await.unwrap(), first::Outcome::Released);
        assert_eq!(waiter.await.unwrap().number(), number);
    })
    .await;
}

#[tokio::test]
async fn a_latch_opens_when_both_versions_have_counted_down() {
    with_clients(async |a, b| {
        let (latch_a, latch_b) = (a.latch("ready").unwrap(), b.latch("ready").unwrap());
        latch_a.try_close(2).await.unwrap().unwrap();
        assert!(latch_b.try_close(5).await.unwrap().is_err());
        let waiter = queue!(a, "ready", latch_b.wait());

        assert_eq!(latch_b.count_down().await.unwrap(), 1);
        assert!(!waiter.is_finished());
        assert_eq!(latch_a.count_down().await.unwrap(), 0);
        waiter.await.unwrap();
    })
    .await;
}

#[tokio::test]
async fn a_barrier_counts_the_parties_of_both_versions() {
    with_clients(async |a, b| {
        let (barrier_a, barrier_b) = (a.barrier("start", 3).unwrap(), b.barrier("start", 3).unwrap());
        let waiters = [queue!(a, "start", barrier_a.wait()), queue!(a, "start", barrier_b.wait())];
        assert!(waiters.iter().all(|waiter| !waiter.is_finished()));
        barrier_a.wait().await.unwrap();
        for waiter in waiters {
            waiter.await.unwrap();
        }
    })
    .await;
}
