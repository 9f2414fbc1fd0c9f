//! A server that starts late or is far away.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use leasehold_testkit::{Direction, Fault, Proxy, Relay, Server};

use crate::support::{execute, leasehold, leasehold_at, read_until, wait_for_exit};

#[tokio::test]
async fn wait_covers_a_server_that_starts_later() {
    let server = Server::dedicated().await;
    for arguments in [
        &["run", "a", "--wait", "--", "true"][..],
        &["run", "a", "--wait=1m", "--", "true"],
        &["wait", "a", "--wait=1m"],
    ] {
        server.kill().await;
        let mut command = leasehold(&server, arguments).spawn().unwrap();
        let first = read_until(&mut command.stderr, "\n").await;
        assert!(first.contains("waiting for the server") && first.contains("cannot connect"), "{first}");
        server.restart().await;
        assert_eq!(wait_for_exit(command).await.code, Some(0), "{arguments:?}");
    }
}

#[tokio::test]
async fn a_run_that_a_loading_server_has_turned_away_pauses_afterwards() {
    const LOADING: &str = "-LOADING Redis is loading the dataset in memory\r\n";
    let server = Server::dedicated().await;
    let proxy = Proxy::to(&server);
    let loaded_at = Arc::new(OnceLock::new());
    let loaded = Arc::clone(&loaded_at);
    // Each attempt to connect sends one request on each of its connections.
    let mut refusals = 0..8;
    proxy.on_request(move |_| {
        let fault = refusals.next().map(|_| Fault::Answered(LOADING.to_owned()));
        if fault.is_none() {
            loaded.get_or_init(Instant::now);
        }
        fault
    });
    let arguments = ["run", "a", "--wait=1m", "--", "true"];
    let output = execute(&mut leasehold_at(&proxy.url(), server.prefix(), &arguments)).await;
    assert_eq!(output.code, Some(0), "{output:?}");
    assert!(loaded_at.get().unwrap().elapsed() >= Duration::from_secs(3), "{output:?}");
}

/// Connecting takes 2.4 s here, which is longer than the wait.
#[tokio::test]
async fn a_distant_server_works_with_defaults_and_connecting_does_not_use_up_the_wait() {
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    relay.delay(Direction::Both, Duration::from_millis(300));
    // `list` needs `SCAN`, which the library's user may not run.
    let url = format!("{}/3", server.admin_url().replace(server.address(), &relay.address()));
    let check = async |arguments: &[&str]| {
        let outcome = execute(&mut leasehold_at(&url, server.prefix(), arguments)).await;
        assert_eq!(outcome.code, Some(0), "{outcome:?}");
    };
    tokio::join!(check(&["run", "a", "--wait=2s", "--", "true"]), check(&["list"]));
}

#[tokio::test]
async fn a_wait_shorter_than_a_round_trip_reports_a_free_lock_as_free() {
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    relay.delay(Direction::Both, Duration::from_millis(20));
    let outcome = execute(leasehold(&server, &["wait", "a", "--wait=0"]).env("REDIS_URL", relay.url())).await;
    assert_eq!(outcome.code, Some(0), "{outcome:?}");
}

#[tokio::test]
async fn the_log_omits_the_librarys_line_about_a_recovery() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    admin.call(&["CONFIG", "SET", "min-replicas-to-write", "1"]).await;
    let mut command = leasehold(&server, &["run", "a", "--wait", "--", "true"]).spawn().unwrap();
    read_until(&mut command.stderr, "the server is unavailable").await;
    admin.call(&["CONFIG", "SET", "min-replicas-to-write", "0"]).await;
    let output = wait_for_exit(command).await;
    assert!(output.code == Some(0) && !output.err.contains("available again"), "{output:?}");
}
