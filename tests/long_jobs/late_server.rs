//! A service that starts before its server.

use std::time::Duration;

use leasehold::{Client, ErrorKind, Outcome, QuorumClient};
use leasehold_testkit::Server;
use leasehold_tests::{acquire_free, client_builder, current_thread_runtime, ms};
use tokio::time::sleep;

use crate::long_jobs::{SOON, with_timeout};

async fn restart_later(server: &Server) {
    sleep(ms(1_000)).await;
    server.restart().await;
}

#[tokio::test]
async fn connect_waits_for_the_server_if_asked_to() {
    let server = Server::dedicated().await;
    server.kill().await;
    let (client, ()) =
        tokio::join!(client_builder(&server).wait_for_server(SOON).connect(), restart_later(&server));
    let guard = acquire_free(&client.unwrap().lock("a").unwrap()).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn a_quorum_client_waits_for_a_majority() {
    let servers = [Server::dedicated().await, Server::dedicated().await, Server::dedicated().await];
    servers[0].kill().await;
    servers[1].kill().await;
    let builder = QuorumClient::builder(servers.iter().map(Server::url)).wait_for_server(Duration::MAX);
    let (client, ()) = tokio::join!(with_timeout(builder.connect()), restart_later(&servers[0]));
    assert!(client.is_ok(), "{client:?}");
}

#[tokio::test]
async fn the_wait_for_the_server_ends_with_the_last_error() {
    let server = Server::dedicated().await;
    server.kill().await;
    let error = with_timeout(client_builder(&server).wait_for_server(ms(300)).connect()).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable, "{error}");
    assert!(error.elapsed().unwrap() >= ms(300) && error.to_string().contains("cannot connect"), "{error}");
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
        let (guard, ()) = tokio::join!(with_timeout(lock.acquire()), restart_later(&server));
        assert_eq!(guard.unwrap().release().await.unwrap(), Outcome::Released);
    });
    assert_eq!(Client::builder("http://host").connect_lazy().unwrap_err().kind(), ErrorKind::Invalid);
}
