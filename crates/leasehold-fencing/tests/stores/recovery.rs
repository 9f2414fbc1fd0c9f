//! Tests the connections of `RedisFence::connect` and `Issuer::connect`.

use std::time::{Duration, Instant};

use fred::types::config::Config;
use futures_util::FutureExt;
use leasehold_fencing::{FencedCommand, Issuer, RedisClaim, RedisFence};
use leasehold_testkit::{Direction, Fault, Proxy, Relay, Server, eventually};

use crate::support::redis::client_at;
use crate::support::tokens::token;

const TIMEOUT: Duration = Duration::from_secs(10);

fn url(server: &Server, address: &str) -> String {
    server.admin_url().replace(server.address(), address)
}

fn config(server: &Server, address: &str) -> Config {
    Config::from_url(&url(server, address)).unwrap()
}

async fn claim(config: Config) -> RedisClaim {
    let fence = RedisFence::connect(config, "stock").await.unwrap().timeout(TIMEOUT);
    fence.claim(&token("stock:1", 7, 1), "mark").await.unwrap()
}

async fn issuer(config: Config) -> Issuer {
    Issuer::connect(config).await.unwrap().timeout(TIMEOUT)
}

fn increment() -> FencedCommand {
    FencedCommand::new("INCR").key("count")
}

async fn assert_read_only(issuer: &Issuer) {
    let error = issuer.issue("stock:1", [1; 16]).await.unwrap_err();
    assert!(error.to_string().contains("READONLY"), "{error}");
}

#[tokio::test]
async fn calls_recover_from_a_closed_connection() {
    let server = Server::dedicated().await;
    let claim = claim(config(&server, server.address())).await;
    let issuer = issuer(config(&server, server.address())).await;
    server.admin().await.call(&["CLIENT", "KILL", "TYPE", "normal"]).await;
    eventually("a write succeeds", TIMEOUT, async || claim.call(increment()).await.is_ok()).await;
    eventually("a token is issued", TIMEOUT, async || issuer.issue("stock:1", [1; 16]).await.is_ok()).await;
}

#[tokio::test]
async fn calls_follow_an_address_that_moves_to_the_new_primary() {
    let old = Server::dedicated().await;
    let relay = Relay::to(&old);
    let claim = claim(config(&old, &relay.address())).await;
    let issuer = issuer(config(&old, &relay.address())).await;
    let new = old.replica().await;
    new.promote().await;
    old.admin().await.call(&["REPLICAOF", "127.0.0.1", &new.port().to_string()]).await;

    // The issuer's first reconnection comes too early.
    assert_read_only(&issuer).await;
    assert_read_only(&issuer).await;
    relay.redirect_to(&new);
    eventually("a token is issued", TIMEOUT, async || issuer.issue("stock:1", [1; 16]).await.is_ok()).await;

    let error = claim.call(increment()).await.unwrap_err();
    assert!(error.to_string().contains("READONLY"), "{error}");
    assert_eq!(claim.call(increment()).await.unwrap().as_u64(), Some(1));
}

#[tokio::test]
async fn the_wrapped_error_of_redis_6_causes_a_reconnection() {
    let server = Server::dedicated().await;
    let proxy = Proxy::to(&server);
    let relay = Relay::to_address(&proxy.address());
    let issuer = issuer(config(&server, &relay.address())).await;
    let reply = "-ERR Error running script: @user_script:1: -READONLY You can't write against a read only replica.\r\n";
    let mut fault = Some(Fault::Answered(reply.to_owned()));
    proxy.on_request(move |_| fault.take());
    assert_read_only(&issuer).await;
    issuer.issue("stock:1", [1; 16]).await.unwrap();
    assert_eq!(relay.accepted(), 2);
}

#[tokio::test]
async fn only_an_owned_client_is_reconnected_and_at_most_once_a_second() {
    let primary = Server::dedicated().await;
    let replica = primary.replica().await;
    let to_owned = Relay::to(&replica);
    let to_borrowed = Relay::to(&replica);
    let owned = issuer(config(&replica, &to_owned.address())).await;
    let borrowed = Issuer::new(client_at(&url(&replica, &to_borrowed.address())).await).timeout(TIMEOUT);
    let start = Instant::now();
    for _ in 0..20 {
        assert_read_only(&owned.clone()).await;
        assert_read_only(&borrowed).await;
    }
    let reconnections = u64::try_from(to_owned.accepted() - 1).unwrap();
    assert!((1..=start.elapsed().as_secs() + 1).contains(&reconnections), "{reconnections}");
    assert_eq!(to_borrowed.accepted(), 1);
}

#[tokio::test]
async fn the_connection_closes_with_its_last_user_or_a_cancelled_connect() {
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    drop(claim(config(&server, &relay.address())).await);
    eventually("the connection closes", TIMEOUT, async || !relay.conn(0).is_open()).await;

    relay.pause(Direction::ToClient);
    tokio::select! {
        result = Issuer::connect(config(&server, &relay.address())) => panic!("{result:?}"),
        () = eventually("the handshake starts", TIMEOUT, async || relay.accepted() == 2) => {}
    }
    relay.resume();
    eventually("the connection closes", TIMEOUT, async || !relay.conn(1).is_open()).await;
}

#[tokio::test]
async fn connect_fails_with_a_wrong_password_or_without_a_runtime() {
    let server = Server::dedicated().await;
    let valid = config(&server, server.address());
    let wrong = Config { password: Some("wrong".to_owned()), fail_fast: false, ..valid.clone() };
    tokio::time::timeout(TIMEOUT, Issuer::connect(wrong)).await.unwrap().unwrap_err();

    let outside = std::thread::spawn(|| Issuer::connect(valid).now_or_never());
    outside.join().unwrap().unwrap().unwrap_err();
}
