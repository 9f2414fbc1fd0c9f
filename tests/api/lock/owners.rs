//! A hold belongs to its guard, not to a thread, task, handle or client.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use leasehold::{ErrorKind, Guard, Held, LostReason, Outcome, Owner};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::{
    acquire_free, client, client_builder, current_thread_runtime, ms, own_process, slow_on_memory, test_size,
};
use tokio::task::JoinSet;

use crate::lock::support::{assert_busy, until_free};
use crate::support::{Queue as _, TIMEOUT, loss_reason, until_queued};

/// Detects whether `T` is `Clone` without a compile error: the inherent constant takes precedence over the
/// trait's if its bound is met.
struct Probe<T>(T);

trait NotClone {
    const CLONE: bool = false;
}

impl<T> NotClone for Probe<T> {}

impl<T: Clone> Probe<T> {
    const CLONE: bool = true;
}

#[test]
fn guard_is_not_clone() {
    // These are checked at compile time.
    const {
        assert!(!Probe::<Guard>::CLONE, "dropping a clone would release the original's hold");
        assert!(Probe::<Held>::CLONE && Probe::<Owner>::CLONE, "neither keeps the lock held");
    }
}

#[tokio::test]
async fn views_and_owners_do_not_keep_the_lock() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    let guard = acquire_free(&lock).await;
    let view = guard.held();
    let owner = guard.owner();
    let copies = (view.clone(), owner.clone());
    drop(copies);
    assert!(guard.confirm().await.is_ok(), "a dropped view releases nothing");
    drop(guard);
    until_free(&lock).await;
    assert!(!view.is_held());
    assert_eq!(view.remaining(), Duration::ZERO);
    assert_eq!(lock.acquire_as(&owner).unwrap_err().kind(), ErrorKind::Invalid);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn guard_can_be_released_from_any_task_or_thread() {
    let server = Server::start().await;
    let client = client(&server).await;
    let mut moved = JoinSet::new();
    for n in 0..40 {
        let lock = client.lock(&format!("a{n}")).unwrap();
        moved.spawn(async move {
            let guard = tokio::spawn(async move { acquire_free(&lock).await }).await.unwrap();
            if n % 2 == 0 {
                return tokio::spawn(guard.release()).await.unwrap().unwrap();
            }
            // Release on another thread and another runtime.
            let other = std::thread::spawn(move || {
                let runtime = current_thread_runtime();
                runtime.block_on(guard.release()).unwrap()
            });
            tokio::task::spawn_blocking(|| other.join().unwrap()).await.unwrap()
        });
    }
    assert_eq!(moved.join_all().await, [Outcome::Released; 40]);
    for n in 0..40 {
        assert!(client.lock(&format!("a{n}")).unwrap().inspect().await.unwrap().is_free());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn thousands_of_tasks_do_not_block_the_runtime() {
    const TASKS_PER_NAME: usize = 20;
    slow_on_memory!();
    own_process!();
    let names = test_size(100, 500);
    let server = Server::dedicated().await;
    // The last of 10,000 concurrent commands waits a long time for its reply.
    let client = client_builder(&server).command_timeout(Duration::from_secs(30)).connect().await.unwrap();
    let inside: Arc<Vec<AtomicBool>> = Arc::new((0..names).map(|_| AtomicBool::new(false)).collect());
    // Stalls if all workers are blocked.
    let ticks = Arc::new(AtomicUsize::new(0));
    let ticker = tokio::spawn({
        let ticks = ticks.clone();
        async move {
            loop {
                tokio::task::yield_now().await;
                ticks.fetch_add(1, Ordering::Relaxed);
                tokio::time::sleep(ms(5)).await;
            }
        }
    });
    // All tasks queue before the first one acquires. A release behind 10,000 commands could outlast its grant.
    let locks: Vec<_> = (0..names).map(|n| client.lock(&format!("a{n}")).unwrap()).collect();
    let blockers = join_all(locks.iter().map(acquire_free)).await;
    let mut tasks = JoinSet::new();
    for n in 0..names * TASKS_PER_NAME {
        let lock = locks[n % names].clone();
        let inside = inside.clone();
        tasks.spawn(async move {
            let guard = lock.acquire().await.unwrap();
            assert!(!inside[n % names].swap(true, Ordering::AcqRel), "two holders");
            tokio::task::yield_now().await;
            inside[n % names].store(false, Ordering::Release);
            guard.release().await.unwrap()
        });
    }
    // A queue is complete only when nearly all tasks have queued, which takes seconds of CPU time. Each of the first
    // queue's waiters therefore gets its own timeout.
    for count in 1..=TASKS_PER_NAME as u64 {
        let has_grown = async || locks[0].waiters().await >= Some(count);
        eventually(&format!("{count} waiters are queued"), TIMEOUT, has_grown).await;
    }
    for lock in &locks {
        until_queued(lock, TASKS_PER_NAME as u64).await;
    }
    drop(blockers);
    let outcomes = tasks.join_all().await;
    assert_eq!(outcomes.len(), names * TASKS_PER_NAME);
    let unexpected: Vec<_> = outcomes.iter().filter(|outcome| **outcome != Outcome::Released).collect();
    assert!(unexpected.is_empty(), "{} of {unexpected:?}", unexpected.len());
    assert!(ticks.load(Ordering::Relaxed) > 20, "the runtime's timer kept running");
    ticker.abort();
}

#[tokio::test]
async fn every_hold_has_a_unique_owner() {
    let server = Server::start().await;
    let one = client(&server).await;
    let two = client(&server).await;
    let clone = one.clone();
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let busy = assert_busy(&clone.lock("a").unwrap()).await;
    assert_eq!(
        busy.holder().unwrap().client().unwrap().owner(),
        guard.owner_id(),
        "a clone of the client does not share the hold"
    );
    let mut owners = HashSet::new();
    let mut uuids = HashSet::new();
    for n in 0..150 {
        let client = [&one, &clone, &two][n % 3];
        let guard = acquire_free(&client.lock(&format!("b{n}")).unwrap()).await;
        let owner = guard.owner_id();
        uuids.insert(owner.split_once(':').unwrap().0.to_owned());
        assert!(owners.insert(owner), "an owner ID was reused");
    }
    assert_eq!(uuids.len(), 2, "one uuid for each client, clones included");
}

#[tokio::test]
async fn owner_is_valid_for_one_hold_of_one_lock() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    let guard = acquire_free(&lock).await;
    let owner = guard.owner();
    let other = client.lock("b").unwrap();
    let error = other.acquire_as(&owner).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Invalid);
    assert!(error.to_string().contains(lock.name()), "the error names the owner's lock: {error}");

    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let again = acquire_free(&lock).await;
    assert_eq!(
        lock.acquire_as(&owner).unwrap_err().kind(),
        ErrorKind::Invalid,
        "the owner is invalid for the next hold"
    );
    assert_eq!(again.release().await.unwrap(), Outcome::Released);

    let lost = acquire_free(&lock.clone().fixed(ms(300)).unwrap()).await;
    let owner = lost.owner();
    assert_eq!(loss_reason(&lost).await, LostReason::Expired);
    let error = lock.acquire_as(&owner).unwrap_err();
    assert_eq!((error.kind(), error.lost_reason()), (ErrorKind::Lost, Some(LostReason::Expired)));
}
