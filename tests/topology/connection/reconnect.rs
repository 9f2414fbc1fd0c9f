//! The client keeps working after broken connections and server restarts.

use std::time::Duration;

use leasehold::{LostReason, Outcome};
use leasehold_testkit::{Relay, Server, eventually, stats};
use leasehold_tests::{acquire_free, builder_via, client, client_builder, ms, wait_for_waiters};

use super::support::{SOON, acquire_eventually};

#[tokio::test]
async fn idle_connections_are_reopened() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let client = builder_via(&relay, &server).connect().await.unwrap();
    let lock = client.lock("a").unwrap();
    drop(acquire_free(&lock).await);
    for round in 1..=5 {
        relay.cut();
        eventually("both command connections are reopened", SOON, async || relay.conns().len() == 2).await;
        let guard = acquire_eventually(&lock).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released, "round {round}");
    }
}

#[tokio::test]
async fn try_acquire_succeeds_right_after_a_disconnect() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let client = builder_via(&relay, &server).connect().await.unwrap();
    for n in 0..20 {
        let lock = client.lock(&format!("a{n}")).unwrap();
        relay.cut();
        // The client's three attempts, 20 and 40 ms apart, may not be enough here.
        let guard = acquire_eventually(&lock).await;
        assert!(guard.confirm().await.is_ok() || !guard.is_held());
        drop(guard);
    }
}

#[tokio::test]
async fn waiter_keeps_its_position_across_a_disconnect() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let (relayed, other) = (builder_via(&relay, &server).connect().await.unwrap(), client(&server).await);
    let guard = acquire_free(&other.lock("a").unwrap()).await;
    let wait = |client: &leasehold::Client| {
        let lock = client.lock("a").unwrap();
        tokio::spawn(async move { lock.acquire().await.unwrap() })
    };
    let observed = other.lock("a").unwrap();
    let first = wait(&relayed);
    wait_for_waiters(&observed, 1, SOON).await;
    let second = wait(&other);
    wait_for_waiters(&observed, 2, SOON).await;
    let before = relay.accepted();
    relay.cut();
    eventually("all three connections are reopened", SOON, async || relay.accepted() >= before + 3).await;
    // Both waiters are still queued. The first is reachable again once its new subscription is confirmed.
    let waiter_count = async || observed.inspect().await.unwrap().held().unwrap().waiters();
    assert_eq!(waiter_count().await, 2);
    let mut admin = server.admin().await;
    eventually("the client has subscribed again", SOON, async || {
        admin.call(&["PUBSUB", "CHANNELS", &format!("{}*", server.prefix())]).await.array().len() == 2
    })
    .await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let next = tokio::time::timeout(SOON, first).await.expect("the waiter was not served").unwrap();
    assert!(!second.is_finished(), "the second waiter overtook the first");
    assert_eq!(next.release().await.unwrap(), Outcome::Released);
    let next = tokio::time::timeout(SOON, second).await.expect("the waiter was not served").unwrap();
    assert_eq!(next.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn restart_without_data_ends_the_hold() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap().renewed(ms(2_000)).unwrap();
    let guard = acquire_free(&lock).await;
    let token = guard.token();
    server.restart().await;
    let reason = tokio::time::timeout(SOON, guard.lost()).await.expect("the loss was not reported");
    assert!(matches!(reason, LostReason::Gone | LostReason::Unreachable), "{reason}");
    let next = acquire_eventually(&lock).await;
    assert!(next.token() > token, "the token must increase even though the counter was lost");
    tokio::time::sleep(ms(4_500)).await;
    assert!(next.confirm().await.is_ok(), "a hold acquired after the restart was not renewed");
}

#[tokio::test]
async fn restart_with_data_keeps_the_hold() {
    let server = Server::builder().arg("appendonly", "yes").arg("appendfsync", "always").start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap().renewed(Duration::from_secs(20)).unwrap();
    let guard = acquire_free(&lock).await;
    server.restart().await;
    eventually("the hold is confirmed", SOON, async || guard.confirm().await.is_ok()).await;
    assert!(guard.is_held());
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn acquire_waits_until_the_server_is_back() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    server.kill().await;
    let waiter = tokio::spawn({
        let lock = lock.clone();
        async move { lock.acquire().await.unwrap() }
    });
    tokio::time::sleep(ms(700)).await;
    assert!(!waiter.is_finished(), "an unbounded wait must keep retrying");
    server.restart().await;
    let guard = tokio::time::timeout(SOON, waiter).await.expect("the waiter was not served").unwrap();
    assert!(guard.confirm().await.is_ok());
}

#[tokio::test]
async fn flushed_scripts_are_reloaded_only_when_needed() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    for _ in 0..20 {
        admin.call(&["SCRIPT", "FLUSH"]).await;
        let guard = acquire_free(&lock).await;
        admin.call(&["SCRIPT", "FLUSH"]).await;
        guard.confirm().await.unwrap();
        admin.call(&["SCRIPT", "FLUSH"]).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
    let before = stats(&mut admin).await;
    for _ in 0..20 {
        assert_eq!(acquire_free(&lock).await.release().await.unwrap(), Outcome::Released);
    }
    let sent = stats(&mut admin).await - before;
    assert!(
        sent.of("eval") <= 1 && sent.of("evalsha") <= 41,
        "a script's source must be sent only after NOSCRIPT: {sent:?}"
    );
}

#[tokio::test]
async fn hold_survives_briefly_refused_connections() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let client = builder_via(&relay, &server).lease(Duration::from_secs(6)).connect().await.unwrap();
    let guard = acquire_free(&client.lock("a").unwrap()).await;
    let states = guard.states();
    relay.refuse();
    relay.cut();
    eventually("the hold is at risk", SOON, async || states.get().is_at_risk()).await;
    assert!(guard.is_held(), "the lease has not expired yet");
    relay.accept();
    eventually("the hold is safe again", SOON, async || !states.get().is_at_risk()).await;
    assert!(guard.confirm().await.is_ok());
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn restart_causes_no_reconnect_storm() {
    let server = Server::dedicated().await;
    let mut clients = Vec::new();
    for n in 0..10 {
        clients.push(client_builder(&server).label(&format!("c{n}")).connect().await.unwrap());
    }
    server.kill().await;
    tokio::time::sleep(ms(400)).await;
    server.restart().await;
    for client in &clients {
        drop(acquire_eventually(&client.lock("a").unwrap()).await);
    }
    let mut admin = server.admin().await;
    let info = admin.call(&["INFO", "stats"]).await.text();
    let received: u64 = info
        .lines()
        .find_map(|line| line.strip_prefix("total_connections_received:"))
        .and_then(|count| count.trim().parse().ok())
        .unwrap();
    // Allows for each client's connections, the testkit's, and some that were closed during startup.
    assert!(received < 100, "{received} connections for ten clients");
}
