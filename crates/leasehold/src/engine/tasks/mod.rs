//! The tasks that each client runs on the background thread. The driver restarts a task that panics.

mod batches;
pub(super) mod cleanup;
pub(super) mod leader_value;
pub(super) mod recheck;
pub(super) mod renewal;
mod share_check;
pub(super) mod watch;
