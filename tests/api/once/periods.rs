//! Slots that are periods on the server's clock. These tests use only the public API.

use std::time::{Duration, UNIX_EPOCH};

use leasehold::Slot;
use leasehold_testkit::Server;
use leasehold_tests::client;

use super::support::{already_done, close, must_not_run};

const DAY: Duration = Duration::from_hours(24);

#[tokio::test]
async fn periods_are_aligned_to_the_epoch_and_distinct_by_length() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    for length in [DAY * 366, DAY * 183] {
        let slot = Slot::every(length).unwrap();
        let success = close(&lock, &slot).await;
        let period = success.period().unwrap();
        assert_eq!(period.start.duration_since(UNIX_EPOCH).unwrap().as_micros() % length.as_micros(), 0);
        assert_eq!((period.start + length, success.slot_name()), (period.end, None));
        assert!(period.contains(&success.finished_at()));
        assert_eq!(already_done(lock.once(&slot, must_not_run).await).token(), success.token());
    }
}
