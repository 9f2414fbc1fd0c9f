//! Operations that run in the caller's task.

pub(super) mod acquisition;
pub(super) mod admission;
pub(super) mod busy;
pub(super) mod change;
pub(super) mod claim;
pub(super) mod confirm;
pub(super) mod hand_off;
pub(super) mod health;
mod inherit;
pub(super) mod inspect;
mod join;
pub(super) mod listing;
mod local_wait;
pub(super) mod multi;
pub(super) mod nested_permit;
pub(super) mod pass;
pub(super) mod queue;
pub(super) mod release;
pub(super) mod retry;
pub(super) mod slot;
pub(super) mod time_limit;
pub(super) mod try_acquire;
pub(super) mod wait;
pub(super) mod watch;
