//! Killed holders and killed or stopped waiters delay live waiters by a bounded time.

use std::time::Duration;

use leasehold::{Client, Outcome};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::child::{Child, Role};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{Limited, acquire_free, client, client_without_push, redis_only};
use tokio::time::Instant;

use crate::support::within;
use crate::waiting::support::{TIMEOUT, spawn_waiter};

const LEASE: Duration = Duration::from_secs(2);

/// How long the server keeps a queue whose last waiter was killed, in ms: the longest liveness deadline plus
/// a minute.
const MAX_QUEUE_TTL: i64 = 95_000;

/// Starts a process that holds the lock with `LEASE` and kills it. Returns the time of the kill and the key's
/// TTL.
async fn killed_holder(server: &Server, inspector: &mut Inspector) -> (Instant, Duration) {
    let mut holder = Child::start(Role::Holder, server, "a", LEASE);
    eventually("the child process acquires", TIMEOUT, async || inspector.holder("a").await.is_some()).await;
    let waiting = inspector.queued("a").await;
    inspector.wait_for_queue_len("a", waiting).await;
    holder.kill();
    let left = inspector.pttl(&inspector.key("a")).await;
    (Instant::now(), Duration::from_millis(u64::try_from(left).unwrap()))
}

#[tokio::test]
async fn waiter_acquires_when_a_killed_holders_lease_expires() {
    redis_only!("starts other processes");
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let (killed, left) = killed_holder(&server, &mut inspector).await;
    let dead = inspector.holder("a").await.unwrap();
    let lock = client.lock("a").unwrap();
    let guard = within("the waiter acquires", left + LEASE, lock.acquire()).await.unwrap();
    println!("the TTL was {left:?}, acquired after {:?}", killed.elapsed());
    // 50 ms allow for the delay between reading the TTL and reading the clock.
    assert!(killed.elapsed() + Duration::from_millis(50) > left, "acquired before the lease expired");
    assert_ne!(inspector.holder("a").await.unwrap(), dead);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

/// Both waiters are queued before the holder dies. The second has a timeout far beyond the lease.
#[tokio::test]
async fn queued_waiters_wait_no_longer_than_a_killed_holders_lease() {
    redis_only!("starts other processes");
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (client(&server).await, client(&server).await);
    let mut holder = Child::start(Role::Holder, &server, "a", LEASE);
    eventually("the child process acquires", TIMEOUT, async || inspector.holder("a").await.is_some()).await;
    let first = spawn_waiter(&mut inspector, "a", &one.lock("a").unwrap(), 1).await;
    let lock = two.lock("a").unwrap();
    let second = tokio::spawn(async move { lock.max_wait(Duration::from_secs(60)).acquire().await });
    inspector.wait_for_queue_len("a", 2).await;
    holder.kill();
    let guard = within("the first waiter acquires", LEASE * 2, first).await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let second = within("the second waiter acquires", LEASE, second).await.unwrap();
    assert!(second.is_ok());
}

/// The release skips waiters whose connections are closed.
#[tokio::test]
async fn killed_waiters_do_not_delay_a_live_one() {
    redis_only!("starts other processes");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (client_without_push(&server).await, client(&server).await);
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let mut dead = Child::start(Role::Waiters(10), &server, "a", LEASE);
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
}

/// The first waiter is killed. The release skips it, and its queue entry has an expiry.
#[tokio::test]
async fn killed_waiter_is_skipped_and_its_entry_expires() {
    redis_only!("starts other processes");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (client_without_push(&server).await, client(&server).await);
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let mut head = Child::start(Role::Waiters(1), &server, "a", LEASE);
    inspector.wait_for_queue_len("a", 1).await;
    let live = spawn_waiter(&mut inspector, "a", &two.lock("a").unwrap(), 2).await;
    inspector.wait_until_subscribed("a").await;
    head.kill();
    eventually("the killed waiter's connection is closed", TIMEOUT, async || {
        inspector.channels().await.len() == 1
    })
    .await;
    let _ = guard.release().await.unwrap();
    drop(within("the live waiter acquires", TIMEOUT, live).await.unwrap());
    eventually("the lock is released", TIMEOUT, async || inspector.holder("a").await.is_none()).await;
    // The dead waiter's entry remains until the keys expire.
    assert_eq!(inspector.queued("a").await, 1);
    for suffix in ["queue", "waiters"] {
        let left = inspector.pttl(&inspector.side_key("a", suffix)).await;
        assert!((1..=MAX_QUEUE_TTL).contains(&left), "{suffix}: {left} ms");
    }
    // The entry does not block a try.
    let guard = one.lock("a").unwrap().no_wait().acquire().await.unwrap();
    let _ = guard.release().await.unwrap();
}

/// A stopped process keeps its connections open and looks like a slow one, so it gets one grant. The other
/// waiters do not poll in the meantime.
#[tokio::test]
async fn stopped_waiter_causes_one_bounded_delay_and_no_polling() {
    redis_only!("starts other processes");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (client(&server).await, client(&server).await);
    let lock = |client: &Client| client.lock("a").unwrap().renewed(LEASE).unwrap();
    let guard = acquire_free(&lock(&one)).await;
    let head = Child::start(Role::Waiters(1), &server, "a", LEASE);
    inspector.wait_for_queue_len("a", 1).await;
    // These two use the default lease, so that a busy machine does not lose their holds.
    let live = spawn_waiter(&mut inspector, "a", &two.lock("a").unwrap(), 2).await;
    let behind = spawn_waiter(&mut inspector, "a", &one.lock("a").unwrap(), 3).await;
    head.stop();
    let (start, before) = (Instant::now(), inspector.stats().await);
    let _ = guard.release().await.unwrap();
    // The stopped waiter's grant expires after its claim time, and the next recheck is due within one lease
    // of the previous one.
    let guard = within("the live waiter acquires", LEASE * 4, live).await.unwrap();
    let (waited, calls) = (start.elapsed(), inspector.stats().await - before);
    println!("skipped after {waited:?} and {} script calls", calls.scripts());
    assert!(calls.scripts() <= 2 * 20 * (waited.as_secs() + 1), "polling: {calls:?}");
    // The resumed waiter has lost only that grant. Its older ticket puts it first again.
    head.resume();
    inspector.wait_for_queue_len("a", 2).await;
    let _ = guard.release().await.unwrap();
    let guard = within("the last waiter acquires", TIMEOUT, behind).await.unwrap();
    assert_eq!(inspector.queued("a").await, 0, "the resumed waiter was served first");
    let _ = guard.release().await.unwrap();
    inspector.wait_until_clean(TIMEOUT).await;
}

/// Ten stopped clients do not each get a grant: within one recheck interval all of them miss their liveness
/// deadline and are skipped together. The live waiter waits at most two intervals (2 s each here, one lease)
/// and one claim time (1 s).
#[tokio::test]
async fn ten_stopped_waiters_cause_one_bounded_delay() {
    redis_only!("starts other processes");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (client(&server).await, client(&server).await);
    let guard = acquire_free(&one.lock("a").unwrap().renewed(LEASE).unwrap()).await;
    let heads = Child::start(Role::Waiters(10), &server, "a", LEASE);
    inspector.wait_for_queue_len("a", 10).await;
    let live = spawn_waiter(&mut inspector, "a", &two.lock("a").unwrap(), 11).await;
    heads.stop();
    let (start, before) = (Instant::now(), inspector.stats().await);
    let _ = guard.release().await.unwrap();
    let guard = within("the live waiter acquires", TIMEOUT, live).await.unwrap();
    let grants = (inspector.stats().await - before).of("publish");
    println!("skipped after {:?} and {grants} grant messages", start.elapsed());
    // This bound does not depend on the machine's speed. One grant per waiter would make eleven.
    assert!(grants <= 5, "{grants} grant messages, but 5 s allow only 4 grants to stopped waiters");
    let _ = guard.release().await.unwrap();
}

/// The lock is free and stopped waiters are first in the queue. The live waiter rechecks only at the
/// scheduled times.
#[tokio::test]
async fn stopped_waiters_on_a_free_lock_cause_no_busy_loop() {
    redis_only!("starts other processes");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (client(&server).await, client(&server).await);
    let lock = |client: &Client| client.lock("a").unwrap().renewed(LEASE).unwrap();
    let guard = acquire_free(&lock(&one)).await;
    let heads = Child::start(Role::Waiters(5), &server, "a", LEASE);
    inspector.wait_for_queue_len("a", 5).await;
    let live = spawn_waiter(&mut inspector, "a", &lock(&two), 6).await;
    heads.stop();
    let key = inspector.key("a");
    let (start, before) = (Instant::now(), inspector.stats().await);
    // Free the lock without a release, so that no script runs and no waiter is notified.
    inspector.admin.call(&["DEL", &key]).await;
    let next = within("the live waiter acquires", TIMEOUT, live).await.unwrap();
    let (waited, calls) = (start.elapsed(), inspector.stats().await - before);
    println!("acquired behind five stopped waiters after {waited:?} and {} script calls", calls.scripts());
    // The count includes renewals by the previous holder.
    assert!(calls.scripts() <= 20 * (waited.as_secs() + 1), "polling: {calls:?}");
    drop((guard, next));
}

/// Waiters leave by cancellation or timeout. The queue is deleted with the last one, and the other side keys
/// expire.
#[tokio::test]
async fn empty_queue_is_deleted_and_side_keys_expire() {
    redis_only!("reads or writes raw keys");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (client(&server).await, client(&server).await);
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let mut waiters = Vec::new();
    for n in 0..4 {
        waiters.push(spawn_waiter(&mut inspector, "a", &two.lock("a").unwrap(), n + 1).await);
        for suffix in ["queue", "waiters"] {
            let left = inspector.pttl(&inspector.side_key("a", suffix)).await;
            assert!((1..=MAX_QUEUE_TTL).contains(&left), "{suffix} with {n} waiters: {left} ms");
        }
    }
    assert!(two.lock("a").unwrap().max_wait(Duration::from_millis(100)).acquire().await.is_busy());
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
