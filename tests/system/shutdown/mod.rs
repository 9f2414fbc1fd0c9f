//! What `close_within` and requests to stop mean for each kind of work. `work/closing.rs` tests when the locks pass on.
//!
//! The tests use the in-memory store and paused time. `blocking/closing.rs` covers the blocking API.

mod hand_over;
mod loops;
mod nested;
mod phases;
mod results;
mod trees;

use std::fmt::Debug;
use std::time::Duration;

use leasehold::{Client, Done, Error, ErrorKind, Held, Schedule, Slot, StopOutcome};
use tokio::time::{Instant, sleep};

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_hours(1);

/// The limit of closing. It is longer than a lease, so the client must keep renewing.
const LIMIT: Duration = Duration::from_secs(100);

fn hourly() -> Slot {
    Slot::cron(Schedule::new("@hourly", "UTC").unwrap())
}

fn today() -> Slot {
    Slot::named("today", leasehold_tests::WEEK).unwrap()
}

/// Runs `call`, and starts to close `client` after one second. Returns when both have finished.
async fn close_during<T>(client: &Client, call: impl Future<Output = T>) -> T {
    let close = async {
        sleep(SECOND).await;
        client.close_within(LIMIT).await;
    };
    tokio::join!(Box::pin(call), Box::pin(close)).0
}

/// Sends an operator's request to the holder of `name`, and waits until it has arrived.
async fn ask(operator: &Client, name: &str) {
    let lock = operator.lock(name).unwrap();
    let outcome = lock.request_stop(&lock.inspect().await.unwrap(), "maintenance").await.unwrap();
    assert_eq!(outcome, StopOutcome::Requested);
    sleep(Duration::from_millis(10)).await;
}

/// Work that checks once, after two seconds. Returns whether it has seen a request.
async fn check_later(held: Held) -> bool {
    sleep(SECOND * 2).await;
    held.is_stop_requested()
}

/// Returns the output of a call whose work has completed, or else the kind of error that reports the request.
#[track_caller]
fn outcome<T: Debug>(result: Result<Done<T>, Error>) -> Result<T, ErrorKind> {
    result.unwrap().into_output().map_err(|error| error.kind())
}

/// Waits for `event`, and returns the whole seconds since `start`.
async fn seconds_until(start: Instant, event: impl Future) -> u64 {
    event.await;
    start.elapsed().as_secs()
}
