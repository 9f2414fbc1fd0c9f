//! Waiters survive server restarts, pauses, clock steps and evictions.

use std::time::Duration;

use leasehold::{LostReason, Outcome};
use leasehold_testkit::{Relay, Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{acquire_free, builder_via, client, client_without_push, redis_only};
use tokio::task::JoinSet;

use crate::support::within;
use crate::waiting::support::{TIMEOUT, spawn_waiter};

/// Nine waiters arrive from three clients in rotation. After the restart their tickets restore the order,
/// whichever client reconnects first.
#[tokio::test]
async fn queue_order_is_rebuilt_from_tickets_after_a_restart() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    // Only the waiters use the relay, so another client can acquire before they reconnect.
    let relay = Relay::to(&server);
    let first = client_without_push(&server).await;
    let lease = Duration::from_secs(6);
    let held = acquire_free(&first.lock("a").unwrap().renewed(lease).unwrap()).await;
    let mut clients = Vec::new();
    for _ in 0..3 {
        clients.push(builder_via(&relay, &server).connect().await.unwrap());
    }
    let mut waiters = Vec::new();
    for n in 0..9 {
        // The default lease is long enough that a busy machine does not lose these holds.
        let lock = clients[n % 3].lock("a").unwrap();
        waiters.push(spawn_waiter(&mut inspector, "a", &lock, n + 1).await);
    }
    relay.refuse();
    relay.cut();
    server.restart().await;
    let mut inspector = Inspector::on(&server).await;
    assert_eq!(inspector.queued("a").await, 0, "the server has lost everything");
    let lost = within("the loss is reported", TIMEOUT, held.lost()).await;
    assert!(matches!(lost, LostReason::Gone | LostReason::Unreachable), "{lost}");
    let second = client_without_push(&server).await;
    let interim = acquire_free(&second.lock("a").unwrap()).await;
    assert!(
        interim.token().sequence() > held.token().sequence(),
        "tokens increase although the counter was lost"
    );
    relay.accept();
    inspector.wait_for_queue_len("a", 9).await;
    // A release would skip a waiter that has not subscribed yet.
    eventually("all three clients subscribe", TIMEOUT, async || {
        inspector.grant_channels("a").await.len() == 3
    })
    .await;
    let mut before = interim.token().sequence();
    assert_eq!(interim.release().await.unwrap(), Outcome::Released);
    for (n, waiter) in waiters.into_iter().enumerate() {
        let guard = within("the next waiter acquires", TIMEOUT, waiter).await.unwrap();
        assert!(guard.token().sequence() > before, "waiter {n} was served out of order");
        before = guard.token().sequence();
        let _ = guard.release().await.unwrap();
    }
    inspector.wait_until_clean(TIMEOUT).await;
}

/// The restart frees every lock and deletes every queue.
#[tokio::test]
async fn restart_serves_the_waiters_of_many_locks() {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (client(&server).await, client(&server).await);
    let mut held = Vec::new();
    let mut waiters = Vec::new();
    for n in 0..50 {
        let name = format!("a{n}");
        held.push(acquire_free(&one.lock(&name).unwrap()).await);
        for place in 1..=2 {
            let lock = two.lock(&name).unwrap();
            waiters.push(spawn_waiter(&mut inspector, &name, &lock, place).await);
        }
    }
    server.restart().await;
    // The reconnect triggers the rechecks, which would otherwise be due in 30 s. The queues are gone, so
    // either waiter of a lock may acquire first.
    let mut served = JoinSet::new();
    for waiter in waiters {
        served.spawn(async move { waiter.await.unwrap().release().await.unwrap() });
    }
    within("all waiters are served", TIMEOUT, served.join_all()).await;
    for guard in held {
        let lost = within("every loss is reported", TIMEOUT, guard.lost()).await;
        assert!(matches!(lost, LostReason::Gone | LostReason::Taken), "{lost}");
    }
    Inspector::on(&server).await.wait_until_clean(TIMEOUT).await;
}

/// The server pauses for longer than every lease and timeout, with connections open. All liveness deadlines
/// pass, so the order is not kept, but every waiter is served.
#[tokio::test]
async fn long_server_pause_serves_every_waiter() {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let lease = Duration::from_secs(1);
    let mut clients = Vec::new();
    for _ in 0..3 {
        clients.push(client(&server).await);
    }
    let lock = |n: usize| clients[n % 3].lock("a").unwrap().renewed(lease).unwrap();
    let held = acquire_free(&lock(0)).await;
    let mut waiters = JoinSet::new();
    for n in 1..=6 {
        let lock = lock(n);
        waiters.spawn(async move {
            let guard = lock.acquire().await.unwrap();
            (guard.token().sequence(), n, guard.release().await.unwrap())
        });
        inspector.wait_for_queue_len("a", n).await;
    }
    server.pause().await;
    let lost = within("the loss is reported", TIMEOUT, held.lost()).await;
    assert_eq!(lost, LostReason::Unreachable);
    tokio::time::sleep(lease * 3).await;
    assert!(waiters.try_join_next().is_none());
    server.resume().await;
    let served = within("all waiters are served", TIMEOUT, waiters.join_all()).await;
    println!("{served:?}");
    assert!(served.iter().all(|(token, ..)| *token > held.token().sequence()));
    assert!(served.iter().all(|(.., outcome)| *outcome == Outcome::Released), "{served:?}");
    inspector.wait_until_clean(TIMEOUT).await;
}

/// The deadline of a hold comes from the reply to its claim, not from replies received while waiting.
#[tokio::test]
async fn server_clock_step_during_a_wait_does_not_extend_the_deadline() {
    redis_only!("moves the server's clock");
    let Some((server, clock)) = Server::builder().with_clock().await else { return };
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (client(&server).await, client(&server).await);
    // Step forward, then back. Both steps are shorter than the 30 s lease.
    for ahead in [10, 0] {
        let guard = acquire_free(&one.lock("a").unwrap()).await;
        let waiter = spawn_waiter(&mut inspector, "a", &two.lock("a").unwrap(), 1).await;
        clock.set_ahead(&server, Duration::from_secs(ahead)).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        let guard = within("the waiter acquires", TIMEOUT, waiter).await.unwrap();
        let key = inspector.key("a");
        let left = inspector.pttl(&key).await;
        assert!(guard.is_held() && left > 0);
        let local = guard.remaining();
        assert!(local <= Duration::from_millis(left.unsigned_abs()), "{local:?} of {left} ms");
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

/// The server evicts the queue without any sign to the client. The waiter whose entry was lost is served
/// although other tasks of its client acquire continuously.
#[tokio::test]
async fn waiter_with_an_evicted_entry_is_not_starved() {
    redis_only!("reads or writes raw keys");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap().renewed(Duration::from_secs(1)).unwrap();
    let held = acquire_free(&lock).await;
    let evicted = spawn_waiter(&mut inspector, "a", &lock, 1).await;
    for suffix in ["queue", "waiters"] {
        let key = inspector.side_key("a", suffix);
        assert_eq!(inspector.admin.call(&["DEL", &key]).await.int(), 1);
    }
    let mut others = JoinSet::new();
    for _ in 0..3 {
        let lock = lock.clone();
        others.spawn(async move {
            loop {
                let guard = lock.acquire().await.unwrap();
                tokio::time::sleep(Duration::from_millis(20)).await;
                let _ = guard.release().await.unwrap();
            }
        });
    }
    // On a slow machine the evicted waiter may already have queued again.
    eventually("other waiters are queued", TIMEOUT, async || inspector.queued("a").await >= 2).await;
    let _ = held.release().await.unwrap();
    let guard = within("the evicted waiter acquires", TIMEOUT * 2, evicted).await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}
