//! Which of a scheduler's failed attempts are logged as errors.

use std::future::pending;
use std::time::Duration;

use leasehold::memory::Store;
use leasehold::{Client, Held, Schedule, Slot};
use leasehold_tests::cancelled_after;
use leasehold_tests::log::Log;
use tokio::time::sleep;

const MINUTE: Duration = Duration::from_secs(60);

/// Runs one occurrence of an hourly job, and returns the numbers of warnings and errors about its attempts.
async fn levels(attempts: u32, work: impl AsyncFn(Client, Held)) -> [usize; 2] {
    let log = Log::capture();
    let client = Store::new().client();
    let slot = Slot::cron(Schedule::new("@hourly", "UTC").unwrap());
    let slot = slot.attempts(attempts).unwrap().retry_after(MINUTE * 20).unwrap();
    let scheduler = client.lock("a").unwrap().max_hold(MINUTE * 15).unwrap().scheduler(slot).unwrap();
    let fail = async |held, _| {
        work(client.clone(), held).await;
        Err("no mail")
    };
    Box::pin(scheduler.until(cancelled_after(MINUTE * 119)).run_mut(fail)).await.unwrap();
    [log.warnings(), log.errors()]
        .map(|lines| lines.iter().filter(|line| line.starts_with("message=attempt")).count())
}

#[tokio::test(start_paused = true)]
async fn a_hold_that_is_lost_in_the_last_attempt_is_an_error() {
    assert_eq!(levels(1, async |_, _| pending().await).await, [0, 1]);
}

#[tokio::test(start_paused = true)]
async fn a_failure_whose_retry_would_follow_the_next_occurrence_is_an_error() {
    assert_eq!(levels(10, async |_, _| sleep(MINUTE * 12).await).await, [1, 1]);
}

#[tokio::test(start_paused = true)]
async fn an_operators_stop_is_a_warning() {
    let stop = async |client: Client, held: Held| {
        let lock = client.lock("a").unwrap();
        let _ = lock.request_stop(&lock.inspect().await.unwrap(), "").await.unwrap();
        held.stop_requested().await;
    };
    assert_eq!(levels(1, stop).await, [1, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_run_that_closing_drops_is_an_error() {
    let close = async |client: Client, _| {
        tokio::spawn(async move { client.close_within(MINUTE).await });
        pending::<()>().await;
    };
    assert_eq!(levels(1, close).await, [0, 1]);
}
