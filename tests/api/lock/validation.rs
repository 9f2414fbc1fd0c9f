//! Invalid arguments are rejected before any command is sent, with an error that names the rule.

use std::time::Duration;

use leasehold::{Client, ClientBuilder, Error, ErrorKind, Outcome};
use leasehold_testkit::{Admin, Relay, Server, Stats, stats};
use leasehold_tests::inspector::BACKGROUND_COMMANDS;
use leasehold_tests::topology::until_quiet;
use leasehold_tests::{acquire_free, client, client_builder, client_without_push, ms, redis_only};
use tokio::time::Instant;

/// Returns the calls per command since `before`, without background commands.
async fn sent_since(admin: &mut Admin, before: &Stats) -> Vec<(String, u64)> {
    let sent = stats(admin).await - before.clone();
    let real = sent.iter().filter(|(command, _)| !BACKGROUND_COMMANDS.contains(command));
    real.map(|(command, calls)| (command.to_owned(), calls)).collect()
}

/// Asserts that `error` is a validation error whose message contains `rule`.
#[track_caller]
fn assert_rejected(error: &Error, rule: &str) {
    assert_eq!(error.kind(), ErrorKind::Invalid, "{error}");
    assert!(!error.may_have_changed_server(), "{error}");
    assert_eq!(error.phase(), None, "nothing was sent: {error}");
    assert!(error.to_string().contains(rule), "{rule:?} is missing from: {error}");
}

#[tokio::test]
async fn invalid_names_are_rejected_before_any_command() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    until_quiet(&mut admin).await;
    let before = stats(&mut admin).await;
    let long = "x".repeat(4097);
    let long_with_prefix = "x".repeat(4095); // one byte too long with the prefix `t:`
    for (name, rule) in [("", "empty"), (&long, "at most 4096"), (&long_with_prefix, "at most 4096")] {
        assert_rejected(&client.lock(name).unwrap_err(), rule);
    }
    let error = client.inspect(&"é".repeat(100_000)).await.unwrap_err();
    assert_rejected(&error, "at most 4096");
    assert!(format!("{error} {error:?}").len() < 1_000, "the error has only the start of the name");
    assert_eq!(sent_since(&mut admin, &before).await, [], "no command was sent");
    // The longest allowed name and some unusual ones are accepted.
    let longest = "x".repeat(4096 - server.prefix().len());
    for name in [longest.as_str(), "a{b}c", "ключ", "nul\0and\nnew line", "jobs:queue", " "] {
        let guard = acquire_free(&client.lock(name).unwrap()).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn invalid_durations_and_labels_are_rejected_before_any_command() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client_without_push(&server).await;
    let lock = client.lock("a").unwrap();
    let guard = acquire_free(&lock).await;
    until_quiet(&mut admin).await;
    let before = stats(&mut admin).await;
    let too_long = Duration::from_hours(24) + ms(1);
    for bad in [Duration::ZERO, ms(1), ms(199)] {
        assert_rejected(&lock.clone().stall_after(bad).unwrap_err(), "stall_after must be at least 200ms");
        assert_rejected(&lock.clone().renewed(bad).unwrap_err(), "at least 200ms");
        assert_rejected(&lock.clone().fixed(bad).unwrap_err(), "at least 200ms");
        assert_rejected(&lock.clone().max_hold(bad).unwrap_err(), "at least 200ms");
        assert_rejected(&guard.extend_to(bad).await.unwrap_err(), "at least 200ms");
    }
    for bad in [too_long, Duration::MAX] {
        assert_rejected(&lock.clone().renewed(bad).unwrap_err(), "at most 86400s");
        assert_rejected(&lock.clone().fixed(bad).unwrap_err(), "at most 86400s");
        assert_rejected(&guard.extend_to(bad).await.unwrap_err(), "at most 86400s");
    }
    assert_rejected(&lock.clone().label(&"x".repeat(33)).unwrap_err(), "at most 32");
    assert_rejected(&lock.clone().label("two\nlines").unwrap_err(), "control character");
    let error = lock.clone().renewed(ms(1)).unwrap_err();
    assert_eq!(error.lock(), Some(lock.name()), "the error names the lock");
    assert_eq!(sent_since(&mut admin, &before).await, [], "no command was sent");
    assert!(guard.is_held());
}

#[tokio::test]
async fn boundary_values_are_accepted() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    let day = Duration::from_hours(24);
    for lock in [
        lock.clone().renewed(ms(200)).unwrap(),
        lock.clone().fixed(ms(200)).unwrap(),
        lock.clone().max_hold(ms(200)).unwrap(),
    ] {
        let start = Instant::now();
        let guard = lock.max_wait(Duration::MAX).acquire().await.unwrap();
        let outcome = guard.release().await.unwrap();
        // On a busy machine, such a short hold can end before its release.
        assert!(outcome == Outcome::Released || start.elapsed() >= ms(100), "{outcome:?}");
    }
    for lock in [
        lock.clone().renewed(day).unwrap(),
        lock.clone().fixed(day).unwrap(),
        lock.clone().max_hold(Duration::MAX).unwrap(),
        lock.clone().label(&"x".repeat(32)).unwrap(),
        lock.clone().label("").unwrap(),
    ] {
        drop(acquire_free(&lock).await);
        assert_eq!(lock.acquire().await.unwrap().release().await.unwrap(), Outcome::Released);
        let guard = lock.max_wait(Duration::MAX).acquire().await.unwrap();
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn invalid_client_options_are_rejected_before_connecting() {
    redis_only!("injects network faults");
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let with = |change: fn(ClientBuilder) -> ClientBuilder| change(Client::builder(&relay.url()));
    let cases: [(ClientBuilder, &str); 15] = [
        (with(|b| b.lease(ms(199))), "at least 200ms"),
        (with(|b| b.lease(Duration::MAX)), "at most 86400s"),
        (with(|b| b.margin(Duration::from_secs(11))), "margin"),
        (with(|b| b.connect_timeout(Duration::ZERO)), "connect_timeout"),
        (with(|b| b.connect_timeout(Duration::MAX)), "connect_timeout"),
        (with(|b| b.command_timeout(ms(9))), "command_timeout"),
        (with(|b| b.command_timeout(Duration::from_secs(61))), "command_timeout"),
        (with(|b| b.retry(ms(2), ms(1), ms(0))), "above its cap"),
        (with(|b| b.retry(ms(1), Duration::from_secs(61), ms(0))), "at most 60s"),
        (with(|b| b.retry(ms(1), ms(1), Duration::MAX)), "at most 60s"),
        (with(|b| b.label(&"x".repeat(33))), "at most 32"),
        (with(|b| b.prefix(&"x".repeat(4096))), "no room for a name"),
        (with(|b| b.label("a\tb")), "control character"),
        (with(|b| b.keep_counters(Duration::ZERO)), "keep_counters must be"),
        (with(|b| b.keep_counters(Duration::MAX)), "keep_counters must be"),
    ];
    for (builder, rule) in cases {
        assert_rejected(&builder.connect().await.unwrap_err(), rule);
    }
    assert_eq!(relay.accepted(), 0, "no connection was opened");
    // Boundary values are accepted.
    let client = Client::builder(&relay.url())
        .prefix(server.prefix())
        .lease(ms(200))
        .margin(Duration::ZERO)
        .connect_timeout(Duration::from_secs(60))
        .command_timeout(Duration::from_secs(60))
        .retry(Duration::ZERO, Duration::ZERO, Duration::ZERO)
        .keep_counters(Duration::from_secs(60))
        .connect()
        .await
        .unwrap();
    drop(acquire_free(&client.lock("a").unwrap()).await);
}

#[tokio::test]
async fn owner_of_another_lock_is_rejected_before_any_command() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    // Without push, the hold is not renewed for 10 s.
    let client = client_builder(&server).without_push().connect().await.unwrap();
    let a = client.lock("a").unwrap();
    let b = client.lock("b").unwrap();
    let guard = acquire_free(&a).await;
    until_quiet(&mut admin).await;
    let before = stats(&mut admin).await;
    assert_rejected(&b.acquire_as(&guard.owner()).unwrap_err(), "the owner holds");
    assert_eq!(sent_since(&mut admin, &before).await, []);
}
