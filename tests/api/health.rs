//! `Client::health` with a server that works. The `topology` and `cluster` tests cover outages.

use leasehold::ErrorKind;
use leasehold_testkit::Server;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{acquire_free, client, client_with_push, client_without_push, redis_only};

use crate::support::TIMEOUT;

#[tokio::test]
async fn health_reports_a_working_client_and_writes_nothing() {
    let server = Server::start().await;
    let client = client_with_push(&server).await;
    assert_eq!(Inspector::on(&server).await.leftovers().await, [""; 0]);

    let _guard = acquire_free(&client.lock("a").unwrap()).await;
    let health = client.health().await;
    assert!(health.is_ready());
    assert_eq!(health.to_string(), "reachable, push working, 1 hold, 0 at risk");
}

#[tokio::test]
async fn client_without_push_is_ready() {
    redis_only!("needs polling");
    let server = Server::start().await;
    let health = client_without_push(&server).await.health().await;
    assert!(health.is_ready() && !health.is_push_working(), "{health}");
}

#[tokio::test]
async fn closed_client_is_not_ready() {
    let server = Server::start().await;
    let client = client(&server).await;
    client.close_within(TIMEOUT).await;
    let health = client.health().await;
    assert!(!health.is_ready());
    assert_eq!(health.error().unwrap().kind(), ErrorKind::Closed);
}
