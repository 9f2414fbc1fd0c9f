//! The requests to stop that a hold receives, and what its work knows of them.
//!
//! A request comes from an *operator*, which is any other client, or from the closing of a client. It is *direct* or
//! *inherited* from the hold of enclosing work. Work *checks* when it looks for a request, and *sees* one when it finds one.

use std::sync::{Arc, OnceLock, Weak};

use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

/// The reason that work reads if no operator has asked.
const CLOSING: &str = "the client is closing";

/// The holds of one nested call. The call owns this, so its link to the enclosing holds ends with it.
pub(crate) type NestedStops = Arc<[Arc<Stop>]>;

#[derive(Debug, Default)]
pub(crate) struct Stop {
    /// The text of an operator's first direct request. It is set before the token is cancelled.
    direct: OnceLock<String>,
    /// The same for an inherited request.
    inherited: OnceLock<String>,
    /// Cancelled at any request. If neither text is set, the request has come from closing.
    token: CancellationToken,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    is_checked: bool,
    /// The work itself has seen a request, and not only one of its nested calls.
    is_seen: bool,
    /// How often the work or a nested call has seen a request. Calls that re-enter the hold share this value.
    sightings: u64,
    nested: Vec<Weak<[Arc<Stop>]>>,
}

/// Requests.
impl Stop {
    /// Stores an operator's direct request, and wakes the watchers. Returns `false` if there was one already.
    pub(crate) fn request(&self, reason: &str) -> bool {
        let is_first = self.direct.set(reason.to_owned()).is_ok();
        self.notify();
        is_first
    }

    pub(super) fn request_for_closing(&self) {
        self.inherit(None);
    }

    /// Stores an operator's inherited request, or with `None` a request of a closing client.
    fn inherit(&self, reason: Option<&str>) {
        let is_new = match reason {
            Some(reason) => self.inherited.set(reason.to_owned()).is_ok(),
            None => !self.is_requested(),
        };
        if is_new {
            self.notify();
        }
    }

    fn notify(&self) {
        self.token.cancel();
        let nested: Vec<_> = self.state.lock().nested.iter().filter_map(Weak::upgrade).collect();
        for call in &nested {
            self.pass_on(call);
        }
    }

    fn pass_on(&self, call: &NestedStops) {
        call.iter().for_each(|stop| stop.inherit(self.operator_reason()));
    }

    /// Makes a nested call inherit this hold's requests, unless it [saves a checkpoint](Self::is_winding_down).
    pub(crate) fn add_nested(&self, call: &NestedStops) {
        if self.is_winding_down() {
            return;
        }
        let mut state = self.state.lock();
        // Removing the ended calls only when the list is full keeps many concurrent calls from taking quadratic time.
        if state.nested.len() == state.nested.capacity() {
            state.nested.retain(|call| call.strong_count() > 0);
            let running = state.nested.len();
            state.nested.reserve(running);
        }
        state.nested.push(Arc::downgrade(call));
        drop(state);
        // A request that arrives from now on finds the call in the list.
        if self.is_requested() {
            self.pass_on(call);
        }
    }

    fn is_requested(&self) -> bool {
        self.token.is_cancelled()
    }

    pub(crate) fn is_requested_directly(&self) -> bool {
        self.direct.get().is_some()
    }

    /// Returns the reason if an operator has asked this hold or an enclosing one to stop.
    pub(crate) fn operator_reason(&self) -> Option<&str> {
        self.direct.get().or(self.inherited.get()).map(String::as_str)
    }

    /// Waits for a request, which does not count as a check.
    pub(crate) async fn requested(&self) {
        self.token.cancelled().await;
    }
}

/// What the work knows.
impl Stop {
    /// Returns the reason of a request to the user's code.
    pub(crate) fn check(&self) -> Option<&str> {
        let is_requested = self.is_requested();
        let mut state = self.state.lock();
        state.is_checked = true;
        state.is_seen |= is_requested;
        state.sightings += u64::from(is_requested);
        is_requested.then(|| self.operator_reason().unwrap_or(CLOSING))
    }

    /// Records that a nested call has stopped at a request. If this hold has a request too, its work has stopped as well.
    pub(crate) fn note_stopped_call(&self) {
        if self.is_requested() {
            self.state.lock().sightings += 1;
        }
    }

    pub(crate) fn is_checked(&self) -> bool {
        self.state.lock().is_checked
    }

    /// Returns `true` if the work itself knows of a request. The calls that it starts from then on save its checkpoint.
    pub(crate) fn is_winding_down(&self) -> bool {
        self.state.lock().is_seen
    }

    pub(crate) fn sightings(&self) -> u64 {
        self.state.lock().sightings
    }
}
