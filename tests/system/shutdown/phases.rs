//! When closing asks each kind of work to stop, when it ends the hold, and what the work can do in between.

use std::future::pending;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Wake, Waker};
use std::time::Duration;

use leasehold::memory::Store;
use leasehold::{Client, ErrorKind, Held, LostReason};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

use super::{HOUR, LIMIT, SECOND, close_during, hourly, outcome, seconds_until, today};

#[derive(Debug, Clone, Copy)]
enum Call {
    Guard,
    Run,
    MultiLock,
    Once,
    Leader,
    Scheduler,
    RunSpawned,
}

impl Call {
    /// Starts work that never ends, and returns its hold.
    async fn start(self, client: &Client) -> Held {
        let (started, mut has_started) = mpsc::unbounded_channel();
        let work = move |held: Held| {
            started.send(held).unwrap();
            pending::<Result<(), String>>()
        };
        let client = client.clone();
        tokio::spawn(async move {
            let lock = client.lock("a").unwrap();
            match self {
                Self::Guard => {
                    let guard = lock.acquire().await.unwrap();
                    drop(guard.timeout(work(guard.held())).await);
                }
                Self::Run => drop(lock.run(work).await),
                Self::MultiLock => {
                    let all = client.all(["a", "b"]).unwrap();
                    drop(all.run(|all| work(all.holds().last().unwrap().clone())).await);
                }
                Self::Once => drop(lock.once(&today(), work).await),
                Self::Leader => client.election("a").unwrap().run("me", work).await.unwrap(),
                Self::Scheduler => lock.scheduler(hourly()).unwrap().run(|held, _| work(held)).await.unwrap(),
                Self::RunSpawned => drop(lock.run_spawned(work).await),
            }
        });
        has_started.recv().await.unwrap()
    }
}

/// Returns the seconds until `held` is asked to stop, if it ever is, and until it is lost. This counts as a check.
async fn times_of(held: &Held) -> (Option<u64>, u64) {
    let start = Instant::now();
    let asked = timeout(HOUR, seconds_until(start, held.stop_requested()));
    let lost = seconds_until(start, async { assert_eq!(held.lost().await, LostReason::Closed) });
    let (asked, lost) = tokio::join!(asked, lost);
    (asked.ok(), lost)
}

#[tokio::test(start_paused = true)]
async fn each_kind_of_work_is_asked_to_stop_and_lost_at_its_time() {
    for (call, expected) in [
        (Call::Guard, (None, 0)),
        (Call::Run, (Some(0), 80)),
        (Call::MultiLock, (Some(0), 80)),
        (Call::Once, (Some(0), 80)),
        (Call::Leader, (Some(0), 80)),
        (Call::Scheduler, (Some(50), 80)),
        (Call::RunSpawned, (Some(50), 100)),
    ] {
        let client = Store::new().client();
        let held = call.start(&client).await;
        let (times, ()) = tokio::join!(biased; times_of(&held), client.close_within(LIMIT));
        assert_eq!(times, expected, "{call:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn of_async_work_that_has_never_checked_only_a_leader_is_lost_at_once() {
    for (call, expected) in [(Call::Leader, 0), (Call::Run, 80), (Call::Once, 80), (Call::Scheduler, 80)] {
        let client = Store::new().client();
        let held = call.start(&client).await;
        let start = Instant::now();
        let times =
            tokio::join!(seconds_until(start, held.lost()), seconds_until(start, client.close_within(LIMIT)));
        // Closing takes no longer than the work.
        assert_eq!(times, (expected, expected), "{call:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_shorter_of_two_limits_decides() {
    for (first, second, expected) in [(HOUR, LIMIT, (Some(51), 81)), (LIMIT, HOUR, (Some(50), 80))] {
        let client = Store::new().client();
        let held = Call::Scheduler.start(&client).await;
        let close_again = async {
            sleep(SECOND).await;
            client.close_within(second).await;
        };
        let close = async { tokio::join!(client.close_within(first), close_again) };
        let (times, closed) = tokio::join!(times_of(&held), seconds_until(Instant::now(), close));
        assert_eq!((times, closed), (expected, expected.1));
    }
}

#[tokio::test(start_paused = true)]
async fn a_zero_limit_drops_work_at_once() {
    for call in [Call::Run, Call::Once, Call::Leader, Call::Scheduler, Call::RunSpawned] {
        let client = Store::new().client();
        let held = call.start(&client).await;
        assert!(!held.is_stop_requested());
        client.close_within(Duration::ZERO).await;
        assert!(!held.is_held(), "{call:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn work_saves_a_checkpoint_with_nested_calls_after_the_request() {
    let store = Store::new();
    let client = store.client();
    let checkpoint = client.lock("checkpoint").unwrap();
    let work = async |held: Held| {
        held.stop_requested().await;
        let save = async |held: Held| {
            sleep(SECOND).await;
            anyhow::Ok(held.is_stop_requested())
        };
        assert!(!checkpoint.run(save).await.unwrap().into_result().unwrap());
        assert_eq!(checkpoint.once(&today(), save).await.unwrap().into_result().unwrap(), Some(false));
        let guard = checkpoint.acquire().await.unwrap();
        guard.timeout(sleep(SECOND)).await.unwrap();
        guard.release().await.unwrap().into_result().unwrap();
    };
    let lock = client.lock("a").unwrap();
    let start = Instant::now();
    assert_eq!(outcome(close_during(&client, lock.run(work)).await), Err(ErrorKind::Closed));
    assert_eq!(start.elapsed().as_secs(), 4);
    assert!(store.holds("a").is_empty() && store.holds("checkpoint").is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_wait_inside_work_fails_at_four_fifths_of_the_limit() {
    let store = Store::new();
    let client = store.client();
    let _holder = store.client().lock("busy").unwrap().acquire().await.unwrap();
    let busy = client.lock("busy").unwrap();
    let start = Instant::now();
    let work = async move |_| (busy.acquire().await.unwrap_err().kind(), start.elapsed().as_secs());
    let lock = client.lock("a").unwrap();
    assert_eq!(outcome(close_during(&client, lock.run_spawned(work)).await), Ok((ErrorKind::Closed, 81)));
}

#[tokio::test(start_paused = true)]
async fn a_task_of_the_work_can_use_the_closing_client_only_in_its_scope() {
    for (is_in_scope, expected) in [(true, Ok(())), (false, Err(ErrorKind::Closed))] {
        let client = Store::new().client();
        let other = client.lock("other").unwrap();
        let step = async move {
            sleep(SECOND * 2).await;
            other.run(|_| sleep(SECOND)).await?.into_output()
        };
        let work = async |held: Held| {
            let task = async move { if is_in_scope { held.scope(step).await } else { step.await } };
            tokio::spawn(task).await.unwrap().map_err(|error| error.kind())
        };
        let lock = client.lock("a").unwrap();
        assert_eq!(outcome(close_during(&client, lock.run(work)).await), Ok(expected));
    }
}

/// On another thread, work that loops over the watch would otherwise return, and count as finished.
#[tokio::test(start_paused = true)]
async fn a_watch_in_work_ends_only_after_the_hold() {
    struct StateAtWake(Held, OnceLock<bool>);

    impl Wake for StateAtWake {
        fn wake(self: Arc<Self>) {
            self.1.get_or_init(|| self.0.is_held());
        }
    }

    let client = Store::new().client();
    let state = OnceLock::new();
    let work = async |held| {
        let mut watch = client.lock("other").unwrap().watch();
        watch.next().await.unwrap().unwrap();
        let waker = Waker::from(state.get_or_init(|| Arc::new(StateAtWake(held, OnceLock::new()))).clone());
        let mut next = pin!(watch.next());
        assert!(next.as_mut().poll(&mut Context::from_waker(&waker)).is_pending());
        pending::<()>().await;
    };
    close_during(&client, client.lock("a").unwrap().run(work)).await.unwrap_err();
    assert_eq!(state.get().unwrap().1.get(), Some(&false));
}

#[tokio::test(start_paused = true)]
async fn the_release_after_dropped_work_is_not_delayed_beyond_the_limit() {
    let ms = Duration::from_millis;
    for (dropped_after, released_after) in [(1_000, 2_000), (3_100, 3_200), (3_500, 3_500)] {
        let store = Store::new();
        let client = store.client();
        let inner = client.lock("inner").unwrap();
        let work = async move |_| {
            let guard = inner.acquire().await.unwrap();
            timeout(SECOND + ms(dropped_after), guard.run(|_| pending::<()>())).await.unwrap_err();
        };
        let close = async {
            sleep(SECOND).await;
            let start = Instant::now();
            client.close_within(SECOND * 4).await;
            start.elapsed()
        };
        let outer = client.lock("outer").unwrap();
        let (result, closed_after) = tokio::join!(Box::pin(outer.run_spawned(work)), Box::pin(close));
        assert_eq!(outcome(result), Ok(()));
        assert!(store.holds("inner").is_empty(), "dropped after {dropped_after} ms");
        assert_eq!(closed_after.as_millis() / 100, ms(released_after).as_millis() / 100);
    }
}
