//! A slow or distant server delays calls but does not cause the loss of a lock.

use std::time::Duration;

use leasehold::{Client, ErrorKind, Outcome, QuorumClient};
use leasehold_testkit::{Conn, Direction, Relay, Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{acquire_free, builder_via, client, client_without_push, ms, wait_for_waiters};
use tokio::time::sleep;

use crate::long_jobs::{SOON, acquire_by_hand_over, with_timeout};

const SLOW: Duration = ms(1_200);

/// Waits until the hold has been renewed `times` times, judging by its remaining time.
async fn until_renewed(guard: &leasehold::Guard, times: u32) {
    for _ in 0..times {
        let mut before = guard.remaining();
        eventually("the hold is renewed", SOON, async || {
            assert!(guard.is_held(), "{guard:?}");
            let now = guard.remaining();
            std::mem::replace(&mut before, now) < now
        })
        .await;
    }
}

#[tokio::test]
async fn the_default_lease_is_renewed_when_replies_become_slower_than_the_timeout() {
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    let guard = acquire_free(&builder_via(&relay, &server).connect().await.unwrap().lock("a").unwrap()).await;
    relay.delay(Direction::ToClient, SLOW);
    sleep(ms(100)).await;
    until_renewed(&guard, 2).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

/// The explicit timeout does not grow, so only a late reply can renew the hold.
#[tokio::test]
async fn a_late_reply_renews_from_the_time_it_was_requested() {
    const LEASE: Duration = ms(4_000);
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    let client = builder_via(&relay, &server).lease(LEASE).command_timeout(ms(400)).connect().await.unwrap();
    let guard = acquire_free(&client.lock("a").unwrap()).await;
    guard.confirm().await.unwrap();
    relay.delay(Direction::ToClient, LEASE / 4);
    let mut inspector = Inspector::on(&server).await;
    for _ in 0..4 {
        until_renewed(&guard, 1).await;
        assert!(
            guard.remaining() + LEASE / 4 < LEASE * 9 / 10,
            "the lease was counted from the reply, not from the request"
        );
    }
    assert_eq!(inspector.holder("a").await, Some(guard.owner_id()));
}

#[tokio::test]
async fn a_quorum_hold_is_renewed_by_late_replies() {
    const LEASE: Duration = ms(4_000);
    let servers = [Server::dedicated().await, Server::dedicated().await, Server::dedicated().await];
    let relays = servers.each_ref().map(Relay::to);
    let builder = QuorumClient::builder(relays.iter().map(Relay::url)).prefix(servers[0].prefix());
    let client =
        builder.settle(Duration::ZERO).lease(LEASE).command_timeout(ms(400)).connect().await.unwrap();
    let guard = with_timeout(client.lock("a").unwrap().acquire()).await.unwrap();
    guard.confirm().await.unwrap();
    for relay in &relays {
        relay.delay(Direction::ToClient, LEASE / 5);
    }
    until_renewed(&guard, 3).await;
}

#[tokio::test]
async fn a_client_connects_and_locks_when_every_reply_is_slower_than_the_timeout() {
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    relay.delay(Direction::ToClient, SLOW);
    let guard = acquire_free(&builder_via(&relay, &server).connect().await.unwrap().lock("a").unwrap()).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn the_default_timeout_adapts_to_a_link_that_becomes_slow_and_an_explicit_one_does_not() {
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    let adaptive = builder_via(&relay, &server).connect().await.unwrap().lock("a").unwrap();
    let fixed =
        builder_via(&relay, &server).command_timeout(ms(1_000)).connect().await.unwrap().lock("b").unwrap();
    relay.delay(Direction::ToClient, SLOW);
    let (guard, refused) = tokio::join!(with_timeout(adaptive.acquire()), fixed.try_acquire());
    assert_eq!(guard.unwrap().release().await.unwrap(), Outcome::Released);
    assert_eq!(refused.unwrap_err().kind(), ErrorKind::TimedOut);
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
    assert!(near.try_acquire().await.unwrap().is_busy());
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn a_bounded_wait_is_served_before_a_slow_push_connection_has_opened() {
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    relay.delay(Direction::Both, ms(200));
    let lock = builder_via(&relay, &server).connect().await.unwrap().lock("a").unwrap();
    let commands = relay.conns();
    // Only connections opened from now on are this slow.
    relay.delay(Direction::Both, Duration::from_secs(5));
    for connection in commands {
        connection.delay(Direction::Both, ms(200));
    }
    let first = acquire_free(&client_without_push(&server).await.lock("a").unwrap()).await;
    let release = async {
        Inspector::on(&server).await.wait_for_queue_len("a", 1).await;
        first.release().await.unwrap()
    };
    let (attempt, _) = tokio::join!(lock.acquire_within(Duration::from_secs(6)), release);
    assert!(!attempt.unwrap().is_busy());
}

/// The usual claim time of this lease is 1 s, which is over before the claim arrives.
#[tokio::test]
async fn a_distant_waiter_gets_enough_time_to_claim_its_grant() {
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    relay.delay(Direction::Both, SLOW / 2);
    let lock = builder_via(&relay, &server)
        .lease(Duration::from_secs(6))
        .connect()
        .await
        .unwrap()
        .lock("a")
        .unwrap();
    let rival = client(&server).await.lock("a").unwrap();
    let contend = async {
        Inspector::on(&server).await.wait_for_queue_len("a", 1).await;
        // Keep trying until the distant waiter has the guard: the lock must never be free.
        loop {
            assert!(rival.try_acquire().await.unwrap().is_busy(), "the grant expired");
            sleep(ms(20)).await;
        }
    };
    let guard = tokio::select! {
        guard = acquire_by_hand_over(&server, &lock) => guard,
        () = contend => unreachable!(),
    };
    until_renewed(&guard, 1).await;
}
