//! A release by either library wakes the waiters of the other.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use leasehold::{Client, Evicted};
use leasehold_testkit::eventually;
use leasehold_testkit::redisson::{Jar, JavaClient, JavaKind};
use leasehold_tests::{acquire_free, ms};
use tokio::time::{sleep, timeout};

use super::fleet::{Fleet, Setup};
use crate::support::TIMEOUT;

/// Far less than the lease, after which a waiter retries without being woken.
const WAKE_LIMIT: Duration = Duration::from_secs(20);

/// Time for a new waiter's last attempt, which would find the lock free without a wake-up.
const SETTLE: Duration = ms(200);

/// Releases a leasehold lock, and checks that Java's waiter gets it.
async fn wake_java(fleet: &Fleet, (rust, java): (&Client, &JavaClient), kind: JavaKind, name: &str) {
    let guard = acquire_free(&rust.lock(name).unwrap()).await;
    let waiter = fleet.java_lock(java, kind, name);
    let locked = waiter.lock();
    fleet.wait_for_java_waiter(name).await;
    sleep(SETTLE).await;
    let _outcome = guard.release().await.unwrap();
    let woken = timeout(WAKE_LIMIT, locked).await;
    assert!(woken.is_ok(), "{:?}: the {kind:?} waiter of {name} was not woken", fleet.jar);
    waiter.unlock().await.unwrap();
}

/// Unlocks in Java, and returns how much later leasehold's waiter has the lock.
async fn wake_rust(
    fleet: &Fleet,
    (rust, java): (&Client, &JavaClient),
    kind: JavaKind,
    name: &str,
) -> Duration {
    let holder = fleet.java_lock(java, kind, name);
    holder.lock().await;
    let (queued, mut is_queued) = tokio::sync::watch::channel(false);
    let lock = rust.lock(name).unwrap().on_wait(move |_| {
        queued.send_replace(true);
    });
    let waiter = tokio::spawn(async move { lock.acquire().await });
    timeout(TIMEOUT, is_queued.wait_for(|queued| *queued)).await.unwrap().unwrap();
    sleep(SETTLE).await;
    assert!(!waiter.is_finished(), "{:?}: {name} was acquired beside a {kind:?} holder", fleet.jar);
    let start = Instant::now();
    holder.unlock().await.unwrap();
    let woken = timeout(WAKE_LIMIT, waiter).await;
    let delay = start.elapsed();
    let guard = woken.unwrap_or_else(|_| panic!("{:?}: unlocking {kind:?} {name} woke no one", fleet.jar));
    let _outcome = guard.unwrap().unwrap().release().await.unwrap();
    delay
}

/// Checks both directions at once. Each case has its own name, so that a cluster uses several nodes.
async fn wake_both(fleet: &Fleet, holders: &[JavaKind], waiters: &[JavaKind]) {
    let clients = (&fleet.rust().await, &fleet.java().await);
    let holders =
        holders.iter().map(async |kind| wake_rust(fleet, clients, *kind, &format!("{kind:?}:1")).await);
    let waiters =
        waiters.iter().map(async |kind| wake_java(fleet, clients, *kind, &format!("{kind:?}:2")).await);
    tokio::join!(join_all(holders), join_all(waiters));
    // A leasehold waiter also rechecks every second, which would take 800 ms here. Retrying allows for load.
    eventually("an unlock is noticed before the next recheck", TIMEOUT, async || {
        wake_rust(fleet, clients, JavaKind::Plain, "prompt").await < ms(400)
    })
    .await;
}

#[tokio::test]
async fn both_libraries_wake_each_other() {
    let waiters = [JavaKind::Plain, JavaKind::Fenced];
    Fleet::standalone(Setup::Default, async |fleet| wake_both(&fleet, &JavaKind::ALL, &waiters).await).await;
}

#[tokio::test]
async fn the_option_wakes_a_fair_redisson_waiter() {
    let kinds = [JavaKind::Plain, JavaKind::Fair];
    Fleet::standalone(Setup::WithOption, async |fleet| wake_both(&fleet, &kinds, &kinds).await).await;
}

#[tokio::test]
async fn a_release_wakes_a_fair_redisson_waiter_behind_dead_ones() {
    Fleet::standalone(Setup::WithOption, async |fleet| {
        let (rust, java) = (fleet.rust().await, fleet.java().await);
        let guard = acquire_free(&rust.lock("a").unwrap()).await;
        let waiter = fleet.java_lock(&java, JavaKind::Fair, "a");
        let locked = waiter.lock();
        fleet.wait_for_java_waiter("a").await;
        sleep(SETTLE).await;

        let key = |kind| format!("redisson_lock_{kind}:{{{}}}", fleet.key("a"));
        let mut admin = fleet.server().admin().await;
        for dead in ["dead:1", "dead:2"] {
            admin.call(&["LPUSH", &key("queue"), dead]).await;
            // In Redisson 4.9, the deadline in the second key takes precedence.
            let timeout = if fleet.jar == Jar::V4 { "9000000000000" } else { "1" };
            admin.call(&["ZADD", &key("timeout"), timeout, dead]).await;
            if fleet.jar == Jar::V4 {
                admin.call(&["ZADD", &key("alive"), "1", dead]).await;
            }
        }
        let _outcome = guard.release().await.unwrap();
        // A waiter of Redisson 4.9 retries without being woken, but only after more than this.
        assert!(timeout(WAKE_LIMIT / 2, locked).await.is_ok(), "{:?}: the waiter was not woken", fleet.jar);
    })
    .await;
}

#[tokio::test]
async fn both_libraries_wake_each_other_in_a_cluster() {
    let waiters = [JavaKind::Plain, JavaKind::Fenced];
    Fleet::cluster(Setup::Default, async |fleet| wake_both(&fleet, &JavaKind::ALL, &waiters).await).await;
}

#[tokio::test]
async fn the_option_wakes_a_fair_redisson_waiter_in_a_cluster() {
    let kinds = [JavaKind::Fenced, JavaKind::Fair];
    Fleet::cluster(Setup::WithOption, async |fleet| wake_both(&fleet, &kinds, &kinds).await).await;
}

#[tokio::test]
async fn names_with_braces_are_shared_with_redisson() {
    Fleet::standalone(Setup::WithOption, async |mut fleet| {
        fleet.prefix.clear();
        let clients = (&fleet.rust().await, &fleet.java().await);
        let names = [r#"{"id":1}"#, "sync:{}", "cart:{42}:count", "order:{7}", "a}b", "c{d"];
        join_all(names.map(async |name| {
            wake_rust(&fleet, clients, JavaKind::Plain, name).await;
            wake_java(&fleet, clients, JavaKind::Plain, name).await;
            let guard = clients.0.lock(name).unwrap().acquire().await.unwrap();
            let ours = guard.token().sequence();
            let _outcome = guard.release().await.unwrap();
            assert_eq!(fleet.java_lock(clients.1, JavaKind::Fenced, name).lock().await, ours + 1, "{name}");
        }))
        .await;
    })
    .await;
}

#[tokio::test]
async fn a_forced_release_wakes_a_redisson_waiter() {
    Fleet::standalone(Setup::Default, async |fleet| {
        let rust = fleet.rust().await;
        let java = fleet.java().await;
        let _guard = acquire_free(&rust.lock("ours").unwrap()).await;
        fleet.java_lock(&java, JavaKind::Plain, "theirs").lock().await;
        for name in ["ours", "theirs"] {
            let lock = rust.lock(name).unwrap();
            let locked = fleet.java_lock(&java, JavaKind::Plain, name).lock();
            fleet.wait_for_java_waiter(name).await;
            sleep(SETTLE).await;
            assert_eq!(lock.force_release(&lock.inspect().await.unwrap()).await.unwrap(), Evicted::Freed);
            assert!(timeout(WAKE_LIMIT, locked).await.is_ok(), "{:?}: {name}", fleet.jar);
        }
    })
    .await;
}
