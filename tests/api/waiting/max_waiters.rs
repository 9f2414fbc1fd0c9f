//! Limiting the length of the queue.

use std::time::Duration;

use leasehold::ErrorKind;
use leasehold_testkit::{Server, eventually, keys};
use leasehold_tests::child::Child;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::topology::is_memory;
use leasehold_tests::{Limited, acquire_free, client, client_with_push, client_without_push, redis_only};

use crate::support::within;
use crate::waiting::support::{TIMEOUT, spawn_waiter};

#[tokio::test]
async fn full_queue_fails_immediately_and_writes_nothing() {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let one = client(&server).await;
    let two = client_with_push(&server).await;
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let lock = two.lock("a").unwrap().max_waiters(2).unwrap();
    let first = spawn_waiter(&mut inspector, "a", &lock, 1).await;
    // The client repeats its request when it has subscribed, which changes the hash.
    inspector.wait_until_subscribed("a").await;
    let second = spawn_waiter(&mut inspector, "a", &lock, 2).await;
    let waiters = inspector.side_key("a", "waiters");
    let before =
        if is_memory() { None } else { Some(inspector.admin.call(&["HGETALL", &waiters]).await.pairs()) };

    let error =
        within("the acquire returns immediately", Duration::from_secs(10), lock.acquire()).await.unwrap_err();
    assert_eq!((error.kind(), error.may_have_changed_server()), (ErrorKind::QueueFull, false), "{error}");
    assert!(error.to_string().contains("held by") && error.to_string().contains("full"), "{error}");
    let attempt = within("the acquire returns immediately", Duration::from_secs(10), async {
        lock.max_wait(Duration::from_secs(60)).acquire().await
    });
    let busy = attempt.await.unwrap_busy();
    assert!(busy.is_queue_full() && busy.place().is_none(), "{busy}");
    assert_eq!(busy.holder().unwrap().client().unwrap().owner(), guard.owner_id());
    let busy = lock.no_wait().acquire().await.unwrap_busy();
    assert!(!busy.is_queue_full(), "a try does not queue");
    assert_eq!(inspector.queued("a").await, 2);
    if let Some(before) = before {
        assert_eq!(inspector.admin.call(&["HGETALL", &waiters]).await.pairs(), before);
        assert_eq!(keys(&mut inspector.admin).await.len(), 4, "no key was created");
    }

    // A handle without a limit can still queue, and queued waiters keep their positions even if the server
    // loses the queue.
    let third = spawn_waiter(&mut inspector, "a", &one.lock("a").unwrap(), 3).await;
    let queue = inspector.side_key("a", "queue");
    if !is_memory() {
        inspector.admin.call(&["DEL", &queue, &waiters]).await;
        inspector.admin.call(&["CLIENT", "KILL", "TYPE", "pubsub"]).await;
    }
    inspector.wait_for_queue_len("a", 3).await;
    drop(guard);
    for waiter in [first, second, third] {
        drop(within("the waiter acquires", Duration::from_secs(20), waiter).await.unwrap());
    }
    // There is room again.
    drop(within("the free lock is acquired", Duration::from_secs(10), lock.acquire()).await.unwrap());
}

#[tokio::test]
async fn dead_waiters_do_not_count_towards_the_limit() {
    redis_only!("starts other processes");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let one = client_without_push(&server).await;
    let two = client(&server).await;
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let mut dead = Child::start(2, &server, "a", Duration::from_secs(30));
    inspector.wait_for_queue_len("a", 2).await;
    inspector.wait_until_subscribed("a").await;
    dead.kill();
    eventually("the dead waiters' connections are closed", TIMEOUT, async || {
        inspector.channels().await.is_empty()
    })
    .await;
    let waiter = spawn_waiter(&mut inspector, "a", &two.lock("a").unwrap().max_waiters(2).unwrap(), 3).await;
    drop(guard);
    drop(within("the waiter acquires", TIMEOUT, waiter).await.unwrap());
}

#[tokio::test]
async fn waiter_that_exceeds_the_size_does_not_keep_a_free_permit_from_others() {
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let semaphore = client.semaphore("a", 3).unwrap().max_waiters(1).unwrap();
    let _first = semaphore.acquire().await.unwrap();
    let large = semaphore.clone();
    let waiter = tokio::spawn(async move { large.acquire_many(3).await });
    inspector.wait_for_queue_len("a", 1).await;
    assert_eq!(semaphore.acquire().await.unwrap_err().kind(), ErrorKind::QueueFull);

    semaphore.resize(2).await.unwrap();
    let _second = semaphore.acquire().await.unwrap();
    assert_eq!(semaphore.acquire().await.unwrap_err().kind(), ErrorKind::QueueFull);
    waiter.abort();
}
