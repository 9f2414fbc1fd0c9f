//! The stored successes of named and periodic slots, and helpers that run a slot.

mod fixture;
mod successes;

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use leasehold::__command::{OpenSlot, SlotState, Start};
use leasehold::{ErrorKind, Guard, Held, Lock, Once, Outcome, Slot, SlotAttempt, Success};

use crate::support::finish;

/// Runs empty work in an open slot, and returns its record.
pub(crate) async fn close(lock: &Lock, slot: &Slot) -> Success {
    match finish("the run", lock.no_wait().once(slot, async |_| Ok::<_, ()>(()))).await.unwrap() {
        Once::Ran(ran) => {
            assert_eq!(ran.release.unwrap(), Outcome::Released);
            ran.record.unwrap()
        }
        other => panic!("the work did not run: {other:?}"),
    }
}

/// Acquires the lock, and starts an attempt in an open slot.
pub(crate) async fn start(lock: &Lock, slot: &Slot) -> (Guard, OpenSlot, SlotAttempt) {
    let SlotState::Open(open) = lock.check_slot(slot).await.unwrap() else { panic!("the slot is closed") };
    let guard = lock.acquire().await.unwrap();
    let Start::Attempt(attempt) = open.start(&guard).await.unwrap() else { panic!("no attempt has started") };
    (guard, open, attempt)
}

/// Calls `once` for a slot that must be closed, and returns its record.
pub(crate) async fn skip(lock: &Lock, slot: &Slot) -> Success {
    match lock.once(slot, async |_: Held| Ok::<_, ()>(())).await.unwrap() {
        Once::AlreadyDone(success) => success,
        other => panic!("the slot was not closed: {other:?}"),
    }
}

/// Calls `once` for a slot that must not start, and returns the kind of the error.
pub(crate) async fn refusal(lock: &Lock, slot: &Slot) -> ErrorKind {
    finish("the refusal", lock.no_wait().once(slot, async |_| Ok::<_, ()>(()))).await.unwrap_err().kind()
}

pub(crate) fn micros(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH).unwrap().as_micros().try_into().unwrap()
}

fn millis(duration: Duration) -> u64 {
    duration.as_millis().try_into().unwrap()
}
