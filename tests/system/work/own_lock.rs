//! The warning about a call that waits for its own lock, which nested calls get and concurrent calls do not.

use std::future::pending;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join, ready};
use leasehold::memory::Store;
use leasehold::{CancellationToken, Client, Lock, Schedule, Slot, blocking};
use leasehold_tests::log::Log;
use leasehold_tests::{current_thread_runtime, ms};
use tokio::time::{sleep, timeout};

use super::{Reentry, SECOND};

const WARNING: &str = "waiting for a lock that it acquired";

type Task = BoxFuture<'static, ()>;

/// A call that runs its work while it holds the name `a`.
#[derive(Debug, Clone, Copy)]
enum Call {
    Run,
    RunSpawned,
    Once,
    MultiLock,
    Leader,
    Scheduler,
    Reader,
    Writer,
    OnlyPermit,
    OnlyNumber,
    OnlyNumberSpawned,
    OneOfTwoPermits,
    /// Gets a guard from `acquire`, and opens no scope.
    Guard,
    /// Takes no hold, and starts its work when the lock is free.
    UntilFree,
}

impl Call {
    fn with(self, client: &Client, work: Task) -> Task {
        let client = client.clone();
        async move { self.run(&client, work).await }.boxed()
    }

    async fn run(self, client: &Client, work: Task) {
        let lock = client.lock("a").unwrap();
        let numbers = client.numbered_permits("a", 1).unwrap();
        let work = work.shared();
        let failing = || work.clone().map(|()| Err::<(), _>("the slot stays open"));
        let result = match self {
            Self::Run => lock.run(|_| work).await.map(drop),
            Self::RunSpawned => lock.run_spawned(|_| work).await.map(drop),
            Self::Once => lock
                .once(&Slot::named("today", leasehold_tests::WEEK).unwrap(), |_| failing())
                .await
                .map(drop),
            Self::MultiLock => client.all(["a", "b"]).unwrap().run(|_| work).await.map(drop),
            Self::Leader => client.election("a").unwrap().run("me", |_| work.clone().map(anyhow::Ok)).await,
            Self::Scheduler => {
                let slot = Slot::cron(Schedule::new("* * * * * *", "UTC").unwrap());
                lock.scheduler(slot).unwrap().run(|_, _| failing()).await
            }
            Self::Reader => client.rw_lock("a").unwrap().run_reading(|_| work).await.map(drop),
            Self::Writer => client.rw_lock("a").unwrap().run_writing(|_| work).await.map(drop),
            Self::OnlyPermit => client.semaphore("a", 1).unwrap().run(|_| work).await.map(drop),
            Self::OnlyNumber => numbers.run(|_, _| work).await.map(drop),
            Self::OnlyNumberSpawned => numbers.run_spawned(|_, _| work).await.map(drop),
            Self::OneOfTwoPermits => client.semaphore("a", 2).unwrap().run(|_| work).await.map(drop),
            Self::Guard => lock.acquire().then(|guard| work.map(|()| guard.map(drop))).await,
            Self::UntilFree => lock.wait_until_free().then(|result| work.map(|()| result)).await,
        };
        result.unwrap();
    }
}

fn under(lock: Lock, work: Task) -> Task {
    async move { drop(lock.run(|_| work).await.unwrap()) }.boxed()
}

fn short_work() -> Task {
    async { sleep(SECOND).await }.boxed()
}

fn joined(call: Call, client: &Client) -> Task {
    join(call.with(client, short_work()), call.with(client, short_work())).map(drop).boxed()
}

/// Returns whether `program` draws the warning before any of the warnings about long waits is due.
async fn warns(reentry: Reentry, program: impl FnOnce(&Client) -> Task) -> bool {
    let log = Log::capture();
    let store = Store::new();
    // Makes a multi-lock wait while it has its first lock.
    let _blocker = store.client().lock("b").unwrap().fixed(SECOND).unwrap().acquire().await.unwrap();
    let _ = timeout(SECOND * 5, program(&reentry.client(&store).await)).await;
    !log.containing(WARNING).is_empty()
}

#[tokio::test(start_paused = true)]
async fn joined_calls_that_run_work_draw_no_warning() {
    use Call::*;
    let calls = [
        Run,
        RunSpawned,
        Once,
        MultiLock,
        Leader,
        Scheduler,
        Writer,
        OnlyPermit,
        OnlyNumber,
        OnlyNumberSpawned,
    ];
    for reentry in Reentry::ALL {
        for call in calls {
            assert!(!warns(reentry, |client| joined(call, client)).await, "{call:?}, {reentry:?}");
            let inside_other = |client: &Client| under(client.lock("other").unwrap(), joined(call, client));
            assert!(!warns(reentry, inside_other).await, "{call:?} inside another lock, {reentry:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn joined_guards_draw_the_warning() {
    for reentry in Reentry::ALL {
        assert!(warns(reentry, |client| joined(Call::Guard, client)).await, "{reentry:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_nested_call_draws_the_warning() {
    use Call::*;
    let inside_run = [Run, RunSpawned, Guard, UntilFree, MultiLock, Once].map(|inner| (Run, inner));
    let around_run = [RunSpawned, Once, MultiLock, Leader, Scheduler, Guard].map(|outer| (outer, Run));
    let shared = [(Reader, Writer), (OnlyPermit, OnlyPermit), (OnlyNumber, OnlyNumber)];
    for (outer, inner) in [&inside_run[..], &around_run, &shared].concat() {
        let nested = |client: &Client| outer.with(client, inner.with(client, short_work()));
        assert!(warns(Reentry::Scope, nested).await, "{inner:?} inside {outer:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_reentrant_client_warns_of_the_only_permit_inside_itself() {
    let nested = |client: &Client| Call::OnlyPermit.with(client, Call::OnlyPermit.with(client, short_work()));
    assert!(warns(Reentry::Option, nested).await);
}

#[tokio::test(start_paused = true)]
async fn a_nested_call_draws_the_warning_through_the_work_of_another_lock() {
    let program = |client: &Client| {
        Call::Run.with(client, under(client.lock("other").unwrap(), Call::Run.with(client, short_work())))
    };
    assert!(warns(Reentry::Scope, program).await);
}

#[tokio::test(start_paused = true)]
async fn a_nested_call_for_one_of_several_permits_draws_no_warning_at_once() {
    let program =
        |client: &Client| (0..3).fold(ready(()).boxed(), |work, _| Call::OneOfTwoPermits.with(client, work));
    assert!(!warns(Reentry::Scope, program).await);
}

#[tokio::test(start_paused = true)]
async fn a_nested_call_for_the_same_name_on_another_store_draws_no_warning() {
    let elsewhere = Store::new();
    let _holder = elsewhere.client().lock("a").unwrap().acquire().await.unwrap();
    let program = |client: &Client| Call::Run.with(client, Call::Run.with(&elsewhere.client(), short_work()));
    assert!(!warns(Reentry::Scope, program).await);
}

#[test]
fn a_nested_blocking_call_draws_the_warning_unless_its_work_has_lost_the_lock() {
    let log = Log::capture();
    let store = Store::new();
    let client = blocking::Client::from(store.client());
    let wait_for = |name| client.lock(name).unwrap().max_wait(ms(50)).acquire().unwrap_err();

    let after_loss = |held: blocking::Held| {
        store.steal("lost", super::LEASE).unwrap();
        held.confirm().unwrap_err();
        wait_for("lost")
    };
    drop(client.lock("lost").unwrap().run(after_loss).unwrap());
    assert_eq!(log.containing(WARNING), [""; 0]);

    drop(client.lock("a").unwrap().run(|_| wait_for("a")).unwrap());
    assert_eq!(log.containing(WARNING).len(), 1);
    // Unlike a single lock's, the holds of a blocking multi-lock's `run` are tied to no thread.
    drop(client.all(["b", "c"]).unwrap().run(|_| wait_for("b")).unwrap());
    assert_eq!(log.containing(WARNING).len(), 2);
}

/// The hold lasts until its work has been dropped.
#[test]
fn a_destructor_of_cancelled_work_that_waits_for_its_lock_draws_the_warning() {
    struct WaitOnDrop(blocking::Lock);

    impl Drop for WaitOnDrop {
        fn drop(&mut self) {
            self.0.max_wait(ms(50)).acquire().unwrap_err();
        }
    }

    let log = Log::capture();
    let client = Store::new().client();
    let lock = client.lock("a").unwrap();
    let started = CancellationToken::new();
    let work = async |_| {
        let _waits = WaitOnDrop(blocking::Client::from(client.clone()).lock("a").unwrap());
        started.cancel();
        pending::<()>().await;
    };
    current_thread_runtime().block_on(started.run_until_cancelled(lock.run(work)));
    assert_eq!(log.containing(WARNING).len(), 1);
}
