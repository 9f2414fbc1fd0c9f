//! Acquiring and releasing. Most of these tests correspond to tests of Redisson's `RLock`.

use std::time::Duration;

use leasehold::{ErrorKind, Outcome};
use leasehold_testkit::{Server, eventually, stats};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{acquire_free, client, client_builder, client_without_push, ms, redis_only};

use crate::lock::support::{TIMEOUT, assert_busy};
use crate::support::{load_scripts_on_every_node, until_queued};

#[tokio::test]
async fn acquire_fails_when_the_server_is_down() {
    let server = Server::dedicated().await;
    let client =
        client_builder(&server).command_timeout(ms(200)).wait_for_server(TIMEOUT).connect().await.unwrap();
    let lock = client.lock("a").unwrap();
    server.kill().await;
    let limited = lock.max_wait(ms(600));
    let at_once = lock.no_wait();
    let (wait, attempt, read) = tokio::join!(limited.acquire(), at_once.acquire(), lock.inspect());
    for error in [wait.unwrap_err(), attempt.unwrap_err(), read.unwrap_err()] {
        assert!(matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::TimedOut), "{error}");
    }
}

#[tokio::test]
async fn waits_for_different_locks_share_one_channel() {
    redis_only!("inspects connections");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let one = client_without_push(&server).await;
    let two = client(&server).await;
    let held = [acquire_free(&one.lock("a").unwrap()).await, acquire_free(&one.lock("b").unwrap()).await];
    let waiters = ["a", "b"].map(|name| {
        let lock = two.lock(name).unwrap();
        tokio::spawn(async move { lock.max_wait(TIMEOUT).acquire().await.unwrap() })
    });
    for name in ["a", "b"] {
        until_queued(&one.lock(name).unwrap(), 1).await;
        inspector.wait_until_subscribed(name).await;
    }
    assert_eq!(inspector.channels().await.len(), 1, "one channel for both names");
    for guard in held {
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
    for waiter in waiters {
        assert!(waiter.await.unwrap().is_held());
    }
    two.close_within(TIMEOUT).await;
    eventually("no channel is left", TIMEOUT, async || inspector.channels().await.is_empty()).await;
}

#[tokio::test]
async fn try_acquire_costs_one_command() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    // The holder must not renew, or open a push connection, while commands are counted.
    let one = client_builder(&server).lease(Duration::from_secs(600)).without_push().connect().await.unwrap();
    let two = client(&server).await;
    // Load the scripts, which costs an extra call each.
    load_scripts_on_every_node(&one).await;
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let before = stats(&mut admin).await;
    for _ in 0..50 {
        drop(assert_busy(&two.lock("a").unwrap()).await);
    }
    two.close_within(TIMEOUT).await; // waits for background work
    let sent = stats(&mut admin).await - before;
    assert_eq!(sent.scripts(), 50, "one call per failed attempt: {sent:?}");
    let before = stats(&mut admin).await;
    for n in 0..50 {
        // Awaited, because the releases of dropped guards may be batched.
        let guard = acquire_free(&one.lock(&format!("b{n}")).unwrap()).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
    drop(guard);
    one.close_within(TIMEOUT).await;
    let sent = stats(&mut admin).await - before;
    assert_eq!(sent.scripts(), 101, "two calls per hold and one to release the first guard: {sent:?}");
}
