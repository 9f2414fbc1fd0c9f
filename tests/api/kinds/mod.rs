//! Kinds whose holds stand beside each other, and several locks as one.

mod all;
mod conformance;
mod fair;
mod gone;
mod kinds;
mod latch;
mod many;
mod polls;
mod rw_lock;
mod semaphore;
mod suite;

use std::time::Duration;

use leasehold::{Attempt, Busy, Guard};

/// Far longer than anything here takes.
const SOON: Duration = Duration::from_secs(30);

fn taken(attempt: Attempt) -> Guard {
    match attempt {
        Attempt::Acquired(guard) => guard,
        Attempt::Busy(busy) => panic!("busy: {busy}"),
    }
}

fn busy(attempt: Attempt) -> Busy {
    match attempt {
        Attempt::Acquired(guard) => panic!("not busy: {guard:?}"),
        Attempt::Busy(busy) => busy,
    }
}

#[test]
fn child_process() {
    leasehold_tests::child::play();
}
