//! Waiters that are killed or leave do not block the queue, and their keys expire.

use std::time::Duration;

use leasehold::Outcome;
use leasehold_testkit::{Server, eventually};
use leasehold_tests::child::Child;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{Limited, acquire_free, client, client_without_push, redis_only, retry_if_late};

use crate::support::within;
use crate::waiting::support::{TIMEOUT, spawn_waiter};

const LEASE: Duration = Duration::from_secs(2);

/// How long the server keeps a queue whose last waiter was killed, in ms: the longest liveness deadline plus
/// a minute.
const MAX_QUEUE_TTL: i64 = 95_000;

/// The release skips waiters whose connections are closed.
#[tokio::test]
async fn killed_waiters_do_not_delay_a_live_one() {
    redis_only!("starts other processes");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let one = client_without_push(&server).await;
    let two = client(&server).await;
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let mut dead = Child::start(10, &server, "a", LEASE);
    inspector.wait_for_queue_len("a", 10).await;
    let live = spawn_waiter(&mut inspector, "a", &two.lock("a").unwrap(), 11).await;
    inspector.wait_until_subscribed("a").await;
    dead.kill();
    eventually("the dead waiters' connections are closed", TIMEOUT, async || {
        inspector.channels().await.len() == 1
    })
    .await;
    assert_eq!(inspector.queued("a").await, 11, "the dead waiters are still queued");
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    // The release script itself hands the lock over, so there is no delay.
    let holder = inspector.holder("a").await.expect("the lock was handed over");
    let guard = within("the live waiter acquires", TIMEOUT, live).await.unwrap();
    assert_eq!(guard.owner_id(), holder);
    let _ = guard.release().await.unwrap();
    assert_eq!(inspector.holder("a").await, None);
    // The dead waiters' entries remain until the keys expire.
    assert_eq!(inspector.queued("a").await, 10);
    for suffix in ["queue", "waiters"] {
        let left = inspector.pttl(&inspector.side_key("a", suffix)).await;
        assert!((1..=MAX_QUEUE_TTL).contains(&left), "{suffix}: {left} ms");
    }
    // The entries do not block a try.
    let guard = one.lock("a").unwrap().no_wait().acquire().await.unwrap();
    let _ = guard.release().await.unwrap();
}

/// Waiters leave by cancellation or timeout. The queue is deleted with the last one, and the other side keys
/// expire.
#[tokio::test]
async fn empty_queue_is_deleted_and_side_keys_expire() {
    redis_only!("reads or writes raw keys");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let one = client(&server).await;
    let two = client(&server).await;
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let mut waiters = Vec::new();
    for n in 0..4 {
        waiters.push(spawn_waiter(&mut inspector, "a", &two.lock("a").unwrap(), n + 1).await);
        for suffix in ["queue", "waiters"] {
            let left = inspector.pttl(&inspector.side_key("a", suffix)).await;
            assert!((1..=MAX_QUEUE_TTL).contains(&left), "{suffix} with {n} waiters: {left} ms");
        }
    }
    assert!(
        retry_if_late(async || two.lock("a").unwrap().max_wait(Duration::from_millis(100)).acquire().await)
            .await
            .is_busy()
    );
    for waiter in waiters {
        waiter.abort();
    }
    inspector.wait_for_queue_len("a", 0).await;
    assert_eq!(inspector.pttl(&inspector.side_key("a", "queue")).await, -2, "no queue");
    let _ = guard.release().await.unwrap();
    inspector.wait_until_clean(TIMEOUT).await;
    for suffix in ["waiters", "fence"] {
        assert!(inspector.pttl(&inspector.side_key("a", suffix)).await > 0, "{suffix}");
    }
}
