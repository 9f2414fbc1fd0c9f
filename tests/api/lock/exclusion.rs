//! A lock has one holder at a time, and a stale guard cannot end another owner's hold.

use std::time::Duration;

use leasehold::{ErrorKind, LostReason, Outcome};
use leasehold_testkit::Server;
use leasehold_tests::{Limited, acquire_free, client, client_without_push, ms};
use tokio::task::JoinSet;

use crate::lock::support::{TIMEOUT, record};
use crate::support::{exists, key, pttl};

#[tokio::test]
async fn one_of_twenty_concurrent_tries_wins() {
    let server = Server::start().await;
    let clients =
        [client(&server).await, client(&server).await, client(&server).await, client(&server).await];
    for round in 0..10 {
        let mut tries = JoinSet::new();
        for n in 0..20 {
            let lock = clients[n % clients.len()].lock("a").unwrap();
            tries.spawn(async move { lock.no_wait().acquire().await.or_busy() });
        }
        let mut won = Vec::new();
        let mut lost = Vec::new();
        for attempt in tries.join_all().await {
            match attempt {
                Ok(guard) => won.push(guard),
                Err(busy) => lost.push(busy),
            }
        }
        assert_eq!((won.len(), lost.len()), (1, 19), "round {round}");
        let winner = won.pop().unwrap();
        for busy in lost {
            let holder = busy.holder().and_then(|holder| holder.client()).expect("a client holds the lock");
            assert_eq!(holder.owner(), winner.owner_id(), "every loser sees the winner");
        }
        assert_eq!(winner.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn stale_release_leaves_the_current_hold() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let one = client_without_push(&server).await;
    let two = client(&server).await;
    let key = key(&server, "a");
    // Without push, the holder does not notice the deletion until it renews, after 10 s.
    let stale = acquire_free(&one.lock("a").unwrap()).await;
    admin.call(&["DEL", &key]).await;
    let current = acquire_free(&two.lock("a").unwrap()).await;
    let before = record(&mut admin, &key).await;
    assert!(stale.is_held(), "the loss is not detected yet");
    assert_eq!(stale.release().await.unwrap(), Outcome::Lost(LostReason::Taken));
    assert_eq!(record(&mut admin, &key).await, before, "the current record is unchanged");
    assert!(pttl(&mut admin, &key).await > 20_000, "the current lease is unchanged");
    assert_eq!(current.release().await.unwrap(), Outcome::Released);
    assert!(!exists(&mut admin, &key).await);
}

#[tokio::test]
async fn stale_drop_leaves_the_current_hold() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let one = client_without_push(&server).await;
    let two = client(&server).await;
    let key = key(&server, "a");
    let stale = acquire_free(&one.lock("a").unwrap()).await;
    admin.call(&["DEL", &key]).await;
    let current = acquire_free(&two.lock("a").unwrap()).await;
    drop(stale);
    one.close_within(TIMEOUT).await; // waits for the background release
    assert!(current.confirm().await.unwrap() > ms(20_000));
    assert_eq!(current.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn operations_on_a_deleted_key_report_the_loss() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let key = key(&server, "a");
    let lock = client.lock("a").unwrap();

    let guard = acquire_free(&lock).await;
    admin.call(&["DEL", &key]).await;
    let error = guard.confirm().await.unwrap_err();
    assert_eq!((error.kind(), error.lost_reason()), (ErrorKind::Lost, Some(LostReason::Gone)));
    assert!(!guard.is_held());
    assert_eq!(guard.release().await.unwrap(), Outcome::Lost(LostReason::Gone));

    let guard = acquire_free(&lock.clone().fixed(Duration::from_secs(20)).unwrap()).await;
    admin.call(&["DEL", &key]).await;
    let error = guard.extend_to(Duration::from_secs(40)).await.unwrap_err();
    assert_eq!((error.kind(), error.lost_reason()), (ErrorKind::Lost, Some(LostReason::Gone)));
    assert!(!exists(&mut admin, &key).await, "the extension recreated the key");

    let guard = acquire_free(&lock).await;
    admin.call(&["DEL", &key]).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Lost(LostReason::Gone));
    assert!(!exists(&mut admin, &key).await);

    let guard = acquire_free(&client_without_push(&server).await.lock("a").unwrap()).await;
    admin.call(&["DEL", &key]).await;
    let _next = acquire_free(&lock).await;
    assert_eq!(guard.confirm().await.unwrap_err().lost_reason(), Some(LostReason::Taken));
}
