//! Queues: the order of waiters, and how they learn of a grant.

use super::{first, queue, second, with_clients, with_options};

#[tokio::test]
async fn waiters_of_both_versions_are_served_in_order() {
    with_clients(async |a, b| {
        let (lock_a, lock_b) = (a.lock("job").unwrap(), b.lock("job").unwrap());
        let mut guard = lock_a.acquire().await.unwrap();
        let mut waiters = Vec::new();
        for _ in 0..3 {
            waiters.push((queue!(a, "job", lock_b.acquire()), queue!(a, "job", lock_a.acquire())));
        }
        let seen = b.inspect("job").await.unwrap();
        let labels: Vec<_> = seen.waiters().iter().map(|waiter| waiter.label().unwrap()).collect();
        assert_eq!(labels, ["second", "first"].repeat(3));

        // A waiter that was served out of turn would keep the lock, and the test would time out.
        for (waiter_b, waiter_a) in waiters {
            let before = guard.token().sequence();
            assert_eq!(guard.release().await.unwrap(), first::Outcome::Released);
            let guard_b = waiter_b.await.unwrap();
            let between = guard_b.token().sequence();
            assert_eq!(guard_b.release().await.unwrap(), second::Outcome::Released);
            guard = waiter_a.await.unwrap();
            assert!(before < between && between < guard.token().sequence());
        }
    })
    .await;
}

/// Lets `b` wait for each kind of grant from `a`. A grant that `b` missed would expire, and the next has a new token.
async fn assert_grants_arrive(a: &first::Client, b: &second::Client) {
    // A message counts the bytes of the name, which may contain spaces.
    let name = "nightly café job";
    let lock = b.lock(name).unwrap();
    // A client subscribes during its first wait, so it may find the first grant without a message.
    for _ in 0..2 {
        let guard = a.lock(name).unwrap().acquire().await.unwrap();
        let waiter = queue!(a, name, lock.acquire());
        assert_eq!(guard.release().await.unwrap(), first::Outcome::Released);
        let granted = a.inspect(name).await.unwrap().holds()[0].holder().token();
        let guard = waiter.await.unwrap();
        assert_eq!(guard.token().sequence(), granted);
        guard.confirm().await.unwrap();
    }

    let writer = a.rw_lock("rw").unwrap().write().await.unwrap();
    let rw_lock = b.rw_lock("rw").unwrap();
    let waiters = [queue!(a, "rw", rw_lock.read()), queue!(a, "rw", rw_lock.read())];
    assert_eq!(writer.release().await.unwrap(), first::Outcome::Released);
    let seen = a.inspect("rw").await.unwrap();
    assert_eq!(seen.holds().len(), 2);
    for waiter in waiters {
        let reader = waiter.await.unwrap();
        assert!(seen.holds().iter().any(|hold| hold.holder().token() == reader.token().sequence()));
        reader.confirm().await.unwrap();
    }

    // A barrier leaves no hold behind that the waiter could find instead.
    let barrier = b.barrier("start", 2).unwrap();
    let waiter = queue!(a, "start", barrier.wait());
    a.barrier("start", 2).unwrap().wait().await.unwrap();
    waiter.await.unwrap();
}

#[tokio::test]
async fn grants_arrive_by_push() {
    with_clients(assert_grants_arrive).await;
}

#[tokio::test]
async fn grants_arrive_by_polling() {
    with_options(second::ClientBuilder::without_push, assert_grants_arrive).await;
}

#[tokio::test]
async fn wait_until_free_keeps_its_place_between_waiters() {
    with_clients(async |a, b| {
        let (lock_a, lock_b) = (a.lock("job").unwrap(), b.lock("job").unwrap());
        let guard = lock_a.acquire().await.unwrap();
        let ahead = queue!(a, "job", lock_a.acquire());
        let until_free =
            [queue!(a, "job", lock_b.wait_until_free()), queue!(a, "job", lock_a.wait_until_free())];
        let behind = queue!(a, "job", lock_b.acquire());

        assert_eq!(guard.release().await.unwrap(), first::Outcome::Released);
        let guard = ahead.await.unwrap();
        assert_eq!(b.inspect("job").await.unwrap().queue_len(), 3);
        assert_eq!(guard.release().await.unwrap(), first::Outcome::Released);
        let guard = behind.await.unwrap();
        for waiter in until_free {
            waiter.await.unwrap();
        }
        guard.confirm().await.unwrap();
    })
    .await;
}
