//! The public API on a real server.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "tests report failures by panicking")]

mod cancel;
mod kinds;
mod lock;
mod renewal;
mod waiting;
