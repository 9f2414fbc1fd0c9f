//! Waiting by polling, for clients that have no push connection.

use leasehold::{ClientBuilder, Outcome};
use leasehold_testkit::{ACL_RULE, Server};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::log::Log;
use leasehold_tests::{acquire_free, client_builder, client_without_push, redis_only};

use crate::support::within;
use crate::waiting::support::{TIMEOUT, spawn_waiter};

/// Queues two waiters of one client under the ACL `rule`. Asserts that they are served in
/// order and that `warnings` warnings are logged.
async fn assert_served_in_order(rule: &str, configure: fn(ClientBuilder) -> ClientBuilder, warnings: usize) {
    let log = Log::capture();
    let server = Server::builder().acl(rule).dedicated().start().await;
    let mut inspector = Inspector::on(&server).await;
    let guard = acquire_free(&client_without_push(&server).await.lock("a").unwrap()).await;
    let client = configure(client_builder(&server)).connect().await.unwrap();
    let mut waiters = Vec::new();
    for n in 0..2 {
        waiters.push(spawn_waiter(&mut inspector, "a", &client.lock("a").unwrap(), n + 1).await);
    }
    // Polling can serve the waiters before a slow push connection is refused.
    log.wait_for_count("at intervals", warnings).await;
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
    Box::pin(assert_served_in_order(&format!("{ACL_RULE} -subscribe -ssubscribe"), |options| options, 1))
        .await;
}

#[tokio::test]
async fn denied_channel_warns_once_and_polls() {
    redis_only!("configures the server");
    Box::pin(assert_served_in_order(&ACL_RULE.replace("&<prefix>push:*", ""), |options| options, 1)).await;
}

#[tokio::test]
async fn without_push_polls_without_a_warning() {
    redis_only!("configures the server");
    Box::pin(assert_served_in_order(ACL_RULE, ClientBuilder::without_push, 0)).await;
}
