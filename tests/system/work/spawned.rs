//! `run_spawned`.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join_all};
use leasehold::memory::Store;
use leasehold::{Client, Error, ErrorKind, Held, LostReason, Outcome};
use leasehold_testkit::Server;
use leasehold_tests::log::Log;
use leasehold_tests::{Limited, client, current_thread_runtime, ms};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use super::{LEASE, SECOND, client_and_rival, seconds_to_acquire, settle};

#[tokio::test(start_paused = true)]
async fn returns_the_output_and_the_outcome_of_the_release() {
    let (client, rival) = client_and_rival();
    let done = client.lock("a").unwrap().run_spawned(async |held| held.is_held()).await.unwrap();
    assert!(done.output);
    assert_eq!(done.release.unwrap(), Outcome::Released);
    assert!(rival.inspect().await.unwrap().is_free());
}

/// Each write is a task that takes effect after 5 ms, like a statement that a database has already received.
#[tokio::test(start_paused = true)]
async fn no_sale_is_lost_when_callers_time_out() {
    const STOCK: u32 = 10_000;
    let store = Store::new();
    let stock = Arc::new(AtomicU32::new(STOCK));
    let sales = Arc::new(AtomicU32::new(0));
    let sell = |stock: Arc<AtomicU32>, sales: Arc<AtomicU32>| async move {
        let left = stock.load(Relaxed) - 1;
        let write = tokio::spawn(async move {
            sleep(ms(5)).await;
            stock.store(left, Relaxed);
            sales.fetch_add(1, Relaxed);
        });
        write.await.unwrap();
    };
    let caller = async |number: u64| {
        let lock = store.client().lock("a").unwrap();
        for _ in 0..30 {
            let sale = sell(stock.clone(), sales.clone());
            drop(timeout(ms(23 + number * 3), lock.run_spawned(|_| sale)).await);
        }
    };
    join_all((0..12).map(caller)).await;
    sleep(SECOND).await;
    assert!(sales.load(Relaxed) > 100);
    assert_eq!(stock.load(Relaxed) + sales.load(Relaxed), STOCK);
}

#[tokio::test(start_paused = true)]
async fn every_primitive_keeps_its_hold_after_the_caller_has_gone() {
    type Call = for<'a> fn(&'a Client) -> BoxFuture<'a, Result<(), Error>>;
    fn work() -> tokio::time::Sleep {
        sleep(SECOND * 100)
    }
    let calls: [Call; 5] = [
        |client| async { client.lock("a")?.run_spawned(|_| work()).await?.into_output() }.boxed(),
        |client| async { client.all(["a", "b"])?.run_spawned(|_| work()).await?.into_output() }.boxed(),
        |client| async { client.semaphore("a", 1)?.run_spawned(|_| work()).await?.into_output() }.boxed(),
        |client| {
            async { client.numbered_permits("a", 1)?.run_spawned(|_, _| work()).await?.into_output() }.boxed()
        },
        |client| {
            async { client.rw_lock("a")?.write().await?.run_spawned(|_| work()).await?.into_output() }.boxed()
        },
    ];
    for (index, call) in calls.into_iter().enumerate() {
        let store = Store::new();
        let client = store.client();
        assert!(timeout(SECOND, call(&client)).await.is_err());
        sleep(SECOND * 98).await;
        assert!(store.names().contains(&"a".to_owned()), "call {index} has ended its hold early");
        sleep(SECOND * 2).await;
        assert!(client.inspect("a").await.unwrap().holds().is_empty(), "call {index} has kept its hold");
    }
}

#[tokio::test(start_paused = true)]
async fn dropping_the_call_during_the_wait_cancels_the_wait() {
    let (client, rival) = client_and_rival();
    let holder = rival.acquire().await.unwrap();
    let (started, has_started) = oneshot::channel();
    let lock = client.lock("a").unwrap();
    assert!(timeout(SECOND, lock.run_spawned(async |_| started.send(()))).await.is_err());
    settle().await;
    assert_eq!(rival.inspect().await.unwrap().held().unwrap().waiters(), 0);
    drop(holder);
    assert!(has_started.await.is_err(), "the work has run");
}

#[tokio::test(start_paused = true)]
async fn loss_drops_the_work_and_is_logged_only_if_the_caller_has_gone() {
    let log = Log::capture();
    let lock = Store::new().client().lock("a").unwrap().max_hold(SECOND * 2).unwrap();
    let error = lock.run_spawned(|_| pending::<()>()).await.unwrap_err();
    assert_eq!(error.lost_reason(), Some(LostReason::MaxHold));
    assert_eq!(log.containing("caller had gone"), [""; 0]);

    let (alive, dropped) = oneshot::channel::<()>();
    let work = async move |_| {
        let _alive = alive;
        pending::<()>().await;
    };
    assert!(timeout(SECOND, lock.run_spawned(work)).await.is_err());
    assert!(dropped.await.is_err());
    settle().await;
    let lines = log.containing("caller had gone");
    assert!(matches!(&lines[..], [line] if line.contains("maximum hold time")), "{lines:?}");
}

#[tokio::test(start_paused = true)]
async fn work_that_outlives_its_caller_by_a_lease_is_logged_once() {
    let log = Log::capture();
    let lock = Store::new().client().lock("a").unwrap();
    lock.run_spawned(|_| sleep(LEASE * 3)).await.unwrap().into_output().unwrap();

    assert!(timeout(SECOND, lock.run_spawned(|_| pending::<()>())).await.is_err());
    sleep(LEASE.saturating_sub(SECOND)).await;
    assert_eq!(log.containing("max_hold"), [""; 0]);
    sleep(LEASE * 10).await;
    let lines = log.containing("max_hold");
    assert!(matches!(&lines[..], [line] if line.contains(r#"lock="a""#)), "{lines:?}");
}

#[tokio::test(start_paused = true)]
async fn panic_reaches_the_caller_or_else_the_log() {
    async fn fail(_: Held) {
        sleep(SECOND * 2).await;
        panic!("out of stock");
    }
    let log = Log::capture();
    let (client, rival) = client_and_rival();
    let lock = client.lock("a").unwrap();
    let panic = std::panic::AssertUnwindSafe(lock.run_spawned(fail)).catch_unwind().await.unwrap_err();
    assert_eq!(panic.downcast_ref::<&str>(), Some(&"out of stock"));
    assert_eq!(seconds_to_acquire(&rival).await, 0);
    assert_eq!(log.errors(), [""; 0]);

    assert!(timeout(SECOND, lock.run_spawned(fail)).await.is_err());
    assert_eq!(seconds_to_acquire(&rival).await, 1);
    assert!(matches!(&log.errors()[..], [line] if line.contains("out of stock")), "{:?}", log.errors());
}

#[tokio::test(start_paused = true)]
async fn panic_is_logged_if_the_caller_is_dropped_after_the_task_has_ended() {
    let log = Log::capture();
    let guard = Store::new().client().lock("a").unwrap().acquire().await.unwrap();
    let mut call = Box::pin(guard.run_spawned(async |_| panic!("out of stock")));
    assert!(call.as_mut().now_or_never().is_none());
    settle().await;
    drop(call);
    assert_eq!(log.errors().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn caller_may_wait_again_without_a_warning_about_a_deadlock() {
    let log = Log::capture();
    let lock = Store::new().client().lock("a").unwrap();
    assert!(timeout(SECOND, lock.run_spawned(|_| sleep(SECOND * 2))).await.is_err());
    assert_eq!(seconds_to_acquire(&lock).await, 1);
    assert_eq!(log.containing("deadlock"), [""; 0]);
}

#[test]
fn fails_outside_a_runtime() {
    let runtime = current_thread_runtime();
    let guard = runtime.block_on(async { Store::new().client().lock("a")?.acquire().await }).unwrap();
    let result = guard.run_spawned(async |_| ()).now_or_never().unwrap();
    assert_eq!(result.unwrap_err().kind(), ErrorKind::Invalid);
}

#[test]
fn runtime_that_shuts_down_leaves_the_lock_to_expire() {
    let log = Log::capture();
    let observer = current_thread_runtime();
    let server = observer.block_on(Server::start());
    let rival = observer.block_on(client(&server)).lock("a").unwrap();

    let service = current_thread_runtime();
    let held = service.block_on(async {
        let lock = client(&server).await.lock("a").unwrap();
        let (started, has_started) = oneshot::channel();
        let work = async |held| {
            started.send(held).unwrap();
            pending::<()>().await;
        };
        tokio::select! {
            result = lock.run_spawned(work) => panic!("{result:?}"),
            held = has_started => held.unwrap(),
        }
    });
    // Dropping a runtime waits for the releases of its guards.
    drop(service);
    assert!(held.cancellation_token().is_cancelled());
    assert!(observer.block_on(rival.no_wait().acquire()).is_busy());
    assert_eq!(log.containing("Call `close_within` before this runtime shuts down").len(), 1);
}

#[test]
fn runtime_that_shuts_down_leaves_the_locks_of_the_scope_to_expire() {
    let observer = current_thread_runtime();
    let server = observer.block_on(Server::start());
    let rival = observer.block_on(client(&server)).lock("a").unwrap();

    let service = current_thread_runtime();
    service.block_on(async {
        let client = client(&server).await;
        let enclosing = client.lock("a").unwrap().acquire().await.unwrap();
        let guard = client.lock("b").unwrap().acquire().await.unwrap();
        let call = enclosing.scope(guard.run_spawned(|_| pending::<()>()));
        assert!(timeout(ms(1), call).await.is_err());
    });
    drop(service);
    assert!(observer.block_on(rival.no_wait().acquire()).is_busy());
}
