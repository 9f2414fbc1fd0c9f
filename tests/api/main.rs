//! Tests of the public API against a real server.
//!
//! `LEASEHOLD_TEST_TOPOLOGY=sentinel|cluster|proxy` runs them on that topology instead of a standalone server, and
//! `memory` on the in-memory backend, without the tests that start with `redis_only!`.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "tests report failures by panicking")]

mod all_kinds;
mod barrier;
mod cancel;
mod docs;
mod election;
mod health;
mod latch;
mod listing;
mod lock;
mod max_wait;
mod memory;
mod multi;
mod numbered;
mod once;
mod operator;
mod options;
mod reentrant;
mod results;
mod rw_lock;
mod semaphore;
mod stop;
mod support;
mod traits;
mod waiting;
mod warnings;
mod watch;
mod zero_wait;

/// The entry point of [`leasehold_tests::child`], which selects this test by its exact name. It must
/// therefore stay in the crate root.
#[test]
fn child_process() {
    leasehold_tests::child::run_if_requested();
}
