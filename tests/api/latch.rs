//! The count-down latch.

use std::time::Duration;

use leasehold::ErrorKind;
use leasehold_testkit::{Direction, Relay, Server, eventually, stats};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{
    builder_via, client, client_with_push, client_without_push, own_process, redis_only, retry_if_late,
};
use tokio::task::JoinSet;

use crate::support::TIMEOUT;

#[tokio::test]
async fn latch_with_the_longest_life_closes_and_opens() {
    let server = Server::start().await;
    let latch = client(&server).await.latch("a").unwrap().opens_after(Duration::MAX).unwrap();
    latch.try_close(2).await.unwrap().unwrap();
    assert_eq!(latch.count().await.unwrap(), 2);
    assert_eq!(latch.count_down_by(2).await.unwrap(), 0);
}

#[tokio::test]
async fn latch_closes_counts_down_and_reopens() {
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    for name in ["a", "{a}b", "b{a}"] {
        let latch = client.latch(name).unwrap();
        assert_eq!(latch.count().await.unwrap(), 0);
        latch.wait().await.unwrap();
        assert!(latch.try_close(0).await.unwrap().is_ok(), "a count of 0 succeeds and leaves the latch open");
        assert!(latch.try_close(3).await.unwrap().is_ok());
        assert!(latch.try_close(5).await.unwrap().is_err());
        assert_eq!(latch.count().await.unwrap(), 3);
        assert!(
            retry_if_late(async || latch.wait_timeout(Duration::from_millis(300)).await)
                .await
                .unwrap()
                .is_err()
        );
        let queue = format!(
            "{}:queue",
            if name == "a" { format!("{{{}}}", latch.name()) } else { latch.name().into() }
        );
        eventually("the timed-out waiter leaves the queue", TIMEOUT, async || {
            inspector.admin.call(&["EXISTS", &queue]).await.int() == 0
        })
        .await;
        assert_eq!(latch.count().await.unwrap(), 3, "waiting does not change the count");
        assert_eq!(latch.count_down_by(2).await.unwrap(), 1);
        assert_eq!(latch.count_down_by(9).await.unwrap(), 0, "the count stops at zero");
        assert_eq!(latch.count_down().await.unwrap(), 0);
        assert!(latch.wait_timeout(TIMEOUT).await.unwrap().is_ok());
        assert!(latch.try_close(1).await.unwrap().is_ok(), "an open latch can be closed again");
        assert_eq!(latch.count_down_by(u32::MAX).await.unwrap(), 0);
    }
}

#[tokio::test]
async fn count_down_to_zero_releases_all_waiters() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let mut clients = Vec::new();
    for _ in 0..5 {
        clients.push(client_with_push(&server).await);
    }
    let ready = clients[0].latch("ready").unwrap();
    assert!(ready.try_close(2).await.unwrap().is_ok());
    assert!(ready.try_close(5).await.unwrap().is_err(), "the latch is already closed");
    let mut waiting = JoinSet::new();
    for n in 0..100 {
        let ready = clients[n % 5].latch("ready").unwrap();
        waiting.spawn(async move { ready.wait().await.unwrap() });
    }
    let queue = format!("{{{}}}:queue", ready.name());
    eventually("all waiters are queued", TIMEOUT, async || admin.call(&["ZCARD", &queue]).await.int() == 100)
        .await;
    assert_eq!(ready.count_down().await.unwrap(), 1);
    assert!(
        retry_if_late(async || ready.wait_timeout(Duration::from_millis(300)).await).await.unwrap().is_err()
    );
    assert_eq!(ready.count_down().await.unwrap(), 0);
    tokio::time::timeout(TIMEOUT, waiting.join_all()).await.expect("all waiters are released");
    assert_eq!(ready.count_down().await.unwrap(), 0, "an open latch stays open");
    assert_eq!(ready.count().await.unwrap(), 0);
    ready.wait().await.unwrap();
}

/// A client's first wait opens its push connection. A count-down during that time must not be missed.
#[tokio::test]
async fn count_down_while_subscribing_is_not_missed() {
    let server = Server::start().await;
    let other = client(&server).await.latch("a").unwrap();
    for n in 0..20 {
        assert!(other.try_close(1).await.unwrap().is_ok());
        let client = client(&server).await;
        let latch = client.latch("a").unwrap();
        let count_down = async {
            for _ in 0..n * 2 {
                tokio::task::yield_now().await;
            }
            other.count_down().await.unwrap()
        };
        let wait = tokio::time::timeout(TIMEOUT, latch.wait());
        let (left, waited) = tokio::join!(count_down, wait);
        assert_eq!(left, 0);
        waited.expect("the waiter is released").unwrap();
    }
}

/// The next caller finds no latch and releases all waiters.
#[tokio::test]
async fn waiters_of_a_deleted_latch_fail() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    // A client that polls notices the deletion soon.
    let client = client_without_push(&server).await;
    let latch = client.latch("a").unwrap();
    assert!(latch.try_close(2).await.unwrap().is_ok());
    let mut waiters = JoinSet::new();
    for _ in 0..5 {
        let latch = latch.clone();
        waiters.spawn(async move { latch.wait().await.unwrap_err().kind() });
    }
    inspector.wait_for_queue_len("a", 5).await;
    let key = inspector.key("a");
    inspector.admin.call(&["DEL", &key]).await;
    assert_eq!(latch.count().await.unwrap(), 0);
    latch.wait().await.unwrap();
    let errors = tokio::time::timeout(TIMEOUT, waiters.join_all()).await.expect("all waiters fail");
    assert_eq!(errors, [ErrorKind::Lost; 5]);
}

/// There are more waiters than one script releases, and the latch is closed again before the second script
/// runs.
#[tokio::test]
async fn closing_a_latch_again_still_releases_earlier_waiters() {
    own_process!();
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let clients = [client(&server).await, client(&server).await];
    let latch = clients[0].latch("a").unwrap();
    assert!(latch.try_close(1).await.unwrap().is_ok());
    let mut waiters = JoinSet::new();
    for n in 0..150 {
        let latch = clients[n % 2].latch("a").unwrap();
        waiters.spawn(async move { latch.wait().await.unwrap() });
    }
    inspector.wait_for_queue_len("a", 150).await;
    // The two requests are sent back to back on one connection.
    let (left, closed) = tokio::join!(latch.count_down(), latch.try_close(1));
    assert!(left.unwrap() == 0 && closed.unwrap().is_ok());
    tokio::time::timeout(Duration::from_secs(20), waiters.join_all())
        .await
        .expect("all waiters are released");
    assert!(
        retry_if_late(async || latch.wait_timeout(Duration::from_millis(300)).await).await.unwrap().is_err(),
        "the latch is closed again"
    );
}

#[tokio::test]
async fn concurrent_count_downs_each_count_once() {
    let server = Server::start().await;
    let clients = [client(&server).await, client(&server).await];
    let latch = clients[0].latch("a").unwrap();
    assert!(latch.try_close(100).await.unwrap().is_ok());
    let mut waiters = JoinSet::new();
    let mut counts = JoinSet::new();
    for n in 0..100 {
        let latch = clients[n % 2].latch("a").unwrap();
        waiters.spawn({
            let latch = latch.clone();
            async move { latch.wait_timeout(TIMEOUT * 2).await.unwrap().is_ok() }
        });
        counts.spawn(async move { latch.count_down().await.unwrap() });
    }
    let mut left = counts.join_all().await;
    left.sort_unstable();
    assert_eq!(left, (0..100).collect::<Vec<_>>(), "each call counts once");
    assert!(waiters.join_all().await.iter().all(|open| *open));
}

/// A latch records no grant per waiter. The polling client finds one mailbox entry that names all its
/// waiters.
#[tokio::test]
async fn one_poll_releases_all_latch_waiters() {
    redis_only!("delays the polls");
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let one = client(&server).await;
    let relay = Relay::to(&server);
    let polling =
        builder_via(&relay, &server).command_timeout(TIMEOUT).without_push().connect().await.unwrap();
    let ready = one.latch("ready").unwrap();
    assert!(ready.try_close(1).await.unwrap().is_ok());
    let mut waiting = JoinSet::new();
    for _ in 0..100 {
        let ready = polling.latch("ready").unwrap();
        waiting.spawn(async move { ready.wait().await.unwrap() });
    }
    let queue = format!("{{{}}}:queue", ready.name());
    eventually("all waiters are queued", TIMEOUT, async || admin.call(&["ZCARD", &queue]).await.int() == 100)
        .await;
    // A script releases 64 waiters. After a poll between two such scripts, the other waiters would each recheck.
    relay.pause(Direction::Both);
    let before = stats(&mut admin).await;
    assert_eq!(ready.count_down().await.unwrap(), 0);
    // Closing the latch again before the next poll must not hide that it opened.
    assert!(ready.try_close(1).await.unwrap().is_ok());
    eventually("the queue is empty", TIMEOUT, async || admin.call(&["ZCARD", &queue]).await.int() == 0).await;
    relay.resume();
    tokio::time::timeout(TIMEOUT, waiting.join_all()).await.expect("all waiters are released");
    let calls = (stats(&mut admin).await - before).scripts();
    // The two calls above, the follow-up for the waiters after the first 64, and one or two polls.
    assert!(calls <= 10, "{calls} scripts for a hundred waiters");
}
