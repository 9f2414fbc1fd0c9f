//! Blocked, idle and missing runtimes, the background thread, and the exit of a process.

mod blocked;
mod blocked_log;
mod exit;
mod missing;
mod threads;

use std::time::Duration;

/// Far longer than any step takes, and shorter than the default lease.
const SOON: Duration = Duration::from_secs(20);
