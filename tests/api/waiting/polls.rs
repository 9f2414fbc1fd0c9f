//! Waiting where nothing can be pushed: clients look by themselves.

use std::time::{Duration, Instant};

use leasehold::{ClientBuilder, Outcome};
use leasehold_testkit::{RULE, Server};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::log::Log;
use leasehold_tests::{client, holder, options, take};

use crate::waiting::{LONG, line_up, within};

/// Two clients with two waiters each, in turn.
async fn served_in_order(rule: &str, option: fn(ClientBuilder) -> ClientBuilder, warnings: usize) {
    let log = Log::keep();
    let server = Server::builder().acl(rule).own().start().await;
    let mut inspector = Inspector::on(&server).await;
    let guard = take(&holder(&server).await.lock("a").unwrap()).await;
    let clients = [0, 1].map(|_| option(options(&server)).connect());
    let [one, two] = clients;
    let clients = [one.await.unwrap(), two.await.unwrap()];
    let mut waiters = Vec::new();
    for n in 0..4 {
        waiters.push(line_up(&mut inspector, "a", &clients[n % 2].lock("a").unwrap(), n + 1).await);
    }
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    for waiter in waiters {
        // Nobody behind it can have the lock before.
        let guard = within("its turn", LONG, waiter).await.unwrap();
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
    inspector.nothing_left(LONG).await;
    assert!(inspector.channels().await.is_empty(), "nobody listens");
    let told = log.with("");
    assert!(told.iter().all(|line| line.contains("at intervals")), "{told:?}");
    assert_eq!(told.len(), warnings, "one for each client that waited: {told:?}");
}

#[tokio::test]
async fn case_p8_a_user_who_may_not_subscribe_is_warned_once_and_served_in_order() {
    Box::pin(served_in_order(&format!("{RULE} -subscribe -ssubscribe"), |options| options, 2)).await;
}

#[tokio::test]
async fn case_x41_a_user_without_the_channel_is_warned_once_and_served_in_order() {
    Box::pin(served_in_order(&RULE.replace("&<prefix>push:*", ""), |options| options, 2)).await;
}

#[tokio::test]
async fn case_p8_a_client_that_is_told_not_to_subscribe_does_not_try() {
    Box::pin(served_in_order(RULE, ClientBuilder::without_push, 0)).await;
}

/// A look costs one script, whatever the number of waiters.
#[tokio::test]
async fn case_p8_idle_waiters_look_once_an_interval_together() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    // Not renewed while this test runs, nor watched.
    let lock = holder(&server).await.lock("a").unwrap().renewed(Duration::from_secs(600)).unwrap();
    let guard = take(&lock).await;
    let client = options(&server).without_push().connect().await.unwrap();
    let mut waiters = Vec::new();
    for n in 0..50 {
        waiters.push(line_up(&mut inspector, "a", &client.lock("a").unwrap(), n + 1).await);
    }
    let (begun, before) = (Instant::now(), inspector.stats().await);
    tokio::time::sleep(Duration::from_secs(6)).await;
    let ran = inspector.stats().await - before;
    // A third of the claim time of 5 s, less a quarter of that for the jitter; and one that was due already.
    let most = begun.elapsed().as_millis() / 1_250 + 1;
    println!("{} looks in {:?}", ran.scripts(), begun.elapsed());
    assert!(u128::from(ran.scripts()) <= most, "{} looks, of {most}", ran.scripts());
    assert!(ran.scripts() >= 2, "it has stopped looking");
    waiters.iter().for_each(tokio::task::JoinHandle::abort);
    inspector.queue_is("a", 0).await;
    drop(guard);
}

/// No subscriber is no sign of death where nobody wanted one.
#[tokio::test]
async fn trap_f12_a_release_does_not_pass_over_who_polls() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (client(&server).await, client(&server).await);
    let polls = options(&server).without_push().connect().await.unwrap();
    let guard = take(&one.lock("a").unwrap()).await;
    let first = line_up(&mut inspector, "a", &polls.lock("a").unwrap(), 1).await;
    let second = line_up(&mut inspector, "a", &two.lock("a").unwrap(), 2).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let holder = inspector.holder("a").await.expect("it was handed over");
    let guard = within("who polls", LONG, first).await.unwrap();
    assert_eq!(guard.owner_id(), holder);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    drop(within("the one behind", LONG, second).await.unwrap());
}
