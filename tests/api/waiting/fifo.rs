//! Waiters are served in arrival order.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use leasehold::Outcome;
use leasehold_testkit::Server;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{Limited, acquire_free, client, redis_only};
use tokio::task::JoinSet;

use crate::support::within;
use crate::waiting::support::{TIMEOUT, spawn_waiter};

/// Twenty waiters arrive from four clients in rotation. The first, the last and one between them are cancelled.
#[tokio::test]
async fn waiters_are_served_in_arrival_order_across_clients() {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let mut clients = Vec::new();
    for _ in 0..4 {
        clients.push(client(&server).await);
    }
    let first = acquire_free(&clients[0].lock("a").unwrap()).await;
    let served = Arc::new(Mutex::new(Vec::new()));
    let mut waiters = Vec::new();
    for n in 0..20 {
        let lock = clients[n % 4].lock("a").unwrap();
        let served = served.clone();
        waiters.push(tokio::spawn(async move {
            let guard = lock.acquire().await.unwrap();
            served.lock().unwrap().push((n, guard.token().sequence()));
            drop(guard);
        }));
        inspector.wait_for_queue_len("a", n + 1).await;
    }
    let cancelled = [19, 7, 0];
    for n in cancelled {
        waiters.remove(n).abort();
    }
    inspector.wait_for_queue_len("a", waiters.len()).await;
    drop(first);
    for waiter in waiters {
        within("all waiters are served", TIMEOUT, waiter).await.unwrap();
    }
    let served = served.lock().unwrap();
    let order: Vec<usize> = served.iter().map(|(n, _)| *n).collect();
    assert_eq!(order, (0..20).filter(|n| !cancelled.contains(n)).collect::<Vec<_>>());
    assert!(served.is_sorted_by(|(_, one), (_, next)| one < next), "tokens grow: {served:?}");
}

#[tokio::test]
async fn try_neither_overtakes_nor_queues() {
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let one = client(&server).await;
    let two = client(&server).await;
    let three = client(&server).await;
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let waiter = spawn_waiter(&mut inspector, "a", &two.lock("a").unwrap(), 1).await;
    let try_lock = three.lock("a").unwrap();
    for _ in 0..3 {
        assert!(try_lock.no_wait().acquire().await.is_busy(), "the lock is held");
        assert_eq!(inspector.queued("a").await, 1);
    }
    // With the lock free and a live waiter queued, the try grants the lock to that waiter.
    let key = inspector.key("a");
    inspector.admin.call(&["DEL", &key]).await;
    let busy = try_lock.no_wait().acquire().await.unwrap_busy();
    assert!(busy.place().is_none());
    let next = within("the waiter acquires", TIMEOUT, waiter).await.unwrap();
    assert!(next.token().sequence() > guard.token().sequence());
    let _ = next.release().await.unwrap();
    // With the lock free and the queue empty, the try succeeds.
    assert!(try_lock.no_wait().acquire().await.is_ok());
    drop(guard);
}

/// A ticket is the server time of arrival. No number of short waits pushes tickets into the future.
#[tokio::test]
async fn short_waits_do_not_move_tickets_into_the_future() {
    redis_only!("reads or writes raw keys");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let one = client(&server).await;
    let two = client(&server).await;
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let long_waiter = spawn_waiter(&mut inspector, "a", &one.lock("a").unwrap(), 1).await;
    let mut short = JoinSet::new();
    for _ in 0..3 {
        let lock = two.lock("a").unwrap();
        short.spawn(async move {
            for _ in 0..20 {
                // On a slow machine the wait may time out before the first reply.
                let result = lock.max_wait(Duration::from_millis(20)).acquire().await;
                assert!(result.is_err());
            }
        });
    }
    let queue = inspector.side_key("a", "queue");
    while !short.is_empty() {
        let last = inspector.admin.call(&["ZRANGE", &queue, "-1", "-1", "WITHSCORES"]).await.texts();
        let score: f64 = last[1].parse().unwrap();
        let time = inspector.admin.call(&["TIME"]).await.texts();
        let now = time[0].parse::<f64>().unwrap() * 1e6 + time[1].parse::<f64>().unwrap();
        assert!(score <= now, "{score} is after {now}");
        while let Some(done) = short.try_join_next() {
            done.unwrap();
        }
    }
    inspector.wait_for_queue_len("a", 1).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert_eq!(
        within("the long waiter acquires", TIMEOUT, long_waiter).await.unwrap().release().await.unwrap(),
        Outcome::Released
    );
}
