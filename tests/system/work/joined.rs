//! Calls for one lock that a task joins, and the warning about a task that waits for its own lock.

use std::future::pending;

use futures_util::FutureExt as _;
use futures_util::future::LocalBoxFuture;
use leasehold::memory::Store;
use leasehold::{Client, Schedule, Slot};
use leasehold_tests::log::Log;
use tokio::time::{sleep, timeout};

use super::{Reentry, SECOND};

type Call = fn(&Client) -> LocalBoxFuture<'_, ()>;

async fn work() -> Result<(), String> {
    sleep(SECOND).await;
    Err("the slot stays open".to_owned())
}

/// Returns whether the client warns of a deadlock when one task makes `call` twice.
async fn warns_if_joined(reentry: Reentry, call: Call) -> bool {
    let log = Log::capture();
    let client = reentry.client(&Store::new()).await;
    // Makes a multi-lock wait with its first lock.
    let blocker = client.lock("b").unwrap().fixed(SECOND).unwrap();
    let _blocker = tokio::spawn(async move { blocker.acquire().await }).await.unwrap().unwrap();
    let _ = timeout(SECOND * 5, futures_util::future::join(call(&client), call(&client))).await;
    !log.containing("waiting for a lock that it acquired").is_empty()
}

#[tokio::test(start_paused = true)]
async fn a_reentrant_client_does_not_warn_behind_a_call_that_runs_work() {
    let calls: [(&str, Call); 7] = [
        ("run", |client| async { drop(client.lock("a").unwrap().run(|_| work()).await) }.boxed_local()),
        ("run_spawned", |client| {
            async { drop(client.lock("a").unwrap().run_spawned(|_| work()).await) }.boxed_local()
        }),
        ("run_writing", |client| {
            async { drop(client.rw_lock("a").unwrap().run_writing(|_| work()).await) }.boxed_local()
        }),
        ("once", |client| {
            let slot = Slot::named("today").unwrap();
            async move { drop(client.lock("a").unwrap().once(&slot, |_| work()).await) }.boxed_local()
        }),
        ("a multi-lock", |client| {
            async { drop(client.all(["a", "b"]).unwrap().run(|_| work()).await) }.boxed_local()
        }),
        ("an election", |client| {
            async { drop(client.election("a").unwrap().run("me", |_| work()).await) }.boxed_local()
        }),
        ("a scheduler", |client| {
            let slot = Slot::cron(Schedule::new("* * * * * *", "UTC").unwrap());
            let scheduler = client.lock("a").unwrap().scheduler(slot).unwrap();
            scheduler.run(pending::<()>(), |_, _| work()).map(drop).boxed_local()
        }),
    ];
    for (name, call) in calls {
        assert!(!warns_if_joined(Reentry::Option, call).await, "{name}");
        assert!(warns_if_joined(Reentry::Scope, call).await, "{name} without the option");
    }
}

#[tokio::test(start_paused = true)]
async fn a_reentrant_client_warns_behind_a_permit_or_a_guard() {
    let permit: Call =
        |client| async { drop(client.semaphore("a", 1).unwrap().run(|_| work()).await) }.boxed_local();
    let guard: Call = |client| {
        let hold = async {
            let _guard = client.lock("a").unwrap().acquire().await.unwrap();
            sleep(SECOND).await;
        };
        hold.boxed_local()
    };
    assert!(warns_if_joined(Reentry::Option, permit).await);
    assert!(warns_if_joined(Reentry::Option, guard).await);
}
