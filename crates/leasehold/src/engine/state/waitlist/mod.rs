//! The owners that are acquiring a lock, and the recheck timers of their locks.
//!
//! Only [`Waitlist`] changes either. Events and the time go in, and [`Effects`] come out. It reads no clock, sends no
//! request and wakes no task.

mod awaited;
mod callers;
mod long_wait;
mod lost_races;
mod pending;
mod recheck;
mod request;
#[cfg(test)]
mod tests;
mod transitions;
mod vacated;

pub(crate) use long_wait::Blocker;
pub(crate) use pending::{Failure, FullLease, PendingAcquire, Purpose, RequestEnd, Stage, WaitEnd, Win};
pub(crate) use recheck::{Conditions, FIRST_WAITER_DELAY, MAX_INTERVAL, MIN_INTERVAL};
pub(crate) use request::{Request, foreign_data_error};
pub(crate) use transitions::{Effects, Waitlist};
