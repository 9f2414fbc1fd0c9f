//! An unreachable or unresponsive server causes an error, never a result. The error reports the phase, the
//! elapsed time, and whether the server's state may have changed.

use std::time::{Duration, Instant};

use leasehold::{Client, Error, ErrorKind, Outcome, Phase};
use leasehold_testkit::{Direction, Fault, Proxy, Relay, Server, eventually};
use leasehold_tests::{Limited, acquire_free, builder_via, client, client_builder, ms};

use super::support::{SOON, acquire_eventually};

/// Checks an error's kind, phase, address, elapsed time and message.
#[track_caller]
fn assert_error(error: &Error, kind: ErrorKind, phase: Phase, address: &str, min_elapsed: Duration) {
    assert_eq!((error.kind(), error.phase()), (kind, Some(phase)), "{error}");
    assert_eq!(error.address(), Some(address), "{error}");
    assert!(error.elapsed().unwrap() >= min_elapsed && error.elapsed().unwrap() < SOON, "{error}");
    let message = error.to_string();
    assert!(message.contains(address), "{message}");
    assert_eq!(message.contains("may have been applied"), error.may_have_changed_server(), "{message}");
}

#[tokio::test]
async fn connecting_to_a_closed_port_fails_at_once() {
    let server = Server::dedicated().await;
    server.kill().await;
    let error = client_builder(&server).connect_timeout(Duration::from_secs(30)).connect().await.unwrap_err();
    assert_error(&error, ErrorKind::Unavailable, Phase::Connect, server.address(), Duration::ZERO);
    assert!(!error.may_have_changed_server());
}

#[tokio::test]
async fn connecting_to_a_suspended_server_times_out() {
    let server = Server::dedicated().await;
    server.pause().await;
    let error = client_builder(&server).connect_timeout(ms(300)).connect().await.unwrap_err();
    server.resume().await;
    assert_error(&error, ErrorKind::TimedOut, Phase::Connect, server.address(), ms(300));
    assert!(!error.may_have_changed_server());
    drop(acquire_free(&client(&server).await.lock("a").unwrap()).await);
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
    let accepted = relay.accepted();
    tokio::time::sleep(ms(300)).await;
    assert_eq!(relay.accepted(), accepted, "a failed connect must not keep retrying");
}

/// Cuts the connection at each request of the handshake. The error must not suggest a configuration problem.
#[tokio::test]
async fn disconnect_during_the_handshake_is_unavailable() {
    let server = Server::start().await;
    for fault in [Fault::Lost, Fault::ReplyLost] {
        for nth in 0..6 {
            let (proxy, fault) = (Proxy::to(&server), fault.clone());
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
async fn delayed_acquire_reply_times_out_and_leaves_no_hold() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let client = builder_via(&relay, &server).command_timeout(ms(150)).connect().await.unwrap();
    let lock = client.lock("a").unwrap().renewed(ms(2_000)).unwrap();
    relay.pause(Direction::ToClient);
    let error = lock.no_wait().acquire().await.unwrap_err();
    assert_error(&error, ErrorKind::TimedOut, Phase::Acquire, &relay.address(), ms(150));
    assert!(error.may_have_changed_server(), "the request did reach the server");
    assert_eq!(error.lock(), Some(lock.name()));
    relay.resume();
    // The client releases the hold that it may have acquired, and does not renew it.
    let other = client_builder(&server).connect().await.unwrap();
    drop(acquire_eventually(&other.lock("a").unwrap()).await);
    drop(acquire_eventually(&lock).await);
}

#[tokio::test]
async fn every_call_into_a_black_hole_fails_with_its_phase() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let client = builder_via(&relay, &server).command_timeout(ms(100)).connect().await.unwrap();
    let (lock, other) = (client.lock("a").unwrap(), client.lock("b").unwrap());
    let guard = acquire_free(&lock).await;
    relay.refuse();
    relay.pause(Direction::Both);
    let check = |error: Error, kinds: &[ErrorKind], phase: Phase| {
        assert!(kinds.contains(&error.kind()), "{error}");
        assert_eq!(error.phase(), Some(phase), "{error}");
        assert_eq!(error.address(), Some(relay.address().as_str()), "{error}");
        assert!(error.elapsed().unwrap() < SOON, "{error}");
    };
    let kinds = [ErrorKind::TimedOut, ErrorKind::Unavailable];
    let calls = async {
        check(other.no_wait().acquire().await.unwrap_err(), &kinds, Phase::Acquire);
        check(lock.inspect().await.unwrap_err(), &kinds, Phase::Inspect);
        check(guard.confirm().await.unwrap_err(), &kinds, Phase::Renew);
        check(guard.extend_to(Duration::from_secs(60)).await.unwrap_err(), &kinds, Phase::Renew);
        assert!(guard.is_held(), "a failed request must not end a hold whose lease has time left");
        assert_eq!(guard.release().await.unwrap(), Outcome::Unknown);
    };
    tokio::time::timeout(SOON * 2, calls).await.expect("a call hangs");
}

#[tokio::test]
async fn bounded_wait_ends_in_time_in_any_server_state() {
    let server = Server::dedicated().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let lock = two.lock("a").unwrap();
    for fault in ["none", "paused", "dead"] {
        match fault {
            "paused" => server.pause().await,
            "dead" => {
                server.resume().await;
                server.kill().await;
            }
            _ => {}
        }
        let start = Instant::now();
        let result = lock.max_wait(ms(500)).acquire().await;
        assert!(start.elapsed() >= ms(500) || fault != "none", "{fault}");
        assert!(start.elapsed() < SOON, "{fault}: {:?}", start.elapsed());
        match (fault, result) {
            ("none", attempt) => assert!(attempt.is_busy()),
            ("paused" | "dead", Err(error)) => {
                assert!(matches!(error.kind(), ErrorKind::TimedOut | ErrorKind::Unavailable), "{error}");
                assert!(error.phase().is_some() && error.elapsed().unwrap() < SOON, "{error}");
            }
            (_, result) => panic!("{fault}: {result:?}"),
        }
    }
    assert!(guard.is_held(), "the 30 s lease outlasts this test");
}

#[tokio::test]
async fn long_command_timeout_is_honoured() {
    let server = Server::dedicated().await;
    let client = client_builder(&server).command_timeout(Duration::from_secs(20)).connect().await.unwrap();
    let lock = client.lock("a").unwrap();
    drop(acquire_free(&lock).await);
    server.pause().await;
    let attempt = tokio::spawn({
        let lock = client.lock("b").unwrap();
        async move { acquire_free(&lock).await }
    });
    // Stalls for longer than the 500 ms timeout that is common in client libraries.
    tokio::time::sleep(ms(900)).await;
    assert!(!attempt.is_finished());
    server.resume().await;
    assert!(attempt.await.unwrap().confirm().await.is_ok());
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

/// Cleaning up after a cancelled request writes a tombstone. Requests that were never sent must not be
/// cleaned up, or a long outage would pile up tombstones.
#[tokio::test]
async fn cancelling_during_an_outage_leaves_nothing_to_clean_up() {
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    let client = builder_via(&relay, &server).command_timeout(ms(200)).connect().await.unwrap();
    let (first, lock) = (client.lock("a").unwrap(), client.lock("b").unwrap());
    relay.refuse();
    relay.cut();
    eventually("the client has noticed the disconnect", SOON, async || {
        first.no_wait().acquire().await.is_err_and(|error| error.to_string().contains("cannot connect"))
    })
    .await;
    let both = client.all(["b", "c"]).unwrap();
    for _ in 0..20 {
        assert!(tokio::time::timeout(ms(10), lock.acquire()).await.is_err());
        assert!(tokio::time::timeout(ms(10), both.acquire()).await.is_err());
    }
    relay.accept();
    drop(acquire_eventually(&first).await);
    client.close_within(SOON).await;
    let waiters = format!("{{{}}}:waiters", lock.name());
    assert_eq!(server.admin().await.call(&["EXISTS", &waiters]).await.int(), 0);
}
