//! Calls that are dropped during their work.

use std::future::pending;
use std::panic::AssertUnwindSafe;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, mpsc};

use futures_util::FutureExt as _;
use futures_util::future::LocalBoxFuture;
use leasehold::memory::Store;
use leasehold::{CancellationToken, Client, Held, Schedule, Slot};
use leasehold_testkit::Server;
use leasehold_tests::log::Log;
use leasehold_tests::{cancelled_after, client, ms};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};

use super::{SECOND, client_and_rival, seconds_to_acquire};

/// Work that publishes its cancellation token and never ends.
async fn hang(token: &OnceLock<CancellationToken>, held: Held) -> Result<(), String> {
    token.set(held.cancellation_token()).unwrap();
    pending().await
}

type Call = for<'a> fn(&'a Client, &'a OnceLock<CancellationToken>) -> LocalBoxFuture<'a, ()>;

/// Each call that runs work under the lock `a`, and whether dropping it is a likely mistake, which is reported.
fn calls() -> [(&'static str, Call, bool); 5] {
    let run: Call = |client, token| {
        async { drop(client.lock("a").unwrap().run(|held| hang(token, held)).await) }.boxed_local()
    };
    let all: Call = |client, token| {
        let work = |all: leasehold::AllHeld| hang(token, all.holds().next().unwrap().clone());
        async move { drop(client.all(["a", "b"]).unwrap().run(work).await) }.boxed_local()
    };
    let once: Call = |client, token| {
        let slot = Slot::named("today", leasehold_tests::WEEK).unwrap();
        async move { drop(client.lock("a").unwrap().once(&slot, |held| hang(token, held)).await) }
            .boxed_local()
    };
    let election: Call = |client, token| {
        async { drop(client.election("a").unwrap().run("me", |held| hang(token, held)).await) }.boxed_local()
    };
    let scheduler: Call = |client, token| {
        let slot = Slot::cron(Schedule::new("* * * * * *", "UTC").unwrap());
        let scheduler = client.lock("a").unwrap().scheduler(slot).unwrap();
        scheduler.run(|held, _| hang(token, held)).map(drop).boxed_local()
    };
    [
        ("run", run, true),
        ("run of a multi-lock", all, true),
        ("once", once, true),
        ("election", election, false),
        ("scheduler", scheduler, false),
    ]
}

#[tokio::test(start_paused = true)]
async fn dropped_call_cancels_the_token_and_releases_the_lock() {
    for (name, call, is_reported) in calls() {
        let log = Log::capture();
        let (client, rival) = client_and_rival();
        let token = OnceLock::new();
        assert!(timeout(SECOND * 5, call(&client, &token)).await.is_err());
        // No other task has run since the drop, so the release has not been sent yet.
        assert!(token.get().unwrap().is_cancelled(), "{name}");
        assert_eq!(seconds_to_acquire(&rival).await, 1, "{name}");
        assert_eq!(log.containing("`run_spawned`").len(), usize::from(is_reported), "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn call_that_is_dropped_by_an_enclosing_loss_is_delayed_without_the_warning() {
    for uses_timeout in [false, true] {
        let log = Log::capture();
        let store = Store::new();
        let client = store.client();
        let permit = client.semaphore("pool", 1).unwrap().acquire().await.unwrap();
        let lock = client.lock("a").unwrap();
        let work = lock.run(async |_| {
            assert!(store.delete("pool"));
            pending::<()>().await;
        });
        if uses_timeout {
            permit.timeout(work).await.unwrap_err();
        } else {
            permit.run(|_| work).await.unwrap_err();
        }
        assert_eq!(seconds_to_acquire(&store.client().lock("a").unwrap()).await, 1);
        assert_eq!(log.containing("`run_spawned`"), [""; 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn dropped_call_keeps_a_permit_or_a_share_for_a_second() {
    let store = Store::new();
    let (client, rival) = (store.client(), store.client());
    let permit = client.semaphore("pool", 1).unwrap();
    assert!(timeout(SECOND, permit.run(|_| pending::<()>())).await.is_err());
    let started = Instant::now();
    drop(rival.semaphore("pool", 1).unwrap().acquire().await.unwrap());
    assert_eq!(started.elapsed().as_secs(), 1);

    let share = client.rw_lock("schema").unwrap().read().await.unwrap();
    assert!(timeout(SECOND, share.run(|_| pending::<()>())).await.is_err());
    let started = Instant::now();
    drop(rival.rw_lock("schema").unwrap().write().await.unwrap());
    assert_eq!(started.elapsed().as_secs(), 1);
}

#[tokio::test(start_paused = true)]
async fn delay_is_at_most_half_of_max_wait() {
    let client = Store::new().client();
    let lock = |name| client.lock(name).unwrap();
    // The short delays begin last, and must not wait for the long ones.
    let locks = [
        lock("a").max_wait(SECOND * 10),
        lock("b").max_wait(ms(250)).no_wait(),
        lock("c").max_wait(ms(250)),
        lock("d").max_wait(ms(0)),
    ];
    for lock in &locks {
        assert!(timeout(ms(1), lock.run(|_| pending::<()>())).await.is_err());
    }
    let started = Instant::now();
    let delays = ["a", "b", "c", "d"].map(async |name| {
        drop(lock(name).acquire().await.unwrap());
        started.elapsed().as_millis()
    });
    assert_eq!(futures_util::future::join_all(delays).await, [997, 998, 124, 0]);
}

#[tokio::test(start_paused = true)]
async fn delay_recurs_on_a_quiet_lock_but_not_on_a_hot_one() {
    for (finished_calls, delays) in [(1, 10), (9, 1)] {
        let lock = Store::new().client().lock("a").unwrap();
        let started = Instant::now();
        for _ in 0..10 {
            assert!(timeout(ms(1), lock.run(|_| pending::<()>())).await.is_err());
            for _ in 0..finished_calls {
                lock.run(|_| sleep(ms(1))).await.unwrap().into_output().unwrap();
            }
        }
        assert_eq!(started.elapsed().as_secs(), delays);
    }
}

#[tokio::test(start_paused = true)]
async fn closing_does_not_shorten_the_delay_after_a_dropped_call() {
    let (client, rival) = client_and_rival();
    assert!(timeout(SECOND, client.lock("a").unwrap().run(|_| pending::<()>())).await.is_err());
    assert_eq!(tokio::join!(client.close_within(SECOND * 5), seconds_to_acquire(&rival)).1, 1);
}

#[tokio::test]
async fn thread_of_a_dropped_call_starts_no_step_beside_the_next_holder() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("a").unwrap();
    let rival = client(&server).await.lock("a").unwrap();
    let steps = Arc::new(AtomicU32::new(0));
    let (allow_steps, may_step) = mpsc::channel::<()>();
    let (started, thread) = oneshot::channel();

    let work = async |held: Held| {
        let token = held.cancellation_token();
        let steps = steps.clone();
        let thread = tokio::task::spawn_blocking(move || {
            may_step.recv().unwrap();
            for _ in (0..40).take_while(|_| !token.is_cancelled()) {
                steps.fetch_add(1, Relaxed);
            }
        });
        started.send(thread).unwrap();
        pending::<()>().await;
    };
    let thread = tokio::select! {
        result = lock.run(work) => panic!("{result:?}"),
        thread = thread => thread.unwrap(),
    };
    let _next_holder = rival.acquire().await.unwrap();
    allow_steps.send(()).unwrap();
    thread.await.unwrap();
    assert_eq!(steps.load(Relaxed), 0);
}

#[tokio::test(start_paused = true)]
async fn warning_is_logged_once_a_minute_and_counts_the_calls() {
    let log = Log::capture();
    let lock = Store::new().client().lock("a").unwrap();
    for _ in 0..9 {
        assert!(timeout(SECOND * 10, lock.run(|_| pending::<()>())).await.is_err());
    }
    let lines = log.containing("`run_spawned`");
    assert!(
        matches!(&lines[..], [first, second] if first.contains("calls=1") && second.contains("calls=6")),
        "{lines:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn finished_work_and_cancelled_waits_cancel_and_log_nothing() {
    let log = Log::capture();
    let (client, rival) = client_and_rival();
    let lock = client.lock("a").unwrap();
    assert!(!lock.run(async |held| held.cancellation_token()).await.unwrap().output.is_cancelled());

    let guard = lock.acquire().await.unwrap();
    let token = guard.cancellation_token();
    assert!(timeout(SECOND, guard.timeout(pending::<()>())).await.is_err());
    assert!(timeout(SECOND, rival.run(async |_| ())).await.is_err());
    drop(guard);
    assert!(!token.is_cancelled());
    assert_eq!(log.containing("`run_spawned`"), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn panic_cancels_the_token_without_the_warning_or_a_delay() {
    let log = Log::capture();
    let (client, rival) = client_and_rival();
    let guard = client.lock("a").unwrap().acquire().await.unwrap();
    let token = guard.cancellation_token();
    assert!(tokio::spawn(guard.run(async |_| panic!("out of stock"))).await.is_err());
    assert!(token.is_cancelled());
    assert_eq!(seconds_to_acquire(&rival).await, 0);
    assert_eq!(log.containing("`run_spawned`"), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn panic_in_scheduled_work_cancels_the_token() {
    async fn fail(token: &OnceLock<CancellationToken>, held: Held) -> Result<(), String> {
        token.get_or_init(|| held.cancellation_token());
        sleep(ms(1)).await;
        panic!("out of stock");
    }
    let slot = Slot::cron(Schedule::new("* * * * * *", "UTC").unwrap());
    let scheduler = Store::new().client().lock("a").unwrap().scheduler(slot).unwrap();
    let token = OnceLock::new();
    scheduler.until(cancelled_after(SECOND * 3)).run(|held, _| fail(&token, held)).await.unwrap();
    assert!(token.get().unwrap().is_cancelled());
}

#[tokio::test(start_paused = true)]
async fn loss_of_one_lock_cancels_the_tokens_of_the_others() {
    let store = Store::new();
    let guard = store.client().all(["a", "b"]).unwrap().acquire().await.unwrap();
    let tokens: Vec<_> = guard.holds().map(Held::cancellation_token).collect();
    assert!(store.delete("a"));
    assert!(guard.run(|_| pending::<()>()).await.unwrap_err().lost_reason().is_some());
    assert!(tokens.iter().all(CancellationToken::is_cancelled));
}

#[tokio::test(start_paused = true)]
async fn dropped_call_cancels_the_token_when_its_nested_spawned_work_has_ended() {
    let lock = Store::new().client().lock("a").unwrap();
    let guard = lock.acquire().await.unwrap();
    let held = guard.held();
    let outer = guard.run(async |held| held.scope(lock.run_spawned(|_| sleep(SECOND * 5))).await);
    assert!(timeout(SECOND, outer).await.is_err());
    assert!(!held.cancellation_token().is_cancelled());
    held.ended().await;
    assert!(held.cancellation_token().is_cancelled());
}

#[tokio::test(start_paused = true)]
async fn dropped_inner_call_cancels_the_token_only_when_the_outer_work_has_ended() {
    let (client, rival) = client_and_rival();
    let lock = client.lock("a").unwrap();
    let token = OnceLock::new();
    let outer = async |held: Held| {
        assert!(timeout(SECOND, held.scope(lock.run(|held| hang(&token, held)))).await.is_err());
        sleep(ms(10)).await;
        assert!(held.is_held() && !held.cancellation_token().is_cancelled());
    };
    let next_holder = async {
        sleep(SECOND).await;
        rival.run(async |_| token.get().unwrap().is_cancelled()).await.unwrap().output
    };
    let (done, was_cancelled) = tokio::join!(Box::pin(lock.run(outer)), Box::pin(next_holder));
    done.unwrap().into_output().unwrap();
    assert!(was_cancelled);
}

type NestedCall = for<'a> fn(&'a Store, &'a Client) -> LocalBoxFuture<'a, ()>;

/// Each way in which nested work under the lock `a` can end without completing, while the hold continues.
fn nested_failures() -> [(&'static str, NestedCall); 4] {
    async fn fail() -> Result<(), String> {
        sleep(ms(1)).await;
        panic!("out of stock");
    }
    [
        ("a panic", |_, client| {
            let call = async { client.lock("a").unwrap().run(|_| fail()).await };
            AssertUnwindSafe(call).catch_unwind().map(drop).boxed_local()
        }),
        ("a panic in spawned work", |_, client| {
            let call = async { client.lock("a").unwrap().run_spawned(|_| fail()).await };
            AssertUnwindSafe(call).catch_unwind().map(drop).boxed_local()
        }),
        ("a panic in scheduled work", |_, client| {
            let slot = Slot::cron(Schedule::new("* * * * * *", "UTC").unwrap());
            let scheduler = client.lock("a").unwrap().scheduler(slot).unwrap();
            scheduler.until(cancelled_after(SECOND * 3)).run(|_, _| fail()).map(drop).boxed_local()
        }),
        ("the loss of another lock in the scope of spawned work", |store, client| {
            let call = async {
                let other = client.lock("b").unwrap().acquire().await.unwrap();
                assert!(store.delete("b"));
                let lock = client.lock("a").unwrap();
                other.scope(lock.run_spawned(|_| pending::<()>())).await.unwrap_err();
            };
            call.boxed_local()
        }),
    ]
}

#[tokio::test(start_paused = true)]
async fn nested_work_that_has_not_completed_cancels_the_token_at_a_release_or_hand_off() {
    for (name, fail) in nested_failures() {
        for hands_off in [false, true] {
            let store = Store::new();
            let client = store.client();
            let guard = client.lock("a").unwrap().acquire().await.unwrap();
            let token = guard.cancellation_token();
            guard.scope(fail(&store, &client)).await;
            assert!(!token.is_cancelled(), "{name}");
            if hands_off {
                drop(guard.hand_off().unwrap());
            } else {
                guard.release().await.unwrap().into_result().unwrap();
            }
            assert!(token.is_cancelled(), "{name}, hand-off: {hands_off}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn inner_call_that_is_dropped_with_its_scope_cancels_the_token() {
    let lock = Store::new().client().lock("a").unwrap();
    let token = OnceLock::new();
    let handler = async {
        let guard = lock.acquire().await.unwrap();
        guard.scope(lock.run(|held| hang(&token, held))).await
    };
    assert!(timeout(SECOND, handler).await.is_err());
    assert!(token.get().unwrap().is_cancelled());
}
