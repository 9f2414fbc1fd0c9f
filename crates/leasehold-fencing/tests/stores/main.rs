//! Tests every store against a real backend. Run with `cargo test -p leasehold-fencing --all-features`.
//!
//! Tests for a database that is not installed print a notice and pass, or fail if `LEASEHOLD_REQUIRE_ALL`
//! is set.

#![allow(clippy::unwrap_used, reason = "a test panics if its setup fails")]

// Which helpers are used depends on the enabled features.
#[allow(dead_code)]
mod support;

#[cfg(all(feature = "issue", feature = "redis"))]
mod cluster;
#[cfg(feature = "http")]
mod http;
#[cfg(feature = "issue")]
mod issue;
#[cfg(feature = "object-store")]
mod object;
#[cfg(all(feature = "issue", feature = "redis"))]
mod recovery;
#[cfg(feature = "redis")]
mod redis;
#[cfg(feature = "redis")]
mod redis_rs;
#[cfg(feature = "object-store")]
mod s3;
#[cfg(all(feature = "postgres", feature = "mysql", feature = "sqlite"))]
mod sql;
