//! Tests of `Server` and `Builder`.

use std::io::ErrorKind;
use std::net::UdpSocket;
use std::time::Duration;

use leasehold_testkit::{Admin, Relay, Server, skip_optional};

/// Other test processes skip a port whose UDP port is bound.
#[tokio::test]
async fn a_killed_server_keeps_its_port_reserved() {
    let Ok(server) = Server::builder().dedicated().source("binary").try_start().await else {
        return skip_optional("no server is on the PATH; install `redis-server` or `valkey-server`");
    };
    server.kill().await;
    assert_eq!(UdpSocket::bind(server.address()).unwrap_err().kind(), ErrorKind::AddrInUse);
}

#[tokio::test]
async fn restricted_user_is_limited_to_its_prefix_and_commands() -> std::io::Result<()> {
    let server = Server::start().await;
    let mut client = server.login(server.address()).await?;
    let prefix = server.prefix();
    for key in [format!("{prefix}a"), format!("{{{prefix}a}}:queue")] {
        assert_eq!(client.call(&["EXISTS", &key]).await.int(), 0);
    }
    for args in [&["EXISTS", "a"][..], &["KEYS", "*"], &["SUBSCRIBE", "a"], &["CONFIG", "GET", "*"]] {
        let reply = client.call(args).await;
        assert!(reply.error().is_some_and(|text| text.starts_with("NOPERM")), "{args:?}: {reply:?}");
    }
    Ok(())
}

#[tokio::test]
async fn supports_password_login_and_unix_sockets() -> std::io::Result<()> {
    let server = Server::builder().password("p@ss word").start().await;
    assert!(server.url().starts_with("redis://:p%40ss%20word@127.0.0.1:"), "{}", server.url());
    assert!(Admin::connect(server.address(), "", "wrong").await.is_err());
    let mut client = Admin::connect(server.address(), "", "p@ss word").await?;
    assert!(client.call(&["EXISTS", "a"]).await.error().is_some());

    if server.skip_in_container() {
        return Ok(()); // A Unix socket in a container is not reachable from the host.
    }
    let server = Server::builder().unix().start().await;
    let url = server.url();
    let path = url.split_once("@localhost").map(|(_, path)| path.to_owned()).unwrap_or_default();
    tokio::net::UnixStream::connect(path).await?;
    Ok(())
}

#[tokio::test]
async fn power_failure_loses_unsynced_writes() {
    let server = Server::builder().arg("appendonly", "yes").arg("appendfsync", "always").start().await;
    if server.skip_in_container() {
        return;
    }
    let mut admin = server.admin().await;
    admin.call(&["SET", "t:a", "1"]).await;
    let position = server.aof_position().await;
    admin.call(&["SET", "t:a", "2"]).await;
    server.restart().await;
    assert_eq!(
        server.admin().await.call(&["GET", "t:a"]).await.int(),
        2,
        "a kill alone must not lose writes"
    );
    server.lose_power(&position).await;
    assert_eq!(server.admin().await.call(&["GET", "t:a"]).await.int(), 1);
}

#[tokio::test]
async fn promoted_replica_serves_clients_without_later_writes() {
    let server = Server::dedicated().await;
    if server.skip_in_container() {
        return;
    }
    let relay = Relay::to(&server);
    let mut admin = server.admin().await;
    admin.call(&["SET", "t:a", "1"]).await;
    let replica = server.replica().await;
    assert_eq!(replica.admin().await.call(&["GET", "t:a"]).await.int(), 1);
    assert!(replica.admin().await.call(&["SET", "t:a", "9"]).await.error().is_some());
    replica.promote().await;
    admin.call(&["SET", "t:a", "2"]).await;
    relay.redirect_to(&replica);
    let client = server.login(&relay.address()).await;
    let mut client =
        client.unwrap_or_else(|error| panic!("the replica must accept the primary's users: {error}"));
    assert_eq!(client.call(&["GET", "t:a"]).await.int(), 1);
    assert_eq!(client.call(&["SET", "t:a", "3"]).await.text(), "OK");
}

#[tokio::test]
async fn clock_steps_in_both_directions() {
    let Some((server, clock)) = Server::builder().with_clock().await else { return };
    let mut admin = server.admin().await;
    admin.call(&["SET", "t:a", "1", "PX", "30000"]).await;
    clock.set_behind(&server, Duration::from_secs(60)).await;
    assert!(admin.call(&["PTTL", "t:a"]).await.int() > 60_000);
    clock.set_ahead(&server, Duration::from_secs(60)).await;
    assert!(admin.call(&["GET", "t:a"]).await.is_nil());
    server.restart().await;
    admin = server.admin().await;
    let time = async |admin: &mut Admin| admin.call(&["TIME"]).await.array()[0].int();
    let time_ahead = time(&mut admin).await;
    clock.set_ahead(&server, Duration::ZERO).await;
    assert!(time_ahead - time(&mut admin).await > 30, "the clock offset must survive a restart");
}
