//! How the end of a hold that nobody released reaches everyone, once.

use std::sync::Arc;

use tracing::warn;

use super::context::Context;
use super::record::Record;
use super::release::Job;
use crate::base::clock::{self, Moment};
use crate::base::metrics;
use crate::base::outcome::{HoldState, LostReason};
use crate::types::error::Error;

impl Context {
    /// Latches the loss, tells everyone who watches, and passes what the hold may have left: a late
    /// renewal could otherwise keep a record of nobody for a whole lease.
    ///
    /// Needs no runtime: a look at a hold past its deadline ends here too, on any thread.
    #[cold]
    pub(crate) fn lose(&self, record: &Arc<Record>, reason: LostReason) {
        // Before the loss is visible, so that an acquisition that reacts to it waits for the release below.
        let pending = self.releases.register(&record.keys);
        if !record.latch(reason) {
            return;
        }
        let held = self.table().begin_pass(record.owner.count);
        record.tell();
        if held {
            let by_server = matches!(reason, LostReason::Gone | LostReason::Taken);
            let remains = by_server && self.backend.capabilities().lost_holds_need_release;
            let job = if remains {
                Job::of_remains(record)
            } else {
                Job { pending: Some(pending), ..Job::of_hold(record) }
            };
            self.pass_later(job);
        }
        // Last: whoever listens to events may panic.
        metrics::lost(&record.class, reason);
        let held_for = clock::now().since(record.since);
        warn!(lock = record.keys.name(), owner = %record.owner, token = record.sequence(), ?held_for, %reason, "lock lost");
    }

    /// How the hold stands now. A hold past its deadline is lost from the first look on, whether or
    /// not any timer has fired.
    pub(crate) fn stand(&self, record: &Arc<Record>) -> HoldState {
        self.stand_at(record, clock::now())
    }

    #[inline]
    pub(super) fn stand_at(&self, record: &Arc<Record>, now: Moment) -> HoldState {
        if record.is_open() && now >= record.limit() {
            self.lose(record, LostReason::MaxHold);
        } else if record.is_open() && now >= record.deadline() {
            self.lose(record, record.expiry());
        }
        record.state(now)
    }

    /// Why nothing can be done with the hold any more, if it is over.
    pub(crate) fn check_open(&self, record: &Arc<Record>) -> Result<(), Error> {
        let over = match self.stand(record) {
            HoldState::Safe | HoldState::AtRisk { .. } => return Ok(()),
            HoldState::Lost(reason) => Error::lost(reason),
            HoldState::Released => Error::invalid("the hold was released or handed off"),
        };
        Err(over.with_lock(record.keys.name()))
    }
}
