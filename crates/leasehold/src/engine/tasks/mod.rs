//! The tasks that each client runs on the background thread. The driver restarts the renewal, recheck, delegate, watch or
//! cleanup task if it panics.

mod batches;
pub(super) mod cleanup;
pub(super) mod delegates;
pub(super) mod leader_value;
pub(super) mod recheck;
mod release_attempt;
pub(super) mod renewal;
mod share_check;
pub(super) mod watch;
