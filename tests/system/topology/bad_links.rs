//! fred's connections when they are slow, die silently or cannot be opened.

use std::time::Duration;

use leasehold::{Client, ErrorKind, Outcome};
use leasehold_testkit::{Conn, Direction, Relay, Server, eventually, scale_timeout};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{
    Limited, acquire_free, builder_via, client_builder, current_thread_runtime, ms, wait_for_waiters,
};
use tokio::time::{Instant, sleep};

use crate::support::SHORT;

/// Far longer than any step takes, and shorter than the default lease.
const SOON: Duration = Duration::from_secs(20);

async fn with_timeout<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(scale_timeout(SOON), future).await.expect("timed out")
}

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
        acquire_free(&client_builder(&server).lease(SHORT).connect().await.unwrap().lock("a").unwrap()).await;
    let first_deadline = Instant::now() + guard.remaining();
    eventually("the hold is renewed twice", SOON, async || {
        Instant::now() + guard.remaining() > first_deadline + SHORT / 2
    })
    .await;
    let connections = inspector.connections().await;
    assert_eq!(connections.len(), 1, "{connections:?}");
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn a_long_write_pause_does_not_pile_up_connections() {
    let server = Server::dedicated().await;
    let client = client_builder(&server).without_push().command_timeout(ms(50)).retry(ms(10), ms(50), ms(10));
    let lock = client.lease(Duration::from_secs(9)).connect().await.unwrap().lock("a").unwrap();
    let guard = with_timeout(lock.acquire()).await.unwrap();
    let mut inspector = Inspector::on(&server).await;
    inspector.admin.call(&["CLIENT", "PAUSE", "60000", "WRITE"]).await;
    eventually("a renewal is overdue", SOON, async || guard.state().is_at_risk()).await;
    let mut peak = 0;
    let end = Instant::now() + Duration::from_secs(2);
    while Instant::now() < end {
        peak = peak.max(inspector.connections().await.len());
        sleep(ms(20)).await;
    }
    inspector.admin.call(&["CLIENT", "UNPAUSE"]).await;
    // For each link: the current one, two that drain, a replacement, and one that is being closed.
    assert!(peak <= 10, "{peak} connections");
    // With such a short timeout, a call may have to be repeated, and the outcome of a release may be unknown.
    eventually("the hold is confirmed", SOON, async || guard.confirm().await.is_ok()).await;
    drop(guard);
    inspector.wait_until_clean(Duration::from_secs(5)).await;
}

#[tokio::test]
async fn a_wrong_password_is_reported_without_waiting() {
    let server = Server::start().await;
    let builder = || client_builder(&server).credentials(server.user(), "wrong");
    let error = with_timeout(builder().wait_for_server(Duration::MAX).connect()).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Denied, "{error}");
    let lazy = builder().connect_lazy().unwrap();
    let error = with_timeout(lazy.lock("a").unwrap().acquire()).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Denied, "{error}");
}

#[test]
fn a_lazy_client_needs_neither_a_runtime_nor_a_server_at_first() {
    let runtime = current_thread_runtime();
    let server = runtime.block_on(Server::dedicated());
    runtime.block_on(server.kill());
    let lock = client_builder(&server).connect_lazy().unwrap().lock("a").unwrap();
    runtime.block_on(async {
        assert!(lock.max_wait(ms(100)).acquire().await.unwrap_err().is_temporary());
        let (guard, ()) = tokio::join!(with_timeout(lock.acquire()), server.restart());
        assert_eq!(guard.unwrap().release().await.unwrap(), Outcome::Released);
    });
    assert_eq!(Client::builder("http://host").connect_lazy().unwrap_err().kind(), ErrorKind::Invalid);
}

#[tokio::test]
async fn a_client_connects_and_locks_when_every_reply_is_slower_than_the_timeout() {
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    relay.delay(Direction::ToClient, ms(1_200));
    let guard = acquire_free(&builder_via(&relay, &server).connect().await.unwrap().lock("a").unwrap()).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn a_distant_server_with_a_password_and_a_database_works_with_defaults() {
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    relay.delay(Direction::Both, ms(200));
    let connect = |url: String| Client::builder(&format!("{url}/3")).prefix(server.prefix()).connect();
    let near = connect(server.url()).await.unwrap();
    let far = connect(relay.url()).await.unwrap();
    // After its handshake, the background connection reads the server's settings, which `connect` does not wait for.
    let round_trips: Vec<_> = relay.conns().iter().map(Conn::round_trips).collect();
    let extra: u64 = round_trips.iter().map(|count| count.saturating_sub(4)).sum();
    assert!(extra <= 1, "the handshakes took {round_trips:?}");
    let near = near.lock("a").unwrap();
    let far = far.lock("a").unwrap();
    let first = acquire_free(&near).await;
    let release = async {
        wait_for_waiters(&near, 1, SOON).await;
        first.release().await.unwrap()
    };
    let guard = with_timeout(async { tokio::join!(far.acquire(), release) }).await.0.unwrap();
    assert!(near.no_wait().acquire().await.is_busy());
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}
