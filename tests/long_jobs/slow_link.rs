//! fred connects to a slow or distant server. The simulation covers what a slow link does to holds and waits.

use std::time::Duration;

use leasehold::{Client, Outcome};
use leasehold_testkit::{Conn, Direction, Relay, Server};
use leasehold_tests::{Limited, acquire_free, builder_via, ms, wait_for_waiters};

use crate::long_jobs::{SOON, with_timeout};

const SLOW: Duration = ms(1_200);

#[tokio::test]
async fn a_client_connects_and_locks_when_every_reply_is_slower_than_the_timeout() {
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    relay.delay(Direction::ToClient, SLOW);
    let guard = acquire_free(&builder_via(&relay, &server).connect().await.unwrap().lock("a").unwrap()).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn a_distant_server_with_a_password_and_a_database_works_with_defaults() {
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    relay.delay(Direction::Both, ms(200));
    let connect = |url: String| Client::builder(&format!("{url}/3")).prefix(server.prefix()).connect();
    let (near, far) = (connect(server.url()).await.unwrap(), connect(relay.url()).await.unwrap());
    // After its handshake, the background connection reads the server's settings, which `connect` does not wait for.
    let round_trips: Vec<_> = relay.conns().iter().map(Conn::round_trips).collect();
    let extra: u64 = round_trips.iter().map(|count| count.saturating_sub(4)).sum();
    assert!(extra <= 1, "the handshakes took {round_trips:?}");
    let (near, far) = (near.lock("a").unwrap(), far.lock("a").unwrap());
    let first = acquire_free(&near).await;
    let release = async {
        wait_for_waiters(&near, 1, SOON).await;
        first.release().await.unwrap()
    };
    let guard = with_timeout(async { tokio::join!(far.acquire(), release) }).await.0.unwrap();
    assert!(near.no_wait().acquire().await.is_busy());
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}
