//! The tickets of large requests that have reached their time limit at the head of a queue.
//!
//! In a long queue, a call with a time limit reaches the head with too little time left for several holders to leave,
//! so large requests would starve. The client's next call for the same lock and share therefore reuses the ticket, and
//! starts at the head.

use std::collections::VecDeque;
use std::time::Duration;

use crate::backend::api::{Share, Ticket};
use crate::base::{Keys, Moment};
use crate::engine::state::spec::Spec;

/// How long a ticket is kept for the next call.
const LIFETIME: Duration = Duration::from_secs(60);

/// The most tickets that are kept, which bounds both the memory and the search. The oldest is dropped first.
const CAPACITY: usize = 256;

struct Vacated {
    keys: Keys,
    share: Share,
    ticket: Ticket,
    expires: Moment,
}

/// Has at most one ticket for each lock and share.
#[derive(Default)]
pub(super) struct VacatedTickets(VecDeque<Vacated>);

impl VacatedTickets {
    /// Keeps `ticket` for the next call with the lock and share of `spec`.
    pub(super) fn insert(&mut self, spec: &Spec, ticket: Ticket, now: Moment) {
        // Drops the expired tickets, and any earlier one for this lock and share.
        self.take(spec, now);
        if self.0.len() == CAPACITY {
            self.0.pop_front();
        }
        self.0.push_back(Vacated {
            keys: spec.keys.clone(),
            share: spec.share,
            ticket,
            expires: now + LIFETIME,
        });
    }

    /// Removes and returns the ticket for the lock and share of `spec`.
    pub(super) fn take(&mut self, spec: &Spec, now: Moment) -> Option<Ticket> {
        self.0.retain(|vacated| now < vacated.expires);
        let index =
            self.0.iter().position(|vacated| vacated.share == spec.share && vacated.keys == spec.keys)?;
        self.0.remove(index).map(|vacated| vacated.ticket)
    }
}
