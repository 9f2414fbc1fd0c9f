//! Runs the programs of the manual and the READMEs as processes on real servers.
//!
//! The build script takes each program from its page, and applies the replacements in `build/adaptations.rs`.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "tests fail by panicking")]

mod changing_schedules;
mod child_processes;
mod databases;
mod fenced_services;
mod instance;
mod night;
mod schedulers;
mod setup;
mod short_programs;
mod shutdown;
mod spawn;
mod web_services;
mod work;

/// The tests that "Testing with Redis" shows. `.ci/testcontainers` runs them.
mod containers {
    include!(concat!(env!("OUT_DIR"), "/containers.rs"));
}

use std::time::Duration;

include!(concat!(env!("OUT_DIR"), "/list.rs"));

/// Much longer than any step takes. Only a hang reaches it.
const TIMEOUT: Duration = Duration::from_secs(60);

/// How long a test watches for something that must not happen.
const QUIET_TIME: Duration = Duration::from_millis(500);

async fn in_time<T>(event: &str, future: impl Future<Output = T>) -> T {
    let result = tokio::time::timeout(leasehold_testkit::scale_timeout(TIMEOUT), future).await;
    result.unwrap_or_else(|_| panic!("timed out waiting until {event}"))
}

#[test]
fn every_program_has_a_test() {
    assert_eq!(UNTESTED, [""; 0], "add these programs to tests/manual/build/adaptations.rs, and test them");
}
