//! `Lock::run` ties a future to the lifetime of a hold.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use leasehold::{Error, ErrorKind, LostReason, Outcome};
use leasehold_testkit::{Relay, Server, eventually};
use leasehold_tests::{Limited, builder_via, client, redis_only};

use crate::renewal::support::{LEASE, TIMEOUT, check_during};
use crate::support::{DropFlag, exists};

#[tokio::test]
async fn run_releases_and_propagates_a_panic() {
    let server = Server::dedicated().await;
    let (one, two) = (client(&server).await, client(&server).await);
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
async fn run_drops_the_work_on_loss() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap().renewed(LEASE).unwrap();
    let (polls, dropped) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicBool::new(false)));
    let run = tokio::spawn({
        let (polls, dropped) = (polls.clone(), DropFlag(dropped.clone()));
        async move {
            lock.run(async move |_| {
                let _dropped = dropped;
                loop {
                    polls.fetch_add(1, Ordering::SeqCst);
                    tokio::time::sleep(Duration::from_millis(1)).await;
                }
            })
            .await
            .map(|done| done.output)
        }
    });
    eventually("the work runs", TIMEOUT, async || polls.load(Ordering::SeqCst) > 10).await;
    admin.call(&["DEL", "t:a"]).await;
    let error: Error = match run.await.unwrap() {
        Err(error) => error,
        Ok(never) => never,
    };
    assert_eq!((error.kind(), error.lost_reason()), (ErrorKind::Lost, Some(LostReason::Gone)));
    assert!(dropped.load(Ordering::SeqCst));
    let last = polls.load(Ordering::SeqCst);
    check_during(LEASE / 3, async || assert_eq!(polls.load(Ordering::SeqCst), last, "polled again")).await;
}

#[tokio::test]
async fn run_reports_the_output_and_the_release_separately() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let relay = Relay::to(&server);
    let client = builder_via(&relay, &server).connect().await.unwrap();
    let lock = client.lock("a").unwrap();

    let done = lock.run(async |held| (held.is_held(), held.token())).await.unwrap();
    assert!(done.output.0);
    assert_eq!(done.release.unwrap(), Outcome::Released);

    // An error returned by the work is its output and does not affect the release.
    let done = lock.run(async |_| Err::<(), _>("work failed")).await.unwrap();
    assert_eq!((done.output, done.release.unwrap()), (Err("work failed"), Outcome::Released));

    // The hold is lost but the work finishes first: both its output and the loss are reported.
    let done = lock.run(async |_| admin.call(&["DEL", "t:a"]).await.int()).await.unwrap();
    assert_eq!((done.output, done.release.unwrap()), (1, Outcome::Lost(LostReason::Gone)));

    // The server cannot be reached for the release.
    let done = lock
        .run(async |_| {
            relay.refuse();
            relay.cut();
            "done"
        })
        .await
        .unwrap();
    assert_eq!((done.output, done.release.unwrap()), ("done", Outcome::Unknown));
    relay.accept();
    // The release is retried in the background. An expiry would take 30 s.
    eventually("the lock is released", TIMEOUT, async || !exists(&mut admin, "t:a").await).await;

    // The server permanently rejects the release.
    eventually("the client reconnects", TIMEOUT, async || lock.inspect().await.is_ok()).await;
    let user = server.user();
    let done = lock
        .run(async |_| {
            admin.call(&["ACL", "SETUSER", user, "-evalsha", "-eval"]).await;
            "done"
        })
        .await
        .unwrap();
    assert_eq!((done.output, done.release.unwrap_err().kind()), ("done", ErrorKind::Denied));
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
