//! Runs blocking work once per slot.

use super::guard::{Guard, Held};
use super::primitives::Lock;
use crate::base::background::block_on;
use crate::primitives::Entry;
use crate::{Error, Once, Ran, Slot, Success};

impl Lock {
    forward! { Lock:
        /// Reads whether a slot is open.
        wait fn check_slot(slot: &Slot) -> SlotState;
        /// Reads the most recently recorded success of any slot.
        wait fn last_success() -> Option<Success>;
    }

    /// Runs `work` under the lock, unless it has already succeeded in this slot on any machine.
    ///
    /// `work` is not interrupted if the lock is lost. [`Ran::record`] then reports the loss, and the
    /// slot stays open.
    ///
    /// # Errors
    ///
    /// See [`Lock::once`](crate::Lock::once). `work` has not run then.
    pub fn once<T, E>(
        &self,
        slot: &Slot,
        work: impl FnOnce(Held) -> Result<T, E>,
    ) -> Result<Once<T, E>, Error> {
        self.run_once(slot, true, work)
    }

    /// Like [`once`](Self::once), but returns [`Once::Busy`] instead of waiting for the lock.
    ///
    /// # Errors
    ///
    /// See [`Lock::try_once`](crate::Lock::try_once). `work` has not run then.
    pub fn try_once<T, E>(
        &self,
        slot: &Slot,
        work: impl FnOnce(Held) -> Result<T, E>,
    ) -> Result<Once<T, E>, Error> {
        self.run_once(slot, false, work)
    }

    fn run_once<T, E>(
        &self,
        slot: &Slot,
        waits: bool,
        work: impl FnOnce(Held) -> Result<T, E>,
    ) -> Result<Once<T, E>, Error> {
        let (open, guard) = match block_on(self.0.enter_slot(slot, waits))? {
            Entry::Acquired(open, guard) => (OpenSlot(open), Guard::from(guard)),
            Entry::Closed(success) => return Ok(Once::AlreadyDone(success)),
            Entry::Busy(busy) => return Ok(Once::Busy(busy)),
        };
        Ok(match work(guard.held()) {
            Ok(output) => {
                Once::Ran(Ran { output, record: open.record_success(&guard), release: guard.release() })
            }
            Err(error) => Once::Failed(error),
        })
    }
}

/// The result of [`Lock::check_slot`]. See [`SlotState`](crate::SlotState).
#[derive(Debug, Clone)]
pub enum SlotState {
    /// No success is recorded.
    Open(OpenSlot),
    /// This success has closed the slot.
    Closed(Success),
}

impl From<crate::SlotState> for SlotState {
    fn from(state: crate::SlotState) -> Self {
        match state {
            crate::SlotState::Open(open) => Self::Open(OpenSlot(open)),
            crate::SlotState::Closed(success) => Self::Closed(success),
        }
    }
}

/// A slot that was open when [`Lock::check_slot`] read it. See [`OpenSlot`](crate::OpenSlot).
#[derive(Debug, Clone)]
pub struct OpenSlot(crate::OpenSlot);

impl OpenSlot {
    /// Checks the slot again under the lock, and returns the success that has closed it meanwhile, if any.
    ///
    /// # Errors
    ///
    /// See [`OpenSlot::recheck`](crate::OpenSlot::recheck).
    pub fn recheck(&self, held: &Held) -> Result<Option<Success>, Error> {
        block_on(self.0.recheck(held.as_async()))
    }

    /// Closes the slot, and returns its record.
    ///
    /// # Errors
    ///
    /// See [`OpenSlot::record_success`](crate::OpenSlot::record_success).
    pub fn record_success(&self, held: &Held) -> Result<Success, Error> {
        block_on(self.0.record_success(held.as_async()))
    }
}
