//! Servers that have lost a hold vote for it again.

use std::time::Duration;

use leasehold::{Attempt, LostReason, Outcome};
use leasehold_testkit::eventually;
use leasehold_tests::inspector::Inspector;

use crate::quorum::faults::LONG_LEASE;
use crate::quorum::{SOON, client, options, servers, until_nothing_is_left};

#[tokio::test]
async fn a_hold_outlives_one_server_after_another() {
    let servers = servers(3).await;
    let (a, b) = (client(&servers).await, client(&servers).await);
    let held = a.lock("a").unwrap().acquire().await.unwrap();
    let token = held.token();
    // No two are ever away at once, and at the end none has what it had.
    for server in &servers {
        server.restart().await;
        let mut inspector = Inspector::on(server).await;
        eventually("it votes again", SOON, async || {
            held.confirm().await.unwrap();
            inspector.holder("a").await.as_deref() == Some(&*held.owner_id())
        })
        .await;
    }
    assert_eq!(held.token(), token);
    assert!(matches!(b.lock("a").unwrap().try_acquire().await.unwrap(), Attempt::Busy(_)));
    assert_eq!(held.release().await.unwrap(), Outcome::Released);
    until_nothing_is_left(&servers).await;
}

/// It tries first, and two of three say that the lock is taken: the third is not waited for.
#[tokio::test]
async fn a_waiter_that_first_found_the_lock_taken_has_a_spare_server() {
    let mut servers = servers(3).await;
    servers.sort_by_key(|server| server.address().to_owned());
    let (a, b) = (client(&servers).await, client(&servers).await);
    let held = a.lock("a").unwrap().acquire().await.unwrap();
    servers[2].pause().await;
    let lock = b.lock("a").unwrap();
    let waits = tokio::spawn(async move { lock.acquire().await.unwrap() });
    Inspector::on(&servers[0]).await.queue_is("a", 1).await;
    servers[2].resume().await;
    assert_eq!(held.release().await.unwrap(), Outcome::Released);
    let next = waits.await.unwrap();
    let mut inspector = Inspector::on(&servers[2]).await;
    eventually("all three have it", SOON, async || {
        next.confirm().await.unwrap();
        inspector.holder("a").await.as_deref() == Some(&*next.owner_id())
    })
    .await;
}

/// The release is sent at once, and the vote may be behind it.
#[tokio::test]
async fn no_vote_outlives_the_hold_that_it_was_for() {
    let servers = servers(3).await;
    let client = options(&servers).lease(LONG_LEASE).connect().await.unwrap();
    let lock = client.lock("a").unwrap();
    for server in &servers {
        // The answer of the one that has lost it may come behind those of the others: then it is asked to vote behind the
        // second renewal.
        for renewals in [0, 1, 2, 1, 2] {
            let held = lock.acquire().await.unwrap();
            assert!(server.admin().await.call(&["FLUSHALL"]).await.error().is_none());
            for _ in 0..renewals {
                held.confirm().await.unwrap();
            }
            assert_eq!(held.release().await.unwrap(), Outcome::Released);
            until_nothing_is_left(&servers).await;
        }
    }
}

/// One server was away when it was taken, and one of the others restarts: it is lost, and told at the next renewal. A
/// holder that looks later counts on the time that it was promised.
#[tokio::test]
async fn what_is_left_of_a_lost_hold_keeps_others_out_for_as_long_as_was_promised() {
    let mut servers = servers(3).await;
    servers.sort_by_key(|server| server.address().to_owned());
    let client = options(&servers).lease(Duration::from_secs(60)).command_timeout(Duration::from_millis(300));
    let client = client.connect().await.unwrap();
    servers[2].kill().await;
    let held = client.lock("a").unwrap().acquire().await.unwrap();
    // The vote for the dead server waits one command timeout for a connection.
    tokio::time::sleep(Duration::from_secs(1)).await;
    servers[2].restart().await;
    servers[1].restart().await;
    eventually("it is told", SOON, async || {
        let _ = held.confirm().await;
        held.state().is_lost()
    })
    .await;
    let mut inspector = Inspector::on(&servers[0]).await;
    let owner = held.owner_id();
    assert_eq!(held.release().await.unwrap(), Outcome::Lost(LostReason::Gone));
    // Whatever was sent for it has come by now.
    drop(client.lock("b").unwrap().try_acquire().await.unwrap());
    assert_eq!(inspector.holder("a").await, Some(owner));
}

/// Its last pass was not answered: a client that ends waits a moment for that.
#[tokio::test]
async fn a_client_that_ends_leaves_nothing_at_a_server_that_was_slow() {
    let servers = servers(3).await;
    let client = options(&servers).lease(LONG_LEASE).command_timeout(Duration::from_millis(100));
    let client = client.connect().await.unwrap();
    let held = client.lock("a").unwrap().acquire().await.unwrap();
    let mut inspector = Inspector::on(&servers[2]).await;
    eventually("all three have it", SOON, async || inspector.holder("a").await.is_some()).await;
    servers[2].pause().await;
    let _ = held.release().await.unwrap();
    drop(client);
    servers[2].resume().await;
    until_nothing_is_left(&servers).await;
}
