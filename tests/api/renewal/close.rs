//! Closing a client that has holds and waiters.

use std::time::Duration;

use futures_util::future::join_all;
use leasehold::{Client, ErrorKind, Guard, LostReason, Outcome};
use leasehold_testkit::{Direction, Relay, Server, eventually, keys};
use leasehold_tests::log::Log;
use leasehold_tests::{Limited, acquire_free, builder_via, client, client_builder, own_process, redis_only};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::renewal::support::{TIMEOUT, assert_no_scripts};
use crate::support::{loss_reason, task_count};

async fn acquire_many(client: &Client, count: usize) -> Vec<Guard> {
    let locks: Vec<_> = (0..count).map(|n| client.lock(&format!("a{n}")).unwrap()).collect();
    let mut guards = Vec::new();
    for chunk in locks.chunks(50) {
        guards.extend(join_all(chunk.iter().map(acquire_free)).await);
    }
    guards
}

#[tokio::test]
async fn close_with_holds_and_waiters_logs_no_error_and_leaves_no_task() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let log = Log::capture();
    let before = task_count();
    let client = client(&server).await;
    let guards = acquire_many(&client, 100).await;
    let mut waiters = JoinSet::new();
    for n in 0..10 {
        let lock = client.lock(&format!("a{n}")).unwrap();
        waiters.spawn(async move { lock.acquire().await });
    }
    eventually("all waiters are queued", TIMEOUT, async || {
        keys(&mut admin).await.iter().filter(|key| key.ends_with(":queue")).count() == 10
    })
    .await;

    client.close_within(TIMEOUT).await;
    for result in waiters.join_all().await {
        assert_eq!(result.unwrap_err().kind(), ErrorKind::Closed);
    }
    for guard in &guards {
        assert_eq!(loss_reason(guard).await, LostReason::Closed);
        assert!(!guard.is_held());
    }
    let left = keys(&mut admin).await;
    assert!(!left.iter().any(|key| key.starts_with("t:") || key.ends_with(":queue")), "{left:?}");
    for guard in guards {
        assert_eq!(guard.release().await.unwrap(), Outcome::Lost(LostReason::Closed));
    }
    let lock = client.lock("a0").unwrap();
    assert_eq!(lock.no_wait().acquire().await.unwrap_err().kind(), ErrorKind::Closed);
    assert_eq!(lock.acquire().await.unwrap_err().kind(), ErrorKind::Closed);
    assert_eq!(lock.inspect().await.unwrap_err().kind(), ErrorKind::Closed);
    // Closing again has no effect.
    client.close_within(TIMEOUT).await;
    eventually("no task is left", TIMEOUT, async || task_count() == before).await;
    assert_eq!(log.errors(), [""; 0]);
    assert_eq!(log.containing("lock lost").len(), 100);
    assert_no_scripts(&mut admin, Duration::from_millis(500)).await;
}

#[tokio::test]
async fn close_hands_locks_over_to_other_clients() {
    own_process!();
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let guards = acquire_many(&one, 100).await;
    let mut waiters = JoinSet::new();
    for n in 0..100 {
        let lock = two.lock(&format!("a{n}")).unwrap();
        waiters.spawn(async move { lock.max_wait(TIMEOUT).acquire().await.unless_busy() });
    }
    eventually("all waiters are queued", TIMEOUT, async || {
        keys(&mut admin).await.iter().filter(|key| key.ends_with(":queue")).count() == 100
    })
    .await;
    one.close_within(TIMEOUT).await;
    // The leases are 30 s, so each waiter was served by a release.
    for guard in waiters.join_all().await {
        assert!(guard.expect("a waiter was left waiting").is_held());
    }
    assert!(guards.iter().all(|guard| !guard.is_held()));
}

/// Dropping the last handle releases the holds in the background.
#[tokio::test]
async fn dropping_the_last_handle_releases_and_stops_the_tasks() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let before = task_count();
    let client = client(&server).await;
    let guards = acquire_many(&client, 100).await;
    drop(client);
    drop(guards);
    eventually("all locks are released", TIMEOUT, async || {
        !keys(&mut admin).await.iter().any(|key| key.starts_with("t:"))
    })
    .await;
    eventually("no task is left", TIMEOUT, async || task_count() == before).await;
}

/// Holds that cannot be released in time are left to expire. Closing does not wait for them.
#[tokio::test]
async fn close_on_a_silent_server_keeps_its_timeout() {
    redis_only!("injects network faults");
    own_process!();
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    let before = task_count();
    let client = builder_via(&relay, &server).connect().await.unwrap();
    let guards = acquire_many(&client, 3_000).await;
    relay.pause(Direction::Both);
    let start = Instant::now();
    client.close_within(Duration::from_secs(1)).await;
    let took = start.elapsed();
    // Sent one by one or in rounds, the 3,000 releases would take most of a minute to time out.
    assert!(took < TIMEOUT, "closing took {took:?}");
    assert!(guards.iter().all(|guard| !guard.is_held()));
    assert_eq!(loss_reason(&guards[0]).await, LostReason::Closed);
    eventually("no task is left", TIMEOUT, async || task_count() == before).await;
}

/// The lock goes directly to the other client. Plain tokens count the holders, so a grant to the closing
/// client's own waiter would show as a gap.
#[tokio::test]
async fn close_skips_the_clients_own_waiters() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let plain = async || client_builder(&server).plain_tokens().connect().await.unwrap();
    let (one, two) = (plain().await, plain().await);
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    assert_eq!(guard.token().sequence(), 1);
    let mut waiters = Vec::new();
    for (place, client) in [&one, &two].into_iter().enumerate() {
        let lock = client.lock("a").unwrap();
        waiters.push(tokio::spawn(async move { lock.acquire().await }));
        eventually("the waiter is queued", TIMEOUT, async || {
            admin.call(&["ZCARD", "{t:a}:queue"]).await.int() == i64::try_from(place).unwrap() + 1
        })
        .await;
    }
    one.close_within(TIMEOUT).await;
    let next = waiters.pop().unwrap().await.unwrap().unwrap();
    assert_eq!(next.token().sequence(), 2);
    assert_eq!(waiters.pop().unwrap().await.unwrap().unwrap_err().kind(), ErrorKind::Closed);
}
