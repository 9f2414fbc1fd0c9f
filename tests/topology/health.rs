//! `health` during outages.

use leasehold_testkit::{Direction, Relay, Server, eventually};
use leasehold_tests::{acquire_free, builder_via, ms};

use crate::topology::quorum::support::{SOON, builder, sorted_servers};

#[tokio::test]
async fn health_reports_an_outage_the_holds_at_risk_and_the_recovery() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let client = builder_via(&relay, &server).command_timeout(ms(300)).connect().await.unwrap();
    let renewed_soon = acquire_free(&client.lock("a").unwrap().renewed(ms(60_000)).unwrap()).await;

    // The connections stay open, so only a request can reveal the outage.
    relay.pause(Direction::ToServer);
    let health = client.health().await;
    assert!(!health.is_reachable() && !health.is_ready() && !health.is_push_working(), "{health}");
    assert!(health.error().unwrap().to_string().contains(&relay.address()), "{health}");
    eventually("the hold is at risk", SOON, async || client.health().await.holds_at_risk() == 1).await;

    relay.resume();
    eventually("the client is ready", SOON, async || client.health().await.is_ready()).await;
    assert!(renewed_soon.is_held());
}

#[tokio::test]
async fn lazy_client_becomes_ready_when_the_server_appears() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    relay.refuse();
    let client = builder_via(&relay, &server).command_timeout(ms(300)).connect_lazy().unwrap();
    assert!(!client.health().await.is_reachable());
    relay.accept();
    eventually("the client is ready", SOON, async || client.health().await.is_ready()).await;
}

#[tokio::test]
async fn quorum_is_reachable_while_a_majority_replies() {
    let servers = sorted_servers(3).await;
    let client = builder(&servers).command_timeout(ms(500)).connect().await.unwrap();
    servers[0].kill().await;
    eventually("two servers suffice", SOON, async || client.health().await.is_ready()).await;
    servers[1].kill().await;
    assert!(!client.health().await.is_reachable());
}
