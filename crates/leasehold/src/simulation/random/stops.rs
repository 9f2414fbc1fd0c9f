//! Checks that a request to stop reaches its hold, and no other.

use std::collections::BTreeSet;

use parking_lot::Mutex;

use super::plan::Plan;
use crate::simulation::history::tolerate;
use crate::simulation::world::Layout;
use crate::{Held, SeenHold, StopOutcome};

/// The reason of each request is the owner ID of the hold that it addresses.
pub(super) struct StopLog {
    plan: Plan,
    /// The owner and the token of each hold whose request the server has confirmed.
    asked: Mutex<BTreeSet<(String, u64)>>,
    /// The owners whose requests may have passed to an adopter.
    handed_off: Mutex<BTreeSet<String>>,
}

impl StopLog {
    pub(super) fn new(plan: Plan) -> Self {
        Self { plan, asked: Mutex::default(), handed_off: Mutex::default() }
    }

    pub(super) fn note_request(&self, hold: &SeenHold, outcome: StopOutcome) {
        assert_ne!(outcome, StopOutcome::Unsupported, "{hold:?}");
        if outcome == StopOutcome::Requested {
            self.asked.lock().insert((hold.holder().owner().to_owned(), hold.holder().token()));
        }
    }

    pub(super) fn note_hand_off(&self, held: &Held) {
        self.handed_off.lock().insert(held.owner_id());
    }

    pub(super) async fn check(&self, held: &Held) {
        // The servers of a quorum may lose their data within the assumptions.
        let is_stored = self.plan.keeps_every_write() && !matches!(self.plan.layout, Layout::Quorum(_));
        let was_asked = self.asked.lock().contains(&(held.owner_id(), held.token().sequence()));
        if is_stored && was_asked && tolerate(held.confirm().await).is_some() {
            assert!(held.is_stop_requested(), "a renewal did not deliver the request to {held:?}");
        }
        if let Some(reason) = held.stop_reason() {
            let is_own = reason == held.owner_id() || self.handed_off.lock().contains(reason);
            assert!(is_own, "the request for {reason} has reached {}", held.owner_id());
        }
    }
}
