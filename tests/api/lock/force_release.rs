//! A forced release ends exactly the hold that was inspected.

use leasehold::{Evicted, Outcome};
use leasehold_testkit::Server;
use leasehold_tests::{acquire_free, client};

use crate::lock::support::{TIMEOUT, record};
use crate::support::{exists, key, until_queued};

#[tokio::test]
async fn force_release_frees_only_the_inspected_hold() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let one = client(&server).await;
    let two = client(&server).await;
    let lock = one.lock("a").unwrap();
    let operator = two.lock("a").unwrap();
    let key = key(&server, "a");

    let free = operator.inspect().await.unwrap();
    let guard = acquire_free(&lock).await;
    assert_eq!(
        operator.force_release(&free).await.unwrap(),
        Evicted::Changed,
        "the snapshot showed a free lock"
    );
    let old = operator.inspect().await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert_eq!(operator.force_release(&old).await.unwrap(), Evicted::Changed, "the lock is already free");

    // A new hold by the same client is still a different hold.
    let later = acquire_free(&lock).await;
    let before = record(&mut admin, &key).await;
    assert_eq!(operator.force_release(&old).await.unwrap(), Evicted::Changed);
    assert_eq!(record(&mut admin, &key).await, before, "a later hold is untouched");
    assert!(later.confirm().await.is_ok());

    let seen = operator.inspect().await.unwrap();
    assert_eq!(operator.force_release(&seen).await.unwrap(), Evicted::Freed);
    assert!(!exists(&mut admin, &key).await);
    assert_eq!(operator.force_release(&seen).await.unwrap(), Evicted::Changed, "the hold is already gone");
    let next = acquire_free(&operator).await;
    assert!(matches!(later.release().await.unwrap(), Outcome::Lost(_)));
    assert!(next.confirm().await.is_ok());
}

#[tokio::test]
async fn force_release_serves_the_next_waiter() {
    let server = Server::start().await;
    let one = client(&server).await;
    let two = client(&server).await;
    let stuck = acquire_free(&one.lock("a").unwrap()).await;
    let lock = two.lock("a").unwrap();
    let waiter = tokio::spawn({
        let lock = lock.clone();
        async move { lock.acquire().await.unwrap() }
    });
    until_queued(&lock, 1).await;
    let operator = client(&server).await.lock("a").unwrap();
    assert_eq!(operator.force_release(&operator.inspect().await.unwrap()).await.unwrap(), Evicted::Freed);
    let next =
        tokio::time::timeout(TIMEOUT, waiter).await.expect("the waiter acquires after the eviction").unwrap();
    assert!(next.token() > stuck.token());
    assert!(next.confirm().await.is_ok());
}
