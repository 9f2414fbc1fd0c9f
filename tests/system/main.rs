//! The tests that are not repeated on each topology.
//!
//! They share a binary so that their waits overlap.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "tests report failures by panicking")]

mod blocking;
mod cluster;
mod fencing;
mod hand_over;
mod layers;
mod log_crate;
mod manual;
mod metrics;
mod model;
mod multi_lock;
mod queue;
mod redisson;
mod replication;
mod runtimes;
mod scheduler_errors;
mod sentinel;
mod shifted_replies;
mod shutdown;
mod smoke;
mod spans;
mod stored;
mod support;
mod testing_advice;
mod topology;
mod work;
