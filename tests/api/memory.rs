//! The in-memory store's controls, and its clients under paused time. The rest of the suite covers the primitives.

use std::time::Duration;

use leasehold::memory::Store;
use leasehold::{Client, ErrorKind, Guard, HoldState, Lock, LostReason, Once, Outcome, Slot};
use leasehold_testkit::Server;
use leasehold_tests::kinds::{KINDS, Kind};
use leasehold_tests::{Limited, acquire_free, client, current_thread_runtime, ms, redis_only};
use tokio::task::JoinHandle;
use tokio::time::{Instant, advance, sleep};

use crate::support::{TIMEOUT, within};

const SECOND: Duration = Duration::from_secs(1);
const LEASE: Duration = Duration::from_secs(30);
const HOUR: Duration = Duration::from_secs(3_600);

fn lock(client: &Client) -> Lock {
    client.lock("a").unwrap()
}

/// Spawns a waiter. Time must be paused, so that the sleep ends only once the waiter is queued.
async fn spawn_waiter(client: &Client) -> JoinHandle<Guard> {
    let lock = lock(client);
    let waiter = tokio::spawn(async move { lock.acquire().await.unwrap() });
    sleep(ms(1)).await;
    waiter
}

/// Asserts that `future` takes about `expected` on tokio's clock.
async fn takes<T>(expected: Duration, future: impl Future<Output = T>) -> T {
    let start = Instant::now();
    let output = within("the future completes", expected + HOUR, future).await;
    assert!(start.elapsed().abs_diff(expected) < ms(200), "{:?} instead of {expected:?}", start.elapsed());
    output
}

#[tokio::test(start_paused = true)]
async fn every_kind_is_renewed_for_an_hour_of_paused_time() {
    for kind in KINDS {
        let store = Store::new();
        let handle = kind.handle(&store.client(), "a");
        let rival = kind.rival(&store.client(), "a");
        let hold = handle.acquire_free().await;
        assert!(takes(HOUR, rival.max_wait(HOUR).acquire()).await.is_busy());
        assert_eq!(hold.state(), HoldState::Safe);
        assert!(store.holds("a")[0].holder().held_for().unwrap() >= HOUR);
        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
        assert_eq!(store.names(), [""; 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn disconnected_holder_is_lost_before_a_waiter_takes_over() {
    let store = Store::new();
    let one = store.client();
    let two = store.client();
    let first = acquire_free(&lock(&one)).await;
    assert!(store.disconnect(&one));
    let waiter = spawn_waiter(&two).await;
    sleep(LEASE / 2).await;
    assert!(first.state().is_at_risk());
    assert_eq!(first.lost().await, LostReason::Unreachable);
    assert!(!waiter.is_finished());
    let left = store.holds("a")[0].renewed_ago().map(|ago| LEASE.saturating_sub(ago)).unwrap();
    let second = takes(left, waiter).await.unwrap();
    assert!(second.token().sequence() > first.token().sequence());
    assert_eq!(lock(&one).no_wait().acquire().await.unwrap_err().kind(), ErrorKind::Unavailable);
    assert!(store.reconnect(&one));
    lock(&one).no_wait().acquire().await.unwrap_busy();
}

#[tokio::test(start_paused = true)]
async fn hold_survives_a_short_outage_of_the_store() {
    let store = Store::new();
    let guard = acquire_free(&lock(&store.client())).await;
    store.disconnect_all();
    assert_eq!(store.builder().connect().await.unwrap_err().kind(), ErrorKind::Unavailable);
    let late = tokio::spawn(store.builder().wait_for_server(HOUR).connect());
    sleep(LEASE / 2).await;
    assert!(guard.state().is_at_risk() && !late.is_finished());
    store.reconnect_all();
    sleep(HOUR).await;
    assert_eq!(guard.state(), HoldState::Safe);
    lock(&late.await.unwrap().unwrap()).no_wait().acquire().await.unwrap_busy();
}

#[tokio::test(start_paused = true)]
async fn disconnected_waiter_is_skipped_and_keeps_its_place() {
    // After a minute, the store removes the waiter, which then queues again with its ticket.
    for outage in [SECOND, 3 * LEASE] {
        let store = Store::new();
        let away = store.client();
        let other = store.client();
        let holder = acquire_free(&lock(&other)).await;
        let first = spawn_waiter(&away).await;
        let second = spawn_waiter(&other).await;
        let third = spawn_waiter(&other).await;
        assert!(store.disconnect(&away));
        drop(holder);
        let second = takes(Duration::ZERO, second).await.unwrap();
        sleep(outage).await;
        assert!(store.reconnect(&away));
        sleep(2 * SECOND).await;
        assert_eq!(store.waiters("a"), 2);
        drop(second);
        let _first = takes(Duration::ZERO, first).await.unwrap();
        assert!(!third.is_finished());
    }
}

#[tokio::test(start_paused = true)]
async fn barrier_does_not_count_a_disconnected_party() {
    let store = Store::new();
    let arrive = |client: &Client| {
        let barrier = client.barrier("a", 2).unwrap();
        tokio::spawn(async move { barrier.wait().await.unwrap() })
    };
    let away = store.client();
    let first = arrive(&away);
    sleep(SECOND).await;
    assert!(store.disconnect(&away));
    let second = arrive(&store.client());
    sleep(3 * LEASE).await;
    assert!(!second.is_finished());
    assert!(store.reconnect(&away));
    within("both pass", LEASE, async { tokio::try_join!(first, second) }).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn latch_waiter_sees_an_opening_that_it_missed() {
    let store = Store::new();
    let away = store.client();
    let latch = store.client().latch("a").unwrap();
    assert!(latch.try_close(1).await.unwrap().is_ok());
    let theirs = away.latch("a").unwrap();
    let waiter = tokio::spawn(async move { theirs.wait().await.unwrap() });
    sleep(SECOND).await;
    assert!(store.disconnect(&away));
    assert_eq!(latch.count_down().await.unwrap(), 0);
    assert!(latch.try_close(1).await.unwrap().is_ok());
    assert!(store.reconnect(&away));
    takes(Duration::ZERO, waiter).await.unwrap();
    assert!(latch.wait_timeout(SECOND).await.unwrap().is_err());
}

#[tokio::test(start_paused = true)]
async fn expire_ends_every_kind_at_once_and_admits_a_waiter() {
    for kind in KINDS {
        let store = Store::new();
        let hold = kind.handle(&store.client(), "a").acquire_free().await;
        let rival = kind.rival(&store.client(), "a");
        let waiter = tokio::spawn(async move { rival.acquire().await.unwrap() });
        sleep(SECOND).await;
        assert!(store.expire(&kind.queue_name("a")));
        assert_eq!(hold.state(), HoldState::Lost(LostReason::Expired));
        assert!(takes(Duration::ZERO, waiter).await.unwrap().is_held());
    }
}

#[tokio::test(start_paused = true)]
async fn disconnected_holder_overlaps_with_its_successor_after_expire() {
    let store = Store::new();
    let one = store.client();
    let stale = acquire_free(&lock(&one)).await;
    assert!(store.disconnect(&one));
    assert!(store.expire("a"));
    let next = acquire_free(&lock(&store.client())).await;
    assert!(stale.is_held() && next.is_held());
    assert!(store.reconnect(&one));
    assert_eq!(within("the loss is reported", LEASE, stale.lost()).await, LostReason::Taken);
}

#[tokio::test(start_paused = true)]
async fn steal_takes_every_kind_for_the_given_lease() {
    for kind in KINDS {
        let store = Store::new();
        let hold = kind.handle(&store.client(), "a").acquire_free().await;
        let exclusive = kind.exclusive().handle(&store.client(), "a");
        let waiter = tokio::spawn(async move { exclusive.acquire().await.unwrap() });
        sleep(2 * SECOND).await;
        let thief = store.steal("a", 5 * SECOND).unwrap();
        assert_eq!(hold.state(), HoldState::Lost(LostReason::Taken));
        assert!(thief.sequence() > hold.holds()[0].token().sequence());
        let seen = &store.holds("a")[0];
        assert_eq!((seen.holder().label(), seen.permits()), (Some("thief"), kind.share().1));
        drop(hold);
        let next = takes(5 * SECOND, waiter).await.unwrap();
        assert!(next.holds()[0].token().sequence() > thief.sequence());
    }
}

#[tokio::test(start_paused = true)]
async fn controls_need_the_full_name_and_a_client_of_the_store() {
    let store = Store::new();
    let client = store.builder().prefix("app:").connect().await.unwrap();
    let guard = acquire_free(&lock(&client)).await;
    for name in ["a", "", &"x".repeat(5_000)] {
        assert!(!store.expire(name) && !store.delete(name) && store.steal(name, LEASE).is_none());
    }
    assert!(!Store::new().disconnect(&client));
    assert_eq!((store.names(), guard.is_held()), (vec!["app:a".to_owned()], true));
    assert!(store.steal(guard.lock(), Duration::MAX).is_some());
    assert!(lock(&client).max_wait(HOUR).acquire().await.is_busy());
    assert!(store.expire("app:a"));
    assert_eq!(store.builder().lease(ms(1)).connect().await.unwrap_err().kind(), ErrorKind::Invalid);
    client.close_within(SECOND).await;
    assert!(!store.disconnect(&client));
}

#[tokio::test(start_paused = true)]
async fn other_threads_read_the_paused_clock() {
    let store = Store::new();
    let guard = acquire_free(&lock(&store.client()).fixed(2 * HOUR).unwrap()).await;
    sleep(HOUR).await;
    let expected = guard.remaining();
    let held = guard.held();
    assert!(expected < HOUR && expected > HOUR / 2, "{expected:?}");
    std::thread::scope(|threads| {
        assert_eq!(threads.spawn(|| held.remaining()).join().unwrap(), expected);
        let in_another_runtime = || current_thread_runtime().block_on(async { held.remaining() });
        assert_eq!(threads.spawn(in_another_runtime).join().unwrap(), expected);
    });
    assert_eq!(tokio::task::spawn_blocking(move || held.remaining()).await.unwrap(), expected);
}

#[tokio::test(start_paused = true)]
async fn periodic_slot_follows_the_paused_clock() {
    let lock = lock(&Store::new().client());
    let hourly = Slot::every(HOUR).unwrap();
    for _ in 0..2 {
        let run = || lock.once(&hourly, async |_| Ok::<_, ()>(()));
        assert!(matches!(run().await.unwrap(), Once::Ran(_)));
        sleep(HOUR / 2).await;
        assert!(matches!(run().await.unwrap(), Once::AlreadyDone(_)));
        sleep(HOUR / 2).await;
    }
}

#[tokio::test]
async fn real_client_ignores_the_paused_clock() {
    redis_only!("compares with a real client");
    let server = Server::start().await;
    let real = acquire_free(&lock(&client(&server).await)).await;
    let in_memory = acquire_free(&lock(&Store::new().client())).await;
    tokio::time::pause();
    advance(HOUR).await;
    assert!(real.is_held() && !in_memory.is_held());
    tokio::time::resume();
    assert_eq!(real.release().await.unwrap(), Outcome::Released);
}

#[test]
fn blocking_clients_need_no_runtime() {
    let store = Store::new();
    let connect = || store.blocking_builder().lease(ms(600)).connect().unwrap();
    let one = connect();
    let two = connect();
    let first = one.lock("a").unwrap().acquire().unwrap();
    assert!(store.disconnect(one.as_async()));
    let second = two.lock("a").unwrap().max_wait(TIMEOUT).acquire().unwrap();
    assert!(!first.is_held() && second.token().sequence() > first.token().sequence());
    // Dropping a blocking guard waits for its release.
    assert!(store.reconnect(one.as_async()));
}

#[test]
fn runtime_shutdown_does_not_wait_for_releases() {
    let store = Store::new();
    let own = current_thread_runtime();
    let other = current_thread_runtime();
    let client = own.block_on(async { store.client() });
    // The client's own runtime is idle, so the release is never sent.
    other.block_on(async { drop(Kind::Lock.handle(&client, "a").acquire_free().await) });
    let start = std::time::Instant::now();
    drop((other, own));
    assert!(start.elapsed() < ms(900), "{:?}", start.elapsed());
    assert_eq!(store.names(), ["a"]);
}

#[test]
fn store_keeps_its_time_across_runtimes() {
    let store = Store::new();
    let mut last = 0;
    for _ in 0..2 {
        current_thread_runtime().block_on(async {
            tokio::time::pause();
            // The second round waits for the hold that the first one leaves behind.
            let guard = within("the lock is free", 2 * LEASE, lock(&store.client()).acquire()).await.unwrap();
            assert!(std::mem::replace(&mut last, guard.token().sequence()) < last);
            sleep(10 * LEASE).await;
            assert!(guard.is_held());
        });
    }
}
