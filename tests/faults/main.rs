//! Every fault that one machine can show, and what must hold under it.
//!
//! | variable                      | for                                                                  |
//! |-------------------------------|----------------------------------------------------------------------|
//! | `LEASEHOLD_TEST_SEED=7`       | the random tests with that seed, which they print                    |
//! | `LEASEHOLD_TEST_MINUTES=60`   | the random tests for so long, with ever new seeds                    |
//! | `LEASEHOLD_TEST_PLAY=TEXT`    | only the plays (`singles.rs`) whose names contain it                 |
//! | `CI_FULL=1`                   | every server fault in each phase alone as well, and many more seeds  |
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test says by a panic what went wrong")]

mod crew;
mod play;
mod process;
mod quorum;
mod scene;
mod seed;
mod server;
mod singles;
mod storm;
mod worker;

use std::time::Duration;

/// Far above what anything takes here; only what sleeps for ever is slower.
const LONG: Duration = Duration::from_secs(45);
