//! The requests and replies for slots and jobs.

use std::time::Duration;

use super::error::{BackendError, BackendErrorKind};
use super::reply::Found;
use crate::base::{Keys, OwnerId, ServerTime};
use crate::job_records::attempt::Attempts;
use crate::job_records::fixed_slot::{FixedSlot, SlotId};
use crate::job_records::{FailedAttempt, JobStatus, Missed, Pause, SlotAttempt, Success};
use crate::types::ClientHolder;

/// A request for the records of an exclusive lock's job, and of one of its slots.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SlotRequest<'a> {
    pub(crate) keys: &'a Keys,
    pub(crate) op: SlotOp<'a>,
}

/// What a [`SlotRequest`] does. Each operation can be repeated safely, and all but `Read` and `Register` wait for the replicas.
#[derive(Debug, Clone, Copy)]
pub(crate) enum SlotOp<'a> {
    /// Changes nothing.
    Read(Option<&'a FixedSlot>),
    /// Counts an attempt, if the worker holds the lock and the slot's rules allow one.
    Start {
        slot: &'a FixedSlot,
        worker: Worker<'a>,
        /// Tells a repeated request from another attempt of the same hold.
        id: u64,
        /// From this time, a success may have expired unseen, so only a forced attempt starts.
        deadline: ServerTime,
        /// Stored only if the job is still due at its first occurrence.
        missed: Option<Missed>,
    },
    /// Closes the slot, if the worker holds the lock. A closed slot keeps its record, unless the worker has forced an
    /// attempt.
    Succeed { slot: &'a FixedSlot, worker: Worker<'a> },
    /// Ends an attempt, whether or not its owner still holds the lock.
    Fail { slot: &'a FixedSlot, failure: &'a FailedAttempt },
    /// Marks the attempt as stopped, if it is still running.
    Stop(&'a SlotAttempt),
    /// Allows one more attempt after this failed one, if it is still the latest in its slot and the slot is open.
    Retry(&'a SlotAttempt),
    /// Records that the caller uses the slot's schedule.
    Register {
        slot: &'a FixedSlot,
        /// The slot's next run replaces that of another schedule.
        replaces: bool,
        of_loop: LoopState<'a>,
    },
    /// Pauses a job that has a record, and keeps the record for `keep`. The reply has the records as they were.
    /// If the job `is_overdue`, that counts as a lost run, because the pause hides it.
    Pause { duration: Option<Duration>, reason: &'a str, keep: Duration, is_overdue: bool },
    /// Ends the current pause. The reply has the records as they were.
    Resume,
    /// Deletes the job's record and its last success. The reply has them as they were.
    Forget,
}

impl<'a> SlotOp<'a> {
    /// Returns the slot whose records the reply has.
    pub(crate) fn slot_id(self) -> Option<&'a SlotId> {
        match self {
            Self::Read(slot) => slot.map(|slot| &slot.id),
            Self::Start { slot, .. }
            | Self::Succeed { slot, .. }
            | Self::Fail { slot, .. }
            | Self::Register { slot, .. } => Some(&slot.id),
            Self::Stop(attempt) | Self::Retry(attempt) => Some(&attempt.slot),
            Self::Pause { .. } | Self::Resume | Self::Forget => None,
        }
    }
}

/// What a loop adds to its registration. Any other caller passes the default.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct LoopState<'a> {
    /// Restored if the record has none. Resuming leaves the ended pause in the record, so this cannot undo it.
    pub(crate) pause: Option<&'a Pause>,
    /// The success of the registered slot, which is restored if the server has lost it.
    pub(crate) success: Option<&'a Success>,
    /// The occurrences that the recorded schedule has missed. They are stored if the registration replaces it.
    pub(crate) missed: Option<Missed>,
    /// This is the loop's first registration.
    #[cfg_attr(not(feature = "memory"), expect(dead_code, reason = "only the store reads it"))]
    pub(crate) is_new: bool,
}

/// The holder that runs the work.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Worker<'a> {
    pub(crate) owner: OwnerId,
    pub(crate) holder_info: &'a str,
    /// The holder is running another attempt, so the request changes neither the job's record nor its last success.
    pub(crate) is_nested: bool,
}

#[derive(Debug, Clone)]
pub(crate) enum SlotReply {
    Records(Box<SlotRecords>),
    /// The worker does not hold the lock, and nothing was written.
    NotHeld(Found),
}

/// The records after a request. An attempt whose owner no longer holds the lock appears as a failure.
#[derive(Debug, Clone, Default)]
pub(crate) struct SlotRecords {
    pub(crate) read_at: ServerTime,
    /// The success that has closed the slot.
    pub(crate) success: Option<Success>,
    /// The attempts of the slot since its last success.
    pub(crate) attempts: Attempts,
    pub(crate) last_success: Option<Success>,
    pub(crate) job: Option<JobStatus>,
    /// The lock's holder. Redis reports the writer of a read-write lock only during its attempt, and without its name.
    pub(crate) holder: Option<Box<ClientHolder>>,
}

impl BackendError {
    /// Creates the error for a key that should be absent or a record of a job.
    pub(crate) fn foreign_job_record(key: &str) -> Self {
        let message = format!(
            "the key {key:?} holds a value that is not the record of a job or slot; use another name or a prefix"
        );
        Self::not_applied(BackendErrorKind::Foreign, message)
    }
}
