//! Acquiring and releasing. Most of these tests correspond to tests of Redisson's `RLock`.

use std::time::Duration;

use leasehold::{ErrorKind, Outcome};
use leasehold_testkit::{Relay, Server, eventually, stats};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{
    Limited, acquire_free, builder_via, busy_as_none, client, client_builder, client_without_push, ms,
    redis_only,
};
use tokio::time::Instant;

use crate::lock::support::{TIMEOUT, assert_busy, current_hold, until_free};
use crate::support::{exists, key, load_scripts_on_every_node, pttl, until_queued};

#[tokio::test]
async fn lock_can_be_acquired_again_after_release() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    for _ in 0..2 {
        assert_eq!(lock.acquire().await.unwrap().release().await.unwrap(), Outcome::Released);
        assert_eq!(acquire_free(&lock).await.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn acquire_within_returns_busy_at_its_timeout() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let start = Instant::now();
    let _ = two.lock("a").unwrap().max_wait(ms(900)).acquire().await.unwrap_busy();
    let waited = start.elapsed();
    assert!(waited >= ms(900) && waited < TIMEOUT, "{waited:?}");
    assert!(guard.confirm().await.is_ok());
    until_queued(&one.lock("a").unwrap(), 0).await;
}

#[tokio::test]
async fn aborted_acquire_is_not_renewed() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let key = key(&server, "a");
    let lock = client.lock("a").unwrap().renewed(ms(1_000)).unwrap();
    for polls in 0..20 {
        let acquire = tokio::spawn({
            let lock = lock.clone();
            async move { busy_as_none(lock.max_wait(TIMEOUT).acquire().await) }
        });
        for _ in 0..polls {
            tokio::task::yield_now().await;
        }
        acquire.abort();
        drop(acquire.await);
    }
    eventually("the lock is free", TIMEOUT, async || !exists(&mut admin, &key).await).await;
    tokio::time::sleep(ms(1_500)).await; // one and a half leases
    assert_eq!(pttl(&mut admin, &key).await, -2, "a renewal recreated the key");
}

#[tokio::test]
async fn acquire_fails_when_the_server_is_down() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    server.kill().await;
    let error = lock.max_wait(ms(600)).acquire().await.unwrap_err();
    assert!(matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::TimedOut), "{error}");
    let error = lock.no_wait().acquire().await.unwrap_err();
    assert!(matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::TimedOut), "{error}");
}

#[tokio::test]
async fn waiter_acquires_when_a_fixed_lease_expires() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let start = Instant::now();
    let expired = acquire_free(&one.lock("a").unwrap().fixed(ms(2_000)).unwrap()).await;
    let next = two.lock("a").unwrap().acquire().await.unwrap();
    // The waiter acquires when the 2 s lease expires, not at its own recheck after 30 s. The holder's
    // deadline is earlier by a safety margin.
    let waited = start.elapsed();
    assert!(waited > ms(1_000) && waited < TIMEOUT + ms(2_000), "{waited:?}");
    assert!(!expired.is_held());
    assert!(
        matches!(expired.release().await.unwrap(), Outcome::Lost(_)),
        "the late release reports the loss"
    );
    assert!(next.confirm().await.is_ok());
}

#[tokio::test]
async fn hold_of_a_disconnected_client_expires() {
    redis_only!("injects network faults");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    // The relay will cut this client off permanently, as if its process had been killed.
    let relay = Relay::to(&server);
    let dead = builder_via(&relay, &server).lease(ms(1_000));
    let dead = dead.connect().await.unwrap();
    let guard = acquire_free(&dead.lock("a").unwrap()).await;
    let other = client(&server).await.lock("a").unwrap();
    eventually("the hold is renewed while its client is connected", TIMEOUT, async || {
        let hold = current_hold(&other).await;
        hold.holder().held_for().unwrap() > ms(1_500) && guard.is_held()
    })
    .await;
    relay.refuse();
    relay.cut();
    let key = key(&server, "a");
    eventually("the key expires within one lease", TIMEOUT, async || !exists(&mut admin, &key).await).await;
    assert!(!guard.is_held(), "the holder saw the loss before the key expired");
    assert!(!other.no_wait().acquire().await.is_busy());
}

#[tokio::test]
async fn is_held_works_from_any_task() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    assert!(guard.is_held());
    let view = guard.held();
    assert!(tokio::spawn(async move { view.is_held() }).await.unwrap(), "another task sees the hold");
    let lock = two.lock("a").unwrap();
    let theirs = acquire_free(&two.lock("b").unwrap()).await;
    assert_ne!(current_hold(&lock).await.holder().owner(), theirs.owner_id());
    let view = guard.held();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert!(!view.is_held());
}

#[tokio::test]
async fn stale_release_reports_the_loss() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let stale = acquire_free(&one.lock("a").unwrap()).await;
    admin.call(&["DEL", &key(&server, "a")]).await;
    let guard = acquire_free(&two.lock("a").unwrap()).await;
    assert!(matches!(stale.release().await.unwrap(), Outcome::Lost(_)), "the release reports the loss");
    assert!(guard.confirm().await.is_ok(), "the new hold is untouched");
}

#[tokio::test]
async fn waits_for_different_locks_share_one_channel() {
    redis_only!("inspects connections");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (client_without_push(&server).await, client(&server).await);
    let held = [acquire_free(&one.lock("a").unwrap()).await, acquire_free(&one.lock("b").unwrap()).await];
    let waiters = ["a", "b"].map(|name| {
        let lock = two.lock(name).unwrap();
        tokio::spawn(async move { lock.max_wait(TIMEOUT).acquire().await.unwrap() })
    });
    for name in ["a", "b"] {
        until_queued(&one.lock(name).unwrap(), 1).await;
        inspector.wait_until_subscribed(name).await;
    }
    assert_eq!(inspector.channels().await.len(), 1, "one channel for both names");
    for guard in held {
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
    for waiter in waiters {
        assert!(waiter.await.unwrap().is_held());
    }
}

#[tokio::test]
async fn try_acquire_costs_one_command() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    // The holder must not renew, or open a push connection, while commands are counted.
    let one = client_builder(&server).lease(Duration::from_secs(600)).without_push().connect().await.unwrap();
    let two = client(&server).await;
    // Load the scripts, which costs an extra call each.
    load_scripts_on_every_node(&one).await;
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let before = stats(&mut admin).await;
    for _ in 0..50 {
        drop(assert_busy(&two.lock("a").unwrap()).await);
    }
    two.close_within(TIMEOUT).await; // waits for background work
    let sent = stats(&mut admin).await - before;
    assert_eq!(sent.scripts(), 50, "one call per failed attempt: {sent:?}");
    let before = stats(&mut admin).await;
    for n in 0..50 {
        // Awaited, because the releases of dropped guards may be batched.
        let guard = acquire_free(&one.lock(&format!("b{n}")).unwrap()).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
    drop(guard);
    one.close_within(TIMEOUT).await;
    let sent = stats(&mut admin).await - before;
    assert_eq!(sent.scripts(), 101, "two calls per hold and one to release the first guard: {sent:?}");
}

#[tokio::test]
async fn dropping_an_unread_attempt_releases_the_lock() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    drop(lock.no_wait().acquire().await.unless_busy());
    until_free(&lock).await;
    eventually("the lock can be acquired again", TIMEOUT, async || !lock.no_wait().acquire().await.is_busy())
        .await;
}
