//! Queued readers acquire together.

use std::sync::Arc;
use std::time::Duration;

use leasehold::{Evicted, Outcome};
use leasehold_testkit::{Server, Stats, eventually, stats};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{client, client_builder, redis_only, until_push_works};
use tokio::task::JoinSet;

use crate::support::{TIMEOUT, idle_client, until_queued};

#[tokio::test]
async fn queued_readers_acquire_together() {
    let server = Server::start().await;
    let clients = [client(&server).await, client(&server).await, client(&server).await];
    let lock = clients[0].rw_lock("schema").unwrap();
    let writer = lock.no_wait().write().await.unwrap();
    let inside = Arc::new(tokio::sync::Barrier::new(51));
    let mut readers = JoinSet::new();
    for n in 0..50 {
        let (lock, inside) = (clients[n % 3].rw_lock("schema").unwrap(), inside.clone());
        readers.spawn(async move {
            let guard = lock.read().await.unwrap();
            // This barrier opens only if all readers hold the lock at the same time.
            inside.wait().await;
            guard.release().await.unwrap()
        });
    }
    until_queued(&lock, 50).await;
    let _ = writer.release().await.unwrap();
    tokio::time::timeout(TIMEOUT, inside.wait()).await.expect("all readers hold the lock together");
    assert_eq!(readers.join_all().await, [Outcome::Released; 50]);
}

/// The writer's release grants all readers, and one poll per client finds all of that client's grants.
#[tokio::test]
async fn polling_readers_acquire_together() {
    let server = Server::start().await;
    let clients = [client(&server).await, client_builder(&server).without_push().connect().await.unwrap()];
    let lock = clients[0].rw_lock("schema").unwrap();
    let writer = lock.no_wait().write().await.unwrap();
    let inside = Arc::new(tokio::sync::Barrier::new(41));
    let mut readers = JoinSet::new();
    for n in 0..40 {
        let (lock, inside) = (clients[usize::from(n % 4 > 0)].rw_lock("schema").unwrap(), inside.clone());
        readers.spawn(async move {
            let guard = lock.read().await.unwrap();
            // This barrier opens only if all readers hold the lock at the same time.
            inside.wait().await;
            guard.release().await.unwrap()
        });
    }
    eventually("all readers are queued", TIMEOUT, async || lock.inspect().await.unwrap().waiters() == 40)
        .await;
    let _ = writer.release().await.unwrap();
    tokio::time::timeout(TIMEOUT, inside.wait()).await.expect("all readers hold the lock together");
    assert_eq!(readers.join_all().await, [Outcome::Released; 40]);
}

/// There are many more readers than one script grants. Each script sends one message per client, after a
/// normal and after a forced release.
#[tokio::test]
async fn queued_readers_get_one_message_per_client_and_script() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let clients = [client(&server).await, client(&server).await, client(&server).await];
    let lock = clients[0].rw_lock("a").unwrap();
    for by_force in [false, true] {
        let writer = lock.no_wait().write().await.unwrap();
        let inside = Arc::new(tokio::sync::Barrier::new(151));
        let mut readers = JoinSet::new();
        for n in 0..150 {
            let (lock, inside) = (clients[n % 3].rw_lock("a").unwrap(), inside.clone());
            readers.spawn(async move {
                let guard = lock.read().await.unwrap();
                inside.wait().await;
                guard.release().await.unwrap()
            });
        }
        until_queued(&lock, 150).await;
        let before = stats(&mut admin).await.of("publish");
        if by_force {
            let seen = lock.inspect().await.unwrap();
            assert_eq!(lock.force_release(&seen.holds()[0]).await.unwrap(), Evicted::Freed);
        } else {
            assert_eq!(writer.release().await.unwrap(), Outcome::Released);
        }
        tokio::time::timeout(Duration::from_secs(25), inside.wait())
            .await
            .expect("all readers acquire before a recheck");
        let messages = stats(&mut admin).await.of("publish") - before;
        assert!(messages <= 3 * 3 + 1, "{messages} messages for 3 clients by 3 scripts");
        assert_eq!(readers.join_all().await, [Outcome::Released; 150]);
    }
}

#[tokio::test]
async fn hand_over_to_100_readers_has_a_bounded_cost() {
    const READERS: u64 = 100;
    redis_only!("counts Redis commands");
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let (a, b, c) = (idle_client(&server).await, idle_client(&server).await, idle_client(&server).await);
    for client in [&a, &b, &c] {
        until_push_works(client).await;
    }
    // The writer's release grants 64 readers, and one more script grants the rest.
    let expected = 2 + 3 * READERS + 1;
    let mut calls = Stats::default();
    // The first round also loads the scripts, and a round that takes over a second also renews its holds.
    for _ in 0..10 {
        let before = stats(&mut admin).await;
        let writer = a.rw_lock("rw").unwrap().write().await.unwrap();
        let mut readers = JoinSet::new();
        for n in 0..READERS {
            let lock = if n % 2 == 0 { &b } else { &c }.rw_lock("rw").unwrap();
            readers.spawn(async move { lock.read().await.unwrap() });
        }
        Inspector::on(&server).await.wait_for_queue_len("rw", 100).await;
        assert_eq!(writer.release().await.unwrap(), Outcome::Released);
        // No reader releases before all have acquired.
        for guard in readers.join_all().await {
            assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        }
        calls = stats(&mut admin).await - before;
        if calls.scripts() <= expected {
            break;
        }
    }
    assert_eq!(calls.scripts(), expected, "{calls:?}");
    assert!(calls.of("publish") <= 4, "{calls:?}");
}

/// The evicting client has to send the follow-up scripts itself. Otherwise the remaining readers would wait
/// for their recheck.
#[tokio::test]
async fn force_release_of_a_writer_admits_all_readers() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let (a, b, operator) =
        (idle_client(&server).await, idle_client(&server).await, idle_client(&server).await);
    let writer = a.rw_lock("rw").unwrap().write().await.unwrap();
    let mut readers = JoinSet::new();
    for _ in 0..200 {
        let lock = b.rw_lock("rw").unwrap();
        readers.spawn(async move { lock.read().await.unwrap() });
    }
    Inspector::on(&server).await.wait_for_queue_len("rw", 200).await;
    let lock = operator.rw_lock("rw").unwrap();
    let seen = lock.inspect().await.unwrap();
    assert_eq!(lock.force_release(&seen.holds()[0]).await.unwrap(), Evicted::Freed);
    // Closing waits for the client's background work.
    operator.close_within(TIMEOUT).await;
    let queue = format!("{{{}}}:queue", lock.name());
    assert_eq!(admin.call(&["ZCARD", &queue]).await.int(), 0);
    drop(readers.join_all().await);
    drop(writer);
}
