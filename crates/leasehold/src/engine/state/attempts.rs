//! Decides whether an attempt of a job is nested.
//!
//! An attempt is *nested* if another attempt is still running under the same hold. It writes only the records of its slot,
//! because the job's record must show the result of the enclosing attempt. The server cannot decide this, because a cancelled
//! attempt also looks as if it were running.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::job_records::SlotAttempt;
use crate::job_records::fixed_slot::SlotId;

/// The attempts of `once` and of schedulers that are running under one hold. One that the user has begun with
/// `OpenSlot::start` is not among them, because nothing shows when its work is abandoned.
#[derive(Debug, Default)]
pub(crate) struct RunningAttempts(Vec<Arc<Attempt>>);

/// Ends an attempt when it or any of its clones is dropped. The attempt's guard has one, and its slot has one until the result
/// is recorded.
#[derive(Debug, Clone)]
pub(crate) struct RunningAttempt(Arc<Attempt>);

#[derive(Debug)]
struct Attempt {
    slot: SlotId,
    is_nested: bool,
    is_running: AtomicBool,
}

impl RunningAttempts {
    /// Returns whether an attempt in `slot` is nested. One in the job's own slot is not, because its success closes that slot.
    pub(crate) fn is_nested(&self, slot: &SlotId) -> bool {
        let running = || self.0.iter().filter(|attempt| attempt.is_running.load(Ordering::Acquire));
        let is_slot_of_job = running().any(|attempt| !attempt.is_nested && attempt.slot == *slot);
        running().next().is_some() && !is_slot_of_job
    }

    pub(crate) fn insert(&mut self, attempt: &SlotAttempt) -> RunningAttempt {
        let attempt = Arc::new(Attempt {
            slot: attempt.slot.clone(),
            is_nested: attempt.is_nested,
            is_running: AtomicBool::new(true),
        });
        self.0.retain(|other| other.is_running.load(Ordering::Acquire));
        self.0.push(attempt.clone());
        RunningAttempt(attempt)
    }
}

impl Drop for RunningAttempt {
    fn drop(&mut self) {
        self.0.is_running.store(false, Ordering::Release);
    }
}
