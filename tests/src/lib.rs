//! Helpers shared by the integration test suites.
//!
//! - A client polls if its push connection takes more than 250 ms to open. Call `until_push_works` before a test depends on
//!   a push, or counts commands or connections. Give a holder `without_push` if its early renewal would be counted.
//! - Wrap a call that reaches its `max_wait` in `retry_if_late`.
//! - Start a test with `own_process!()` if it depends on global state or is a load test.
//! - Start an `api` test about Redis itself with `redis_only!("reason")`; see `tests/src/memory.rs`. The core's doctests
//!   use the in-memory store, unless they need a server, a database or a signal.
#![allow(clippy::expect_used, reason = "a test panics if its setup fails")]

pub mod cancel;
pub mod child;
pub mod inspector;
pub mod kinds;
mod limited;
pub mod log;
pub mod memory;
pub mod own_process;
pub mod recording;
pub mod rng;
pub mod slots;
pub mod store;
pub mod topology;

use std::time::Duration;

use leasehold::memory::Store;
use leasehold::{Busy, CancellationToken, Client, ClientBuilder, Error, ErrorKind, Guard, Lock};
use leasehold_testkit::{Conn, Detour, Relay, Server, eventually};
use tokio::runtime::{Builder, Runtime};

pub use limited::{Limited, busy_as_none};

/// Replaces the default of 1 s, which a pause of a busy machine can exceed. The request would then be repeated, which
/// changes a count of commands, and can turn the outcome of a release into `Unknown`.
pub const COMMAND_TIMEOUT: Duration = Duration::from_secs(5);

/// Shorthand for [`Duration::from_millis`].
#[must_use]
pub const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// Returns a token that a spawned task cancels after `delay`.
#[must_use]
pub fn cancelled_after(delay: Duration) -> CancellationToken {
    let token = CancellationToken::new();
    let cancelled = token.clone();
    tokio::spawn(async move {
        tokio::time::sleep(delay).await;
        cancelled.cancel();
    });
    token
}

/// Creates a single-threaded runtime with I/O and timers.
///
/// # Panics
///
/// If the runtime cannot be created.
#[must_use]
pub fn current_thread_runtime() -> Runtime {
    Builder::new_current_thread().enable_all().build().expect("cannot create a runtime")
}

/// Returns a client builder for `server`, with its restricted user, that user's key prefix and [`COMMAND_TIMEOUT`].
pub fn client_builder(server: &Server) -> ClientBuilder {
    memory::store_of(server)
        .map_or_else(|| Client::builder(&server.url()), Store::builder)
        .prefix(server.prefix())
        .command_timeout(COMMAND_TIMEOUT)
}

/// Returns a client builder that connects to `server` through `relay`.
pub fn builder_via(relay: &Relay, server: &Server) -> ClientBuilder {
    builder_through(relay.detour(), server)
}

/// Returns a client builder that connects to `server` through a relay or proxy.
pub fn builder_through(detour: &Detour, server: &Server) -> ClientBuilder {
    let builder = Client::builder(detour.url());
    let detour = detour.clone();
    builder.prefix(server.prefix()).map_address(move |announced| detour.map_address(announced))
}

/// Connects a client to `server`.
///
/// # Panics
///
/// If the connection fails.
pub async fn client(server: &Server) -> Client {
    connect(client_builder(server), server).await
}

/// Connects a client that never opens a push connection, so that every subscriber on the server is a waiter.
///
/// # Panics
///
/// If the connection fails.
pub async fn client_without_push(server: &Server) -> Client {
    connect(client_builder(server).without_push(), server).await
}

/// Opens the client's push connection. Waiters and watches poll while it is slow to open, so a test that depends on a
/// push, or counts commands or connections, calls this first.
///
/// # Panics
///
/// After 30 s.
pub async fn until_push_works(client: &Client) {
    eventually("push works", Duration::from_secs(30), async || client.health().await.is_push_working()).await;
}

/// Connects a client whose push connection is [open](until_push_works).
pub async fn client_with_push(server: &Server) -> Client {
    let client = client(server).await;
    until_push_works(&client).await;
    client
}

async fn connect(builder: ClientBuilder, server: &Server) -> Client {
    let client = builder.connect().await.unwrap_or_else(|error| panic!("{error}"));
    server.outdate_slot_maps().await;
    client
}

/// The first push connection of the only client of `relay`.
#[must_use]
pub fn push_connection(relay: &Relay) -> Conn {
    relay.conn(2)
}

/// Returns whether `CI_FULL=1` is set, which enables the slow variants of tests.
#[must_use]
pub fn is_full_run() -> bool {
    std::env::var("CI_FULL").is_ok_and(|value| value == "1")
}

/// Returns the size of a test of scale: `large` with `CI` or `CI_FULL=1`, and otherwise `small`.
#[must_use]
pub fn test_size<T>(small: T, large: T) -> T {
    if is_full_run() || std::env::var_os("CI").is_some() { large } else { small }
}

/// Returns `true` if a try has discarded each hold that it got, or has found such a hold before its release.
fn is_too_late_for_lease(error: &leasehold::Error) -> bool {
    let message = error.to_string();
    message.contains("use a longer lease") || message.contains("an earlier attempt of this call")
}

/// Acquires a lock that is expected to be free.
///
/// # Panics
///
/// If the lock is busy or the request fails.
pub async fn acquire_free(lock: &Lock) -> Guard {
    let attempt = match lock.no_wait().acquire().await {
        // On a busy machine, replies can be too late for a short lease. A wait keeps trying.
        Err(error) if is_too_late_for_lease(&error) => lock.max_wait(Duration::from_secs(30)).acquire().await,
        attempt => attempt,
    };
    attempt.unwrap_or_else(|error| panic!("{error}"))
}

/// Makes a call with a short time limit. Such a call waits for a reply only about 500 ms past its limit, whatever the
/// command timeout is, so it is repeated after `TimedOut`.
///
/// # Errors
///
/// Returns any other error at once, and `TimedOut` after three attempts.
pub async fn retry_if_late<T>(mut call: impl AsyncFnMut() -> Result<T, Error>) -> Result<T, Error> {
    for _ in 1..3 {
        match call().await {
            Err(error) if error.kind() == ErrorKind::TimedOut => println!("repeating a call: {error}"),
            result => return result,
        }
    }
    call().await
}

/// Joins the queue of a held lock and lets the wait time out. Retries with longer timeouts if the machine is
/// too slow to reach the queue in time.
///
/// # Panics
///
/// If the lock is acquired, or the waiter is not queued within a minute.
pub async fn time_out_in_queue(lock: &Lock) -> Busy {
    for millis in [300, 3_000, 60_000] {
        let error = lock.max_wait(ms(millis)).acquire().await.expect_err("two holders");
        if let Some(busy) = error.busy().filter(|busy| busy.place().is_some()) {
            return busy.clone();
        }
    }
    panic!("the waiter never joined the queue")
}

/// Waits until `lock` is held and has exactly `count` waiters.
///
/// # Panics
///
/// If that does not happen within `timeout`, or the lock cannot be inspected.
pub async fn wait_for_waiters(lock: &Lock, count: u64, timeout: Duration) {
    eventually(&format!("{} has {count} waiters", lock.name()), timeout, async || {
        let state = lock.inspect().await.expect("cannot inspect the lock");
        state.held().is_some_and(|hold| hold.waiters() == count)
    })
    .await;
}

/// The retention of a named slot whose records must outlast the test.
pub const WEEK: std::time::Duration = std::time::Duration::from_hours(7 * 24);
