//! Helpers for the tests of slots.

use std::fmt::Debug;

use leasehold::__command::{OpenSlot, SlotState};
use leasehold::{Error, Held, JobStatus, Lock, Once, Ran, Schedule, Slot, Success};

pub(super) fn named(name: &str) -> Slot {
    Slot::named(name, leasehold_tests::WEEK).unwrap()
}

pub(super) fn cron(expression: &str, zone: &str) -> Slot {
    Slot::cron(Schedule::new(expression, zone).unwrap())
}

pub(super) fn time(text: &str) -> std::time::SystemTime {
    text.parse::<jiff::Timestamp>().unwrap().try_into().unwrap()
}

pub(super) async fn status(lock: &Lock) -> JobStatus {
    lock.job_status().await.unwrap().expect("the job has no record")
}

/// Runs work that fails with `error`, and returns the number of its attempt.
pub(super) async fn fail(lock: &Lock, slot: &Slot, error: &str) -> u32 {
    let work = async |held: Held| {
        held.describe_failure(error);
        Err::<(), _>(held.slot_attempt().unwrap().number())
    };
    match lock.once(slot, work).await.unwrap() {
        Once::Failed(number) => number,
        other => panic!("the work did not run: {other:?}"),
    }
}

/// Work for a caller that must skip it.
pub(super) fn must_not_run(held: Held) -> std::future::Ready<Result<(), ()>> {
    drop(held);
    panic!("the work ran")
}

#[track_caller]
pub(super) fn ran<T: Debug, E: Debug>(result: Result<Once<T, E>, Error>) -> Ran<T> {
    match result.unwrap() {
        Once::Ran(ran) => ran,
        other => panic!("the work did not succeed: {other:?}"),
    }
}

#[track_caller]
pub(super) fn already_done<T: Debug, E: Debug>(result: Result<Once<T, E>, Error>) -> Success {
    match result.unwrap() {
        Once::AlreadyDone(success) => success,
        other => panic!("the slot was not closed: {other:?}"),
    }
}

/// Runs empty work in an open slot, and returns its record.
pub(super) async fn close(lock: &Lock, slot: &Slot) -> Success {
    ran(lock.once(slot, async |_| Ok::<_, ()>(())).await).record.unwrap()
}

pub(super) async fn is_open(lock: &Lock, slot: &Slot) -> bool {
    matches!(lock.check_slot(slot).await.unwrap(), SlotState::Open(_))
}

pub(super) async fn expect_open(lock: &Lock, slot: &Slot) -> OpenSlot {
    match lock.check_slot(slot).await.unwrap() {
        SlotState::Open(open) => open,
        SlotState::Closed(success) => panic!("the slot is closed: {success}"),
    }
}
