//! The warning about work that stops waiting for `run_spawned`. `programs` checks which overlaps it reports.

use std::future::pending;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

use futures_util::FutureExt as _;
use leasehold::memory::Store;
use leasehold::{Error, Held, Lock, blocking};
use leasehold_tests::log::Log;
use tokio::time::{sleep, timeout};

use super::{DETACHED_WORK_WARNING, Reentry, SECOND};

/// Calls `run_spawned` with work that takes 5 s.
async fn slow_call(lock: &Lock) -> Result<(), Error> {
    lock.run_spawned(|_| sleep(SECOND * 5)).await.map(drop)
}

async fn give_up_on(call: impl Future) {
    assert!(timeout(SECOND, Box::pin(call)).await.is_err());
}

async fn locks(reentry: Reentry) -> [Lock; 2] {
    let client = reentry.client(&Store::new()).await;
    ["a", "b"].map(|name| client.lock(name).unwrap())
}

#[track_caller]
fn assert_one_warning_about(log: &Log, lock: &str) {
    let warnings = log.containing(DETACHED_WORK_WARNING);
    let [warning] = &warnings[..] else { panic!("{warnings:?}") };
    assert!(warning.contains(&format!("lock={lock:?}")) && warning.contains("`tokio::spawn`"), "{warning}");
}

#[tokio::test(start_paused = true)]
async fn the_warning_names_the_lock_under_which_both_run() {
    for reentry in Reentry::ALL {
        for inner in 0..2 {
            let log = Log::capture();
            let locks = locks(reentry).await;
            let work = async |held| reentry.around(&held, give_up_on(slow_call(&locks[inner]))).await;
            locks[0].run(work).await.unwrap().into_output().unwrap();
            assert_one_warning_about(&log, "a");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn work_that_drops_its_scope_with_the_call_is_warned() {
    let log = Log::capture();
    let [a, _] = locks(Reentry::Scope).await;
    drop(a.run(async |held| give_up_on(held.scope(slow_call(&a))).await).await.unwrap());
    assert_one_warning_about(&log, "a");
}

#[tokio::test(start_paused = true)]
async fn code_in_the_scope_of_a_guard_is_warned() {
    let log = Log::capture();
    let [a, _] = locks(Reentry::Scope).await;
    a.acquire().await.unwrap().scope(give_up_on(slow_call(&a))).await;
    assert_one_warning_about(&log, "a");
}

#[tokio::test(start_paused = true)]
async fn a_caller_that_hangs_up_causes_no_warning() {
    for reentry in Reentry::ALL {
        let log = Log::capture();
        let [a, b] = &locks(reentry).await;
        let inner = async |held: Held| reentry.around(&held, slow_call(a)).await;
        give_up_on(a.run(async |held| reentry.around(&held, Box::pin(b.run(inner))).await)).await;
        give_up_on(slow_call(b)).await;
        assert_eq!(log.containing(DETACHED_WORK_WARNING), [""; 0], "{reentry:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn work_whose_lock_the_spawned_work_does_not_keep_is_not_warned() {
    let log = Log::capture();
    let [a, b] = &locks(Reentry::Scope).await;
    let inner = async |held: Held| held.scope(slow_call(b)).await;
    drop(a.run(|_| give_up_on(b.run(inner))).await.unwrap());
    assert_eq!(log.containing(DETACHED_WORK_WARNING), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn dropping_a_call_whose_work_has_ended_causes_no_warning() {
    let log = Log::capture();
    let [a, _] = &locks(Reentry::Option).await;
    let work = async |_| {
        let mut call = Box::pin(slow_call(a));
        give_up_on(&mut call).await;
        sleep(SECOND * 5).await;
    };
    drop(a.run(work).await.unwrap());
    assert_eq!(log.containing(DETACHED_WORK_WARNING), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn dropping_a_call_that_only_waits_for_its_release_causes_no_warning() {
    let log = Log::capture();
    let store = Store::new();
    let client = Reentry::Option.client(&store).await;
    let [a, b] = ["a", "b"].map(|name| client.lock(name).unwrap());
    let disconnect = async move |_| store.disconnect_all();
    let work = async |_| assert!(timeout(SECOND / 100, Box::pin(b.run_spawned(disconnect))).await.is_err());
    drop(a.run(work).await.unwrap());
    assert_eq!(log.containing(DETACHED_WORK_WARNING), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_panic_causes_no_warning_and_does_not_affect_later_calls() {
    let log = Log::capture();
    let [a, _] = &locks(Reentry::Option).await;
    let fail = async {
        sleep(SECOND).await;
        panic!("out of stock");
    };
    let call = a.run(|_| futures_util::future::join(slow_call(a), fail));
    assert!(AssertUnwindSafe(Box::pin(call)).catch_unwind().await.is_err());
    sleep(SECOND * 5).await;

    give_up_on(a.run(|_| slow_call(a))).await;
    assert_eq!(log.containing(DETACHED_WORK_WARNING), [""; 0]);
    drop(a.run(|_| give_up_on(slow_call(a))).await.unwrap());
    assert_one_warning_about(&log, "a");
}

#[tokio::test(start_paused = true)]
async fn the_warning_has_its_own_limit_of_once_a_minute() {
    let log = Log::capture();
    let [a, b] = &locks(Reentry::Option).await;
    give_up_on(b.run(|_| pending::<()>())).await;
    // Each round holds the lock for 5 s.
    for _ in 0..14 {
        drop(a.run(|_| give_up_on(slow_call(a))).await.unwrap());
    }
    assert_eq!(log.containing(DETACHED_WORK_WARNING).len(), 2);
}

/// Work that takes no lock, and loses an update if it overlaps with another call.
async fn add_one(sum: Arc<AtomicU32>) {
    let before = sum.load(Relaxed);
    sleep(SECOND * 5).await;
    sum.store(before + 1, Relaxed);
}

#[tokio::test(start_paused = true)]
async fn a_later_run_of_the_dropped_calls_lock_loses_no_update() {
    for reentry in Reentry::ALL {
        for inner in 0..2 {
            let locks = locks(reentry).await;
            let sum = Arc::<AtomicU32>::default();
            let spawned = add_one(sum.clone());
            let calls = async {
                give_up_on(locks[inner].run_spawned(|_| spawned)).await;
                locks[inner].run(|_| add_one(sum.clone())).await?.into_output()
            };
            let work = async |held| reentry.around(&held, Box::pin(calls)).await;
            locks[0].run(work).await.unwrap().into_result().unwrap();
            assert_eq!(sum.load(Relaxed), 2, "{reentry:?}, lock {inner}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_later_writer_loses_no_update_of_a_dropped_writer() {
    for outer in ["schema", "other"] {
        let client = Reentry::Option.client(&Store::new()).await;
        let schema = client.rw_lock("schema").unwrap();
        let sum = Arc::<AtomicU32>::default();
        let spawned = add_one(sum.clone());
        let calls = async {
            give_up_on(schema.write().await?.run_spawned(|_| spawned)).await;
            schema.run_writing(|_| add_one(sum.clone())).await?.into_output()
        };
        let outer_lock = client.rw_lock(outer).unwrap();
        outer_lock.run_writing(|_| Box::pin(calls)).await.unwrap().into_result().unwrap();
        assert_eq!(sum.load(Relaxed), 2, "under {outer}");
    }
}

#[test]
fn blocking_work_is_warned() {
    let log = Log::capture();
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    let [lock, _] = runtime.block_on(locks(Reentry::Option));
    let guard = blocking::Guard::from(runtime.block_on(lock.acquire()).unwrap());
    drop(guard.run(|_| runtime.block_on(give_up_on(slow_call(&lock)))));
    assert_one_warning_about(&log, "a");
}
