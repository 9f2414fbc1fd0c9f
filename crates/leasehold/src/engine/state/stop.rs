//! The tree through which a request to stop reaches work, and what that work knows of the request.
//!
//! A request comes from an *operator*, which is any other client, or from the closing of a client. It is *direct* or
//! *inherited* from a parent in the tree. Work *checks* when it looks for a request, and *sees* one when it finds one.
//!
//! Each hold has a node, and so has each call that re-enters a hold. `events/call` links the nodes when a call begins. A request
//! reaches all descendants of its node.

use std::collections::HashSet;
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

/// The reason that work reads if no operator has asked.
const CLOSING: &str = "the client is closing";

#[derive(Debug, Default)]
pub(crate) struct Stop {
    /// The text of an operator's first direct request. It is set before the token is cancelled.
    direct: OnceLock<String>,
    /// The same for an inherited request.
    inherited: OnceLock<String>,
    /// Cancelled at any request. If neither text is set, the request has come from closing.
    token: CancellationToken,
    /// The node of the hold, if this one belongs to a call that has re-entered it.
    reentered: Option<Arc<Self>>,
    call_ended: Notify,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    is_checked: bool,
    /// The work itself has seen a request, and not only one of its nested calls.
    is_seen: bool,
    /// How often any work under the hold, or a call nested in it, has seen a request. Only the hold's node counts this, because
    /// a call that re-enters the hold may check through the `Held` of the enclosing work.
    sightings: u64,
    children: Vec<Weak<Stop>>,
}

/// The tree.
impl Stop {
    /// Returns a node without a parent for a call that re-enters the hold whose node is `hold`.
    pub(crate) fn for_reentry(hold: &Arc<Self>) -> Arc<Self> {
        Arc::new(Self { reentered: Some(hold.clone()), ..Self::default() })
    }

    /// Passes the present and future requests of this node on to `child`, for as long as that exists.
    pub(crate) fn add_child(&self, child: &Arc<Self>) {
        let mut state = self.state.lock();
        // Removing the ended calls only when the list is full keeps many concurrent calls from taking quadratic time.
        if state.children.len() == state.children.capacity() {
            state.children.retain(|child| child.strong_count() > 0);
            let running = state.children.len();
            state.children.reserve(running);
        }
        state.children.push(Arc::downgrade(child));
        drop(state);
        // A request that arrives from now on finds the child in the list.
        if self.is_requested() {
            child.inherit(self.operator_reason());
        }
    }

    fn children(&self) -> Vec<Arc<Self>> {
        self.state.lock().children.iter().filter_map(Weak::upgrade).collect()
    }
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
        self.children().iter().for_each(|child| child.inherit(self.operator_reason()));
    }

    pub(crate) fn is_requested(&self) -> bool {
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
        drop(state);
        is_requested.then(|| {
            self.count_sighting();
            self.operator_reason().unwrap_or(CLOSING)
        })
    }

    /// Records that a nested call has stopped at a request. If this node has a request too, its work has stopped as well.
    pub(crate) fn note_stopped_call(&self) {
        if self.is_requested() {
            self.count_sighting();
        }
    }

    fn count_sighting(&self) {
        self.reentered.as_deref().unwrap_or(self).state.lock().sightings += 1;
    }

    pub(crate) fn sightings(&self) -> u64 {
        self.state.lock().sightings
    }

    /// Records that the work of this node has seen a request through any view of `hold`, if it has re-entered that hold.
    pub(super) fn note_sighting_through(&self, hold: &Arc<Self>) {
        if self.reentered.as_ref().is_some_and(|reentered| Arc::ptr_eq(reentered, hold)) {
            self.state.lock().is_seen = true;
        }
    }

    /// Returns `true` if the work itself has seen a request.
    pub(super) fn is_seen(&self) -> bool {
        self.state.lock().is_seen
    }

    /// Returns `true` if the work has checked, or a nested call that is still running.
    pub(crate) fn is_checked(self: &Arc<Self>) -> bool {
        self.first_checked().is_some()
    }

    fn first_checked(self: &Arc<Self>) -> Option<Arc<Self>> {
        let mut unvisited = vec![self.clone()];
        // A guard that runs work inside its own scope makes its node its own descendant.
        let mut visited = HashSet::new();
        while let Some(node) = unvisited.pop() {
            if node.state.lock().is_checked {
                return Some(node);
            }
            if visited.insert(Arc::as_ptr(&node)) {
                unvisited.extend(node.children());
            }
        }
        None
    }

    /// Records the end of this node's call, whose checks then no longer count for the enclosing work.
    pub(crate) fn end_call(&self) {
        self.state.lock().is_checked = false;
        self.call_ended.notify_waiters();
    }

    /// Completes when there is a request for which no running work has checked.
    pub(crate) async fn ignored(self: &Arc<Self>) {
        self.requested().await;
        while let Some(checked) = self.first_checked() {
            // Created before the flag is read again, so that an end in between is not missed.
            let ended = checked.call_ended.notified();
            if checked.state.lock().is_checked {
                ended.await;
            }
        }
    }
}
