//! Work that should succeed once per slot, and the loop that runs it on a schedule.
//!
//! [`Lock::once`](crate::Lock::once) runs work in a [`Slot`]. With the `schedule` feature, `Lock::scheduler` does that at
//! each occurrence of a cron schedule. [`JobStatus`] tells whether the job runs as it should.
//!
//! # Results
//!
//! | Type | Comes from | Tells you | Usual next step |
//! |---|---|---|---|
//! | [`Once`] | [`Lock::once`](crate::Lock::once) | Whether the work succeeded, failed or was already done | `into_result()?` |
//! | [`Ran`] | [`Once::Ran`] | The work's output, and whether its success was recorded | Left to `Once::into_result` |
//! | [`Success`] | [`Once::AlreadyDone`], [`Lock::last_success`](crate::Lock::last_success) | Who closed a slot, and when | Log it |

pub(crate) mod attempt;
pub(crate) mod once;
pub(crate) mod open_slot;
#[cfg(feature = "schedule")]
pub(crate) mod scheduled_run;
pub(crate) mod slot_run;

mod alert;
#[cfg(feature = "schedule")]
mod backlog;
#[cfg(feature = "schedule")]
mod claim;
#[cfg(feature = "schedule")]
mod due;
#[cfg(feature = "schedule")]
mod host_zone;
mod job;
#[cfg(feature = "schedule")]
mod plan;
mod read;
#[cfg(feature = "schedule")]
mod reconcile;
mod retry;
#[cfg(feature = "schedule")]
mod run_limit;
#[cfg(feature = "schedule")]
mod scheduler;
#[cfg(feature = "schedule")]
mod standby;

pub use crate::job_records::{
    FailedAttempt, JobStatus, Missed, Once, Pause, Ran, Slot, SlotAttempt, Success,
};
#[cfg(feature = "schedule")]
#[cfg_attr(docsrs, doc(cfg(feature = "schedule")))]
pub use {crate::calendar::Schedule, run_limit::RunLimit, scheduler::Scheduler};
