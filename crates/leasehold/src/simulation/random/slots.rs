//! Checks that a slot does not run too often, and that its reported success really happened.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;

use super::plan::{Plan, Severity};
use crate::simulation::world::Trace;
use crate::{Held, Once, Ran};

#[derive(Default)]
struct SlotRuns {
    /// The numbers of the attempts that have started, except for those that may have been handed over.
    attempts: BTreeSet<u32>,
    /// The owner and the token of each run whose work succeeded.
    successes: BTreeSet<(String, u64)>,
    /// The latest attempt has returned because its client is closing.
    has_stopped: bool,
    /// A caller has received a success that no allowed fault can undo.
    is_closed: bool,
}

pub(super) struct SlotLog {
    plan: Plan,
    slots: Mutex<BTreeMap<String, SlotRuns>>,
}

impl SlotLog {
    pub(super) fn new(plan: Plan) -> Self {
        Self { plan, slots: Mutex::default() }
    }

    fn with_slot<T>(&self, slot: &str, access: impl FnOnce(&mut SlotRuns) -> T) -> T {
        access(self.slots.lock().entry(slot.to_owned()).or_default())
    }

    /// Checks that no attempt starts twice unless it was handed over, and none after a recorded success.
    pub(super) fn note_attempt(&self, held: &Held) {
        let attempt = held.slot_attempt().unwrap();
        let slot = attempt.slot();
        let number = attempt.number();
        let is_allowed = self.with_slot(&slot, |runs| {
            runs.has_stopped = false;
            runs.attempts.insert(number) && !runs.is_closed
        });
        assert!(is_allowed || !self.plan.keeps_data(), "attempt {number} ran again in {slot}");
    }

    /// Checks that a scheduler has passed over no run whose hand-over is recorded. `standbys` requires that with faults too.
    pub(super) fn check_none_is_unfinished(&self) {
        for (slot, runs) in &*self.slots.lock() {
            let is_unfinished =
                runs.has_stopped && Trace::current().count(&format!("{slot} is handed over")) > 0;
            assert!(!is_unfinished || self.plan.severity != Severity::None, "no standby has taken {slot}");
        }
    }

    /// Allows one more start of an attempt whose work returns because it has seen that its client is closing.
    pub(super) fn note_hand_over(&self, held: &Held) {
        let attempt = held.slot_attempt().unwrap();
        self.with_slot(&attempt.slot(), |runs| {
            runs.has_stopped = true;
            runs.attempts.remove(&attempt.number());
        });
    }

    pub(super) fn note_success(&self, held: &Held) {
        let run = (held.owner_id(), held.token().sequence());
        self.with_slot(&held.slot_attempt().unwrap().slot(), |runs| runs.successes.insert(run));
    }

    pub(super) fn note_result(&self, slot: &str, result: &Once<(), ()>) {
        let (success, is_durable) = match result {
            Once::Ran(Ran { record: Ok(success), .. }) => (success, true),
            // With acknowledgement a primary may crash, and only the caller that wrote the record waited for the
            // replica.
            Once::AlreadyDone(success) => (success, !self.plan.acknowledges()),
            Once::Ran(_) | Once::Failed(()) => return,
        };
        self.with_slot(slot, |runs| {
            let run = (success.holder().owner().to_owned(), success.token());
            assert!(runs.successes.contains(&run), "no successful run of {slot} matches {success:?}");
            runs.is_closed |= is_durable;
        });
    }
}
