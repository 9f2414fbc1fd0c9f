//! Acquiring, counting and releasing permits.

use leasehold::{ErrorKind, Outcome, SeenHold};
use leasehold_testkit::Server;
use leasehold_tests::{Limited, client};

use crate::support::until_queued;

#[tokio::test]
async fn permits_are_limited_to_the_size() {
    let server = Server::start().await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", 5).unwrap();
    assert_eq!(pool.available().await.unwrap(), 5, "an unused semaphore has all permits");
    let three = pool.no_wait().acquire_many(3).await.unwrap();
    let two = pool.no_wait().acquire_many(2).await.unwrap();
    assert_eq!(pool.available().await.unwrap(), 0);
    assert_eq!(pool.inspect().await.unwrap().used(), 5);
    assert!(pool.no_wait().acquire().await.unwrap_busy().holder().is_some());
    assert_eq!(three.release().await.unwrap(), Outcome::Released);
    assert_eq!(pool.available().await.unwrap(), 3);
    assert!(pool.no_wait().acquire_many(4).await.is_busy());
    let seen = pool.inspect().await.unwrap();
    assert_eq!(seen.holds().iter().map(SeenHold::permits).collect::<Vec<_>>(), [2]);
    assert_eq!(two.release().await.unwrap(), Outcome::Released);
    assert_eq!(pool.available().await.unwrap(), 5);
    assert_eq!(client.semaphore("pool", 0).unwrap_err().kind(), ErrorKind::Invalid);
    for count in [0, 6] {
        assert_eq!(pool.no_wait().acquire_many(count).await.unwrap_err().kind(), ErrorKind::Invalid);
    }
}

#[tokio::test]
async fn semaphore_of_the_maximum_size_works() {
    let server = Server::start().await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", u32::MAX).unwrap();
    let most = pool.no_wait().acquire_many(u32::MAX - 1).await.unwrap();
    tokio::select! {
    result = pool.acquire_many(2) => panic!("only one permit is free: {result:?}"),
    () = until_queued(&pool, 1) => {}
    }
    until_queued(&pool, 0).await;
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
    let one = wait(2);
    let two = wait(2);
    until_queued(&pool, 2).await;
    let big = wait(4);
    until_queued(&pool, 3).await;
    let small = wait(1);
    until_queued(&pool, 4).await;
    let _ = all.release().await.unwrap();
    let one = one.await.unwrap();
    let two = two.await.unwrap();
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
