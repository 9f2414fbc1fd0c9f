//! Operations that run in the caller's task.

pub(super) mod acquire;
pub(super) mod admission;
pub(super) mod change;
pub(super) mod confirm;
pub(super) mod dead_server;
pub(super) mod hand_off;
pub(super) mod health;
pub(super) mod inspect;
pub(super) mod listing;
pub(super) mod multi;
pub(super) mod nested_permit;
pub(super) mod release;
pub(super) mod retry;
pub(super) mod slot;
pub(super) mod time_limit;
pub(super) mod watch;
