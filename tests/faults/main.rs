//! Injects faults into requests, servers and client processes, and checks the recorded histories.
//!
//! | Variable                    | Effect                                                                      |
//! |-----------------------------|-----------------------------------------------------------------------------|
//! | `LEASEHOLD_TEST_SEED=7`     | Runs the random tests with this seed. They print every seed that they use.  |
//! | `LEASEHOLD_TEST_MINUTES=60` | Runs each random test for this long, with a new seed in every round.        |
//! | `LEASEHOLD_TEST_PLAY=TEXT`  | Runs only the cases in `requests/` whose description contains `TEXT`.       |
//! | `CI_FULL=1`                 | Also runs each server fault in each phase alone, and five times the seeds.  |
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "tests fail by panicking")]

mod chaos;
mod process;
mod quorum;
mod random;
mod requests;
mod server;
mod slots;
mod soak;
mod summary;
mod worker;
mod workload;

use std::time::Duration;

/// Much longer than any step takes. Only a hang reaches it.
const TIMEOUT: Duration = Duration::from_secs(45);
