//! A timeout applies in every phase of a wait, and an unavailable server is reported with the cause.

use std::time::Duration;

use leasehold::{Client, Error, ErrorKind, Phase};
use leasehold_testkit::{Direction, Relay, Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{
    Limited, acquire_free, builder_via, busy_as_none, client, command_connections, redis_only,
};
use tokio::time::Instant;

use crate::support::within;
use crate::waiting::support::{TIMEOUT, spawn_waiter};

const LIMIT: Duration = Duration::from_millis(300);

/// Far above `LIMIT`, but below the command and connect timeouts, which could also end the wait.
const LATE: Duration = Duration::from_secs(8);

/// Connects a client whose own timeouts are longer than `LATE`.
async fn client_with_long_timeouts(relay: &Relay, server: &Server) -> Client {
    let timeout = Duration::from_secs(15);
    let options = builder_via(relay, server);
    options.connect_timeout(timeout).command_timeout(timeout).connect().await.unwrap()
}

/// Waits up to `LIMIT` for the lock, and asserts that the wait took neither less nor much more.
async fn acquire_with_limit(phase: &str, client: &Client) -> Result<leasehold::Guard, Error> {
    let start = Instant::now();
    let result = client.lock("a").unwrap().max_wait(LIMIT).acquire().await;
    let took = start.elapsed();
    println!("{phase}: {took:?}: {result:?}");
    assert!((LIMIT..LATE).contains(&took), "{phase}: {took:?}");
    result
}

#[tokio::test]
async fn timeout_applies_in_every_phase() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    let other = client(&server).await;
    let guard = acquire_free(&other.lock("a").unwrap()).await;
    let waiting = client_with_long_timeouts(&relay, &server).await;

    relay.pause(Direction::ToClient);
    let error = acquire_with_limit("acquire", &waiting).await.unwrap_err();
    assert_eq!((error.kind(), error.phase()), (ErrorKind::TimedOut, Some(Phase::Acquire)), "{error}");
    assert!(error.may_have_changed_server());
    relay.resume();

    // The command connections reply, but the push connection, which is opened next, is silent.
    relay.pause(Direction::ToClient);
    for connection in command_connections(&relay) {
        connection.resume();
    }
    let error = acquire_with_limit("subscribe", &waiting).await;
    // `Busy` is also correct here, because the first reply named the holder.
    if let Err(error) = busy_as_none(error) {
        assert_eq!((error.kind(), error.phase()), (ErrorKind::TimedOut, Some(Phase::Subscribe)), "{error}");
    }
    relay.resume();

    let busy = acquire_with_limit("queue", &waiting).await;
    assert!(busy.is_busy());

    relay.refuse();
    relay.cut();
    let error = acquire_with_limit("connect", &waiting).await.unwrap_err();
    assert!(matches!(error.kind(), ErrorKind::TimedOut | ErrorKind::Unavailable), "{error}");
    relay.accept();
    drop(guard);
    let again = within("the client reconnects", TIMEOUT, waiting.lock("a").unwrap().acquire()).await.unwrap();
    drop(again);
}

/// A wait with a timeout fails with the cause. A wait without one keeps retrying, with backoff.
#[tokio::test]
async fn wait_on_a_dead_server_backs_off() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    // The relay keeps accepting connections after the server is killed, and counts them.
    let relay = Relay::to(&server);
    let waiting = builder_via(&relay, &server).connect().await.unwrap();
    server.kill().await;
    relay.cut();
    let start = Instant::now();
    let lock = waiting.lock("a").unwrap();
    let error = lock.max_wait(Duration::from_secs(1)).acquire().await.unwrap_err();
    assert!(start.elapsed() < LATE, "{:?}", start.elapsed());
    assert!(matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::TimedOut), "{error:?}");
    assert!(error.to_string().contains(&relay.address()), "{error}");
    println!("{error}");

    let before = relay.accepted();
    let (since, unbounded) = (Instant::now(), tokio::spawn(async move { lock.acquire().await.unwrap() }));
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert!(!unbounded.is_finished());
    let attempts = relay.accepted() - before;
    println!("{attempts} attempts to connect in {:?}", since.elapsed());
    assert!(attempts < 40, "a busy loop: {attempts} attempts in {:?}", since.elapsed());
    server.restart().await;
    let guard = within("the waiter acquires after the restart", TIMEOUT, unbounded).await.unwrap();
    eventually("the hold is confirmed", TIMEOUT, async || guard.confirm().await.is_ok()).await;
}

/// The server replies immediately, but with an error.
#[tokio::test]
async fn wait_on_a_rejecting_server_backs_off() {
    redis_only!("configures the server");
    let server = Server::dedicated().await;
    if server.lacks("min-replicas-to-write in scripts", (7, 0)) {
        return;
    }
    let mut inspector = Inspector::on(&server).await;
    let waiting = client(&server).await;
    drop(acquire_free(&waiting.lock("a").unwrap()).await);
    inspector.wait_until_clean(TIMEOUT).await;
    // Every script that writes now fails with NOREPLICAS.
    inspector.admin.call(&["CONFIG", "SET", "min-replicas-to-write", "1"]).await;
    let before = inspector.stats().await;
    let lock = waiting.lock("a").unwrap();
    let error = lock.max_wait(LIMIT).acquire().await.unwrap_err();
    println!("{error}");
    assert_eq!(error.kind(), ErrorKind::Unavailable, "{error}");
    assert!(error.to_string().contains("NOREPLICAS"), "{error}");
    let unbounded = tokio::spawn(async move { lock.acquire().await.unwrap() });
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert!(!unbounded.is_finished());
    let calls = inspector.stats().await - before;
    println!("{} script calls in 2 s", calls.scripts());
    assert!(calls.scripts() < 60, "a busy loop: {calls:?}");
    inspector.admin.call(&["CONFIG", "SET", "min-replicas-to-write", "0"]).await;
    drop(within("the waiter acquires once writes are allowed", TIMEOUT, unbounded).await.unwrap());
}

/// Uses the client's default timeouts.
#[tokio::test]
async fn wait_outlasts_the_command_and_connect_timeouts() {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (client(&server).await, client(&server).await);
    for (name, held) in [("a", Duration::from_millis(300)), ("b", Duration::from_secs(6))] {
        let guard = acquire_free(&one.lock(name).unwrap()).await;
        let lock = two.lock(name).unwrap();
        let limited = tokio::spawn(async move { lock.max_wait(TIMEOUT * 3).acquire().await });
        inspector.wait_for_queue_len(name, 1).await;
        let unbounded = spawn_waiter(&mut inspector, name, &two.lock(name).unwrap(), 2).await;
        tokio::time::sleep(held).await;
        assert!(!limited.is_finished() && !unbounded.is_finished());
        let _ = guard.release().await.unwrap();
        let first = within("the first waiter acquires", TIMEOUT, limited).await.unwrap();
        drop(first.expect("the lock was released long before the timeout"));
        drop(within("the second waiter acquires", TIMEOUT, unbounded).await.unwrap());
    }
}
