//! Connections that die silently, or cannot be opened.

use std::time::Duration;

use leasehold::Outcome;
use leasehold_testkit::{Direction, Relay, Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{
    acquire_free, builder_via, client, client_builder, client_without_push, current_thread_runtime, ms,
};
use tokio::time::sleep;

use crate::long_jobs::{SOON, acquire_by_hand_over, with_timeout};

const LEASE: Duration = ms(1_500);

/// Drops all traffic of the open connections without closing them, as a load balancer that has forgotten them does.
fn black_hole_connections(relay: &Relay) {
    for connection in relay.conns() {
        connection.pause(Direction::Both);
    }
}

#[tokio::test]
async fn try_acquire_and_release_survive_silently_dropped_connections() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let lock = builder_via(&relay, &server).connect().await.unwrap().lock("a").unwrap();
    black_hole_connections(&relay);
    let guard = acquire_free(&lock).await;
    black_hole_connections(&relay);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn renewal_survives_silently_dropped_connections() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    // A renewal times out after a tenth of the lease, which must be enough to reconnect on a busy machine. The command
    // timeout is longer than the lease, so it cannot save the hold.
    let lease = LEASE * 3;
    let client =
        builder_via(&relay, &server).lease(lease).command_timeout(ms(6_000)).connect().await.unwrap();
    let guard = acquire_free(&client.lock("a").unwrap()).await;
    black_hole_connections(&relay);
    sleep(lease * 2).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn a_client_works_with_the_last_connection_that_the_server_allows() {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    // A connection of the server's setup may still be open, and would leave a second place when it closes.
    let admin = &mut inspector.admin;
    eventually("only the inspector is connected", SOON, async || {
        admin.call(&["CLIENT", "LIST"]).await.text().lines().count() == 1
    })
    .await;
    assert_eq!(admin.call(&["CONFIG", "SET", "maxclients", "2"]).await.error(), None);
    let guard =
        acquire_free(&client_builder(&server).lease(LEASE).connect().await.unwrap().lock("a").unwrap()).await;
    sleep(LEASE * 2).await;
    let connections = inspector.connections().await;
    assert_eq!(connections.len(), 1, "{connections:?}");
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

/// Whichever of its two connections the client loses, it cannot log in again.
#[tokio::test]
async fn a_hold_is_renewed_over_the_remaining_connection_after_the_password_expired() {
    for lost in 0..2 {
        let server = Server::dedicated().await;
        let relay = Relay::to(&server);
        let client = builder_via(&relay, &server).lease(LEASE).without_push().connect().await.unwrap();
        let guard = acquire_free(&client.lock("a").unwrap()).await;
        server.admin().await.call(&["ACL", "SETUSER", server.user(), "resetpass", ">new"]).await;
        relay.conn(lost).cut();
        sleep(LEASE * 2).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released, "without connection {lost}");
    }
}

#[tokio::test]
async fn a_waiter_polls_when_the_push_connection_is_refused() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let lock = builder_via(&relay, &server).connect().await.unwrap().lock("a").unwrap();
    relay.refuse();
    assert_eq!(acquire_by_hand_over(&server, &lock).await.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn a_waiter_polls_when_the_push_connection_cannot_log_in() {
    let server = Server::dedicated().await;
    let (first, lock) = (client_without_push(&server).await, client(&server).await.lock("a").unwrap());
    let first = acquire_free(&first.lock("a").unwrap()).await;
    let mut inspector = Inspector::on(&server).await;
    inspector.admin.call(&["ACL", "SETUSER", server.user(), "resetpass", ">new"]).await;
    let release = async {
        inspector.wait_for_queue_len("a", 1).await;
        first.release().await.unwrap()
    };
    let guard = with_timeout(async { tokio::try_join!(lock.acquire(), async { Ok(release.await) }) })
        .await
        .unwrap()
        .0;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn a_waiter_that_loses_its_push_connection_polls_and_later_subscribes_again() {
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    let lock = builder_via(&relay, &server).connect().await.unwrap().lock("a").unwrap();
    let first = acquire_free(&client_without_push(&server).await.lock("a").unwrap()).await;
    let mut inspector = Inspector::on(&server).await;
    let release = async {
        inspector.wait_for_queue_len("a", 1).await;
        eventually("the waiter subscribes", SOON, async || inspector.channels().await.len() == 1).await;
        relay.refuse();
        inspector.admin.call(&["CLIENT", "KILL", "TYPE", "pubsub"]).await;
        first.release().await.unwrap()
    };
    let guard = with_timeout(async { tokio::join!(lock.acquire(), release) }).await.0.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    relay.accept();
    eventually("the waiter subscribes again", SOON, async || inspector.channels().await.len() == 1).await;
}

#[tokio::test]
async fn a_long_write_pause_does_not_pile_up_connections() {
    let server = Server::dedicated().await;
    let client = client_builder(&server).without_push().command_timeout(ms(50)).retry(ms(10), ms(50), ms(10));
    let guard =
        acquire_free(&client.lease(Duration::from_secs(9)).connect().await.unwrap().lock("a").unwrap()).await;
    let mut inspector = Inspector::on(&server).await;
    inspector.admin.call(&["CLIENT", "PAUSE", "60000", "WRITE"]).await;
    eventually("a renewal is overdue", SOON, async || guard.state().is_at_risk()).await;
    let mut peak = 0;
    for _ in 0..100 {
        peak = peak.max(inspector.connections().await.len());
        sleep(ms(20)).await;
    }
    inspector.admin.call(&["CLIENT", "UNPAUSE"]).await;
    // For each link: the current one, two that drain, a replacement, and one that is being closed.
    assert!(peak <= 10, "{peak} connections");
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

/// The background connection cannot be reopened, so the call falls back to a connection that is not being driven.
#[test]
fn a_call_that_timed_out_in_an_idle_runtime_is_never_sent() {
    // The order of the two connections varies, so each is cut more than once.
    for lost in [0, 1, 0, 1] {
        let first = current_thread_runtime();
        let server = first.block_on(Server::dedicated());
        let relay = Relay::to(&server);
        let client = first.block_on(builder_via(&relay, &server).command_timeout(ms(100)).connect()).unwrap();
        let lock = client.lock("a").unwrap();
        let mut inspector = first.block_on(Inspector::on(&server));
        let (_, calls) =
            first.block_on(async { (lock.inspect().await.unwrap(), inspector.stats().await.scripts()) });
        relay.refuse();
        relay.conn(lost).cut();
        std::thread::sleep(ms(200));
        let answered = current_thread_runtime().block_on(lock.inspect()).is_ok();
        first.block_on(async {
            sleep(ms(200)).await;
            assert_eq!(
                inspector.stats().await.scripts() - calls,
                u64::from(answered),
                "without connection {lost}"
            );
        });
    }
}
