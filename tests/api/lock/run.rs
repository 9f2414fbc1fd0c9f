//! `Lock::run` ties a future to the lifetime of a hold.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use leasehold_testkit::{Server, eventually};
use leasehold_tests::{Limited, client};

use crate::lock::support::TIMEOUT;
use crate::support::{DropFlag, exists};

#[tokio::test]
async fn run_releases_and_propagates_a_panic() {
    let server = Server::dedicated().await;
    let one = client(&server).await;
    let two = client(&server).await;
    let lock = one.lock("a").unwrap();
    let failed = tokio::spawn(async move {
        lock.run(async |held| {
            assert!(held.is_held());
            tokio::task::yield_now().await;
            panic!("the work's own panic");
        })
        .await
        .map(|done| done.output)
    });
    let panic = failed.await.unwrap_err().into_panic();
    assert_eq!(panic.downcast_ref::<&str>(), Some(&"the work's own panic"));
    // The lease is 30 s, so the lock was released.
    assert!(!two.lock("a").unwrap().max_wait(TIMEOUT).acquire().await.is_busy());
    // The first client is still usable.
    assert!(!one.lock("a").unwrap().max_wait(TIMEOUT).acquire().await.is_busy());
}

#[tokio::test]
async fn cancelled_run_drops_the_work_and_releases() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    let dropped = Arc::new(AtomicBool::new(false));
    let flag = DropFlag(dropped.clone());
    let run = tokio::spawn(async move {
        lock.run(async move |_| {
            let _flag = flag;
            std::future::pending::<()>().await;
        })
        .await
        .is_ok()
    });
    eventually("the work runs", TIMEOUT, async || exists(&mut admin, "t:a").await).await;
    run.abort();
    assert!(run.await.unwrap_err().is_cancelled());
    assert!(dropped.load(Ordering::SeqCst));
    eventually("the lock is released", TIMEOUT, async || !exists(&mut admin, "t:a").await).await;
}
