//! An unreachable or unresponsive server causes an error, never a result. The error reports the phase, the
//! elapsed time, and whether the server's state may have changed.

use std::time::Duration;

use leasehold::{Client, Error, ErrorKind, Outcome, Phase};
use leasehold_testkit::{Direction, Fault, Proxy, Relay, Server, eventually};
use leasehold_tests::{acquire_free, builder_via, client, client_builder, ms};

use super::support::{SOON, acquire_eventually};

/// Checks an error's kind, phase, address, elapsed time and message.
#[track_caller]
fn assert_error(error: &Error, kind: ErrorKind, phase: Phase, address: &str, min_elapsed: Duration) {
    assert_eq!((error.kind(), error.phase()), (kind, Some(phase)), "{error}");
    assert_eq!(error.address(), Some(address), "{error}");
    assert!(error.elapsed().unwrap() >= min_elapsed && error.elapsed().unwrap() < SOON, "{error}");
    let message = error.to_string();
    assert!(message.contains(address), "{message}");
    assert_eq!(message.contains("no work has started"), error.may_have_changed_server(), "{message}");
}

#[tokio::test]
async fn connecting_to_a_closed_port_fails_at_once() {
    let server = Server::dedicated().await;
    server.kill().await;
    let error = client_builder(&server).connect_timeout(Duration::from_secs(30)).connect().await.unwrap_err();
    assert_error(&error, ErrorKind::Unavailable, Phase::Connect, server.address(), Duration::ZERO);
    assert_eq!(error.to_string(), format!("cannot connect to {}: connection refused", server.address()));
    assert!(!error.may_have_changed_server());
}

#[tokio::test]
async fn connecting_into_a_black_hole_times_out_and_leaves_no_connection() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    relay.pause(Direction::Both);
    let error = builder_via(&relay, &server).connect_timeout(ms(300)).connect().await.unwrap_err();
    assert_error(&error, ErrorKind::TimedOut, Phase::Connect, &relay.address(), ms(300));
    relay.resume(); // the relay notices a closed connection only while it forwards
    eventually("the connections are closed", SOON, async || relay.conns().is_empty()).await;
}

/// Cuts the connection at each request of the handshake. The error must not suggest a configuration problem.
#[tokio::test]
async fn disconnect_during_the_handshake_is_unavailable() {
    let server = Server::start().await;
    for fault in [Fault::Lost, Fault::ReplyLost] {
        for nth in 0..6 {
            let proxy = Proxy::to(&server);
            let fault = fault.clone();
            proxy.on_request(move |request| (request.nth == nth).then(|| fault.clone()));
            let client = Client::builder(&proxy.url()).prefix(server.prefix()).connect_timeout(ms(30_000));
            match client.connect().await {
                Ok(client) => client.close_within(SOON).await,
                Err(error) => assert_eq!(error.kind(), ErrorKind::Unavailable, "request {nth}: {error}"),
            }
        }
    }
}

#[tokio::test]
async fn connecting_to_an_unknown_host_fails() {
    let builder = Client::builder("redis://no-such-host.invalid:6379");
    let error = tokio::time::timeout(SOON, builder.connect()).await.expect("connect timed out").unwrap_err();
    assert!(matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::TimedOut), "{error}");
    assert_eq!(error.address(), Some("no-such-host.invalid:6379"));
}

#[tokio::test]
async fn full_server_refuses_acquires_but_allows_releases() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let held = acquire_free(&client.lock("a").unwrap()).await;
    admin.call(&["CONFIG", "SET", "maxmemory", "1"]).await;
    let error = client.lock("b").unwrap().no_wait().acquire().await.unwrap_err();
    assert_eq!((error.kind(), error.may_have_changed_server()), (ErrorKind::ServerFull, false), "{error}");
    assert!(held.confirm().await.is_ok(), "an existing hold must stay valid");
    assert_eq!(held.release().await.unwrap(), Outcome::Released);
    admin.call(&["CONFIG", "SET", "maxmemory", "0"]).await;
    drop(acquire_eventually(&client.lock("b").unwrap()).await);
}
