//! Acquiring, counting and releasing permits.

use leasehold::{ErrorKind, Evicted, Outcome, SeenHold};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::{Limited, client, client_builder, ms};

use crate::support::{TIMEOUT, until_queued};

#[tokio::test]
async fn permits_are_limited_to_the_size() {
    let server = Server::start().await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", 5).unwrap();
    let three = pool.no_wait().acquire_many(3).await.unwrap();
    let two = pool.no_wait().acquire_many(2).await.unwrap();
    assert_eq!(pool.available().await.unwrap(), 0);
    assert!(pool.no_wait().acquire().await.unwrap_busy().holder().is_some());
    assert_eq!(three.release().await.unwrap(), Outcome::Released);
    assert_eq!(pool.available().await.unwrap(), 3);
    assert!(pool.no_wait().acquire_many(4).await.is_busy());
    let seen = pool.inspect().await.unwrap();
    assert_eq!(seen.holds().iter().map(SeenHold::permits).collect::<Vec<_>>(), [2]);
    assert_eq!(two.release().await.unwrap(), Outcome::Released);
    for count in [0, 6] {
        assert_eq!(pool.no_wait().acquire_many(count).await.unwrap_err().kind(), ErrorKind::Invalid);
    }
}

/// Used and available permits always add up to the size.
#[tokio::test]
async fn used_and_available_permits_add_up() {
    let server = Server::start().await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", 7).unwrap();
    assert_eq!(pool.available().await.unwrap(), 7, "an unused semaphore has all permits");
    let mut guards = Vec::new();
    for count in [1, 2, 3] {
        guards.push(pool.no_wait().acquire_many(count).await.unwrap());
        let seen = pool.inspect().await.unwrap();
        assert_eq!(seen.used() + pool.available().await.unwrap(), 7);
        assert_eq!(seen.holds().iter().map(SeenHold::permits).sum::<u64>(), seen.used());
    }
    assert!(pool.no_wait().acquire_many(2).await.is_busy(), "only one permit is available");
    for guard in guards {
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
    assert_eq!(pool.available().await.unwrap(), 7);
    assert_eq!(client.semaphore("pool", 0).unwrap_err().kind(), ErrorKind::Invalid);
}

/// Releasing a hold that expired or was evicted does not return its permits a second time.
#[tokio::test]
async fn releasing_lost_permits_adds_none() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let (pool, other) = (one.semaphore("pool", 5).unwrap(), two.semaphore("pool", 5).unwrap());
    let kept = other.no_wait().acquire().await.unwrap();
    let three = pool.clone().fixed(ms(3_000)).unwrap().no_wait().acquire_many(3).await.unwrap();
    eventually("the lease of the three permits expires", TIMEOUT, async || {
        other.available().await.unwrap() == 4
    })
    .await;
    assert!(matches!(three.release().await.unwrap(), Outcome::Lost(_)));
    assert_eq!(other.available().await.unwrap(), 4);

    let three = pool.no_wait().acquire_many(3).await.unwrap();
    let seen = other.inspect().await.unwrap();
    let seen = seen.holds().iter().find(|hold| hold.permits() == 3).unwrap();
    assert_eq!(other.force_release(seen).await.unwrap(), Evicted::Freed);
    assert!(
        matches!(three.release().await.unwrap(), Outcome::Lost(_)),
        "all three permits are lost together"
    );
    assert_eq!(other.available().await.unwrap(), 4);
    assert_eq!(kept.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn semaphore_of_the_maximum_size_works() {
    let server = Server::start().await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", u32::MAX).unwrap();
    let most = pool.no_wait().acquire_many(u32::MAX - 1).await.unwrap();
    assert!(pool.max_wait(ms(2_000)).acquire_many(2).await.is_busy());
    eventually("the waiter leaves the queue", TIMEOUT, async || pool.inspect().await.unwrap().waiters() == 0)
        .await;
    let last = pool.no_wait().acquire().await.unwrap();
    assert_eq!(pool.available().await.unwrap(), 0);
    let _ = (most.release().await.unwrap(), last.release().await.unwrap());
    assert_eq!(pool.available().await.unwrap(), u64::from(u32::MAX));
}

#[tokio::test]
async fn permits_are_granted_in_order_and_together_if_they_fit() {
    let server = Server::start().await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", 4).unwrap();
    let all = pool.no_wait().acquire_many(4).await.unwrap();
    let wait = |count| {
        let pool = pool.clone();
        tokio::spawn(async move { pool.acquire_many(count).await.unwrap() })
    };
    let (one, two) = (wait(2), wait(2));
    until_queued(&pool, 2).await;
    let big = wait(4);
    until_queued(&pool, 3).await;
    let small = wait(1);
    until_queued(&pool, 4).await;
    let _ = all.release().await.unwrap();
    let (one, two) = (one.await.unwrap(), two.await.unwrap());
    assert!(one.is_held() && two.is_held(), "both requests fit");
    let _ = one.release().await.unwrap();
    assert!(pool.no_wait().acquire().await.is_busy(), "two permits are free, but the large request is first");
    assert!(!small.is_finished());
    let _ = two.release().await.unwrap();
    let big = big.await.unwrap();
    assert!(!small.is_finished());
    let _ = big.release().await.unwrap();
    let _ = small.await.unwrap().release().await.unwrap();
    assert!(pool.inspect().await.unwrap().is_free());
}

#[tokio::test]
async fn polling_waiters_get_permits_in_order() {
    let server = Server::start().await;
    let (one, polling) =
        (client(&server).await, client_builder(&server).without_push().connect().await.unwrap());
    let (pool, polled) = (one.semaphore("jobs", 2).unwrap(), polling.semaphore("jobs", 2).unwrap());
    let mut held = vec![pool.no_wait().acquire().await.unwrap(), pool.no_wait().acquire().await.unwrap()];
    let mut waiters = Vec::new();
    for n in 1..=4 {
        let polled = polled.clone();
        waiters.push(tokio::spawn(async move { polled.acquire().await.unwrap() }));
        eventually("the waiter is queued", TIMEOUT, async || pool.inspect().await.unwrap().waiters() == n)
            .await;
    }
    for waiter in waiters {
        assert_eq!(held.remove(0).release().await.unwrap(), Outcome::Released);
        held.push(tokio::time::timeout(TIMEOUT, waiter).await.expect("the waiter acquires").unwrap());
    }
}
