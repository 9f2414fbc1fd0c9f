//! Read and write holds, and changing between them.

use leasehold::{ErrorKind, Guard, Outcome, RwLock};
use leasehold_testkit::Server;
use leasehold_tests::{Limited, client};

use crate::support::{TIMEOUT, until_queued};

#[tokio::test]
async fn readers_share_and_a_writer_excludes() {
    let server = Server::start().await;
    let a = client(&server).await;
    let b = client(&server).await;
    let a = a.rw_lock("schema").unwrap();
    let b = b.rw_lock("schema").unwrap();
    let one = a.no_wait().read().await.unwrap();
    let two = b.no_wait().read().await.unwrap();
    assert!(one.token().sequence() < two.token().sequence());
    let refusal = a.no_wait().write().await.unwrap_busy();
    assert!(refusal.holder().unwrap().client().is_some(), "{refusal}");
    let seen = a.inspect().await.unwrap();
    assert_eq!((seen.used(), seen.holds().len(), seen.is_written()), (2, 2, false));

    assert_eq!(one.release().await.unwrap(), Outcome::Released);
    assert!(a.no_wait().write().await.is_busy(), "one reader remains");
    assert_eq!(two.release().await.unwrap(), Outcome::Released);
    let writer = a.no_wait().write().await.unwrap();
    assert!(b.no_wait().read().await.is_busy() && b.no_wait().write().await.is_busy());
    assert!(a.inspect().await.unwrap().is_written());
    assert_eq!(writer.release().await.unwrap(), Outcome::Released);
    assert!(a.inspect().await.unwrap().is_free());
}

#[tokio::test]
async fn inspect_reports_read_and_write_modes() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.rw_lock("{test}:abc:key").unwrap();
    let modes = async || {
        let seen = lock.inspect().await.unwrap();
        (seen.is_free(), seen.is_written(), seen.used())
    };
    assert_eq!(modes().await, (true, false, 0));
    let one = read(&lock).await;
    assert_eq!(modes().await, (false, false, 1));
    let two = read(&lock).await;
    assert_eq!(modes().await, (false, false, 2));
    assert!(lock.inspect().await.unwrap().holds().iter().all(|hold| !hold.is_writer()));
    let _ = (one.release().await.unwrap(), two.release().await.unwrap());
    let writer = lock.no_wait().write().await.unwrap();
    let (free, written, _) = modes().await;
    assert!(!free && written && lock.inspect().await.unwrap().holds()[0].is_writer());
    writer.downgrade().await.unwrap();
    assert_eq!(modes().await, (false, false, 1));
    let _ = writer.release().await.unwrap();
    assert_eq!(modes().await, (true, false, 0));
}

#[tokio::test]
async fn downgrade_admits_readers_and_upgrade_needs_the_only_reader() {
    let server = Server::start().await;
    let a = client(&server).await;
    let b = client(&server).await;
    let a = a.rw_lock("schema").unwrap();
    let b = b.rw_lock("schema").unwrap();
    let guard = a.no_wait().write().await.unwrap();
    let reader = tokio::spawn({
        let b = b.clone();
        async move { b.read().await.unwrap() }
    });
    until_queued(&a, 1).await;
    guard.downgrade().await.unwrap();
    let other = tokio::time::timeout(TIMEOUT, reader).await.expect("the reader acquires").unwrap();
    assert!(guard.try_upgrade().await.unwrap().is_err(), "there is another reader");
    assert!(guard.is_held() && other.is_held());
    let _ = other.release().await.unwrap();
    assert!(guard.try_upgrade().await.unwrap().is_ok());
    assert!(b.no_wait().read().await.is_busy());
    assert!(guard.try_upgrade().await.unwrap().is_ok(), "upgrading a writer succeeds");
    let _ = guard.release().await.unwrap();
}

/// A writer reads by re-entering its own hold. Other readers are admitted only after `downgrade`.
#[tokio::test]
async fn writer_reenters_as_a_reader() {
    let server = Server::start().await;
    let one = client(&server).await;
    let two = client(&server).await;
    let lock = one.rw_lock("a").unwrap();
    let other = two.rw_lock("a").unwrap();
    let writer = lock.no_wait().write().await.unwrap();
    for _ in 0..2 {
        let reader = writer.scope(lock.read()).await.unwrap();
        assert!(other.no_wait().read().await.is_busy());
        assert_eq!(reader.release().await.unwrap(), Outcome::StillHeld, "the write guard is still alive");
        assert!(lock.inspect().await.unwrap().is_written());
    }
    let reader = writer.scope(lock.read()).await.unwrap();
    assert_eq!(writer.release().await.unwrap(), Outcome::StillHeld);
    reader.downgrade().await.unwrap();
    let other_reader = read(&other).await;
    assert!(other.no_wait().write().await.is_busy());
    assert_eq!(reader.release().await.unwrap(), Outcome::Released);
    assert_eq!(other_reader.release().await.unwrap(), Outcome::Released);
    assert!(!other.no_wait().write().await.is_busy());
}

#[tokio::test]
async fn write_inside_own_read_scope_fails_immediately() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.rw_lock("schema").unwrap();
    let guard = lock.no_wait().read().await.unwrap();
    guard
        .scope(async {
            let again = lock.read().await.unwrap();
            assert_eq!(again.token(), guard.token());
            assert_eq!(lock.write().await.unwrap_err().kind(), ErrorKind::Invalid);
        })
        .await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

/// Acquires a read hold that must be available.
async fn read(lock: &RwLock) -> Guard {
    lock.no_wait().read().await.unwrap()
}
