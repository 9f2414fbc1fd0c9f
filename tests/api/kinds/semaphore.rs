//! So many at a time.

use std::time::Duration;

use leasehold::{ErrorKind, Outcome, Semaphore};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::client;
use leasehold_tests::kinds::{Kind, PERMITS};

use crate::kinds::gone::gone;
use crate::kinds::{SOON, busy, taken};

async fn until_waiting(lock: &Semaphore, waiters: u64) {
    eventually("they stand in the queue", SOON, async || lock.inspect().await.unwrap().waiters() == waiters)
        .await;
}

#[tokio::test]
async fn there_are_as_many_permits_as_it_says() {
    let server = Server::start().await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", 5).unwrap();
    let three = taken(pool.try_acquire_many(3).await.unwrap());
    let two = taken(pool.try_acquire_many(2).await.unwrap());
    assert_eq!(pool.available().await.unwrap(), 0);
    assert!(busy(pool.try_acquire().await.unwrap()).holder().is_some());
    assert_eq!(three.release().await.unwrap(), Outcome::Released);
    assert_eq!(pool.available().await.unwrap(), 3);
    assert!(pool.try_acquire_many(4).await.unwrap().is_busy());
    let seen = pool.inspect().await.unwrap();
    assert_eq!(seen.holds().iter().map(leasehold::SeenHold::permits).collect::<Vec<_>>(), [2]);
    assert_eq!(two.release().await.unwrap(), Outcome::Released);
    for count in [0, 6] {
        assert_eq!(pool.try_acquire_many(count).await.unwrap_err().kind(), ErrorKind::Invalid);
    }
}

#[tokio::test]
async fn case_s4_s5_a_big_request_is_not_starved_and_what_fits_enters_together() {
    let server = Server::start().await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", 4).unwrap();
    let all = taken(pool.try_acquire_many(4).await.unwrap());
    let wait = |count| {
        let pool = pool.clone();
        tokio::spawn(async move { pool.acquire_many(count).await.unwrap() })
    };
    let (one, two) = (wait(2), wait(2));
    until_waiting(&pool, 2).await;
    let big = wait(4);
    until_waiting(&pool, 3).await;
    let small = wait(1);
    until_waiting(&pool, 4).await;
    let _ = all.release().await.unwrap();
    let (one, two) = (one.await.unwrap(), two.await.unwrap());
    assert!(one.is_held() && two.is_held(), "both at once");
    let _ = one.release().await.unwrap();
    assert!(pool.try_acquire().await.unwrap().is_busy(), "two are left, and the big one is first");
    assert!(!small.is_finished());
    let _ = two.release().await.unwrap();
    let big = big.await.unwrap();
    assert!(!small.is_finished());
    let _ = big.release().await.unwrap();
    let _ = small.await.unwrap().release().await.unwrap();
    assert!(pool.inspect().await.unwrap().is_free());
}

#[tokio::test]
async fn it_is_resized_while_in_use() {
    let server = Server::start().await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", 2).unwrap();
    let two = taken(pool.try_acquire_many(2).await.unwrap());
    let waits = tokio::spawn({
        let pool = pool.clone();
        async move { pool.acquire().await.unwrap() }
    });
    until_waiting(&pool, 1).await;
    pool.resize(3).await.unwrap();
    let third = tokio::time::timeout(SOON, waits).await.expect("it is let in").unwrap();
    pool.resize(1).await.unwrap();
    assert_eq!(pool.available().await.unwrap(), 0);
    assert!(two.is_held() && third.is_held(), "nothing is taken away");
    let _ = two.release().await.unwrap();
    assert!(pool.try_acquire().await.unwrap().is_busy(), "there is one, and it is in use");
    pool.resize(0).await.unwrap();
    let _ = third.release().await.unwrap();
    assert!(pool.try_acquire().await.unwrap().is_busy(), "paused");
    pool.unset_size().await.unwrap();
    let _ = taken(pool.try_acquire_many(2).await.unwrap());
}

#[tokio::test]
async fn case_s1_what_a_crashed_client_had_comes_back() {
    let server = Server::start().await;
    let client = client(&server).await;
    let pool = client.semaphore("a", PERMITS).unwrap();
    let kept = taken(pool.try_acquire_many(PERMITS - 1).await.unwrap());
    let _gone = gone(&server, Kind::Permit, Duration::from_secs(3)).await;
    let next = tokio::time::timeout(SOON, pool.acquire()).await.expect("it comes back").unwrap();
    assert!(kept.is_held() && next.is_held());
    assert_eq!(pool.available().await.unwrap(), 0);
}
