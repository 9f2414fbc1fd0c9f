//! Concurrent and nested calls in the scope of a hold.

use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::thread;

use futures_util::future::join_all;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use leasehold::memory::Store;
use leasehold::{ErrorKind, Held, LostReason, Outcome, Slot, blocking};
use leasehold_testkit::Server;
use leasehold_tests::log::Log;
use leasehold_tests::{Limited, client, ms};
use tokio::time::{Instant, sleep, timeout};

use super::{SECOND, client_and_rival, seconds_to_acquire, settle};

/// Reads the sum, waits, and writes it back with 1 added.
async fn add_one(sum: Arc<AtomicU32>) {
    let before = sum.load(Relaxed);
    sleep(ms(5)).await;
    sum.store(before + 1, Relaxed);
}

/// Runs ten calls together in the scope of `held`, and returns how many seconds they take.
async fn seconds_for_ten<F: Future>(held: &Held, call: impl Fn() -> F) -> u64 {
    let started = Instant::now();
    held.scope(join_all((0..10).map(|_| call()))).await;
    started.elapsed().as_secs()
}

#[tokio::test(start_paused = true)]
async fn concurrent_calls_exclude_each_other() {
    let client = Store::new().client();
    let lock = client.lock("a").unwrap();
    let all = client.all(["a"]).unwrap();
    let guard = lock.acquire().await.unwrap();
    let sum = Arc::new(AtomicU32::new(0));
    let add = async |number: u32| {
        let work = add_one(sum.clone());
        match number % 5 {
            0 => drop(lock.run(|_| work).await.unwrap()),
            1 => drop(lock.run_spawned(|_| work).await.unwrap()),
            2 => drop(all.run(|_| work).await.unwrap()),
            3 => drop(lock.acquire().await.unwrap().run(|_| work).await.unwrap()),
            _ => {
                let slot = Slot::named(&number.to_string(), leasehold_tests::WEEK).unwrap();
                drop(lock.once(&slot, |_| work.map(anyhow::Ok)).await.unwrap());
            }
        }
    };
    guard.scope(join_all((0..10).map(add))).await;
    assert_eq!(sum.load(Relaxed), 10);

    // Each call has its own scope of the same hold.
    join_all((10..20).map(|number| guard.scope(add(number)))).await;
    assert_eq!(sum.load(Relaxed), 20);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test(start_paused = true)]
async fn concurrent_calls_share_what_the_scope_holds() {
    let client = Store::new().client();
    let permits = &client.semaphore("permits", 5).unwrap();
    let two = permits.acquire_many(2).await.unwrap();
    assert_eq!(seconds_for_ten(&two, || permits.run(|_| sleep(SECOND))).await, 5);
    assert_eq!(seconds_for_ten(&two, || permits.run_many(2, |_| sleep(SECOND))).await, 10);

    let numbers = &client.numbered_permits("numbers", 5).unwrap();
    let number = numbers.acquire().await.unwrap();
    assert_eq!(seconds_for_ten(&number, || numbers.run(|_, _| sleep(SECOND))).await, 10);

    let schema = &client.rw_lock("schema").unwrap();
    let guard = schema.read().await.unwrap();
    assert_eq!(seconds_for_ten(&guard, || schema.run_reading(|_| sleep(SECOND))).await, 1);
    guard.try_upgrade().await.unwrap().unwrap();
    assert_eq!(seconds_for_ten(&guard, || schema.run_reading(|_| sleep(SECOND))).await, 1);
    assert_eq!(seconds_for_ten(&guard, || schema.run_writing(|_| sleep(SECOND))).await, 10);
}

#[tokio::test(start_paused = true)]
async fn nested_calls_reenter_and_exclude_each_other() {
    let lock = &Store::new().client().lock("a").unwrap();
    let guard = &lock.acquire().await.unwrap();
    let sum = &Arc::new(AtomicU32::new(0));
    let inner = || lock.run(|_| add_one(sum.clone()));
    let outer = || {
        lock.run(async move |held| {
            join_all([inner(), inner()]).await;
            // A nested scope must not wait for the enclosing call, whichever view it starts from.
            drop(guard.scope(inner()).await.unwrap());
            let lock = lock.clone();
            let sum = sum.clone();
            let task = tokio::spawn(async move { held.scope(lock.run(|_| add_one(sum))).await });
            drop(task.await.unwrap().unwrap());
        })
    };
    timeout(SECOND, guard.scope(join_all([outer(), outer(), outer()]))).await.unwrap();
    assert_eq!(sum.load(Relaxed), 12);
}

#[tokio::test(start_paused = true)]
async fn limited_call_is_busy_while_a_concurrent_call_runs() {
    let lock = Store::new().client().lock("a").unwrap();
    let guard = lock.acquire().await.unwrap();
    let limited = async {
        let busy = lock.no_wait().run(async |_| ()).await.unwrap_busy();
        assert!(busy.holder().is_none() && busy.to_string().contains("in the same scope"), "{busy}");
        assert!(lock.max_wait(SECOND).run(async |_| ()).await.is_busy());
        assert!(!lock.max_wait(SECOND * 2).run(async |_| ()).await.is_busy());
    };
    drop(guard.scope(async { tokio::join!(biased; lock.run(|_| sleep(SECOND * 2)), limited) }).await);
}

#[tokio::test(start_paused = true)]
async fn nested_call_gets_a_larger_share_unless_concurrent_calls_use_it() {
    let schema = &Store::new().client().rw_lock("schema").unwrap();
    let writer = schema.write().await.unwrap();
    let read_then_write = || schema.run_reading(async |_| schema.run_writing(async |_| ()).await.map(drop));
    writer.scope(read_then_write()).await.unwrap().output.unwrap();

    let calls = async { tokio::join!(biased; schema.run_reading(|_| sleep(SECOND)), read_then_write()).1 };
    assert_eq!(writer.scope(calls).await.unwrap().output.unwrap_err().kind(), ErrorKind::Invalid);
}

/// This also shows that three nested calls compile within the default recursion limit.
#[tokio::test(start_paused = true)]
async fn nested_calls_may_each_take_more_permits() {
    let permits = &Store::new().client().semaphore("permits", 3).unwrap();
    let guard = permits.acquire_many(3).await.unwrap();
    let three = async |_| drop(permits.run_many(3, async |_| ()).await.unwrap());
    let two = async |_| drop(permits.run_many(2, three).await.unwrap());
    drop(guard.scope(permits.run(two)).await.unwrap());
}

#[tokio::test(start_paused = true)]
async fn wait_for_a_concurrent_call_ends_with_the_hold() {
    let client = Store::new().client();
    let lock = client.lock("a").unwrap();
    let guard = lock.acquire().await.unwrap();
    // While the call is not polled, it stands for blocking work in a long step.
    let mut first = pin!(guard.scope(lock.run(|_| pending::<()>())));
    assert!(first.as_mut().now_or_never().is_none());
    // Closing ends the hold after 8 s.
    let second = timeout(SECOND * 9, guard.scope(lock.run(async |_| ())));
    let (second, ()) = tokio::join!(biased; second, client.close_within(SECOND * 10));
    assert_eq!(second.unwrap().unwrap_err().lost_reason(), Some(LostReason::Closed));
}

#[tokio::test(start_paused = true)]
async fn multi_lock_takes_no_turn_before_it_has_the_earlier_locks() {
    let client = Store::new().client();
    let a = client.lock("a").unwrap();
    let b = client.lock("b").unwrap();
    let all = client.all(["a", "b"]).unwrap();
    let guard = b.acquire().await.unwrap();
    let one_by_one = a.run(async |_| {
        sleep(ms(10)).await;
        b.run(async |_| ()).await
    });
    let together = async {
        settle().await;
        all.run(async |_| ()).await.unwrap()
    };
    let calls = async { tokio::join!(biased; one_by_one, together) };
    assert!(timeout(SECOND, guard.scope(calls)).await.is_ok(), "the calls wait for each other");
}

#[tokio::test(start_paused = true)]
async fn multi_lock_takes_no_lock_that_a_concurrent_call_needs() {
    let client = Store::new().client();
    let a = client.lock("a").unwrap();
    let b = client.lock("b").unwrap();
    let all = client.all(["a", "b"]).unwrap();
    let guard = a.acquire().await.unwrap();
    let one_by_one = a.run(async |_| {
        settle().await;
        b.run(async |_| ()).await
    });
    let calls = async { tokio::join!(biased; one_by_one, all.run(async |_| ())) };
    assert!(timeout(SECOND, guard.scope(calls)).await.is_ok(), "the calls wait for each other");
}

#[tokio::test(start_paused = true)]
async fn spawned_work_keeps_the_locks_of_its_scope() {
    let (client, rival) = client_and_rival();
    let handler = async {
        let guard = client.lock("a").unwrap().acquire().await.unwrap();
        let nested = client.lock("a").unwrap();
        let work = async move |_| {
            sleep(SECOND * 5).await;
            drop(nested.run(|_| sleep(SECOND * 5)).await.unwrap());
        };
        guard.scope(client.lock("b").unwrap().run_spawned(work)).await
    };
    assert!(timeout(SECOND, handler).await.is_err());
    assert_eq!(seconds_to_acquire(&rival).await, 9);
}

#[tokio::test(start_paused = true)]
async fn spawned_work_stops_if_a_lock_of_its_scope_is_lost() {
    let client = Store::new().client();
    let enclosing = client.lock("a").unwrap().max_hold(SECOND).unwrap().acquire().await.unwrap();
    let guard = client.lock("b").unwrap().acquire().await.unwrap();
    let token = guard.cancellation_token();
    let error = enclosing.scope(guard.run_spawned(|_| sleep(SECOND * 5))).await.unwrap_err();
    assert_eq!((error.lost_reason(), error.lock()), (Some(LostReason::MaxHold), Some("a")));
    assert!(token.is_cancelled());
    assert_eq!(seconds_to_acquire(&client.lock("b").unwrap()).await, 0);
}

#[tokio::test(start_paused = true)]
async fn wait_behind_a_call_that_is_not_polled_is_logged_once() {
    let log = Log::capture();
    let lock = Store::new().client().lock("a").unwrap();
    let guard = lock.acquire().await.unwrap();
    let consume = async {
        let mut calls = stream::iter(0..3).map(|_| lock.run(|_| sleep(ms(10)))).buffered(2);
        drop(calls.next().await);
        lock.run(async |_| ()).await
    };
    let mut deadlock = pin!(guard.scope(consume));
    assert!(timeout(SECOND * 9, &mut deadlock).await.is_err());
    assert_eq!(log.containing("for its turn"), [""; 0]);
    assert!(timeout(SECOND * 100, &mut deadlock).await.is_err());
    let lines = log.containing("for its turn");
    assert!(matches!(&lines[..], [line] if line.contains("buffered")), "{lines:?}");
}

#[tokio::test(start_paused = true)]
async fn downgrade_by_an_inner_guard_admits_no_reader() {
    let store = Store::new();
    let schema = store.client().rw_lock("schema").unwrap();
    let other = store.client().rw_lock("schema").unwrap().no_wait();
    let outer = schema.write().await.unwrap();
    let inner = [
        outer.scope(schema.write()).await.unwrap(),
        outer.scope(schema.read()).await.unwrap(),
        outer.reenter(),
        schema.acquire_as(&outer.owner()).unwrap(),
    ];
    for guard in &inner {
        guard.downgrade().await.unwrap();
        assert!(other.read().await.is_busy());
    }
    outer.downgrade().await.unwrap();
    assert!(!other.read().await.is_busy());
}

#[tokio::test]
async fn downgrade_by_an_inner_guard_does_not_undo_an_upgrade_in_flight() {
    let server = Server::start().await;
    let schema = client(&server).await.rw_lock("schema").unwrap();
    let outer = schema.read().await.unwrap();
    let inner = outer.reenter();
    let (upgraded, downgraded) = tokio::join!(biased; outer.try_upgrade(), inner.downgrade());
    upgraded.unwrap().unwrap();
    downgraded.unwrap();
    assert!(schema.no_wait().read().await.is_busy());
}

#[test]
fn blocking_calls_on_several_threads_exclude_each_other() {
    let lock = blocking::Client::from(Store::new().client()).lock("a").unwrap();
    let guard = lock.acquire().unwrap();
    let sum = AtomicU32::new(0);
    let add_one = |_| {
        let before = sum.load(Relaxed);
        thread::sleep(ms(5));
        sum.store(before + 1, Relaxed);
    };
    let nested = || lock.run(|_| lock.run(add_one).unwrap().output).unwrap().output;
    thread::scope(|threads| {
        for _ in 0..10 {
            threads.spawn(|| guard.scope(nested));
        }
    });
    assert_eq!(sum.load(Relaxed), 10);
}
