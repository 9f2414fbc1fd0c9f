//! Waiting by polling, for clients that have no push connection.

use std::time::Duration;

use leasehold::{ClientBuilder, Outcome};
use leasehold_testkit::{ACL_RULE, Server};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::log::Log;
use leasehold_tests::{acquire_free, client, client_builder, client_without_push, redis_only};
use tokio::time::Instant;

use crate::support::within;
use crate::waiting::support::{TIMEOUT, spawn_waiter};

/// Queues four waiters from two clients in rotation under the ACL `rule`. Asserts that they are served in
/// order and that `warnings` warnings are logged.
async fn assert_served_in_order(rule: &str, configure: fn(ClientBuilder) -> ClientBuilder, warnings: usize) {
    let log = Log::capture();
    let server = Server::builder().acl(rule).dedicated().start().await;
    let mut inspector = Inspector::on(&server).await;
    let guard = acquire_free(&client_without_push(&server).await.lock("a").unwrap()).await;
    let clients = [0, 1].map(|_| configure(client_builder(&server)).connect());
    let [one, two] = clients;
    let clients = [one.await.unwrap(), two.await.unwrap()];
    let mut waiters = Vec::new();
    for n in 0..4 {
        waiters.push(spawn_waiter(&mut inspector, "a", &clients[n % 2].lock("a").unwrap(), n + 1).await);
    }
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    for waiter in waiters {
        // Awaiting the waiters in order times out if a later one acquires first.
        let guard = within("the waiter acquires", TIMEOUT, waiter).await.unwrap();
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
    inspector.wait_until_clean(TIMEOUT).await;
    assert!(inspector.channels().await.is_empty(), "no client subscribed");
    let mut lines = log.containing("");
    // The test Sentinels never detect a failure, which causes this unrelated warning.
    lines.retain(|line| !line.contains("a failover takes too long"));
    assert!(lines.iter().all(|line| line.contains("at intervals")), "{lines:?}");
    assert_eq!(lines.len(), warnings, "one warning per waiting client: {lines:?}");
}

#[tokio::test]
async fn denied_subscribe_warns_once_and_polls() {
    redis_only!("configures the server");
    Box::pin(assert_served_in_order(&format!("{ACL_RULE} -subscribe -ssubscribe"), |options| options, 2))
        .await;
}

#[tokio::test]
async fn denied_channel_warns_once_and_polls() {
    redis_only!("configures the server");
    Box::pin(assert_served_in_order(&ACL_RULE.replace("&<prefix>push:*", ""), |options| options, 2)).await;
}

#[tokio::test]
async fn without_push_polls_without_a_warning() {
    redis_only!("configures the server");
    Box::pin(assert_served_in_order(ACL_RULE, ClientBuilder::without_push, 0)).await;
}

/// A poll is one script call, however many waiters the client has.
#[tokio::test]
async fn waiters_of_one_client_share_a_poll() {
    redis_only!("needs polling");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    // This hold is neither renewed nor tracked during the test.
    let lock =
        client_without_push(&server).await.lock("a").unwrap().renewed(Duration::from_secs(600)).unwrap();
    let guard = acquire_free(&lock).await;
    let client = client_builder(&server).without_push().connect().await.unwrap();
    let mut waiters = Vec::new();
    for n in 0..50 {
        waiters.push(spawn_waiter(&mut inspector, "a", &client.lock("a").unwrap(), n + 1).await);
    }
    let (start, before) = (Instant::now(), inspector.stats().await);
    tokio::time::sleep(Duration::from_secs(6)).await;
    let calls = inspector.stats().await - before;
    // The interval is a third of the 5 s claim time, less up to a quarter of jitter. One more poll may
    // already have been due.
    let max_polls = start.elapsed().as_millis() / 1_250 + 1;
    println!("{} polls in {:?}", calls.scripts(), start.elapsed());
    assert!(
        u128::from(calls.scripts()) <= max_polls,
        "{} polls, at most {max_polls} expected",
        calls.scripts()
    );
    assert!(calls.scripts() >= 2, "the client stopped polling");
    waiters.iter().for_each(tokio::task::JoinHandle::abort);
    inspector.wait_for_queue_len("a", 0).await;
    drop(guard);
}

/// A polling client has no subscription, which must not be taken as a sign that it is dead.
#[tokio::test]
async fn release_does_not_skip_a_polling_waiter() {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (client(&server).await, client(&server).await);
    let polling = client_builder(&server).without_push().connect().await.unwrap();
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let first = spawn_waiter(&mut inspector, "a", &polling.lock("a").unwrap(), 1).await;
    let second = spawn_waiter(&mut inspector, "a", &two.lock("a").unwrap(), 2).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let holder = inspector.holder("a").await.expect("the lock was handed over");
    let guard = within("the polling waiter acquires", TIMEOUT, first).await.unwrap();
    assert_eq!(guard.owner_id(), holder);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    drop(within("the second waiter acquires", TIMEOUT, second).await.unwrap());
}
