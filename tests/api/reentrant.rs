//! The client option `reentrant`. Most cases also run in an explicit scope, which must behave in the same way.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::thread;

use futures_util::future::join_all;
use leasehold::{
    CancellationToken, Client, Error, ErrorKind, Held, Lock, LostReason, Outcome, Schedule, Slot, blocking,
};
use leasehold_testkit::Server;
use leasehold_tests::kinds::{KINDS, Kind};
use leasehold_tests::{Limited, acquire_free, client, client_builder, ms};
use tokio::sync::oneshot;
use tokio::time::sleep;

use crate::support::{TIMEOUT, within};

/// What lets work re-enter its hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reentry {
    Option,
    Scope,
    Both,
}

impl Reentry {
    const ALL: [Self; 3] = [Self::Option, Self::Scope, Self::Both];

    async fn client(self, server: &Server) -> Client {
        if self == Self::Scope { client(server).await } else { reentrant_client(server).await }
    }

    /// Runs `work` under `lock`.
    async fn run<T>(self, lock: &Lock, work: impl AsyncFnOnce(Held) -> T) -> Result<T, Error> {
        let done = lock.run(async move |held| match self {
            Self::Option => work(held).await,
            Self::Scope | Self::Both => held.scope(work(held.clone())).await,
        });
        within("the work", TIMEOUT, Box::pin(done)).await.map(|done| done.output)
    }
}

async fn reentrant_client(server: &Server) -> Client {
    client_builder(server).reentrant().connect().await.unwrap()
}

/// Returns `true` if a call for the name `a` re-enters a hold, and `false` if it is busy or gets a hold of its own.
async fn reenters(kind: Kind, client: Client) -> bool {
    let done = kind.handle(&client, "a").no_wait().run(async {}).await.unless_busy();
    done.is_some_and(|done| done.release.unwrap() == Outcome::StillHeld)
}

fn every_second() -> Slot {
    Slot::cron(Schedule::new("* * * * * *", "UTC").unwrap())
}

/// Returns whether the work of each method re-enters its hold.
async fn results_of_every_method(client: &Client) -> Vec<(&'static str, bool)> {
    let lock = client.lock("a").unwrap();
    let schema = client.rw_lock("a").unwrap();
    let all = client.all(["a", "a-2"]).unwrap();
    let election = client.election("a").unwrap();
    let nested = |kind| Box::pin(reenters(kind, client.clone()));
    let mut results = Vec::new();
    macro_rules! check {
        ($kind:ident, $($call:tt)*) => {{
            let work = nested(Kind::$kind);
            let done = Box::pin($($call)*(move |_| work)).await.unwrap();
            results.push((stringify!($($call)*), done.into_output().unwrap()));
        }};
    }
    check!(Lock, lock.run);
    check!(Lock, lock.run_spawned);
    check!(Lock, lock.acquire().await.unwrap().run);
    check!(Lock, lock.acquire().await.unwrap().run_spawned);
    check!(Reader, schema.run_reading);
    check!(Reader, schema.run_writing);
    check!(Writer, schema.run_writing);
    check!(Writer, schema.write().await.unwrap().run_spawned);
    check!(All, all.run);
    check!(Lock, all.run_spawned);
    check!(All, all.acquire().await.unwrap().run);
    check!(All, all.acquire().await.unwrap().run_spawned);

    let result = Cell::new(None);
    let shutdown = CancellationToken::new();
    let job = async || {
        result.set(Some(nested(Kind::Lock).await));
        anyhow::Ok(())
    };
    Box::pin(election.run("", |_| job())).await.unwrap();
    results.push(("Election::run", result.take().unwrap()));
    Box::pin(election.run_mut("", async |_| job().await)).await.unwrap();
    results.push(("Election::run_mut", result.take().unwrap()));
    drop(
        Box::pin(lock.once(&Slot::named("today", leasehold_tests::WEEK).unwrap(), |_| job())).await.unwrap(),
    );
    results.push(("once", result.take().unwrap()));
    let scheduled = lock.scheduler(every_second()).unwrap().until(shutdown.clone()).run(|_, _| {
        shutdown.cancel();
        job()
    });
    Box::pin(scheduled).await.unwrap();
    results.push(("Scheduler::run", result.take().unwrap()));
    results
}

#[tokio::test]
async fn every_method_lets_its_work_reenter() {
    let server = Server::start().await;
    let results =
        within("the calls", TIMEOUT, results_of_every_method(&reentrant_client(&server).await)).await;
    assert!(results.iter().all(|(_, has_reentered)| *has_reentered), "{results:?}");
}

#[tokio::test]
async fn no_method_lets_its_work_reenter_without_the_option() {
    let server = Server::start().await;
    let results = within("the calls", TIMEOUT, results_of_every_method(&client(&server).await)).await;
    assert!(results.iter().all(|(_, has_reentered)| !has_reentered), "{results:?}");
}

#[tokio::test]
async fn the_option_for_redisson_does_not_make_locks_reentrant() {
    leasehold_tests::redis_only!("uses Redisson's counter");
    let server = Server::builder().dedicated().prefix("").acl("~* &* +@all").start().await;
    let client = client_builder(&server).redisson().connect().await.unwrap();
    let nested = client.lock("a").unwrap().run(|_| reenters(Kind::Lock, client.clone())).await;
    assert!(!nested.unwrap().output);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn every_blocking_method_lets_its_work_reenter() {
    let server = Server::start().await;
    let client = blocking::Client::from(reentrant_client(&server).await);
    let calls = move || {
        let lock = client.lock("a").unwrap();
        let schema = client.rw_lock("b").unwrap();
        let all = client.all(["a", "c"]).unwrap();
        let nested = || lock.no_wait().run(|held| held.hold_count()).unwrap().output;
        assert_eq!(lock.run(|_| nested()).unwrap().output, 2);
        assert_eq!(lock.acquire().unwrap().run(|_| nested()).output, 2);
        assert_eq!(all.run(|_| nested()).unwrap().output, 2);
        assert_eq!(all.acquire().unwrap().run(|_| nested()).output, 2);
        assert_eq!(schema.run_writing(|_| schema.no_wait().read().unwrap().hold_count()).unwrap().output, 2);
        assert_eq!(schema.run_reading(|_| schema.read().unwrap().hold_count()).unwrap().output, 2);

        let mut counts = Vec::new();
        let shutdown = CancellationToken::new();
        let mut job = || {
            counts.push(lock.no_wait().run(|held| held.hold_count())?.output);
            anyhow::Ok(())
        };
        client.election("a").unwrap().run("", |_| job()).unwrap();
        drop(lock.once(&Slot::named("today", leasehold_tests::WEEK).unwrap(), |_| job()).unwrap());
        let scheduled = lock.scheduler(every_second()).unwrap().until(shutdown.clone()).run(|_, _| {
            shutdown.cancel();
            job()
        });
        scheduled.unwrap();
        assert_eq!(counts, [2, 2, 2]);
    };
    within("the calls", TIMEOUT, tokio::task::spawn_blocking(calls)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn blocking_work_reenters_in_the_destructor_of_a_thread_local() {
    struct RunOnDrop(blocking::Lock, Option<oneshot::Sender<u32>>);

    impl Drop for RunOnDrop {
        fn drop(&mut self) {
            let nested = self.0.run(|_| self.0.no_wait().run(|held| held.hold_count()));
            self.1.take().unwrap().send(nested.unwrap().output.unwrap().output).unwrap();
        }
    }

    thread_local!(static LAST: Cell<Option<RunOnDrop>> = const { Cell::new(None) });
    let server = Server::start().await;
    let lock = blocking::Client::from(reentrant_client(&server).await).lock("a").unwrap();
    let (sender, count) = oneshot::channel();
    thread::spawn(move || {
        // Initialized before the thread-local state of any call, and so destroyed after it.
        LAST.set(Some(RunOnDrop(lock.clone(), Some(sender))));
        lock.run(|_| ()).unwrap().into_output().unwrap();
    });
    assert_eq!(within("the destructor", TIMEOUT, count).await, Ok(2));
}

#[tokio::test]
async fn a_guard_from_an_owner_does_not_hide_the_turn_of_the_enclosing_call() {
    let server = Server::start().await;
    for reentry in Reentry::ALL {
        let lock = &reentry.client(&server).await.lock("a").unwrap();
        let owner = lock.acquire().await.unwrap();
        let innermost = async |_| lock.no_wait().run(async |_| ()).await.map(drop);
        let nested = async |_| Box::pin(lock.acquire_as(&owner.owner()).unwrap().run(innermost)).await;
        let outer = lock.acquire_as(&owner.owner()).unwrap().run(async |held| match reentry {
            Reentry::Option => Box::pin(lock.run(nested)).await,
            Reentry::Scope | Reentry::Both => held.scope(Box::pin(lock.run(nested))).await,
        });
        outer.await.unwrap().output.unwrap().output.unwrap().output.unwrap();
    }
}

#[tokio::test]
async fn a_call_beside_the_work_or_under_a_guard_does_not_reenter() {
    let server = Server::start().await;
    let client = reentrant_client(&server).await;
    let lock = client.lock("a").unwrap();
    let started = CancellationToken::new();
    let finish = CancellationToken::new();
    let work = lock.run(async |_| {
        let other_task = tokio::spawn(reenters(Kind::Lock, client.clone()));
        assert!(!other_task.await.unwrap());
        assert!(
            !reenters(Kind::Lock, reentrant_client(&server).await).await,
            "another client has re-entered"
        );
        started.cancel();
        finish.cancelled().await;
    });
    let beside = async {
        started.cancelled().await;
        assert!(lock.no_wait().acquire().await.is_busy());
        finish.cancel();
    };
    tokio::join!(Box::pin(work), beside).0.unwrap().into_output().unwrap();

    let _guard = acquire_free(&lock).await;
    assert!(lock.no_wait().acquire().await.is_busy());
}

#[tokio::test]
async fn concurrent_calls_of_run_in_the_work_exclude_each_other() {
    let server = Server::start().await;
    for reentry in Reentry::ALL {
        let lock = reentry.client(&server).await.lock("a").unwrap();
        let sum = Arc::new(AtomicU32::new(0));
        let add_one = async |is_spawned| {
            let sum = sum.clone();
            let work = async move |_| {
                let before = sum.load(Relaxed);
                sleep(ms(5)).await;
                sum.store(before + 1, Relaxed);
            };
            drop(if is_spawned { lock.run_spawned(work).await } else { lock.run(work).await }.unwrap());
        };
        reentry.run(&lock, async |_| join_all([false, true, false, true].map(add_one)).await).await.unwrap();
        assert_eq!(sum.load(Relaxed), 4, "{reentry:?}");
    }
}

#[tokio::test]
async fn a_nested_call_that_would_deadlock_is_invalid() {
    let server = Server::start().await;
    let client = reentrant_client(&server).await;
    let lock = client.lock("a").unwrap();
    let election = client.election("b").unwrap();
    let schema = client.rw_lock("c").unwrap();
    let errors = async {
        let campaign_error = Cell::new(None);
        let campaign = async |_| {
            campaign_error.set(election.campaign("").await.err());
            anyhow::Ok(())
        };
        election.run("", campaign).await.unwrap();
        [
            lock.run(|_| lock.wait_until_free()).await.unwrap().output.unwrap_err(),
            campaign_error.take().unwrap(),
            schema.run_reading(|_| schema.write()).await.unwrap().output.unwrap_err(),
        ]
    };
    assert_eq!(
        within("the calls", TIMEOUT, Box::pin(errors)).await.map(|error| error.kind()),
        [ErrorKind::Invalid; 3]
    );
}

#[tokio::test]
async fn permits_are_reentered_only_in_an_explicit_scope() {
    let server = Server::start().await;
    let client = reentrant_client(&server).await;
    for kind in KINDS {
        let is_permit = matches!(kind, Kind::Permit | Kind::Permits | Kind::Numbered);
        let handle = kind.handle(&client, "a");
        let done = handle.run(Box::pin(reenters(kind, client.clone()))).await.unwrap();
        assert_eq!(done.output, !is_permit, "{kind:?}");

        let hold = handle.acquire().await.unwrap();
        assert!(hold.scope(reenters(kind, client.clone())).await, "{kind:?}");
        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn spawned_work_of_another_lock_keeps_the_outer_lock_and_reenters_it() {
    let server = Server::start().await;
    let rival = client(&server).await.lock("a").unwrap();
    for reentry in Reentry::ALL {
        let client = reentry.client(&server).await;
        let started = CancellationToken::new();
        let resume = CancellationToken::new();
        let (sender, has_reentered) = oneshot::channel();
        let work = {
            let client = client.clone();
            let started = started.clone();
            let resume = resume.clone();
            async move |_| {
                started.cancel();
                resume.cancelled().await;
                sender.send(Box::pin(reenters(Kind::Lock, client)).await).unwrap();
            }
        };
        let inner = client.lock("b").unwrap();
        let abandon = async |_| drop(started.run_until_cancelled(Box::pin(inner.run_spawned(work))).await);
        reentry.run(&client.lock("a").unwrap(), abandon).await.unwrap();

        assert!(rival.no_wait().acquire().await.is_busy(), "{reentry:?}");
        resume.cancel();
        assert_eq!(has_reentered.await, Ok(true), "{reentry:?}");
        drop(within("the release", TIMEOUT, rival.acquire()).await.unwrap());
    }
}

/// The spawned work starts inside a nested call, which has a turn of the outer hold.
#[tokio::test]
async fn losing_the_outer_lock_drops_spawned_work_only_in_an_explicit_scope() {
    let server = Server::start().await;
    let operator = client(&server).await.lock("a").unwrap();
    for reentry in Reentry::ALL {
        let client = reentry.client(&server).await;
        let outer = client.lock("a").unwrap();
        let inner = client.lock("b").unwrap();
        let (send_start, started) = oneshot::channel();
        let (send_end, ended) = oneshot::channel();
        let resume = CancellationToken::new();
        let work = {
            let outer = outer.clone();
            let resume = resume.clone();
            async move |held: Held| {
                resume.cancelled().await;
                send_end.send((held.is_held(), outer.acquire().await.unwrap_err().lost_reason())).unwrap();
            }
        };
        let calls = reentry.run(&outer, async |held| {
            let spawn = async |_| {
                let guard = inner.acquire().await.unwrap();
                send_start.send(held).unwrap();
                Box::pin(guard.run_spawned(work)).await
            };
            drop(Box::pin(outer.run(spawn)).await);
        });
        let evict = async {
            let held = started.await.unwrap();
            let _ = operator.force_release(&operator.inspect().await.unwrap()).await.unwrap();
            held.confirm().await.unwrap_err().lost_reason()
        };
        let (result, reason): (_, Option<LostReason>) = tokio::join!(calls, evict);
        assert_eq!(result.unwrap_err().kind(), ErrorKind::Lost);

        resume.cancel();
        let expected = (reentry == Reentry::Option).then_some((true, reason));
        assert_eq!(within("the spawned work", TIMEOUT, ended).await.ok(), expected, "{reentry:?}");
    }
}
