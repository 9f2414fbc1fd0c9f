//! A guard releases its hold when dropped, with or without a running runtime.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread;
use std::time::Duration;

use leasehold::{Client, Guard, Outcome};
use leasehold_testkit::{Admin, Server, eventually};
use leasehold_tests::memory::keep_real_time;
use leasehold_tests::topology::is_memory;
use leasehold_tests::{acquire_free, client, current_thread_runtime};
use tokio::runtime::{Builder, Runtime};

use crate::lock::support::{LEASE, TIMEOUT};
use crate::support::{exists, task_count};

const LONG_LEASE: Duration = Duration::from_secs(30);

fn multi_thread() -> Runtime {
    Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap()
}

/// A server, and a separate runtime that outlives the client's and is used to observe the server.
struct Fixture {
    runtime: Runtime,
    server: Server,
    admin: Admin,
}

impl Fixture {
    fn new() -> Self {
        // The tests use several runtimes, and a paused clock belongs to one.
        keep_real_time();
        let runtime = current_thread_runtime();
        let server = runtime.block_on(Server::dedicated());
        let admin = runtime.block_on(server.admin());
        Self { runtime, server, admin }
    }

    /// Creates a client on `runtime` and acquires `a`.
    fn guard(&self, runtime: &Runtime, lease: Duration) -> (Client, Guard) {
        runtime.block_on(async {
            let client = client(&self.server).await;
            let guard = acquire_free(&client.lock("a").unwrap().renewed(lease).unwrap()).await;
            (client, guard)
        })
    }

    /// Waits until `a` is free. With `LONG_LEASE` this proves a release; with a short lease it may be an
    /// expiry.
    fn assert_freed(&mut self) {
        let Self { runtime, admin, .. } = self;
        runtime.block_on(eventually("the key is deleted", TIMEOUT, async || !exists(admin, "t:a").await));
    }
}

#[test]
fn drop_releases_on_a_thread_without_a_runtime() {
    let mut fixture = Fixture::new();
    let runtime = multi_thread();
    let (_client, guard) = fixture.guard(&runtime, LONG_LEASE);
    thread::spawn(move || drop(guard)).join().unwrap();
    fixture.assert_freed();
}

/// The background thread sends the release, so the client's runtime never has to run again.
#[test]
fn drop_releases_while_the_runtime_is_idle() {
    let mut fixture = Fixture::new();
    let runtime = current_thread_runtime();
    let (_client, guard) = fixture.guard(&runtime, LONG_LEASE);
    drop(guard);
    if is_memory() {
        // An in-memory client has its tasks on the runtime that created it.
        let admin = &mut fixture.admin;
        runtime.block_on(eventually("the key is deleted", TIMEOUT, async || !exists(admin, "t:a").await));
    }
    fixture.assert_freed();
}

#[test]
fn drop_releases_on_another_runtime() {
    let mut fixture = Fixture::new();
    let runtime = multi_thread();
    let other = current_thread_runtime();
    let (client, guard) = fixture.guard(&runtime, LONG_LEASE);
    other.block_on(async move { drop(guard) });
    fixture.assert_freed();
    // An explicit release also works on the other runtime, as does dropping the last handles.
    let guard = runtime.block_on(acquire_a(&client));
    assert_eq!(other.block_on(guard.release()).unwrap(), Outcome::Released);
    let guard = runtime.block_on(acquire_a(&client));
    other.block_on(async move { drop((client, guard)) });
    fixture.assert_freed();
}

async fn acquire_a(client: &Client) -> Guard {
    client.lock("a").unwrap().acquire().await.unwrap()
}

/// Shutting down the client's runtime drops the task that owns the guard.
#[test]
fn drop_during_runtime_shutdown_frees_the_lock() {
    for runtime in [multi_thread(), current_thread_runtime()] {
        let mut fixture = Fixture::new();
        let (client, guard) = fixture.guard(&runtime, LEASE);
        let waiting = client.lock("a").unwrap();
        runtime.spawn(async move {
            let _guard = guard;
            std::future::pending::<()>().await;
        });
        runtime.spawn(async move { waiting.acquire().await.map(drop) });
        let run = client.lock("b").unwrap();
        runtime.spawn(async move { run.run(async |_| std::future::pending::<()>().await).await.is_ok() });
        runtime.block_on(async { tokio::task::yield_now().await });
        runtime.shutdown_timeout(TIMEOUT);
        drop(client);
        fixture.assert_freed();
    }
}

#[test]
fn guards_are_released_after_their_runtime_has_ended() {
    let mut fixture = Fixture::new();
    let runtime = multi_thread();
    let (client, guard) = fixture.guard(&runtime, LEASE);
    let other = runtime.block_on(async { acquire_free(&client.lock("b").unwrap()).await });
    let third = runtime.block_on(async { client.lock("c").unwrap().no_wait().acquire().await.unwrap() });
    runtime.shutdown_timeout(TIMEOUT);
    drop(guard);
    fixture.runtime.block_on(async {
        let outcome = tokio::time::timeout(TIMEOUT, other.release()).await.expect("the release returns");
        assert_eq!(outcome.unwrap(), Outcome::Released);
        let closed = tokio::time::timeout(TIMEOUT * 2, client.close_within(Duration::from_secs(1))).await;
        closed.expect("closing returns");
    });
    drop(third);
    drop(client);
    fixture.assert_freed();
}

#[test]
fn drop_releases_on_panic() {
    let mut fixture = Fixture::new();
    let runtime = multi_thread();
    let (client, guard) = fixture.guard(&runtime, LONG_LEASE);
    // A panic in a task.
    let task = runtime.spawn(async move {
        let _guard = guard;
        panic!("a task's panic");
    });
    assert!(runtime.block_on(task).unwrap_err().is_panic());
    fixture.assert_freed();
    // A panic on a thread without a runtime.
    let guard = runtime.block_on(acquire_a(&client));
    let panicked = catch_unwind(AssertUnwindSafe(move || {
        let _guard = guard;
        panic!("a thread's panic");
    }));
    assert!(panicked.is_err());
    fixture.assert_freed();
    // A panic that also drops the client.
    let guard = runtime.block_on(acquire_a(&client));
    let panicked = catch_unwind(AssertUnwindSafe(move || {
        let _all = (client, guard);
        panic!("a thread's panic");
    }));
    assert!(panicked.is_err());
    fixture.assert_freed();
}

#[tokio::test]
async fn dropping_the_last_handle_releases_and_stops_the_tasks() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let before = task_count();
    for closes in [false, true] {
        let client = client(&server).await;
        let guard = acquire_a(&client).await;
        if closes {
            drop(guard);
            client.close_within(TIMEOUT).await;
        } else {
            drop((client, guard));
        }
        eventually("the lock is released", TIMEOUT, async || !exists(&mut admin, "t:a").await).await;
        eventually("no task is left", TIMEOUT, async || task_count() == before).await;
    }
}
