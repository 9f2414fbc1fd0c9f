//! The holder restores its vote on servers that have lost it.

use std::time::Duration;

use leasehold::{LostReason, Outcome};
use leasehold_testkit::eventually;
use leasehold_tests::Limited;
use leasehold_tests::inspector::Inspector;

use super::support::{LONG_LEASE, SOON, builder, client, servers, sorted_servers, wait_until_clean};

#[tokio::test]
async fn hold_survives_a_rolling_restart() {
    let servers = servers(3).await;
    let (a, b) = (client(&servers).await, client(&servers).await);
    let held = a.lock("a").unwrap().acquire().await.unwrap();
    let token = held.token();
    // Only one server is down at a time, but by the end each of them has lost its data.
    for server in &servers {
        server.restart().await;
        let mut inspector = Inspector::on(server).await;
        eventually("the vote is restored", SOON, async || {
            held.confirm().await.unwrap();
            inspector.holder("a").await.as_deref() == Some(&*held.owner_id())
        })
        .await;
    }
    assert_eq!(held.token(), token);
    assert!(b.lock("a").unwrap().no_wait().acquire().await.is_busy());
    assert_eq!(held.release().await.unwrap(), Outcome::Released);
    wait_until_clean(&servers).await;
}

/// The waiter's first attempt ends once two servers report busy, without the third's reply. Its later hold
/// must still get the third server's vote.
#[tokio::test]
async fn waiter_gets_the_vote_of_a_server_that_was_slow() {
    let servers = sorted_servers(3).await;
    let (a, b) = (client(&servers).await, client(&servers).await);
    let held = a.lock("a").unwrap().acquire().await.unwrap();
    servers[2].pause().await;
    let lock = b.lock("a").unwrap();
    let waiter = tokio::spawn(async move { lock.acquire().await.unwrap() });
    Inspector::on(&servers[0]).await.wait_for_queue_len("a", 1).await;
    servers[2].resume().await;
    assert_eq!(held.release().await.unwrap(), Outcome::Released);
    let next = waiter.await.unwrap();
    let mut inspector = Inspector::on(&servers[2]).await;
    eventually("the third server has voted", SOON, async || {
        next.confirm().await.unwrap();
        inspector.holder("a").await.as_deref() == Some(&*next.owner_id())
    })
    .await;
}

/// The release is sent immediately, so a repair vote may arrive after it.
#[tokio::test]
async fn repair_vote_does_not_outlive_the_hold() {
    let servers = servers(3).await;
    let client = builder(&servers).lease(LONG_LEASE).connect().await.unwrap();
    let lock = client.lock("a").unwrap();
    for server in &servers {
        // If the flushed server replies last, the repair vote is requested only after the second renewal.
        for renewals in [0, 1, 2, 1, 2] {
            let held = lock.acquire().await.unwrap();
            assert!(server.admin().await.call(&["FLUSHALL"]).await.error().is_none());
            for _ in 0..renewals {
                held.confirm().await.unwrap();
            }
            assert_eq!(held.release().await.unwrap(), Outcome::Released);
            wait_until_clean(&servers).await;
        }
    }
}

/// One server is down during the acquisition and another restarts, so the next renewal reports a loss. The
/// remaining vote must stay until it expires, because the holder may still rely on the lease that it was
/// given.
#[tokio::test]
async fn lost_hold_keeps_its_remaining_votes_until_they_expire() {
    let servers = sorted_servers(3).await;
    let client = builder(&servers).lease(Duration::from_secs(60)).command_timeout(Duration::from_millis(300));
    let client = client.connect().await.unwrap();
    servers[2].kill().await;
    let held = client.lock("a").unwrap().acquire().await.unwrap();
    // The vote for the dead server waits one command timeout for a connection.
    tokio::time::sleep(Duration::from_secs(1)).await;
    servers[2].restart().await;
    servers[1].restart().await;
    eventually("the loss is reported", SOON, async || {
        let _ = held.confirm().await;
        held.state().is_lost()
    })
    .await;
    let mut inspector = Inspector::on(&servers[0]).await;
    let owner = held.owner_id();
    assert_eq!(held.release().await.unwrap(), Outcome::Lost(LostReason::Gone));
    // After this round trip, every earlier request has reached the server.
    drop(client.lock("b").unwrap().no_wait().acquire().await.unless_busy());
    assert_eq!(inspector.holder("a").await, Some(owner));
}

/// The slow server has not replied to the release, so the dropped client waits briefly for it.
#[tokio::test]
async fn dropped_client_cleans_up_on_a_slow_server() {
    let servers = servers(3).await;
    let client = builder(&servers).lease(LONG_LEASE).command_timeout(Duration::from_millis(100));
    let client = client.connect().await.unwrap();
    let held = client.lock("a").unwrap().acquire().await.unwrap();
    let mut inspector = Inspector::on(&servers[2]).await;
    eventually("the third server has voted", SOON, async || inspector.holder("a").await.is_some()).await;
    servers[2].pause().await;
    let _ = held.release().await.unwrap();
    drop(client);
    servers[2].resume().await;
    wait_until_clean(&servers).await;
}
