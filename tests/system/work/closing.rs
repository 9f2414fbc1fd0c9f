//! Closing a client while work executes under its locks.

use std::future::pending;
use std::pin::pin;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use leasehold::{ErrorKind, Lock, LostReason, Outcome, Schedule, Slot, blocking};
use leasehold_testkit::Server;
use leasehold_tests::log::Log;
use leasehold_tests::{Limited, client, ms};
use tokio::time::{Instant, sleep, timeout};

use super::{LEASE, SECOND, client_and_rival, seconds_to_acquire, settle};

const HOUR: Duration = Duration::from_secs(3_600);

#[tokio::test(start_paused = true)]
async fn spawned_work_finishes_while_waits_and_plain_guards_end_at_once() {
    let (client, rival) = client_and_rival();
    let lock = client.lock("a").unwrap();
    let plain = client.lock("b").unwrap().acquire().await.unwrap();
    let started = Instant::now();
    // The work outlasts several leases, so the client must keep renewing.
    let work = lock.run_spawned(|_| sleep(SECOND * 100));
    let waiter = async {
        settle().await;
        assert_eq!(lock.acquire().await.unwrap_err().kind(), ErrorKind::Closed);
        assert_eq!(plain.lost().await, LostReason::Closed);
        assert_eq!(started.elapsed().as_secs(), 1);
        drop(plain);
    };
    let close = async {
        sleep(SECOND).await;
        tokio::join!(client.close_within(HOUR), seconds_to_acquire(&rival)).1
    };
    let (done, (), waited) = tokio::join!(work, waiter, close);
    assert_eq!(done.unwrap().release.unwrap(), Outcome::Released);
    assert_eq!(waited, 99);
    assert_eq!(started.elapsed().as_secs(), 100);
}

#[tokio::test(start_paused = true)]
async fn spawned_work_keeps_the_locks_that_it_has_acquired() {
    type Work = fn(Lock) -> BoxFuture<'static, ()>;
    let works: [Work; 2] = [
        |stock| async move { drop((stock.acquire().await.unwrap(), sleep(SECOND * 10).await)) }.boxed(),
        |stock| {
            async move { stock.run(|_| sleep(SECOND * 10)).await.unwrap().into_output().unwrap() }.boxed()
        },
    ];
    for work in works {
        let (client, rival) = client_and_rival();
        let stock = client.lock("a").unwrap();
        let order = client.lock("order").unwrap();
        assert!(timeout(SECOND, order.run_spawned(move |_| work(stock))).await.is_err());
        assert_eq!(tokio::join!(client.close_within(HOUR), seconds_to_acquire(&rival)).1, 9);
    }
}

#[tokio::test(start_paused = true)]
async fn spawned_work_uses_the_closing_client_while_other_callers_cannot() {
    let (client, rival) = client_and_rival();
    let stock = client.lock("a").unwrap();
    let holder = rival.acquire().await.unwrap();
    let work_client = client.clone();
    let work = async move |_| {
        // This wait begins before the client closes, and the other calls afterwards.
        drop(stock.acquire().await.unwrap());
        stock.run_spawned(async |_| ()).await.unwrap().into_output().unwrap();
        stock.watch().next().await.unwrap().unwrap();
        work_client.health().await.is_ready()
    };
    let elsewhere = async {
        let other = client.lock("b").unwrap();
        let mut earlier_watch = other.watch();
        earlier_watch.next().await.unwrap().unwrap();
        sleep(SECOND * 2).await;
        assert_eq!(earlier_watch.next().await.unwrap().unwrap_err().kind(), ErrorKind::Closed);
        assert_eq!(other.acquire().await.unwrap_err().kind(), ErrorKind::Closed);
        assert_eq!(other.watch().next().await.unwrap().unwrap_err().kind(), ErrorKind::Closed);
        assert!(!client.health().await.is_ready());
        drop(holder);
    };
    let close = async {
        sleep(SECOND).await;
        client.close_within(HOUR).await;
    };
    let order = client.lock("order").unwrap();
    let started = Instant::now();
    let (done, (), ()) = tokio::join!(order.run_spawned(work), elsewhere, close);
    assert!(done.unwrap().into_output().unwrap());
    assert_eq!(started.elapsed().as_secs(), 2);
}

#[tokio::test(start_paused = true)]
async fn long_spawned_work_ends_between_two_of_its_locks_before_the_limit() {
    let log = Log::capture();
    let (client, rival) = client_and_rival();
    let work_client = client.clone();
    let import = async move |_| {
        for row in 0..1_000 {
            let lock = work_client.lock(&format!("row:{row}")).unwrap();
            match lock.run(|_| sleep(ms(300))).await {
                Ok(done) => done.into_output().unwrap(),
                Err(error) => return (row, error.kind()),
            }
        }
        panic!("the import has outlasted the limit");
    };
    let close = async {
        settle().await;
        client.close_within(SECOND * 10).await;
    };
    let lock = client.lock("a").unwrap();
    let (done, ()) = tokio::join!(lock.run_spawned(import), close);
    // The row that was being written after 8 s is complete, and the next one has not begun.
    assert_eq!(done.unwrap().into_output().unwrap(), (27, ErrorKind::Closed));
    assert_eq!(seconds_to_acquire(&rival).await, 0);
    assert_eq!(log.containing("timed out").len(), 0);
}

#[tokio::test(start_paused = true)]
async fn calls_that_spawned_work_joins_all_finish_without_a_warning() {
    let log = Log::capture();
    let (client, _) = client_and_rival();
    let permits = client.semaphore("permits", 5).unwrap();
    let fan_out = async move |_| {
        // The later calls begin while the task already holds permits.
        let call = async |index| {
            sleep(ms(index)).await;
            permits.run(|_| sleep(SECOND)).await.is_ok()
        };
        futures_util::future::join_all((0..20).map(call)).await
    };
    let close = async {
        settle().await;
        client.close_within(HOUR).await;
    };
    let lock = client.lock("a").unwrap();
    let (done, ()) = tokio::join!(lock.run_spawned(fan_out), close);
    assert_eq!(done.unwrap().into_output().unwrap(), [true; 20]);
    assert_eq!(log.containing("deadlock").len(), 0);
}

#[tokio::test(start_paused = true)]
async fn further_lock_of_work_that_outlasts_the_limit_is_left_to_expire() {
    let log = Log::capture();
    let (client, rival) = client_and_rival();
    let stock = client.lock("a").unwrap();
    let work = async move |_| drop((stock.acquire().await.unwrap(), pending::<()>().await));
    assert!(timeout(SECOND, client.lock("order").unwrap().run_spawned(work)).await.is_err());
    client.close_within(SECOND).await;
    assert!(seconds_to_acquire(&rival).await >= (LEASE * 2 / 3).as_secs());
    assert_eq!(log.containing("locks=2").len(), 1);
}

#[tokio::test(start_paused = true)]
async fn lock_of_work_that_outlasts_the_limit_is_left_to_expire() {
    let log = Log::capture();
    let (client, rival) = client_and_rival();
    let lock = client.lock("a").unwrap();
    let close = async {
        settle().await;
        client.close_within(SECOND * 5).await;
    };
    let started = Instant::now();
    let (result, ()) = tokio::join!(lock.run_spawned(|_| pending::<()>()), close);
    assert_eq!(result.unwrap_err().lost_reason(), Some(LostReason::Closed));
    assert_eq!(started.elapsed().as_secs(), 5);
    assert!(seconds_to_acquire(&rival).await >= (LEASE * 2 / 3).as_secs());
    assert_eq!(log.containing("guards or work still used locks").len(), 1);
}

#[tokio::test(start_paused = true)]
async fn guard_keeps_its_lock_until_it_is_released_or_dropped() {
    for is_released in [false, true] {
        let (client, rival) = client_and_rival();
        let guard = client.lock("a").unwrap().acquire().await.unwrap();
        let holder = async {
            assert_eq!(timeout(ms(1), guard.lost()).await, Ok(LostReason::Closed));
            // The client must keep renewing.
            sleep(LEASE * 2).await;
            if is_released {
                assert_eq!(guard.release().await.unwrap(), Outcome::Lost(LostReason::Closed));
            } else {
                drop(guard);
            }
        };
        let started = Instant::now();
        assert_eq!(tokio::join!(client.close_within(HOUR), holder, seconds_to_acquire(&rival)).2, 60);
        assert_eq!(started.elapsed().as_secs(), 60);
    }
}

#[tokio::test(start_paused = true)]
async fn locks_of_guards_that_are_kept_after_the_limit_expire_with_one_warning() {
    let log = Log::capture();
    let (client, rival) = client_and_rival();
    let _guards = client.all(["a", "b", "c", "d", "e"]).unwrap().acquire().await.unwrap();
    client.close_within(SECOND).await;
    assert_eq!(seconds_to_acquire(&rival).await, 29);
    let lines = log.containing("closing timed out");
    let names = r#"locks=5 examples=["a", "b", "c"]"#;
    assert!(matches!(&lines[..], [line] if line.contains(names)), "{lines:?}");
}

#[tokio::test(start_paused = true)]
async fn work_that_ends_after_the_limit_releases_nothing_while_a_guard_keeps_the_client_connected() {
    let (client, rival) = client_and_rival();
    let _guard = client.lock("b").unwrap().acquire().await.unwrap();
    assert!(timeout(SECOND, client.lock("a").unwrap().run_spawned(|_| pending::<()>())).await.is_err());
    client.close_within(SECOND).await;
    assert!(seconds_to_acquire(&rival).await >= (LEASE * 2 / 3).as_secs());
}

#[tokio::test(start_paused = true)]
async fn async_work_keeps_its_lock_until_it_has_been_dropped() {
    let (client, rival) = client_and_rival();
    let guard = client.lock("a").unwrap().acquire().await.unwrap();
    let held = guard.held();
    // While the call is not polled, it stands for a task that is busy on another thread.
    let mut call = pin!(guard.run(|_| pending::<()>()));
    assert!(call.as_mut().now_or_never().is_none());
    let close = tokio::spawn(async move { client.close_within(SECOND * 110).await });

    // The hold is lost after 88 s.
    assert!(rival.max_wait(SECOND * 100).acquire().await.is_busy());
    assert!(held.cancellation_token().is_cancelled() && !held.is_held() && !close.is_finished());
    assert_eq!(call.await.unwrap_err().lost_reason(), Some(LostReason::Closed));
    assert_eq!(seconds_to_acquire(&rival).await, 0);
    timeout(SECOND, close).await.unwrap().unwrap();
}

#[tokio::test(start_paused = true)]
async fn leader_hands_over_at_once() {
    let (client, rival) = client_and_rival();
    let election = client.election("a").unwrap();
    let leader = tokio::spawn(async move { election.run("me", |_| pending::<anyhow::Result<()>>()).await });
    settle().await;
    let started = Instant::now();
    client.close_within(HOUR).await;
    assert_eq!(seconds_to_acquire(&rival).await, 0);
    assert_eq!(started.elapsed().as_secs(), 0);
    leader.await.unwrap().unwrap();
}

#[tokio::test(start_paused = true)]
async fn cancelled_close_still_releases_the_lock_when_the_work_ends() {
    let (client, rival) = client_and_rival();
    let guard = client.lock("a").unwrap().acquire().await.unwrap();
    tokio::spawn(guard.reenter().run_spawned(|_| sleep(SECOND * 10)));
    settle().await;
    assert!(timeout(ms(1_999), client.close_within(HOUR)).await.is_err());
    assert!(guard.is_held());
    let holder = async move { guard.lost().await };
    assert_eq!(tokio::join!(seconds_to_acquire(&rival), holder), (8, LostReason::Closed));
}

#[tokio::test]
async fn blocking_work_keeps_its_lock_until_it_returns() {
    type Work = Box<dyn FnMut(blocking::Held) -> Result<(), String> + Send>;
    let calls: [fn(&blocking::Client, Work); 5] = [
        |client, work| drop(client.lock("a").unwrap().run(work)),
        |client, mut work| drop(client.all(["a"]).unwrap().run(|all| work(all.holds().next().unwrap()))),
        |client, work| {
            drop(client.lock("a").unwrap().once(&Slot::named("today", leasehold_tests::WEEK).unwrap(), work));
        },
        |client, work| drop(client.election("a").unwrap().run("me", work)),
        |client, mut work| {
            let slot = Slot::cron(Schedule::new("* * * * * *", "UTC").unwrap());
            let scheduler = client.lock("a").unwrap().scheduler(slot).unwrap();
            drop(scheduler.run(|held, _| work(held)));
        },
    ];
    let server = Server::start().await;
    let rival = client(&server).await.lock("a").unwrap();
    for (index, call) in calls.into_iter().enumerate() {
        let client = client(&server).await;
        let (started, mut has_started) = tokio::sync::mpsc::unbounded_channel();
        let (end_step, step) = mpsc::channel::<()>();
        let work: Work = Box::new(move |held| {
            started.send(held).unwrap();
            step.recv().map_err(|error| error.to_string())
        });
        let blocking = blocking::Client::from(client.clone());
        let worker = thread::spawn(move || call(&blocking, work));
        let held = has_started.recv().await.unwrap();
        // A scheduled run loses its hold at 4/5 of the limit, and the rest must suffice for the steps below.
        let close = tokio::spawn(async move { client.close_within(SECOND * 20).await });

        assert_eq!(held.as_async().lost().await, LostReason::Closed);
        sleep(ms(200)).await;
        assert!(rival.no_wait().acquire().await.is_busy(), "call {index} has lost its lock");
        assert!(!close.is_finished());
        end_step.send(()).unwrap();
        close.await.unwrap();
        assert_eq!(rival.no_wait().acquire().await.unwrap().release().await.unwrap(), Outcome::Released);
        worker.join().unwrap();
    }
}
