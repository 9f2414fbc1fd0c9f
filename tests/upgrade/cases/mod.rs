//! The tests and their setup. In each test, the client `a` is from the crate `first`, and `b` is from `second`.

use std::time::Duration;

use leasehold_testkit::{Server, eventually, scale_timeout};
use tokio::task::JoinHandle;

use super::{first, second};

/// Asserts that a call of the crate `$library` has failed with the given `ErrorKind`.
macro_rules! assert_fails {
    ($result:expr, $library:ident::$kind:ident) => {
        assert_eq!($result.err().map(|error| error.kind()), Some($library::ErrorKind::$kind))
    };
}

mod fence;
mod hand_over;
mod jobs;
mod lock;
mod quorum;
mod shared;
mod stop;
mod waiting;

/// No hold is renewed or expires during a test, so neither can stand in for a message that was not understood.
const LEASE: Duration = Duration::from_secs(600);
/// The limit for a whole test. It is shorter than the 30 s after which a waiter rechecks without a message.
const TIMEOUT: Duration = Duration::from_secs(25);
const HOUR: Duration = Duration::from_secs(3600);

/// Runs `test` with a client of each version on a new server.
async fn with_clients(test: impl AsyncFnOnce(&first::Client, &second::Client)) {
    with_options(|builder| builder, test).await;
}

/// Like [`with_clients`], with further options for the second client.
async fn with_options(
    options: impl FnOnce(second::ClientBuilder) -> second::ClientBuilder,
    test: impl AsyncFnOnce(&first::Client, &second::Client),
) {
    with_clients_on(&Server::start().await, options, test).await;
}

/// Like [`with_options`], on the given server.
async fn with_clients_on(
    server: &Server,
    options: impl FnOnce(second::ClientBuilder) -> second::ClientBuilder,
    test: impl AsyncFnOnce(&first::Client, &second::Client),
) {
    let a = first::Client::builder(&server.url()).prefix(server.prefix()).lease(LEASE).label("first");
    let b = second::Client::builder(&server.url()).prefix(server.prefix()).lease(LEASE).label("second");
    let a = a.command_timeout(TIMEOUT).connect().await.unwrap();
    let b = options(b).command_timeout(TIMEOUT).connect().await.unwrap();
    within_timeout(test(&a, &b)).await;
    // A release that is pending when the server stops would delay the runtime's shutdown.
    tokio::join!(a.close_within(TIMEOUT), b.close_within(TIMEOUT));
}

/// Boxes `test`, so that the futures of the callers stay small.
fn within_timeout(test: impl Future<Output = ()>) -> impl Future<Output = ()> {
    let test = tokio::time::timeout(scale_timeout(TIMEOUT), Box::pin(test));
    async { assert!(test.await.is_ok(), "the test timed out") }
}

/// Spawns `waiter`, and returns once `observer` sees it in the queue of `name`.
async fn enqueue<T: Send + 'static>(
    observer: &first::Client,
    name: &str,
    waiter: impl Future<Output = T> + Send + 'static,
) -> JoinHandle<T> {
    let queue_len = async || observer.inspect(name).await.unwrap().queue_len();
    let before = queue_len().await;
    let task = tokio::spawn(waiter);
    eventually("the waiter is queued", TIMEOUT, async || queue_len().await > before).await;
    task
}

/// Queues a call such as `lock.acquire()` with [`enqueue`]. The task returns the call's value.
macro_rules! queue {
    ($observer:expr, $name:expr, $handle:ident.$($call:tt)+) => {{
        let handle = $handle.clone();
        super::enqueue($observer, $name, async move { handle.$($call)+.await.unwrap() }).await
    }};
}
use queue;
