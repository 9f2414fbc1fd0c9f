//! Many readers, or one writer.

use std::sync::Arc;

use leasehold::{ErrorKind, Outcome, RwLock};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::client;
use tokio::task::JoinSet;

use crate::kinds::{SOON, busy, taken};

async fn until_waiting(lock: &RwLock, waiters: u64) {
    eventually("they stand in the queue", SOON, async || lock.inspect().await.unwrap().waiters() == waiters)
        .await;
}

#[tokio::test]
async fn readers_share_and_a_writer_is_alone() {
    let server = Server::start().await;
    let (a, b) = (client(&server).await, client(&server).await);
    let (a, b) = (a.rw_lock("schema").unwrap(), b.rw_lock("schema").unwrap());
    let (one, two) = (taken(a.try_read().await.unwrap()), taken(b.try_read().await.unwrap()));
    assert!(one.token().sequence() < two.token().sequence());
    let told = busy(a.try_write().await.unwrap());
    assert!(told.holder().unwrap().client().is_some(), "{told}");
    let seen = a.inspect().await.unwrap();
    assert_eq!((seen.used(), seen.holds().len(), seen.is_written()), (2, 2, false));

    assert_eq!(one.release().await.unwrap(), Outcome::Released);
    assert!(a.try_write().await.unwrap().is_busy(), "the other reads still");
    assert_eq!(two.release().await.unwrap(), Outcome::Released);
    let writer = taken(a.try_write().await.unwrap());
    assert!(b.try_read().await.unwrap().is_busy() && b.try_write().await.unwrap().is_busy());
    assert!(a.inspect().await.unwrap().is_written());
    assert_eq!(writer.release().await.unwrap(), Outcome::Released);
    assert!(a.inspect().await.unwrap().is_free());
}

#[tokio::test]
async fn case_c6_readers_that_wait_enter_together() {
    let server = Server::start().await;
    let clients = [client(&server).await, client(&server).await, client(&server).await];
    let lock = clients[0].rw_lock("schema").unwrap();
    let writer = taken(lock.try_write().await.unwrap());
    let inside = Arc::new(tokio::sync::Barrier::new(51));
    let mut readers = JoinSet::new();
    for n in 0..50 {
        let (lock, inside) = (clients[n % 3].rw_lock("schema").unwrap(), inside.clone());
        readers.spawn(async move {
            let guard = lock.read().await.unwrap();
            // Passed only when all of them are inside at once.
            inside.wait().await;
            guard.release().await.unwrap()
        });
    }
    until_waiting(&lock, 50).await;
    let _ = writer.release().await.unwrap();
    tokio::time::timeout(SOON, inside.wait()).await.expect("all are inside at once");
    assert_eq!(readers.join_all().await, [Outcome::Released; 50]);
}

#[tokio::test]
async fn a_writer_becomes_a_reader_and_a_single_reader_the_writer() {
    let server = Server::start().await;
    let (a, b) = (client(&server).await, client(&server).await);
    let (a, b) = (a.rw_lock("schema").unwrap(), b.rw_lock("schema").unwrap());
    let guard = taken(a.try_write().await.unwrap());
    let reader = tokio::spawn({
        let b = b.clone();
        async move { b.read().await.unwrap() }
    });
    until_waiting(&a, 1).await;
    guard.downgrade().await.unwrap();
    let other = tokio::time::timeout(SOON, reader).await.expect("it is woken").unwrap();
    assert!(!guard.upgrade().await.unwrap(), "there is another reader");
    assert!(guard.is_held() && other.is_held());
    let _ = other.release().await.unwrap();
    assert!(guard.upgrade().await.unwrap());
    assert!(b.try_read().await.unwrap().is_busy());
    assert!(guard.upgrade().await.unwrap(), "it is one already");
    let _ = guard.release().await.unwrap();
}

#[tokio::test]
async fn case_c7_a_reader_that_waits_to_write_within_its_own_scope_is_told_at_once() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.rw_lock("schema").unwrap();
    let guard = taken(lock.try_read().await.unwrap());
    guard
        .scope(async {
            let again = lock.read().await.unwrap();
            assert_eq!(again.token(), guard.token());
            assert_eq!(lock.write().await.unwrap_err().kind(), ErrorKind::Invalid);
        })
        .await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}
