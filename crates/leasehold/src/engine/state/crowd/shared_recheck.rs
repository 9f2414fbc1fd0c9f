//! The recheck that shows all crowds on one server that this server is answering.
//!
//! Most calls that give up in a crowd need no news of their own lock, but only a recent reply from its server. If each
//! crowd asked for that, a slow server would get a request for nearly every call, and those would keep it slow. With one
//! request in flight, a slower server gets fewer. A `PING` would not do, because a demoted or full server answers it.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

use crate::base::Moment;

#[derive(Default)]
pub(crate) struct SharedRecheck {
    state: Mutex<State>,
    ended: Notify,
}

#[derive(Default)]
struct State {
    is_in_flight: bool,
    failed_at: Option<Moment>,
}

/// Counts the recheck as in flight until it is dropped. Only the delegate task has one, because a call may not be polled.
pub(crate) struct InFlight(Arc<SharedRecheck>);

impl SharedRecheck {
    /// Returns `None` if another recheck is in flight.
    pub(crate) fn begin(self: Arc<Self>) -> Option<InFlight> {
        let was_in_flight = std::mem::replace(&mut self.state.lock().is_in_flight, true);
        (!was_in_flight).then(|| InFlight(self))
    }

    pub(crate) fn is_in_flight(&self) -> bool {
        self.state.lock().is_in_flight
    }

    pub(crate) fn has_failed_after(&self, time: Moment) -> bool {
        self.state.lock().failed_at.is_some_and(|failed_at| failed_at > time)
    }

    /// Completes when the current or next recheck has ended or was dropped.
    pub(crate) fn ended(&self) -> Notified<'_> {
        self.ended.notified()
    }
}

impl InFlight {
    pub(crate) fn fail(self, now: Moment) {
        self.0.state.lock().failed_at = Some(now);
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        self.0.state.lock().is_in_flight = false;
        self.0.ended.notify_waiters();
    }
}
