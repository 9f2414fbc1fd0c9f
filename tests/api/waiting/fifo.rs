//! Waiters are served in arrival order.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use leasehold::{Guard, HoldState, LostReason, Remaining};
use leasehold_testkit::Server;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{Limited, acquire_free, client, client_with_push, redis_only, time_out_in_queue};

use crate::support::within;
use crate::waiting::support::{TIMEOUT, spawn_waiter};

/// Twenty waiters arrive from four clients in rotation.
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
    drop(first);
    for waiter in waiters {
        within("all waiters are served", TIMEOUT, waiter).await.unwrap();
    }
    let served = served.lock().unwrap();
    let order: Vec<usize> = served.iter().map(|(n, _)| *n).collect();
    assert_eq!(order, (0..20).collect::<Vec<_>>());
    assert!(served.is_sorted_by(|(_, one), (_, next)| one < next), "tokens grow: {served:?}");
}

/// The hold outlasts the waiters' initial liveness deadlines. Each recheck extends them.
#[tokio::test]
async fn long_hold_keeps_the_queue_order() {
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let lease = Duration::from_secs(1);
    let holder = client(&server).await;
    let guard = acquire_free(&holder.lock("a").unwrap().renewed(lease).unwrap()).await;
    let (mut clients, mut waiters) = (Vec::new(), Vec::new());
    for n in 0..3 {
        let waiting = client(&server).await;
        let lock = waiting.lock("a").unwrap().renewed(lease).unwrap();
        waiters.push(spawn_waiter(&mut inspector, "a", &lock, n + 1).await);
        clients.push(waiting);
    }
    // Longer than three liveness deadlines, each at most 9/8 of a lease plus 300 ms.
    tokio::time::sleep(Duration::from_millis(4_500)).await;
    assert!(guard.is_held());
    assert_eq!(inspector.queued("a").await, 3);
    let mut before = guard.token().sequence();
    let _ = guard.release().await.unwrap();
    for waiter in waiters {
        let guard = within("the next waiter acquires", TIMEOUT, waiter).await.unwrap();
        assert!(guard.token().sequence() > before, "in the order of arrival");
        before = guard.token().sequence();
        let _ = guard.release().await.unwrap();
    }
}

/// No holder releases. Each lease expires, and the next waiter acquires.
#[tokio::test]
async fn expiring_holds_are_passed_on_in_order() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let lease = Duration::from_secs(1);
    let mut clients = Vec::new();
    for _ in 0..8 {
        clients.push(client_with_push(&server).await);
    }
    let lock = |n: usize| clients[n % 8].lock("a").unwrap().fixed(lease).unwrap();
    // Write a hold that has no guard, so that no client cleans it up and only the server expires it.
    let (key, fence) = (inspector.key("a"), inspector.side_key("a", "fence"));
    let token = inspector.admin.call(&["INCR", &fence]).await.int();
    inspector.admin.call(&["EXPIRE", &fence, "100"]).await;
    let metadata = format!("t{token} s1 l2000");
    inspector.admin.call(&["HSET", &key, "dead:1", "1", "owner", "odead:1", "f", &metadata]).await;
    inspector.admin.call(&["PEXPIRE", &key, "2000"]).await;
    let mut waiters = Vec::new();
    for n in 0..8 {
        waiters.push(spawn_waiter(&mut inspector, "a", &lock(n), n + 1).await);
    }
    let mut holds = Vec::new();
    for (n, waiter) in waiters.into_iter().enumerate() {
        let guard = within("the next waiter acquires", TIMEOUT, waiter).await.unwrap();
        if let Some(last) = holds.last() {
            let last: &Guard = last;
            assert_eq!(last.state(), HoldState::Lost(LostReason::Expired), "{n}: no overlap");
            assert!(last.token().sequence() < guard.token().sequence(), "{n}: in the order of arrival");
        }
        holds.push(guard);
    }
    assert_eq!(holds.len(), 8);
}

#[tokio::test]
async fn try_neither_overtakes_nor_queues() {
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two, three) = (client(&server).await, client(&server).await, client(&server).await);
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

/// A timed-out wait reports the holder, the remaining lease and the queue position.
#[tokio::test]
async fn timed_out_wait_reports_its_queue_position() {
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two, three) = (client(&server).await, client(&server).await, client(&server).await);
    let guard = acquire_free(&one.lock("a").unwrap().label("the report").unwrap()).await;
    let mut waiters = Vec::new();
    for (n, waiting) in [&two, &three, &two].into_iter().enumerate() {
        waiters.push(spawn_waiter(&mut inspector, "a", &waiting.lock("a").unwrap(), n + 1).await);
    }
    let lock = three.lock("a").unwrap();
    let busy = time_out_in_queue(&lock).await;
    assert_eq!(busy.place(), Some(4), "{busy}");
    let holder = busy.holder().and_then(|holder| holder.client()).expect("a leasehold client holds the lock");
    assert_eq!(holder.label(), Some("the report"));
    assert_eq!(holder.process(), Some(std::process::id()));
    assert_eq!(holder.owner(), guard.owner_id());
    assert!(matches!(busy.remaining(), Remaining::For(_)));
    // The timed-out waiter has left, and the others are still queued.
    inspector.wait_for_queue_len("a", 3).await;
    let _ = guard.release().await.unwrap();
    for waiter in waiters {
        drop(within("the next waiter acquires", TIMEOUT, waiter).await.unwrap());
    }
    inspector.wait_until_clean(TIMEOUT).await;
}
