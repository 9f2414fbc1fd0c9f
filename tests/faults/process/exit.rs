//! The holder's process is killed or terminated.

use std::time::{Duration, Instant};

use leasehold_testkit::Server;
use leasehold_tests::{Limited, client, wait_for_waiters};
use tokio::task::JoinSet;

use super::controller::{Process, SOON};

#[tokio::test]
async fn killed_holder_blocks_the_lock_until_its_lease_expires() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let mut process = Process::holder(&server).await;
    let first = process.request_number("keep a 4000", "held").await;
    let next = tokio::spawn({
        let lock = client.lock("a").unwrap();
        async move { lock.max_wait(SOON).acquire().await.unless_busy() }
    });
    let lock = client.lock("a").unwrap();
    wait_for_waiters(&lock, 1, SOON).await;
    process.kill().await;
    let killed = Instant::now();
    let ttl_ms = admin.call(&["PTTL", "t:a"]).await.int();
    assert!(ttl_ms > 0, "the lease must outlive the process");
    let guard = next.await.unwrap().expect("the waiter did not get the lock");
    assert!(guard.token().sequence() > first);
    let elapsed = killed.elapsed() + Duration::from_millis(2);
    assert!(
        elapsed >= Duration::from_millis(u64::try_from(ttl_ms).unwrap()),
        "acquired after {elapsed:?}, but the lease had {ttl_ms} ms left"
    );
}

#[tokio::test]
async fn a_hold_that_was_handed_off_outlives_its_process() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let mut first = Process::holder(&server).await;
    let mut second = Process::holder(&server).await;
    first.send("hand-off a").await;
    let hand_off = first.expect_reply("handed-off").await;
    first.terminate();
    first.expect_reply("closed").await;
    assert!(first.wait_for_exit().await.success());
    let lock = client.lock("a").unwrap();
    assert!(lock.no_wait().acquire().await.is_busy(), "exiting released a hold that was handed off");
    let token = second.request_number(&format!("adopt {hand_off}"), "held").await;
    assert_eq!(lock.inspect().await.unwrap().held().unwrap().holder().token(), token);
    second.terminate();
    second.expect_reply("closed").await;
    assert!(!lock.no_wait().acquire().await.is_busy(), "exiting did not release the adopted hold");
}

#[tokio::test]
async fn sigterm_releases_all_holds_and_exits_cleanly() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let mut process = Process::holder(&server).await;
    let mut next = JoinSet::new();
    for n in 0..20 {
        process.request_number(&format!("keep a{n} 30000"), "held").await;
        let lock = client.lock(&format!("a{n}")).unwrap();
        next.spawn(async move { lock.max_wait(SOON).acquire().await.unless_busy() });
    }
    for n in 0..20 {
        let lock = client.lock(&format!("a{n}")).unwrap();
        wait_for_waiters(&lock, 1, SOON).await;
    }
    process.terminate();
    // The leases last 30 s, so only a release can serve these waiters in time.
    for guard in next.join_all().await {
        assert!(guard.expect("a waiter was left waiting").is_held());
    }
    process.expect_reply("closed").await;
    assert!(process.wait_for_exit().await.success());
}
