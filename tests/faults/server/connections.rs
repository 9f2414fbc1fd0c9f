//! The server closes or refuses connections.

use std::time::Duration;

use leasehold::ErrorKind;
use leasehold_testkit::Server;
use tokio::time::sleep;

use super::harness::{FaultTest, Harness};

/// Runs a command 30 times, 40 ms apart.
async fn repeat_command(harness: &mut Harness, args: &[&str]) {
    for _ in 0..30 {
        harness.command(args).await;
        sleep(Duration::from_millis(40)).await;
    }
}

#[tokio::test]
async fn fault_f19_command_connections_are_killed_repeatedly() {
    let test = FaultTest::on(Server::builder());
    test.run(async |harness| {
        let user = harness.server.user().to_owned();
        repeat_command(harness, &["CLIENT", "KILL", "TYPE", "normal", "USER", &user]).await;
    })
    .await;
}

#[tokio::test]
async fn fault_f20_push_connections_are_killed_repeatedly() {
    let kill = ["CLIENT", "KILL", "TYPE", "pubsub"];
    FaultTest::on(Server::builder()).run(async |harness| repeat_command(harness, &kill).await).await;
}

#[tokio::test]
async fn fault_f35_connection_limit_is_reached() {
    let test = FaultTest::on(Server::builder());
    test.run(async |harness| {
        let user = harness.server.user().to_owned();
        harness.command(&["CONFIG", "SET", "maxclients", "1"]).await;
        harness.command(&["CLIENT", "KILL", "USER", &user]).await;
        sleep(Duration::from_millis(1_200)).await;
        harness.command(&["CONFIG", "SET", "maxclients", "1000"]).await;
    })
    .await;
}

/// This is what happens when a password is changed on the server before the clients.
#[tokio::test]
async fn fault_f35_login_is_temporarily_refused() {
    let test = FaultTest::on(Server::builder()).allow_error(ErrorKind::Denied);
    test.run(async |harness| {
        let user = harness.server.user().to_owned();
        harness.command(&["ACL", "SETUSER", &user, "off"]).await;
        harness.command(&["CLIENT", "KILL", "USER", &user]).await;
        sleep(Duration::from_millis(1_200)).await;
        harness.command(&["ACL", "SETUSER", &user, "on"]).await;
    })
    .await;
}
