//! Helpers for the tests of slots.

use std::fmt::Debug;

use leasehold::{Error, Held, Lock, Once, OpenSlot, Ran, Slot, SlotState, Success};

pub(super) fn named(name: &str) -> Slot {
    Slot::named(name).unwrap()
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
