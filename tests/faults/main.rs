//! Injects faults into real servers and client processes.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "tests fail by panicking")]

mod fenced_writes;
mod heap;
mod packet_loss;
mod process;
mod quorum_refusals;
mod server;
mod soak;

use std::time::Duration;

/// Much longer than any step takes. Only a hang reaches it.
const TIMEOUT: Duration = Duration::from_secs(45);
