//! Each read or write hold has its own lease.

use std::time::Duration;

use leasehold::{HoldState, LostReason, Outcome};
use leasehold_testkit::{Server, eventually, stats};
use leasehold_tests::kinds::Kind;
use leasehold_tests::{Limited, client, ms, own_process};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::rw_lock::support::read;
use crate::support::{TIMEOUT, crashed_holder, until_queued};

/// Neither reader releases. The writer acquires when the longer lease expires.
#[tokio::test]
async fn writer_acquires_after_all_read_leases_expire() {
    let server = Server::start().await;
    let client = client(&server).await;
    let start = Instant::now();
    let _crashed = (
        crashed_holder(&server, Kind::Reader, ms(4_000)).await,
        crashed_holder(&server, Kind::Reader, ms(2_000)).await,
    );
    let writer = client.rw_lock("a").unwrap().max_wait(TIMEOUT).write().await.unwrap();
    assert!(start.elapsed() >= ms(4_000), "acquired before the longer lease expired: {:?}", start.elapsed());
    drop(writer);
}

/// A live reader does not keep a dead reader's hold alive, and the writer does not wait for the rest of the
/// live reader's lease after its release.
#[tokio::test]
async fn dead_reader_expires_independently_of_a_live_one() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let (lock, other) = (one.rw_lock("a").unwrap(), two.rw_lock("a").unwrap());
    for live_ends_first in [false, true] {
        let _crashed = crashed_holder(&server, Kind::Reader, ms(3_000)).await;
        let live = read(&other.clone().fixed(Duration::from_secs(3_600)).unwrap()).await;
        let waiter = tokio::spawn({
            let lock = lock.clone();
            async move { lock.write().await.unwrap() }
        });
        until_queued(&other, 1).await;
        if !live_ends_first {
            eventually("the dead reader expires", TIMEOUT, async || {
                other.inspect().await.unwrap().used() == 1
            })
            .await;
        }
        let start = Instant::now();
        assert_eq!(live.release().await.unwrap(), Outcome::Released);
        let writer = tokio::time::timeout(TIMEOUT, waiter).await.expect("the writer acquires").unwrap();
        // A waiter that was not notified would recheck only after 30 s.
        assert!(start.elapsed() < Duration::from_secs(20), "{:?}", start.elapsed());
        assert_eq!(writer.release().await.unwrap(), Outcome::Released);
    }
}

/// A downgraded writer and 50 readers all outlive their lease.
#[tokio::test]
async fn read_holds_are_renewed() {
    let lease = Duration::from_secs(10);
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.rw_lock("a").unwrap().renewed(lease).unwrap();
    let mut holds = vec![lock.no_wait().write().await.unwrap()];
    holds[0].downgrade().await.unwrap();
    for _ in 0..50 {
        holds.push(read(&lock).await);
    }
    eventually("every hold outlives the lease", lease * 5, async || {
        let seen = lock.inspect().await.unwrap();
        assert_eq!(seen.used(), 51);
        seen.holds().iter().all(|hold| hold.holder().held_for().unwrap() > lease + ms(500))
    })
    .await;
    for hold in holds {
        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn released_read_holds_are_not_renewed() {
    own_process!();
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let lock = client.rw_lock("a").unwrap().renewed(ms(4_000)).unwrap();
    for _ in 0..1_000 {
        let first = read(&lock).await;
        let second = first.reenter();
        assert_eq!(first.release().await.unwrap(), Outcome::StillHeld);
        assert_eq!(second.release().await.unwrap(), Outcome::Released);
    }
    let before = stats(&mut admin).await.scripts();
    tokio::time::sleep(ms(2_500)).await;
    assert_eq!(stats(&mut admin).await.scripts(), before, "a released hold was renewed");
}

#[tokio::test]
async fn expired_reader_is_lost_without_affecting_another() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let (lock, other) = (one.rw_lock("a").unwrap(), two.rw_lock("a").unwrap());
    let live = read(&other).await;
    let expiring = read(&lock.fixed(ms(3_000)).unwrap()).await;
    eventually("the lease expires", TIMEOUT, async || other.inspect().await.unwrap().used() == 1).await;
    assert!(!expiring.is_held());
    assert_eq!(expiring.state(), HoldState::Lost(LostReason::Expired));
    assert_eq!(expiring.release().await.unwrap(), Outcome::Lost(LostReason::Expired));
    assert!(live.confirm().await.is_ok());
    assert_eq!(other.inspect().await.unwrap().used(), 1, "the late release left the other reader's hold");
    assert!(other.no_wait().write().await.is_busy());
    assert_eq!(live.release().await.unwrap(), Outcome::Released);
}

/// Waiting readers acquire when the writer's lease expires. One reader's release does not end the other's
/// hold.
#[tokio::test]
async fn readers_acquire_after_a_write_lease_expires() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let (lock, other) = (one.rw_lock("a").unwrap(), two.rw_lock("a").unwrap());
    let _crashed = crashed_holder(&server, Kind::Writer, ms(3_000)).await;
    let mut readers = JoinSet::new();
    for lock in [&lock, &other] {
        let lock = lock.clone().fixed(Duration::from_secs(60)).unwrap();
        readers.spawn(async move { lock.max_wait(TIMEOUT).read().await.unwrap() });
    }
    let mut readers = readers.join_all().await.into_iter();
    let (first, second) = (readers.next().unwrap(), readers.next().unwrap());
    assert_eq!(second.release().await.unwrap(), Outcome::Released);
    assert!(first.confirm().await.is_ok());
    assert!(lock.no_wait().write().await.is_busy());
    assert_eq!(first.release().await.unwrap(), Outcome::Released);
    assert!(!other.no_wait().write().await.is_busy());
}
